//! A network between nodes that does what it is told.
//!
//! What one node sends to another goes through the harness, which passes it on, late, slowly or not at all, by what
//! [`Links`] say of the pair: no kernel module, the same on every machine, and loss from the seed. Clients reach nodes past
//! it. There are two kinds, and faults do not know which they have:
//!
//! - packets, where the harness has namespaces of its own: each node is at an address of its own, behind a device whose
//!   other end is the harness;
//! - streams, anywhere: nodes know one another by the ports of proxies.
//!
//! # Layout
//!
//! - `links`: what is done to what one node sends to another
//! - `space`: a node's network namespace and its devices; `hub`: takes packets and passes them on
//! - `caller`: which node a connection comes from; `stream`: one connection between two nodes; `proxies`: the doors by
//!   which nodes reach one another
//! - `gateway`: the links to a server outside the cluster

mod caller;
mod gateway;
mod hub;
mod links;
mod proxies;
mod space;
mod stream;

pub use gateway::Gateway;
pub use links::{Hold, Links, Pair, Quality};

use crate::common::Node;
use crate::workload::seed::Seed;
use hub::Hub;
use proxies::Proxies;

/// The network of one run; gone when it is dropped.
pub struct Network {
    links: Links,
    carrier: Carrier,
}

/// What carries between nodes.
enum Carrier {
    Packets(Hub),
    Streams(Proxies),
}

impl Network {
    /// A network with as many places for nodes, 0, 1, …, that carries their packets. Only in namespaces of its own.
    pub fn of_packets(places: usize, seed: &Seed) -> Network {
        let links = Links::new(places);
        let hub = Hub::start(places, links.clone(), seed).expect("network namespaces and /dev/net/tun are needed");
        Network { links, carrier: Carrier::Packets(hub) }
    }

    /// The same that carries what is in the nodes' connections.
    pub fn of_streams(places: usize, seed: &Seed) -> std::io::Result<Network> {
        let links = Links::new(places);
        let proxies = Proxies::start(links.clone(), seed)?;
        Ok(Network { links, carrier: Carrier::Streams(proxies) })
    }

    /// Puts a node that does not run at `place`. To be repeated where its port changes.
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
