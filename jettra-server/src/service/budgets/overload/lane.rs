//! Decides which bulk writes of one tenant start. It reads no clock and wakes no task.
//!
//! Writes start as they arrive until there is evidence of overload: one has missed its deadline or would, or its client has
//! left. Then only as many run as can finish quickly. Once the others have stood for a while, the newest goes first, because
//! its client is the most likely to be waiting still. Writes whose clients have left go last.
//!
//! Those must still run, so each retry of an impatient client adds work. The lane is *congested* once that work is large.
//! Waiting clients are then turned away while they can still be told, which lets the backlog shrink.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::footprint::Footprint;

/// Evidence of overload counts for this long.
const OVERLOADED_FOR: Duration = Duration::from_secs(2);
/// A queue whose oldest write has waited this long is served from its newest end.
const STANDING: Duration = Duration::from_millis(50);
/// One admission in so many goes to the oldest write.
const OLDEST_SHARE: u64 = 10;
/// Clients that time out leave in the order of their arrival, so only this many of the oldest writes are watched.
const WATCHED_WRITES: usize = 8;
/// The weight of a new sample in the moving averages.
const SMOOTHING: f64 = 0.2;

pub(super) struct Waiter<T> {
    pub since: Instant,
    /// Whether the client has stated its deadline. Otherwise only a disconnect shows how long it waits.
    pub has_deadline: bool,
    pub handle: T,
}

struct Departed<T> {
    handle: T,
    footprint: Footprint,
}

pub(super) struct Lane<T> {
    running: usize,
    /// The writes that may run under overload, and the least such number.
    limit: f64,
    min_limit: f64,
    /// The time between two completions at full load, as a moving average.
    interval: Duration,
    overloaded_until: Option<Instant>,
    /// The longest time for which a client has waited here before it left.
    patience: Duration,
    admissions: u64,
    /// By the number of arrival.
    live: BTreeMap<u64, Waiter<T>>,
    departed: BTreeMap<u64, Departed<T>>,
    /// For each running or waiting write, the token that its client's departure cancels.
    departures: BTreeMap<u64, Arc<CancellationToken>>,
    /// The size of those writes.
    bytes: usize,
    /// The keys of the footprints in `departed`, with their numbers.
    touched: BTreeSet<(u64, u64)>,
}

impl<T> Lane<T> {
    pub fn new(min_limit: usize) -> Self {
        Lane {
            running: 0,
            limit: min_limit as f64,
            min_limit: min_limit as f64,
            interval: Duration::ZERO,
            overloaded_until: None,
            patience: Duration::ZERO,
            admissions: 0,
            live: BTreeMap::new(),
            departed: BTreeMap::new(),
            departures: BTreeMap::new(),
            bytes: 0,
            touched: BTreeSet::new(),
        }
    }

    pub fn running(&self) -> usize {
        self.running
    }

    pub fn is_idle(&self) -> bool {
        self.running == 0 && self.departures.is_empty()
    }

    pub fn has_departed(&self) -> bool {
        !self.departed.is_empty()
    }

    /// Whether clients are abandoning writes, and the lane holds more than `max_bytes`.
    pub fn is_congested(&self, max_bytes: usize) -> bool {
        self.bytes > max_bytes && self.has_abandoned_write()
    }

    /// Records the arrival of a write, which counts until [`Lane::release`].
    pub fn hold(&mut self, number: u64, bytes: usize, departure: Arc<CancellationToken>) {
        self.departures.insert(number, departure);
        self.bytes += bytes;
    }

    pub fn release(&mut self, number: u64, bytes: usize) {
        self.departures.remove(&number);
        self.bytes -= bytes;
    }

    /// The time that a write takes once it has started under overload.
    pub fn latency(&self) -> Duration {
        self.interval.mul_f64(self.limit)
    }

    /// Starts a new write, unless it has to wait. `time_left` is set if its client has stated a deadline.
    pub fn try_start(&mut self, time_left: Option<Duration>, now: Instant) -> bool {
        let has_capacity = (self.running as f64) < self.limit;
        let would_be_late = time_left.is_some_and(|left| self.interval * self.running as u32 > left / 2);
        if !has_capacity && (would_be_late || self.has_abandoned_write()) {
            self.note_overload(now);
        }

        let is_overloaded = self.overloaded_until.is_some_and(|until| now < until);
        let may_start = !self.has_waiters() && (has_capacity || !is_overloaded);
        if may_start {
            self.running += 1;
            self.patience = if is_overloaded { self.patience } else { Duration::ZERO };
        }
        may_start
    }

    pub fn push(&mut self, number: u64, waiter: Waiter<T>) {
        self.live.insert(number, waiter);
    }

    pub fn note_overload(&mut self, now: Instant) {
        self.overloaded_until = Some(now + OVERLOADED_FOR);
    }

    /// Records the end of a write that has taken `latency` as one of `concurrency`. By Little's law, that gives the number
    /// of writes that finish within `target`.
    pub fn finish(&mut self, latency: Duration, concurrency: usize, target: Duration) {
        self.running -= 1;
        let interval = latency / concurrency.max(1) as u32;
        let is_first = self.interval.is_zero();
        self.interval =
            if is_first { interval } else { self.interval.mul_f64(1.0 - SMOOTHING) + interval.mul_f64(SMOOTHING) };
        self.limit = target.div_duration_f64(self.interval.max(Duration::from_micros(10))).max(self.min_limit);
    }

    /// Records that a write has not used its turn.
    pub fn abandon(&mut self) {
        self.running -= 1;
    }

    /// Moves a waiting write behind the others.
    pub fn depart(&mut self, number: u64, footprint: Footprint, now: Instant) {
        let Some(Waiter { since, handle, .. }) = self.live.remove(&number) else { return };
        self.note_overload(now);
        self.patience = self.patience.max(now - since);

        self.touched.extend(footprint.stored_keys().map(|key| (key, number)));
        self.departed.insert(number, Departed { handle, footprint });
    }

    /// Removes a write, if it is still waiting.
    pub fn withdraw(&mut self, number: u64) -> Option<T> {
        if let Some(waiter) = self.live.remove(&number) {
            return Some(waiter.handle);
        }
        let Departed { handle, footprint } = self.departed.remove(&number)?;
        for key in footprint.stored_keys() {
            self.touched.remove(&(key, number));
        }
        Some(handle)
    }

    /// Starts the writes of departed clients that arrived before `number` and may touch the same documents.
    pub fn start_predecessors(&mut self, number: u64, footprint: &Footprint) -> Vec<T> {
        let earlier = footprint.conflicting_keys().flat_map(|key| self.touched.range((key, 0)..(key, number)));
        let earlier: BTreeSet<u64> = earlier.map(|(_, number)| *number).collect();

        let handles: Vec<T> = earlier.into_iter().filter_map(|number| self.withdraw(number)).collect();
        self.running += handles.len();
        handles
    }

    /// Starts the next waiting write. Call this until it returns `None` after [`Lane::finish`].
    pub fn pop(&mut self, now: Instant) -> Option<T> {
        if self.running as f64 >= self.limit {
            return None;
        }
        let oldest_departed = self.departed.keys().next().copied();
        let oldest_live = self.live.first_key_value();

        let number = match oldest_live {
            None => oldest_departed?,
            Some((&live, _)) if self.admissions % OLDEST_SHARE == OLDEST_SHARE - 1 => {
                live.min(oldest_departed.unwrap_or(live))
            }
            Some((&live, waiter)) if self.goes_first(waiter, now) => live,
            Some(_) => *self.live.keys().next_back()?,
        };
        self.admissions += 1;
        self.running += 1;
        self.withdraw(number)
    }

    /// A client that has outwaited those that left is evidently prepared to wait for its turn.
    fn goes_first(&self, oldest: &Waiter<T>, now: Instant) -> bool {
        let waited = now - oldest.since;
        waited < STANDING || (!oldest.has_deadline && waited > self.patience + self.patience / 4)
    }

    fn has_abandoned_write(&self) -> bool {
        self.has_departed() || self.departures.values().take(WATCHED_WRITES).any(|departure| departure.is_cancelled())
    }

    fn has_waiters(&self) -> bool {
        !self.live.is_empty() || self.has_departed()
    }
}
