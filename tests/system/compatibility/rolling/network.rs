//! TCP proxies between the nodes of a cluster, which can isolate one node while clients still reach it.

use std::net::Ipv4Addr;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::caller::Caller;
use crate::common::{Cluster, ProcessInfo, free_ports};

/// How a partition looks to the nodes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Partition {
    /// Connections stay open and deliver nothing.
    Drop,
    /// Connections close and new ones are refused, as if the process had exited. This starts a fast failover.
    Refuse,
}

/// The isolated node, if there is one.
type Isolated = Option<(usize, Partition)>;

pub struct Network {
    isolated: watch::Sender<Isolated>,
    _proxies: JoinSet<()>,
}

impl Network {
    /// Gives each node, before its first start, the address of a proxy as its `AdvertiseUrl`.
    pub fn between(cluster: &mut Cluster) -> Network {
        Caller::is_told().unwrap();
        let nodes: Arc<[Arc<ProcessInfo>]> = cluster.nodes.iter().map(|node| node.process_info()).collect();
        let (isolated, mut proxies) = (watch::Sender::new(None), JoinSet::new());
        for (target, node) in cluster.nodes.iter_mut().enumerate() {
            let port = free_ports(1);
            node.configure("AdvertiseUrl", format!("http://127.0.0.1:{port}"));
            proxies.spawn(Proxy { nodes: nodes.clone(), target, isolated: isolated.subscribe() }.listen(port));
        }
        Network { isolated, _proxies: proxies }
    }

    pub fn isolate(&self, place: usize, partition: Partition) {
        self.isolated.send_replace(Some((place, partition)));
    }

    pub fn heal(&self) {
        self.isolated.send_replace(None);
    }
}

#[derive(Clone)]
struct Proxy {
    nodes: Arc<[Arc<ProcessInfo>]>,
    target: usize,
    isolated: watch::Receiver<Isolated>,
}

impl Proxy {
    /// Listens on `port` while the target node runs and is not behind a refusing partition.
    async fn listen(self, port: u16) {
        let (refused, mut isolated) = (Some((self.target, Partition::Refuse)), self.isolated.clone());
        loop {
            tokio::time::sleep(Duration::from_millis(10)).await;
            if *isolated.borrow() == refused || self.connect().await.is_err() {
                continue;
            }
            let Ok(listener) = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await else { continue };
            let accept = async {
                while let Ok((incoming, _)) = listener.accept().await
                    && let Ok(outgoing) = self.connect().await
                {
                    tokio::spawn(self.clone().relay(incoming, outgoing));
                }
            };
            tokio::select! {
                () = accept => {}
                _ = isolated.wait_for(|isolated| *isolated == refused) => {}
            }
        }
    }

    async fn connect(&self) -> std::io::Result<TcpStream> {
        TcpStream::connect((Ipv4Addr::LOCALHOST, self.nodes[self.target].port.load(Ordering::Relaxed))).await
    }

    async fn relay(mut self, mut incoming: TcpStream, mut outgoing: TcpStream) -> std::io::Result<()> {
        incoming.set_nodelay(true)?;
        outgoing.set_nodelay(true)?;
        let pids: Vec<_> = self.nodes.iter().map(|node| node.pid.load(Ordering::Relaxed)).enumerate().collect();
        let (peer, local, target) = (incoming.peer_addr()?, incoming.local_addr()?, self.target);
        let caller = tokio::task::spawn_blocking(move || Caller::of(peer, local, &pids)).await?;
        let is_cut =
            |isolated: &Isolated| isolated.is_some_and(|(place, _)| place == target || caller == Caller::Node(place));
        tokio::select! {
            biased;
            _ = self.isolated.wait_for(is_cut) => {}
            copied = tokio::io::copy_bidirectional(&mut incoming, &mut outgoing) => return copied.map(drop),
        }
        // The connection stays open for as long as the partition drops its traffic.
        drop(self.isolated.wait_for(|isolated| !matches!(isolated, Some((_, Partition::Drop)))).await);
        Ok(())
    }
}
