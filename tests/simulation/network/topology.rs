//! Hosts, their names and addresses, and the faults of the links between them.

use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::RangeInclusive;
use std::time::Duration;

pub type HostId = usize;

/// A fault of the link from one host to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LinkFault {
    /// Packets are lost in both directions.
    Partition,
    /// The first host's packets are lost, including its acknowledgements.
    OneWay,
    /// A proxy holds the first host's packets, and delivers them as soon as the fault heals.
    Held,
    /// A firewall drops all packets of the connections that the first host has opened or opens.
    DropOpened,
    /// A firewall refuses or resets those connections.
    RejectOpened,
    /// An additional delay in both directions.
    Latency(Duration),
    /// A proxy accepts the first host's connections immediately, and delays their first bytes.
    SlowSetup(Duration),
    /// The first host's lookups of the second are slow.
    SlowLookup(Duration),
    /// The first host's lookups of the second return this address.
    StaleName(IpAddr),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct FaultId(u64);

/// The location of a socket.
#[derive(Debug, Clone, Copy)]
pub struct Endpoint {
    pub host: HostId,
    pub address: SocketAddr,
}

/// The combined effect of all faults on the connections that one host opens to another.
#[derive(Debug, Default)]
pub struct Link {
    /// Whether the packets of the client, and of the server, are lost.
    pub loses: [bool; 2],
    /// Whether the packets of the client, and of the server, are held.
    pub holds: [bool; 2],
    pub rejects: bool,
    pub extra_latency: Duration,
    pub setup_delay: Duration,
    pub lookup_delay: Duration,
    pub stale_address: Option<IpAddr>,
}

#[derive(Debug)]
struct Host {
    name: String,
    address: IpAddr,
    is_on: bool,
    /// Whether its connections have no latency.
    is_near: bool,
}

#[derive(Debug)]
struct Fault {
    id: FaultId,
    from: HostId,
    to: HostId,
    kind: LinkFault,
}

#[derive(Debug)]
pub struct Topology {
    /// The one-way delay without faults.
    pub latency: RangeInclusive<Duration>,
    hosts: Vec<Host>,
    /// Current and former addresses.
    owners: BTreeMap<IpAddr, HostId>,
    faults: Vec<Fault>,
    injected: u64,
}

impl Topology {
    pub fn new() -> Self {
        Topology {
            latency: Duration::ZERO..=Duration::from_millis(2),
            hosts: Vec::new(),
            owners: BTreeMap::new(),
            faults: Vec::new(),
            injected: 0,
        }
    }

    /// Finds or creates a host.
    pub fn host(&mut self, name: &str) -> HostId {
        if let Some(known) = self.resolve(name) {
            return known;
        }

        let id = self.hosts.len();
        let address = self.allocate_address(id);
        self.hosts.push(Host { name: name.to_owned(), address, is_on: true, is_near: false });
        id
    }

    /// Each address has its own /24, because a node limits connections and logins by network.
    fn allocate_address(&mut self, host: HostId) -> IpAddr {
        let [high, low] = u16::try_from(self.owners.len()).unwrap().to_be_bytes();
        let address = Ipv4Addr::new(10, high, low, 1).into();
        self.owners.insert(address, host);
        address
    }

    pub fn address(&self, host: HostId) -> IpAddr {
        self.hosts[host].address
    }

    pub fn owner(&self, address: IpAddr) -> Option<HostId> {
        self.owners.get(&address).copied()
    }

    pub fn change_address(&mut self, host: &str) {
        let host = self.host(host);
        self.hosts[host].address = self.allocate_address(host);
    }

    /// Gives each of the `hosts` the address of the next one.
    pub fn rotate_addresses(&mut self, hosts: &[&str]) {
        let hosts: Vec<HostId> = hosts.iter().map(|name| self.host(name)).collect();
        let mut addresses: Vec<IpAddr> = hosts.iter().map(|host| self.address(*host)).collect();
        addresses.rotate_left(1);

        for (host, address) in hosts.into_iter().zip(addresses) {
            self.hosts[host].address = address;
            self.owners.insert(address, host);
        }
    }

    pub fn set_power(&mut self, host: &str, is_on: bool) {
        let host = self.host(host);
        self.hosts[host].is_on = is_on;
    }

    pub fn set_near(&mut self, host: &str) {
        let host = self.host(host);
        self.hosts[host].is_near = true;
    }

    pub fn is_near(&self, host: HostId) -> bool {
        self.hosts[host].is_near
    }

    pub fn resolve(&self, name: &str) -> Option<HostId> {
        self.hosts.iter().position(|host| host.name == name)
    }

    pub fn inject(&mut self, from: &str, to: &str, kind: LinkFault) -> FaultId {
        self.injected += 1;
        let id = FaultId(self.injected);
        let fault = Fault { id, from: self.host(from), to: self.host(to), kind };
        self.faults.push(fault);
        id
    }

    pub fn heal(&mut self, id: FaultId) {
        self.faults.retain(|fault| fault.id != id);
    }

    pub fn heal_all(&mut self) {
        self.faults.clear();
    }

    /// Whether a running machine has the address of `endpoint`.
    pub fn is_present(&self, endpoint: Endpoint) -> bool {
        let host = &self.hosts[endpoint.host];
        host.is_on && host.address == endpoint.address.ip()
    }

    pub fn link(&self, client: HostId, server: HostId) -> Link {
        let mut link = Link::default();
        for fault in &self.faults {
            let is_forward = fault.from == client && fault.to == server;
            let is_backward = fault.from == server && fault.to == client;
            if !is_forward && !is_backward {
                continue;
            }

            match fault.kind {
                LinkFault::Partition => link.loses = [true; 2],
                LinkFault::OneWay => link.loses[usize::from(is_backward)] = true,
                LinkFault::Held => link.holds[usize::from(is_backward)] = true,
                LinkFault::Latency(delay) => link.extra_latency += delay,
                _ if !is_forward => {}
                LinkFault::StaleName(address) => link.stale_address = Some(address),
                LinkFault::DropOpened => link.loses = [true; 2],
                LinkFault::RejectOpened => link.rejects = true,
                LinkFault::SlowSetup(delay) => link.setup_delay += delay,
                LinkFault::SlowLookup(delay) => link.lookup_delay += delay,
            }
        }
        link
    }
}
