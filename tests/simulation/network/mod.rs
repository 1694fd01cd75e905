//! The simulated network, and an HTTP client for it.
//!
//! turmoil's own TCP never retransmits, so a connection cannot survive a partition there. The nodes depend on the
//! differences between a stalled, a reset and a refused connection, which this model reproduces.
//!
//! - `topology`: hosts, names and faults
//! - `connection`: one TCP connection; `stack`: all connections and listeners
//! - `socket`: the implementation of a node's [`Network`]
//! - `http`: the client

mod connection;
mod http;
mod socket;
mod stack;
mod tests;
mod topology;

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use jettra_server::environment::Network;
use parking_lot::Mutex;

pub use self::http::{HttpClient, HttpError, HttpRequest, HttpResponse, HttpStream};
use self::socket::Interface;
use self::stack::{SharedStack, Stack};
pub use self::topology::{FaultId, LinkFault};

/// The controls of the network. A host exists from the first mention of its name.
#[derive(Clone)]
pub struct SimNetwork(SharedStack);

impl SimNetwork {
    pub fn new(seed: u64) -> Self {
        SimNetwork(Arc::new(Mutex::new(Stack::new(seed))))
    }

    /// Delivers the segments that are due at `now`. Call it before each step of the hosts.
    pub fn advance(&self, now: Duration) {
        self.0.lock().advance(now);
    }

    /// A hash of the time, the connection and the content of every delivery.
    pub fn digest(&self) -> u64 {
        self.0.lock().digest()
    }

    /// Turns `host` on, and returns the network of a process on it.
    pub fn attach(&self, host: &str) -> Arc<dyn Network> {
        self.power_on(host);
        let host = self.0.lock().topology.host(host);
        Arc::new(Interface { stack: self.0.clone(), host })
    }

    /// Closes all sockets of `host`, as the kernel does when a process ends.
    pub fn kill(&self, host: &str) {
        self.0.lock().kill(host);
    }

    /// Makes `host` silent. It forgets its connections without telling their other ends.
    pub fn power_off(&self, host: &str) {
        self.0.lock().power_off(host);
    }

    pub fn power_on(&self, host: &str) {
        self.0.lock().topology.set_power(host, true);
    }

    /// Sets the range of the one-way delay of all links.
    pub fn set_latency(&self, min: Duration, max: Duration) {
        self.0.lock().topology.latency = min..=max;
    }

    /// Removes the delay from the connections that `host` opens.
    pub fn set_near(&self, host: &str) {
        self.0.lock().topology.set_near(host);
    }

    /// Starts a fault. Faults may overlap.
    pub fn inject(&self, from: &str, to: &str, fault: LinkFault) -> FaultId {
        self.0.lock().topology.inject(from, to, fault)
    }

    /// Ends a fault. A stalled connection resumes at its next retransmission.
    pub fn heal(&self, fault: FaultId) {
        self.0.lock().topology.heal(fault);
    }

    pub fn heal_all(&self) {
        self.0.lock().topology.heal_all();
    }

    /// Resets all connections between two hosts.
    pub fn reset(&self, first: &str, second: &str) {
        self.0.lock().reset(first, second);
    }

    pub fn address(&self, host: &str) -> IpAddr {
        let topology = &mut self.0.lock().topology;
        let host = topology.host(host);
        topology.address(host)
    }

    /// Gives each of the `hosts` the address of the next one. Their names follow, unless a [`LinkFault::StaleName`] lasts.
    pub fn rotate_addresses(&self, hosts: &[&str]) {
        self.0.lock().topology.rotate_addresses(hosts);
    }

    /// Gives `host` a new address, to which its name then resolves. The old address is silent.
    pub fn change_address(&self, host: &str) {
        self.0.lock().topology.change_address(host);
    }
}
