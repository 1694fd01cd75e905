//! Tracks which members are reachable: from the leader's records while there is a leader, and otherwise by probing them.

use std::sync::Arc;
use std::time::Duration;

use jettra_client::wire::Status;
use serde_json::json;
use tokio::task::JoinSet;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::raft::{Consensus, Envelope};
use crate::state::MemberDoc;

/// The interval between runs of the task.
const INTERVAL: Duration = Duration::from_millis(250);
/// A member with contact within this time is not probed.
const RECENT_CONTACT: Duration = Duration::from_millis(400);
/// The time limit for a probe.
const PEER_TIMEOUT: Duration = Duration::from_millis(500);

/// Tracks which members are reachable.
pub(super) struct FailureDetector;

impl PeriodicTask for FailureDetector {
    const NAME: &'static str = "the failure detector";
    const RUNS_DURING_UPGRADE: bool = true;
    const RUNS_WHEN_FENCED: bool = true;

    fn due(&self) -> Due {
        Due::Every(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let raft_status = consensus.raft_status();
        let docs = consensus.state().members();
        let hearing = &cx.local.peers.hearing;
        hearing.know(&docs.iter().map(|doc| doc.raft_id).collect::<Vec<_>>());
        match raft_status.live_leader {
            // On the leader, the responses to appends already show which members are reachable.
            Some(leader) if leader == raft_status.id => {}
            Some(leader) => {
                let word = docs.iter().filter(|doc| doc.status != Status::Inactive && doc.raft_id != leader);
                word.for_each(|doc| hearing.note(doc.raft_id));
            }
            None => ask(cx, consensus, &docs).await,
        }
    }
}

/// Probes the members without recent contact. The peer client records each response as contact.
async fn ask(cx: &TaskContext, consensus: &Consensus, docs: &[MemberDoc]) {
    let mut asked = JoinSet::new();
    for doc in docs.iter().filter(|doc| doc.raft_id != consensus.id()) {
        if cx.local.peers.hearing.silence(doc.raft_id).is_some_and(|silence| silence < RECENT_CONTACT) {
            continue;
        }
        let (from, to) = (consensus.id(), doc.raft_id);
        let peer = cx.local.peers.member(to, &doc.url);
        let call = Envelope { cluster: consensus.cluster().to_owned(), from, to, body: json!({}) };
        let limit = cx.local.peers.round_trips.timeout(to, PEER_TIMEOUT);
        asked.spawn(
            async move { peer.call_json::<serde::de::IgnoredAny>("/raft/rpc/nodes", &call, limit).await.is_ok() },
        );
    }
    let answered = asked.join_all().await.into_iter().filter(|answered| *answered).count();
    tracing::debug!(answered, "no leader; probed the members");
}
