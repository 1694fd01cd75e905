//! Probes the other members. A probe measures the round-trip time, and carries the vitals of both nodes.
//!
//! The calls also keep a session and a connection open between voters, which saves an election three round trips.

use std::sync::Arc;
use std::time::Duration;

use tokio::io::AsyncReadExt as _;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::cluster::health::{PortState, Probe};
use crate::cluster::local::node::LocalNode;
use crate::peers::{Peer, PeerError};
use crate::raft::{Consensus, Envelope, RaftStatus, ServerState};
use crate::state::MemberDoc;

/// Short enough that a first node without its data is called before it starts a second cluster: see `local::split_brain`.
const INTERVAL: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(3);
/// The time for a TCP handshake, including one retransmission.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_millis(1_500);

#[derive(Default)]
pub(super) struct Probes {
    /// The calls in flight. They are not awaited, so an unreachable member does not delay the others.
    calls: JoinSet<()>,
}

impl PeriodicTask for Probes {
    const NAME: &'static str = "the round-trip probe";
    const RUNS_WHEN_FENCED: bool = true;

    fn due(&self) -> Due {
        Due::Every(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        while self.calls.try_join_next().is_some() {}

        let local = &cx.local;
        let raft_status = consensus.raft_status();
        let mut members = consensus.state().members();
        members.retain(|doc| is_probed(local, &raft_status, doc));
        local.peers.round_trips.retain(|id| members.iter().any(|doc| doc.raft_id == id));

        for doc in members {
            let peer = local.peers.member(doc.raft_id, &doc.url);
            if local.health.observer.lock().needs_port_state(doc.raft_id) {
                self.calls.spawn(check_port(local.clone(), peer.clone()));
            }
            self.calls.spawn(probe(local.clone(), consensus.clone(), peer));
        }
    }
}

/// The leader probes all other members. The others probe the voters, and the members that the autopilot is about to remove.
pub(super) fn is_probed(local: &LocalNode, raft_status: &RaftStatus, doc: &MemberDoc) -> bool {
    let id = doc.raft_id;
    let is_needed =
        raft_status.state == ServerState::Leader || raft_status.voters().contains(&id) || doc.placement.replaced;
    is_needed && id != raft_status.id && raft_status.member(id).is_some() && local.peers.removed_at().is_none()
}

async fn probe(local: Arc<LocalNode>, consensus: Arc<Consensus>, peer: Arc<Peer>) {
    let to = peer.target().raft_id;
    let own = local.health.observer.lock().own().clone();
    let body = Probe { vitals: Some(own) };
    let call = Envelope { cluster: consensus.cluster().to_owned(), from: consensus.id(), to, body };

    // A member answers this call from memory.
    let started = Instant::now();
    let response = match peer.call_json::<Probe>("/raft/rpc/nodes", &call, TIMEOUT).await {
        Ok(response) => response,
        // An overloaded member rejects calls before it decrypts them, but its link works.
        Err(PeerError::Refused(_)) => return local.peers.round_trips.note_response(to),
        Err(_) => return,
    };
    local.peers.round_trips.record(to, started.elapsed());

    local.health.observer.lock().receive(to, response.vitals);
}

/// Opens a bare connection to a member that does not respond, to distinguish a firewall from a slow proxy or resolver.
async fn check_port(local: Arc<LocalNode>, peer: Arc<Peer>) {
    let port = match timeout(HANDSHAKE_TIMEOUT, local.peers.connect_tcp(&peer.target().url)).await {
        // A node waits for a request, whereas a proxy that cannot reach it closes the connection.
        Ok(Ok(mut socket)) => match timeout(INTERVAL, socket.read(&mut [0])).await {
            Ok(Ok(0) | Err(_)) => PortState::Refusing,
            _ => PortState::Slow,
        },
        Ok(Err(_)) => PortState::Refusing,
        Err(_) if peer.slow_setup().is_some() || peer.lookup_time() >= INTERVAL => PortState::Slow,
        Err(_) => PortState::Silent,
    };
    local.health.observer.lock().note_port(peer.target().raft_id, port);
}
