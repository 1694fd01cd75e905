//! Measures the commands of started writes, whose latency decides how many writes start.

use std::time::Duration;

use tokio::time::Instant;

use super::Turn;
use super::window::Step;
use crate::error::Result;
use crate::raft::Committed;
use crate::service::{Context, Service};

/// A command in flight. Dropping it ends the measurement.
pub(in crate::service) struct StepTimer<'a> {
    service: &'a Service,
    context: &'a Context,
    started: Instant,
}

impl Service {
    /// Starts the measurement of a command.
    pub(in crate::service) fn time_step<'a>(&'a self, context: &'a Context) -> StepTimer<'a> {
        if let Some(turn) = context.turn {
            self.write_queue.order.lock().begin_step(turn.write);
        }
        StepTimer { service: self, context, started: Instant::now() }
    }
}

impl StepTimer<'_> {
    /// Ends the measurement with the command's result, and returns that.
    pub fn stop(mut self, result: Result<Committed>) -> Result<Committed> {
        // A wait for a lease does not indicate load.
        self.started += result.as_ref().map_or(Duration::ZERO, |committed| committed.waited);
        result
    }
}

impl Drop for StepTimer<'_> {
    fn drop(&mut self) {
        let context = self.context;
        let Some(Turn { write, started: write_started }) = context.turn else { return };
        let now = Instant::now();

        let has_left = context.submitter.as_ref().is_some_and(|submitter| submitter.has_left());
        let is_overdue = context.deadline.is_chosen() && context.call.deadline <= now;
        // A patient client waits in the queue for long, but each command of a started write has only the default timeout.
        let is_near_timeout = now.saturating_duration_since(self.started) > self.service.config.request_timeout / 2;
        let is_given_up = has_left || is_overdue || is_near_timeout;
        let step = Step { write_started, started: self.started, is_given_up };
        self.service.end_step(write, step, now);
    }
}
