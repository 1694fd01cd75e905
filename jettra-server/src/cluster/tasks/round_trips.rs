//! Measures the round-trip time to the other members, for timeouts and for the doctor.
//!
//! The calls also keep a session and a connection open between voters, which saves an election three round trips.

use std::sync::Arc;
use std::time::Duration;

use serde::de::IgnoredAny;
use serde_json::json;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::raft::{Consensus, Envelope, ServerState};

/// Short enough that a first node without its data is called before it starts a second cluster: see `local::split_brain`.
const INTERVAL: Duration = Duration::from_millis(500);
const TIMEOUT: Duration = Duration::from_secs(3);

/// Calls every voter, and on the leader every member.
#[derive(Default)]
pub(super) struct Probes {
    /// The calls in flight. They are not awaited, so an unreachable member does not delay the others.
    calls: JoinSet<()>,
}

impl PeriodicTask for Probes {
    const NAME: &'static str = "the round-trip probe";

    fn due(&self) -> Due {
        Due::Every(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        while self.calls.try_join_next().is_some() {}
        let picture = consensus.picture();
        let voters = picture.voters();
        let mut members = consensus.state().members();
        members.retain(|doc| {
            let is_needed = voters.contains(&doc.raft_id) || picture.state == ServerState::Leader;
            is_needed && doc.raft_id != picture.id && picture.member(doc.raft_id).is_some()
        });
        cx.local.peers.round_trips.retain(|id| members.iter().any(|doc| doc.raft_id == id));
        if cx.local.peers.removed_at().is_some() {
            return;
        }
        for doc in members {
            let (peers, to) = (cx.local.peers.clone(), doc.raft_id);
            let call = Envelope { cluster: consensus.cluster().to_owned(), from: picture.id, to, body: json!({}) };
            self.calls.spawn(async move {
                let (peer, started) = (peers.member(to, &doc.url), Instant::now());
                // Every version answers this call from memory.
                if peer.call_json::<IgnoredAny>("/raft/rpc/nodes", &call, TIMEOUT).await.is_ok() {
                    peers.round_trips.record(to, started.elapsed());
                }
            });
        }
    }
}
