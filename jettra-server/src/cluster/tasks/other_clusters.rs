//! Looks for other clusters among `Peers`, and passes another cluster's claim on to the members.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use serde::de::IgnoredAny;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::cluster::local::node::LocalNode;
use crate::peers::{Other, Target};
use crate::raft::{Consensus, Envelope};
use crate::state::MemberDoc;

const PROBE_INTERVAL: Duration = Duration::from_secs(2);
const RELAY_INTERVAL: Duration = Duration::from_millis(250);
const RELAY_TIMEOUT: Duration = Duration::from_secs(2);

/// Finds the `Peers` that belong to another cluster, for the doctor.
pub(super) struct ForeignPeers;

impl PeriodicTask for ForeignPeers {
    const NAME: &'static str = "the search for other clusters";
    const RUNS_WHEN_FENCED: bool = true;

    fn due(&self) -> Due {
        Due::Every(PROBE_INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let options = cx.local.options();
        if !options.distributed {
            return;
        }
        let members = consensus.state().members();
        let results = join_all(options.peers.iter().map(|url| is_foreign(&cx.local, &members, url))).await;
        let foreign = options.peers.iter().zip(results).filter(|(_, is_foreign)| *is_foreign);
        cx.reports.set_foreign_peers(foreign.map(|(url, _)| url.clone()).collect());
    }
}

async fn is_foreign(local: &LocalNode, members: &[MemberDoc], url: &str) -> bool {
    // Replication and the failure detector already call the members.
    if let Some(member) = members.iter().find(|member| member.url == url) {
        return local.peers.hearing.other(member.raft_id) == Some(Other::Foreign);
    }
    let peer = local.peers.get(&Target { url: url.to_owned(), raft_id: 0 });
    peer.who().await.is_err_and(|error| error.is_from_other_cluster())
}

/// Reports a claim on this node to the other members, which the claiming cluster may never call.
pub(super) struct ClaimRelay;

impl PeriodicTask for ClaimRelay {
    const NAME: &'static str = "the relay of claims";
    const RUNS_WHEN_FENCED: bool = true;

    fn due(&self) -> Due {
        Due::After(RELAY_INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let Some(notice) = cx.local.split_brain.notice(consensus.id()) else { return };
        let mut calls = Vec::new();
        for member in consensus.state().members().into_iter().filter(|member| member.raft_id != consensus.id()) {
            let (cluster, from, to) = (consensus.cluster().to_owned(), consensus.id(), member.raft_id);
            let call = Envelope { cluster, from, to, body: notice.clone() };
            let peer = cx.local.peers.member(to, &member.url);
            calls.push(async move {
                if let Err(error) = peer.call_json::<IgnoredAny>("/raft/rpc/claimed", &call, RELAY_TIMEOUT).await {
                    tracing::debug!(to, %error, "a member did not accept the claim");
                }
            });
        }
        join_all(calls).await;
    }
}
