//! Ends a rolling upgrade: raises the feature level once every member has run this release for a day.
//!
//! Each member measures that day by its own clock, and reports the result. One wrong clock therefore raises nothing.

use std::sync::Arc;
use std::time::Duration;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::backup::file::moment;
use crate::cluster::local::release_age;
use crate::cluster::local::task_table::Task;
use crate::cluster::membership::upgrade::upgrade;
use crate::cluster::status::report::{LevelRaise, Report};
use crate::error::{Error, Result};
use crate::limits;
use crate::raft::{Consensus, ServerState};

const INTERVAL: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct AutomaticRaise {
    /// Whether the log names the time of the raise.
    is_announced: bool,
}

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
        if let Err(error) =
            cx.local.failures.track(&Task::FEATURE_LEVEL, raise_if_due(cx, consensus, &mut self.is_announced).await)
        {
            tracing::debug!(%error, "failed to raise the feature level; retrying");
        }
    }
}

async fn raise_if_due(cx: &TaskContext, consensus: &Consensus, is_announced: &mut bool) -> Result<()> {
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

    let is_counting = !has_older_member && !local.options().holds_feature_level;
    if !std::mem::replace(is_announced, is_counting) && is_counting {
        let rest_ms = u64::try_from(limits::ROLLBACK_PERIOD.saturating_sub(age).as_millis()).unwrap_or(0);
        tracing::warn!(
            at = %moment(local.environment.clock.now_ms() + rest_ms),
            "the feature level will rise by itself, after which no member can go back; HoldFeatureLevel prevents that"
        );
    }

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
