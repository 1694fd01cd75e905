//! The floor of a put: openraft and the server's log, with a state machine that stores nothing.
//!
//! `floor NODE FIRST_PORT DIR` is one of three nodes for `bench/put-cost`. It serves clients on loopback at `FIRST_PORT +
//! NODE`, and the other nodes three ports higher. Node 0 leads. There is no authentication, encryption, validation or purging.

mod clients;
mod machine;
mod network;

// The server's private modules are compiled into this program, which uses only a part of them.
#[allow(unused)]
#[path = "../../src/planted.rs"]
mod planted;
#[allow(unused)]
mod raft;
#[allow(unused)]
#[path = "../../src/sys/mod.rs"]
mod sys;

/// The part of the server's feature levels that `sys` refers to.
mod feature {
    pub fn supported() -> u64 {
        jettra_server::feature::LEVEL
    }
}

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::sync::Arc;

use tokio::net::{TcpListener, TcpStream};

use raft::log::{LogStore, Member};
use raft::log_storage::LogStorage;

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;
type Raft = openraft::Raft<raft::types::TypeConfig, machine::Empty>;

const NODES: u16 = 3;
/// The longest request of a client or a node.
const MAX_MESSAGE_BYTES: usize = 16 << 20;

#[tokio::main]
async fn main() -> Result<()> {
    let arguments: Vec<String> = std::env::args().skip(1).collect();
    let [node, first_port, dir] = &arguments[..] else { return Err("usage: floor NODE FIRST_PORT DIR".into()) };
    let (node, first_port): (u16, u16) = (node.parse()?, first_port.parse()?);
    let config = openraft::Config {
        enable_elect: node == 0,
        heartbeat_interval: 250,
        election_timeout_min: 2_000,
        election_timeout_max: 4_000,
        max_payload_entries: 4096,
        snapshot_policy: openraft::SnapshotPolicy::Never,
        ..openraft::Config::default()
    };
    let network = network::Network { first_port: first_port + NODES };
    let log = LogStorage(LogStore::open(dir.as_ref())?, tokio::sync::watch::Sender::new(0));
    let raft = Raft::new(node.into(), Arc::new(config.validate()?), network, log, machine::Empty).await?;
    if node == 0 {
        raft.initialize((0..NODES).map(|id| (u64::from(id), Member::default())).collect::<BTreeMap<_, _>>()).await?;
    }
    tokio::try_join!(
        listen(first_port + node, &raft, clients::serve),
        listen(first_port + NODES + node, &raft, network::serve)
    )?;
    Ok(())
}

async fn listen<F>(port: u16, raft: &Raft, serve: fn(Raft, TcpStream) -> F) -> Result<()>
where
    F: Future<Output = Result<()>> + Send + 'static,
{
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port)).await?;
    loop {
        let (socket, _) = listener.accept().await?;
        socket.set_nodelay(true)?;
        tokio::spawn(serve(raft.clone(), socket));
    }
}
