//! The wait of one write for its turn, and the limits on that wait.

use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::sync::oneshot;
use tokio::time::Instant;

use super::order::{Class, STANDING, Waiter, Write};
use super::{Applicant, Entry, Pass, hash, max_hold};
use crate::cluster::{count_rejection, missed_deadline, queue_full};
use crate::error::{Cause, Error, Result};
use crate::limits;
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

/// The last time at which this node was seen to have applied new entries.
///
/// The default timeout limits the wait for a leader or a majority. It does not limit the wait behind writes that proceed.
#[derive(Debug, Clone, Copy)]
pub struct LastApplied {
    applied: Option<u64>,
    seen: Instant,
}

impl LastApplied {
    fn new(service: &Service) -> Self {
        LastApplied { applied: Self::applied_index(service), seen: Instant::now() }
    }

    fn applied_index(service: &Service) -> Option<u64> {
        service.cluster.running().map(|consensus| consensus.applied_index())
    }

    fn update(&mut self, service: &Service) {
        if Self::applied_index(service) > self.applied {
            *self = LastApplied::new(service);
        }
    }

    /// The start of the stall, or the present if it has ended.
    pub(in crate::service) fn last_seen(mut self, service: &Service) -> Instant {
        self.update(service);
        self.seen
    }
}

impl Service {
    pub(super) async fn wait_for_turn(
        &self,
        context: &mut Context,
        applicant: &mut Applicant<'_>,
        mut write: Write,
    ) -> Result<(Charge, Pass<'_>)> {
        if self.write_queue.order.lock().waiting() >= self.memory().limits().shared / 2 / WAITER_BYTES {
            return Err(queue_full());
        }
        let submitter = context.submitter.clone().unwrap_or_default();
        let session = match &context.idempotency_key {
            Ok(Some(RequestKey::Session { session, .. })) if context.session.is_none() => Some(hash(session)),
            _ => context.session.map(hash),
        };
        let sources = [submitter.connection.map(hash), session.map(|id| hash((&context.principal.name, id)))];

        // A bulk write may wait for long, and holds only its raw bytes meanwhile.
        let mut raw_bytes = WAITER_BYTES + applicant.bytes + applicant.operations * WAITING_OPERATION_BYTES;
        if let Some(permit) = &mut applicant.permit {
            if write.class != Class::Ordered {
                permit.reduce_to(raw_bytes);
            }
            raw_bytes = raw_bytes.saturating_sub(permit.bytes());
        }
        write.bytes = applicant.lacking_bytes();

        let since = Instant::now();
        let body_wait = applicant.permit.as_ref().map_or(Duration::ZERO, |permit| permit.waited);
        let arrival = since.checked_sub(body_wait).unwrap_or(since);
        let max_hold = max_hold(self.early_rejection().unwrap_or(Duration::MAX).min(context.call.left()));
        let (handle, receiver) = oneshot::channel();
        let waiter = Waiter { write, sources, since, arrival, max_hold, handle };
        let (number, duration) = self.change_order(|order| order.push(waiter));

        let entry = Entry { number, arrival, submitter: submitter.clone() };
        let mut pass = Pass { service: self, write, since, entry: Some(entry), start: None };
        let start = pass.start.insert(receiver);
        if let Ok(charge) = start.try_recv() {
            pass.start = None;
            return Ok((charge, pass));
        }

        submitter.must_finish.store(true, Relaxed);
        let _raw = self.memory().force(memory::Class::SmallWrite, raw_bytes);

        let departure = async {
            submitter.departure.cancelled().await;
            self.change_order(|order| order.abandon(number, Instant::now()));
            std::future::pending().await
        };
        let mut progress = LastApplied::new(self);
        let started = tokio::select! {
            biased;
            started = start => started,
            never = departure, if write.class != Class::Ordered => never,
            never = self.tick() => match never {},
            error = self.end_of_patience(context, duration, &mut progress) => return Err(error),
        };
        let charge = started.map_err(|_| self.report_drop())?;

        pass.start = None;
        pass.since = Instant::now();
        progress.update(self);
        context.discount_wait(progress.seen - since);

        let is_stalled = progress.seen.elapsed() > self.config.request_timeout / PROGRESS_CHECKS;
        context.stall = (is_stalled && !context.has_timeout).then_some(progress);
        Ok((charge, pass))
    }

    /// Lets the order decide again while no write arrives or ends. One waiter at a time does that for all.
    async fn tick(&self) -> std::convert::Infallible {
        let _ticker = self.write_queue.ticker.lock().await;
        loop {
            tokio::time::sleep(STANDING).await;
            self.change_order(|_| ());
        }
    }

    /// Completes when a write that takes `duration` should wait no longer.
    async fn end_of_patience(&self, context: &Context, duration: Duration, progress: &mut LastApplied) -> Error {
        let left = context.call.left();
        let patience =
            if context.has_timeout { left - (2 * duration).min(left / 2) } else { self.max_queue_wait(context) };
        let early = self.early_rejection().filter(|wait| *wait < patience);

        let timeout = self.config.request_timeout;
        let start = Instant::now();
        let end = start + early.unwrap_or(patience);
        while Instant::now() < end {
            tokio::time::sleep_until(end.min(Instant::now() + timeout / PROGRESS_CHECKS)).await;
            progress.update(self);
            if !context.has_timeout && progress.seen.elapsed() >= timeout {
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

    /// The wait after which `RejectWritesEarly` rejects a write, if that is set.
    fn early_rejection(&self) -> Option<Duration> {
        self.config.reject_writes_early.then(|| self.target_latency())
    }

    /// The longest wait of a write without a deadline of its own. A configured `RequestTimeoutMs` applies to it.
    pub(super) fn max_queue_wait(&self, context: &Context) -> Duration {
        let timeout = self.config.request_timeout;
        let limit = if timeout == limits::REQUEST_TIMEOUT { limits::TIMEOUT } else { timeout };
        context.work_deadline.map_or(limit, |deadline| limit.min(deadline - Instant::now()))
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
