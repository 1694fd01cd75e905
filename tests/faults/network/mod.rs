//! A controllable network between the nodes.
//!
//! All traffic between nodes passes through the harness, which forwards, delays, throttles or drops it according to
//! [`Links`]. This needs no traffic-shaping kernel module, works alike on every machine, and draws packet loss from the
//! seed. Client traffic bypasses it. There are two implementations behind the same interface:
//!
//! - Packets: each node has its own network namespace and address, and a TUN device whose other end is in the harness. The
//!   harness must itself run in namespaces (`apart`).
//! - Streams: nodes reach each other through TCP proxies. This needs no privileges.
//!
//! # Layout
//!
//! - `links`: the cuts and impairments of each directed link
//! - `space`: a node's network namespace and its devices; `hub`: routes packets between the namespaces
//! - `proxies`: the TCP proxy in front of each node; `stream`: one proxied connection; `caller`: finds the node that
//!   opened a connection
//! - `gateway`: the links to a server outside the cluster

mod caller;
mod gateway;
mod hub;
mod links;
mod proxies;
mod space;
mod stream;

pub use gateway::Gateway;
pub use links::{LinkGuard, Links, Pair, Quality};

use crate::common::Node;
use crate::workload::seed::Seed;
use hub::Hub;
use proxies::Proxies;

/// The network of one run. Dropping it shuts the network down.
pub struct Network {
    links: Links,
    carrier: Carrier,
}

/// The mechanism that carries traffic between nodes.
enum Carrier {
    Packets(Hub),
    Streams(Proxies),
}

impl Network {
    /// Creates a packet-level network for `places` nodes. The test must run under `apart::run`.
    pub fn of_packets(places: usize, seed: &Seed) -> Network {
        let links = Links::new(places);
        let hub = Hub::start(places, links.clone(), seed).expect("network namespaces and /dev/net/tun are needed");
        Network { links, carrier: Carrier::Packets(hub) }
    }

    /// Creates a network of TCP proxies for `places` nodes.
    pub fn of_streams(places: usize, seed: &Seed) -> std::io::Result<Network> {
        let links = Links::new(places);
        let proxies = Proxies::start(links.clone(), seed)?;
        Ok(Network { links, carrier: Carrier::Streams(proxies) })
    }

    /// Configures a stopped node to use position `place` in this network. Call this again after the node's port changes.
    pub fn connect(&self, place: usize, node: &mut Node) {
        match &self.carrier {
            Carrier::Packets(_) => {
                let (address, runner) = self.host(place);
                node.configure("Host", &*address);
                node.run_at(&address, runner);
            }
            Carrier::Streams(proxies) => {
                let port = proxies.open(place, node.process_info());
                node.configure("AdvertiseUrl", format!("http://127.0.0.1:{port}"));
            }
        }
    }

    /// The address of `place` in a network of packets, and the command that runs a program there.
    pub fn host(&self, place: usize) -> (String, Vec<String>) {
        let Carrier::Packets(hub) = &self.carrier else { panic!("a network of streams has no hosts") };
        (space::address(place).to_string(), hub.runner(place))
    }

    pub fn links(&self) -> &Links {
        &self.links
    }
}
