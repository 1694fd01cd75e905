//! Takes the steps of the upgrade of an old data directory, whose stages `local::upgrade` describes.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::cluster::local::node::LocalNode;
use crate::cluster::local::upgrade::{self, Survey};
use crate::cluster::routing::call::Call;
use crate::cluster::routing::consistency::Consistency;
use crate::error::Result;
use crate::feature::{LEVEL, OLDEST_SERVED};
use crate::peers::NodeInfo;
use crate::raft::{Consensus, ServerState};
use crate::state::Op;

/// The pause between two surveys. A node that waits for an operator may take many.
const SURVEY_PAUSE: Duration = Duration::from_millis(250);
/// The pause between two looks at the state, for which clients may be waiting.
const STATE_PAUSE: Duration = Duration::from_millis(20);
const IDLE: Duration = Duration::from_secs(24 * 60 * 60);
/// The time limit for the leader to apply its whole log. It then tries again.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Default)]
pub(super) struct DirectoryUpgrade {
    pause: Duration,
}

impl PeriodicTask for DirectoryUpgrade {
    const NAME: &'static str = "the upgrade of the data directory";
    const RUNS_DURING_UPGRADE: bool = true;

    fn due(&self) -> Due {
        Due::After(self.pause)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let local = &cx.local;
        if local.upgrade.is_old() {
            take_old_step(cx, consensus).await;
        }

        let state = consensus.state();
        if state.feature_level() >= OLDEST_SERVED {
            upgrade::end_old_stage(local);
            if local.upgrade.is_pending() && !state.is_upgrading(consensus.id()) {
                tracing::info!(level = state.feature_level(), "the upgrade is complete");
                if let Err(error) = upgrade::complete(local).await {
                    tracing::warn!(%error, "failed to remove the record of the upgrade");
                }
            }
        }

        self.pause = match (local.upgrade.is_old(), local.upgrade.is_pending()) {
            (true, _) => SURVEY_PAUSE,
            (false, true) => STATE_PAUSE,
            (false, false) => IDLE,
        };
    }
}

/// Looks for the other members, and raises the level if this node leads.
async fn take_old_step(cx: &TaskContext, consensus: &Consensus) {
    let mut survey = survey(&cx.local, consensus).await;

    // A node that waits at a new URL gets no session, and so looks absent. The move logs its own advice.
    let waiting = cx.local.waiting_moves().into_iter().next().filter(|_| survey.obstacle.is_some());
    if let Some(waiting) = &waiting {
        survey.obstacle = Some(format!("{waiting}: {}", waiting.advice("<another member>")));
    }

    let obstacle = survey.obstacle.clone().filter(|_| waiting.is_none());
    if cx.local.upgrade.set_survey(survey)
        && let Some(obstacle) = obstacle
    {
        tracing::warn!("the upgrade of this data directory is waiting: {obstacle}");
    }

    if consensus.raft_status().state == ServerState::Leader
        && let Err(error) = raise(cx, consensus).await
    {
        tracing::debug!(%error, "failed to raise the feature level; retrying");
    }
}

async fn raise(cx: &TaskContext, consensus: &Consensus) -> Result<()> {
    // The rest of the log may raise the level to that of the last release, whose members must then be able to continue.
    cx.reads.ready_to_read(&Call::internal(CATCH_UP_TIMEOUT), Consistency::Linearizable, None).await?;

    // A cluster that stopped before it had an id gets that first.
    let state = consensus.state();
    if state.feature_level() < OLDEST_SERVED && state.cluster_id().is_some() {
        tracing::warn!(from = state.feature_level(), to = LEVEL, "raising the feature level");
        cx.writer.propose(Op::RaiseFeatureLevel { level: LEVEL }).await?;
    }
    Ok(())
}

/// Another member, and its response.
struct Member {
    raft_id: u64,
    name: String,
    is_voter: bool,
    info: Option<NodeInfo>,
}

async fn survey(local: &LocalNode, consensus: &Consensus) -> Survey {
    let status = consensus.raft_status();
    let voters = status.voters();

    let others = voters.iter().copied().chain(status.learners()).filter(|id| *id != consensus.id());
    let asked = others.filter_map(|id| Some((id, status.member(id)?))).map(|(raft_id, member)| {
        let peer = local.peers.member(raft_id, &member.url);
        let name = member.name.clone();
        let is_voter = voters.contains(&raft_id);
        async move { Member { raft_id, name, is_voter, info: peer.who().await.ok() } }
    });
    let others = join_all(asked.collect::<Vec<_>>()).await;

    Survey {
        levels: others.iter().filter_map(|other| Some((other.raft_id, other.info.as_ref()?.feature_level))).collect(),
        obstacle: obstacle(&others, voters.contains(&consensus.id())),
    }
}

/// See [`Survey::obstacle`].
fn obstacle(others: &[Member], is_voter: bool) -> Option<String> {
    let other_voters = others.iter().filter(|other| other.is_voter);
    let voters = other_voters.clone().count() + usize::from(is_voter);
    let missing: Vec<&Member> =
        other_voters.filter(|other| !other.info.as_ref().is_some_and(|info| info.has_old_state)).collect();
    if 2 * missing.len() < voters {
        return None;
    }

    let levels = || missing.iter().filter_map(|other| Some(other.info.as_ref()?.feature_level));
    if levels().any(|level| level >= LEVEL) {
        return Some("wait until it has caught up with the other members, and start those that are stopped".to_owned());
    }

    let names = missing.iter().map(|other| other.name.as_str()).collect::<Vec<_>>().join(", ");
    let Some(newest) = levels().max() else {
        return Some(format!(
            "start {names} with this version, which cannot be undone; if a majority is lost, use jettra-server recover"
        ));
    };

    let full_stop = format!(
        "stop all members, copy their data directories, and start {names} with this version too, which cannot be undone"
    );
    Some(match newest == OLDEST_SERVED {
        true => format!(
            "for a rolling upgrade, first raise the feature level to {OLDEST_SERVED} with jettra-shell -c \"cluster upgrade\" \
             on a member of the last release; or else {full_stop}"
        ),
        false => format!("put this node's old binary back, or else {full_stop}"),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The obstacle of a voter beside two others, each with its highest level and whether its state is old.
    fn obstacle_beside(others: [Option<(u64, bool)>; 2]) -> Option<String> {
        let info = |(level, has_old_state): (u64, bool)| {
            let info = serde_json::json!({
                "rpcVersion": 4, "version": "", "name": "", "incarnation": "", "url": "", "distributed": true,
                "featureLevel": level, "hasOldState": has_old_state,
            });
            serde_json::from_value(info).unwrap()
        };
        let member = |(raft_id, other): (u64, Option<_>)| Member {
            raft_id,
            name: format!("node{raft_id}"),
            is_voter: true,
            info: other.map(info),
        };
        obstacle(&(2..).zip(others).map(member).collect::<Vec<_>>(), true)
    }

    #[test]
    fn a_node_without_a_majority_of_this_version_names_the_remedy() {
        let upgraded = Some((LEVEL, true));
        let last_release = Some((OLDEST_SERVED, false));
        assert_eq!(obstacle_beside([upgraded, None]), None);
        assert_eq!(obstacle_beside([upgraded, last_release]), None);

        assert!(obstacle_beside([last_release, None]).unwrap().contains("cluster upgrade"));
        assert!(obstacle_beside([Some((LEVEL, false)), None]).unwrap().contains("caught up"));
        assert!(obstacle_beside([None, None]).unwrap().starts_with("start node2, node3 with this version"));
        assert!(obstacle_beside([Some((9, false)), None]).unwrap().contains("back, or else stop all members"));
    }
}
