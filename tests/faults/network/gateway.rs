//! The links from the nodes to a server on the harness's loopback address. Faults can cut them or slow them down.

use std::io::Result;
use std::net::SocketAddr;

use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinSet;

use super::links::{Links, Pair};
use super::proxies::until;
use super::space::harness_address;
use super::stream::{Direction, carry};
use crate::workload::seed::Seed;

/// One proxy for each node of a network of packets. In its links, the server has the place after the last node.
pub struct Gateway {
    pub links: Links,
    addresses: Vec<SocketAddr>,
    _listeners: JoinSet<()>,
}

impl Gateway {
    pub async fn start(nodes: usize, server: SocketAddr, seed: &Seed) -> Gateway {
        let links = Links::new(nodes + 1);
        let mut addresses = Vec::new();
        let mut listeners = JoinSet::new();
        for place in 0..nodes {
            let listener = TcpListener::bind((harness_address(place), 0)).await.unwrap();
            addresses.push(listener.local_addr().unwrap());

            let links = links.clone();
            let seed = seed.fork(&format!("gateway {place}"));
            listeners.spawn(async move {
                while let Ok((client, _)) = listener.accept().await {
                    tokio::spawn(forward(client, server, links.clone(), (place, nodes), seed.clone()));
                }
            });
        }
        Gateway { links, addresses, _listeners: listeners }
    }

    /// The address at which the node at `place` reaches the server.
    pub fn address(&self, place: usize) -> SocketAddr {
        self.addresses[place]
    }

    pub fn server_place(&self) -> usize {
        self.addresses.len()
    }

    /// The link from each node to the server.
    pub fn uplinks(&self) -> Vec<Pair> {
        (0..self.addresses.len()).map(|place| (place, self.server_place())).collect()
    }
}

async fn forward(client: TcpStream, server: SocketAddr, links: Links, uplink: Pair, seed: Seed) -> Result<()> {
    let server = TcpStream::connect(server).await?;
    let way = |pair| Direction { links: links.clone(), pair, chance: seed.clone() };
    tokio::select! {
        biased;
        () = until(|| links.are_apart(uplink)) => Ok(()),
        result = carry(client, server, way(uplink), way((uplink.1, uplink.0))) => result,
    }
}
