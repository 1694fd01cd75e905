//! Measures the commands of bulk writes, whose latency decides how many such writes start.

use std::time::Duration;

use tokio::time::Instant;

use super::order::{BulkStep, Class};
use crate::error::Result;
use crate::raft::Committed;
use crate::service::{Context, Service};

/// A command in flight. Dropping it ends the measurement.
pub(in crate::service) struct StepTimer<'a> {
    service: &'a Service,
    context: &'a Context,
    /// `None` unless the command belongs to a bulk write.
    step: Option<BulkStep>,
}

impl Service {
    /// Call this before a write of documents proposes a command.
    pub(in crate::service) fn time_step<'a>(&'a self, context: &'a Context) -> StepTimer<'a> {
        let submitter = context.submitter.as_ref().filter(|_| context.transaction.is_none());
        let mut step = None;
        if let Some((write, write_started)) = submitter.and_then(|submitter| *submitter.started.lock())
            && write.class != Class::Ordered
        {
            self.write_queue.order.lock().begin_step();
            step = Some(BulkStep { weight: write.weight, write_started, started: Instant::now(), is_given_up: false });
        }
        StepTimer { service: self, context, step }
    }
}

impl StepTimer<'_> {
    /// Ends the measurement with the command's result.
    pub fn stop(mut self, result: &Result<Committed>) {
        // A wait for a lease does not indicate load.
        if let Some(step) = &mut self.step {
            step.started += result.as_ref().map_or(Duration::ZERO, |committed| committed.waited);
        }
    }
}

impl Drop for StepTimer<'_> {
    fn drop(&mut self) {
        let Some(step) = self.step else { return };
        let context = self.context;

        let has_left = context.submitter.as_ref().is_some_and(|submitter| submitter.departure.is_cancelled());
        let is_given_up = has_left || (context.has_timeout && context.call.left().is_zero());
        let target = self.service.target_latency();
        self.service.change_order(|order| order.end_step(BulkStep { is_given_up, ..step }, target, Instant::now()));
    }
}
