//! Deletes the documents whose TTL has passed.

use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;

use super::context::TaskContext;
use super::indexes::{RUN, propose};
use super::runner::{Due, PeriodicTask};
use crate::cluster::local::task_table::Task;
use crate::raft::Consensus;
use crate::state::Op;
use crate::sys::scheduler::{JobKind, LogJob};

/// The pause between two searches for expired documents.
const IDLE: Duration = Duration::from_secs(1);
/// After working for this time without catching up, expiry takes full steps and stops resting. It must keep up with
/// any rate of inserts.
const MAX_BACKLOG: Duration = Duration::from_secs(60);

#[derive(Default)]
pub(super) struct Expiry {
    /// The job and its start, while documents are overdue.
    steps: Option<(LogJob, Instant)>,
}

impl PeriodicTask for Expiry {
    const NAME: &'static str = "the expiry task";
    const LEADER_ONLY: bool = true;

    fn due(&self) -> Due {
        Due::After(if self.steps.is_some() { Duration::ZERO } else { IDLE })
    }

    fn reset(&mut self) {
        self.steps = None;
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        // Each run continues only for a backlog, not for the documents that have expired during the previous one.
        let backlog_ms = if self.steps.is_some() { IDLE.as_millis() as u64 } else { 0 };
        let due_ms = cx.clock.time_ms().saturating_sub(backlog_ms);
        let state = consensus.state();
        // A store that fails stops the node.
        if !matches!(cx.blocking().spawn(move || state.has_overdue(due_ms)).await, Ok(Ok(true))) {
            cx.local.failures.clear(&Task::EXPIRY);
            return self.reset();
        }

        let state = consensus.state();
        let began = Instant::now();
        let expects_clients = state.expects_small_writes(cx.clock.time_ms());
        let start = || {
            (LogJob::new(cx.local.scheduler.start(JobKind::Expiry, ""), state.applied().rev, expects_clients), began)
        };
        let (steps, since) = self.steps.get_or_insert_with(start);
        let is_urgent = since.elapsed() >= MAX_BACKLOG;
        steps.job.set_urgency(f64::from(is_urgent));

        while began.elapsed() < RUN {
            let limit = steps.limit(state.applied().rev).filter(|_| !is_urgent);
            let op = limit.map_or(Op::Expire, |documents| Op::ExpireUpTo { documents: documents as u64 });
            let started = Instant::now();
            if !cx.local.failures.track(&Task::EXPIRY, propose(cx, op).await).unwrap_or(false) {
                return self.reset();
            }

            steps.job.advance(1);
            steps.note_own_requests(1);
            steps.rest(started.elapsed(), limit).await;
        }
    }
}
