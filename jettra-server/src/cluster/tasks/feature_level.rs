//! Ends a rolling upgrade: raises the feature level once every member has run this release for a day.
//!
//! Each member measures that day by its own clock, and reports the result. One wrong clock therefore raises nothing.

use std::sync::Arc;
use std::time::Duration;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::cluster::local::release_age;
use crate::cluster::local::task_table::Task;
use crate::cluster::membership::upgrade::upgrade;
use crate::cluster::status::report::{LevelRaise, Report};
use crate::error::{Error, Result};
use crate::limits;
use crate::raft::{Consensus, ServerState};

const INTERVAL: Duration = Duration::from_secs(10);

pub(super) struct AutomaticRaise;

impl PeriodicTask for AutomaticRaise {
    const NAME: &'static str = "the task that raises the feature level";

    fn due(&self) -> Due {
        Due::Every(INTERVAL)
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let state = consensus.state();
        if state.cluster_id().is_none() || state.feature_level() >= cx.local.environment.feature_level {
            return cx.local.failures.clear(&Task::FEATURE_LEVEL);
        }
        if let Err(error) = cx.local.failures.track(&Task::FEATURE_LEVEL, raise_if_due(cx, consensus).await) {
            tracing::debug!(%error, "failed to raise the feature level; retrying");
        }
    }
}

async fn raise_if_due(cx: &TaskContext, consensus: &Consensus) -> Result<()> {
    let local = &cx.local;
    let reports = cx.reports.all(consensus, &consensus.state().members()).await;
    let members = reports.len();
    let reports: Vec<Report> = reports.into_values().filter_map(|peer| peer.report).collect();

    // A member that has gone back to the last release starts the day again.
    let has_older_member = reports.iter().any(|report| report.feature_level < local.environment.feature_level);
    let age = match has_older_member {
        true => release_age::forget(local).await.map(|()| 0),
        false => release_age::measure(local).await,
    };
    let age = Duration::from_millis(age.map_err(|error| Error::internal(error.to_string()))?);
    cx.reports.set_level_due(age >= limits::ROLLBACK_PERIOD);

    let agreeing = reports.iter().filter(|report| report.level_raise == Some(LevelRaise::Due)).count();
    let is_due = age >= limits::ROLLBACK_PERIOD && agreeing == members;
    if is_due && consensus.raft_status().state == ServerState::Leader {
        // The lock keeps a node that lacks support for the new level from joining meanwhile.
        let _queue = cx.changes.lock(INTERVAL).await?;
        tracing::warn!("raising the feature level, because every member has run this release for a day");
        upgrade(&cx.changes, consensus, None, false).await?;
    }
    Ok(())
}
