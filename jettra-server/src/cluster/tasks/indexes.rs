//! Advances index builds.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::cluster::local::task_table::Task;
use crate::cluster::routing::call::Call;
use crate::error::Result;
use crate::limits;
use crate::raft::Consensus;
use crate::state::{Command, Op};
use crate::sys::scheduler::{JobKind, LogJob};

/// The pause while there is nothing to build.
const IDLE: Duration = Duration::from_millis(100);
/// A run starts no further step after this time.
pub(super) const RUN: Duration = Duration::from_secs(1);
/// The time limit for one step of a build.
const STEP_TIMEOUT: Duration = Duration::from_secs(10);

/// Proposes the steps of builds.
#[derive(Default)]
pub(super) struct IndexBuilds {
    /// Covers all builds, which advance together.
    steps: Option<LogJob>,
}

impl PeriodicTask for IndexBuilds {
    const NAME: &'static str = "the index build task";
    const LEADER_ONLY: bool = true;

    fn due(&self) -> Due {
        Due::After(if self.steps.is_some() { Duration::ZERO } else { IDLE })
    }

    fn reset(&mut self) {
        self.steps = None;
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let began = Instant::now();
        while began.elapsed() < RUN {
            let state = consensus.state();
            let mut builds = state.builds();
            builds.truncate(limits::INDEX_BUILDS);
            if builds.is_empty() {
                return self.reset();
            }

            let rev = state.applied().rev;
            let expects_clients = state.expects_small_writes(cx.clock.time_ms());
            let start = || LogJob::new(cx.local.scheduler.start(JobKind::IndexBuild, ""), rev, expects_clients);
            let steps = self.steps.get_or_insert_with(start);
            let (done, total) = state.build_progress(&builds);
            steps.job.set_done(done);
            steps.job.set_total(total);

            let limit = steps.limit(rev).into_iter().chain(cx.local.environment.tunables.index_step_documents).min();
            let proposals = builds.iter().map(|&(collection, index)| match limit {
                Some(documents) => propose(cx, Op::BuildIndexUpTo { collection, index, documents: documents as u64 }),
                None => propose(cx, Op::BuildIndex { collection, index }),
            });
            let started = Instant::now();
            let outcomes = futures_util::future::join_all(proposals).await;
            match outcomes.iter().find_map(|outcome| outcome.as_ref().err()) {
                Some(error) => cx.local.failures.fail(&Task::INDEX_BUILD, error),
                None => cx.local.failures.clear(&Task::INDEX_BUILD),
            }
            if !outcomes.iter().any(|outcome| matches!(outcome, Ok(true))) {
                return self.reset();
            }

            steps.note_own_requests(builds.len());
            steps.rest(started.elapsed(), limit).await;
        }
    }
}

/// Proposes a step, and returns whether it changed anything.
pub(super) async fn propose(cx: &TaskContext, op: Op) -> Result<bool> {
    let done = cx.writer.commit_or_recall(&Call::internal(STEP_TIMEOUT), &Command::new(op)).await;
    let result = done.and_then(|done| done.outcome.into_result());
    let result =
        result.inspect_err(|error| tracing::debug!(%error, "an index build or expiry step failed; retrying"))?;
    Ok(matches!(result, crate::state::CommandResult::Done { changed: true }))
}
