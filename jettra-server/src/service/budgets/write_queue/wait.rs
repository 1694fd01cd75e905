//! The wait of one write for its turn, and the limits on that wait.

use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;

use super::order::{STANDING, Waiter, Write};
use super::{Applicant, Entry, Pass, hash};
use crate::cluster::{count_rejection, missed_deadline};
use crate::error::{Cause, Error, Result};
use crate::service::frame::LastApplied;
use crate::service::{Context, Service};
use crate::state::RequestKey;
use crate::sys::memory::{self, Charge};

/// The memory of a waiting request without its body. One that has lost its HTTP connection has no other limit.
const WAITER_BYTES: usize = 8 << 10;
/// The memory of a waiting operation beside its text.
const WAITING_OPERATION_BYTES: usize = 16;
/// A waiter looks for progress this many times within `RequestTimeoutMs`.
const PROGRESS_CHECKS: u32 = 8;
/// The longest wait for a turn to be rejected early. A client that gives up first costs more, because it reconnects.
const MAX_REJECTION_DELAY: Duration = Duration::from_secs(1);

impl Service {
    pub(super) async fn wait_for_turn(
        &self,
        context: &mut Context,
        applicant: &mut Applicant<'_>,
        mut write: Write,
    ) -> Result<(Charge, Pass<'_>)> {
        // A write with `w: 0` keeps its connection while it waits, which limits the number of such writes.
        let is_acknowledged = !applicant.is_unacknowledged;
        let max_waiters = self.memory().limits().shared / 2 / WAITER_BYTES;
        if is_acknowledged && self.write_queue.order.lock().waiting() >= max_waiters {
            count_rejection("memory");
            return Err(Error::busy("too many writes wait on this node: try again in a moment"));
        }
        let submitter = context.submitter.clone().unwrap_or_default();
        let session = match &context.idempotency_key {
            Ok(Some(RequestKey::Session { session, .. })) if context.session.is_none() => Some(hash(session)),
            _ => context.session.map(hash),
        };
        let sources = [submitter.connection.map(hash), session.map(|id| hash((&context.principal.name, id)))];

        // A write may wait for long, and holds only its raw bytes meanwhile.
        let mut raw_bytes = WAITER_BYTES + applicant.bytes + applicant.operations * WAITING_OPERATION_BYTES;
        if let Some(permit) = &mut applicant.permit {
            permit.reduce_to(raw_bytes);
            raw_bytes = raw_bytes.saturating_sub(permit.bytes());
        }
        write.bytes = applicant.lacking_bytes();

        let since = Instant::now();
        let body_wait = applicant.permit.as_ref().map_or(Duration::ZERO, |permit| permit.waited);
        let arrival = since.checked_sub(body_wait).unwrap_or(since);
        let (handle, receiver) = oneshot::channel();
        let waiter = Waiter { write, sources, since, arrival, handle };
        let (number, duration) = self.change_order(|order| order.push(waiter));

        let entry = Entry { number, arrival, submitter: submitter.clone() };
        let mut pass = Pass { service: self, write, since, entry: Some(entry), start: None };
        let start = pass.start.insert(receiver);
        if let Ok(charge) = start.try_recv() {
            pass.start = None;
            return Ok((charge, pass));
        }

        let _raw = self.memory().force(memory::Class::SmallWrite, raw_bytes);

        let departure = async {
            submitter.departure.cancelled().await;
            self.change_order(|order| order.abandon(number, Instant::now()));
            std::future::pending().await
        };
        let mut progress = LastApplied::new(&self.cluster);
        let early_rejection = (is_acknowledged && self.config.reject_writes_early).then(|| self.target_latency(since));
        let started = tokio::select! {
            biased;
            started = start => started,
            never = departure, if is_acknowledged => never,
            never = self.tick() => match never {},
            error = self.end_of_patience(context, duration, early_rejection, &mut progress) => return Err(error),
        };
        let charge = started.map_err(|_| self.report_drop())?;

        pass.start = None;
        pass.since = Instant::now();
        let last_applied = progress.update(&self.cluster);
        context.deadline.discount_wait(&mut context.call, last_applied - since);

        let is_stalled = last_applied.elapsed() > self.config.request_timeout / PROGRESS_CHECKS;
        context.deadline.set_stall(is_stalled.then_some(progress));
        Ok((charge, pass))
    }

    /// Lets the order decide again while no write arrives or ends. One waiter at a time does that for all.
    async fn tick(&self) -> std::convert::Infallible {
        let _ticker = self.write_queue.ticker.lock().await;
        loop {
            tokio::time::sleep(STANDING / 2).await;
            self.change_order(|_| ());
        }
    }

    /// Completes when a write that takes `duration` should wait no longer. `early_rejection` is the wait that
    /// `RejectWritesEarly` allows it.
    async fn end_of_patience(
        &self,
        context: &Context,
        duration: Duration,
        early_rejection: Option<Duration>,
        progress: &mut LastApplied,
    ) -> Error {
        let left = context.deadline.queue_time(&context.call, &self.config);
        let patience = if context.deadline.is_chosen() { left - (2 * duration).min(left / 2) } else { left };
        let early = early_rejection.filter(|wait| *wait < patience);

        let timeout = self.config.request_timeout;
        let start = Instant::now();
        let end = start + early.unwrap_or(patience);
        while Instant::now() < end {
            tokio::time::sleep_until(end.min(Instant::now() + timeout / PROGRESS_CHECKS)).await;
            let last_applied = progress.update(&self.cluster);
            if !context.deadline.is_chosen() && last_applied.elapsed() >= timeout {
                break;
            }
        }

        if early.is_some() {
            // The write can still start meanwhile.
            let latest = (end + MAX_REJECTION_DELAY).min(start + patience.min(timeout));
            tokio::time::timeout_at(latest, self.write_queue.turn_to_reject()).await.ok();
        }

        if !self.cluster.has_leader() {
            return Error::no_leader_in_time("no leader is known");
        }
        if early.is_none() {
            return missed_deadline();
        }
        count_rejection("early");
        Error::busy("this node has more writes than it can start soon, and RejectWritesEarly is set: try again later")
    }

    fn report_drop(&self) -> Error {
        count_rejection("abandoned");
        self.write_queue.drops.log(|times| {
            tracing::warn!(times, "dropped writes whose clients had disconnected while this node was overloaded");
        });
        Error::timeout("the write was dropped, because its connection closed while it waited: try again")
            .because(Cause::NotStarted, true)
    }
}
