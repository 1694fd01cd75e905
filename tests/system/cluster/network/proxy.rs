//! A TCP proxy in front of each node, used by the other nodes only. It delays, throttles and partitions their traffic.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::tcp::{OwnedReadHalf, OwnedWriteHalf};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, sleep_until};

use crate::caller::Caller;
use crate::common::{Cluster, ProcessInfo, free_ports};

const CHUNK_BYTES: usize = 16 << 10;
/// The chunks that one direction of a connection buffers.
const MAX_CHUNKS: usize = 32;

/// The proxies of a cluster. Nodes are named by their position in it.
pub struct Network {
    links: Arc<Mutex<Links>>,
    _listeners: JoinSet<()>,
}

#[derive(Default)]
struct Links {
    round_trip: Duration,
    /// Bytes per second of each connection to a node.
    bandwidth: BTreeMap<usize, u32>,
    /// Pairs of nodes whose traffic is held back.
    partitioned: BTreeSet<(usize, usize)>,
}

impl Network {
    /// Puts a proxy in front of each node of `cluster`, which is not started yet.
    pub async fn around(cluster: &mut Cluster) -> Network {
        let links = Arc::new(Mutex::default());
        let nodes: Vec<Arc<ProcessInfo>> = cluster.nodes.iter().map(|node| node.process_info()).collect();
        let mut listeners = JoinSet::new();
        for (to, node) in cluster.nodes.iter_mut().enumerate() {
            let listener = TcpListener::bind(("127.0.0.1", free_ports(1))).await.unwrap();
            node.configure("AdvertiseUrl", format!("http://{}", listener.local_addr().unwrap()));
            let (links, nodes) = (Arc::clone(&links), nodes.clone());
            listeners.spawn(async move {
                while let Ok((stream, _)) = listener.accept().await {
                    tokio::spawn(forward(stream, to, nodes.clone(), Arc::clone(&links)));
                }
            });
        }
        Network { links, _listeners: listeners }
    }

    pub fn set_round_trip(&self, milliseconds: u64) {
        self.links.lock().round_trip = Duration::from_millis(milliseconds);
    }

    pub fn set_bandwidth(&self, to: usize, bytes_per_second: u32) {
        self.links.lock().bandwidth.insert(to, bytes_per_second);
    }

    /// Silently holds back all traffic between the nodes of `one` and those of `other`.
    pub fn partition(&self, one: &[usize], other: &[usize]) {
        let pairs = one.iter().flat_map(|a| other.iter().flat_map(|b| [(*a, *b), (*b, *a)]));
        self.links.lock().partitioned.extend(pairs);
    }

    /// Ends all delays, limits and partitions.
    pub fn heal(&self) {
        *self.links.lock() = Links::default();
    }
}

async fn forward(caller: TcpStream, to: usize, nodes: Vec<Arc<ProcessInfo>>, links: Arc<Mutex<Links>>) -> Option<()> {
    let pids: Vec<(usize, u32)> = nodes.iter().map(|node| node.pid.load(Ordering::Relaxed)).enumerate().collect();
    let Caller::Node(from) = Caller::of(caller.peer_addr().ok()?, caller.local_addr().ok()?, &pids) else {
        return None;
    };
    // The TCP handshake.
    let round_trip = links.lock().round_trip;
    sleep(round_trip).await;
    let called = TcpStream::connect(("127.0.0.1", nodes[to].port.load(Ordering::Relaxed))).await.ok()?;
    caller.set_nodelay(true).and(called.set_nodelay(true)).ok()?;
    let ((caller_in, caller_out), (called_in, called_out)) = (caller.into_split(), called.into_split());
    tokio::select! {
        _ = carry(caller_in, called_out, (from, to), &links) => None,
        _ = carry(called_in, caller_out, (to, from), &links) => None,
    }
}

/// Carries one direction of a connection until it ends.
async fn carry(mut input: OwnedReadHalf, mut output: OwnedWriteHalf, link: (usize, usize), links: &Mutex<Links>) {
    let (sender, mut receiver) = mpsc::channel(MAX_CHUNKS);
    let read = async move {
        loop {
            let mut chunk = Vec::with_capacity(CHUNK_BYTES);
            let is_end = input.read_buf(&mut chunk).await.unwrap_or(0) == 0;
            let due = Instant::now() + links.lock().round_trip / 2;
            if sender.send((due, chunk)).await.is_err() || is_end {
                return;
            }
        }
    };
    let write = async move {
        while let Some((due, chunk)) = receiver.recv().await {
            if due > Instant::now() {
                sleep_until(due).await;
            }
            while links.lock().partitioned.contains(&link) {
                sleep(Duration::from_millis(20)).await;
            }
            let bandwidth = links.lock().bandwidth.get(&link.1).copied();
            if let Some(bandwidth) = bandwidth {
                sleep(Duration::from_secs(chunk.len() as u64) / bandwidth).await;
            }
            if output.write_all(&chunk).await.is_err() {
                return;
            }
        }
    };
    tokio::join!(read, write);
}
