//! Decides which bulk writes of one tenant start. It reads no clock and wakes no task.
//!
//! Writes start as they arrive until there is evidence of overload: one has missed its deadline or would, or its client has
//! left. Then only as many run as can finish quickly. Once the others have stood for a while, the newest goes first, because
//! its client is the most likely to be waiting still. Writes whose clients have left go last.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use tokio::time::Instant;

use super::footprint::Footprint;

/// Evidence of overload counts for this long.
const OVERLOADED_FOR: Duration = Duration::from_secs(2);
/// A queue whose oldest write has waited this long is served from its newest end.
const STANDING: Duration = Duration::from_millis(50);
/// One admission in so many goes to the oldest write.
const OLDEST_SHARE: u64 = 10;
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
    bytes: usize,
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
    departed_bytes: usize,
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
            departed_bytes: 0,
            touched: BTreeSet::new(),
        }
    }

    pub fn running(&self) -> usize {
        self.running
    }

    pub fn is_idle(&self) -> bool {
        self.running == 0 && !self.has_waiters()
    }

    pub fn has_departed(&self) -> bool {
        !self.departed.is_empty()
    }

    /// The time that a write takes once it has started under overload.
    pub fn latency(&self) -> Duration {
        self.interval.mul_f64(self.limit)
    }

    /// Starts a new write, unless it has to wait. `time_left` is set if its client has stated a deadline.
    pub fn try_start(&mut self, time_left: Option<Duration>, now: Instant) -> bool {
        let has_capacity = (self.running as f64) < self.limit;
        if !has_capacity && time_left.is_some_and(|left| self.interval * self.running as u32 > left / 2) {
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

    /// Moves a waiting write behind the others. Starts and returns the oldest such writes beyond `max_bytes`.
    pub fn depart(
        &mut self,
        number: u64,
        bytes: usize,
        footprint: Footprint,
        max_bytes: usize,
        now: Instant,
    ) -> Vec<T> {
        let Some(Waiter { since, handle, .. }) = self.live.remove(&number) else { return Vec::new() };
        self.note_overload(now);
        self.patience = self.patience.max(now - since);

        self.touched.extend(footprint.stored_keys().map(|key| (key, number)));
        self.departed_bytes += bytes;
        self.departed.insert(number, Departed { handle, bytes, footprint });

        let mut started = Vec::new();
        while self.departed_bytes > max_bytes
            && let Some(&oldest) = self.departed.keys().next()
        {
            started.extend(self.withdraw(oldest));
        }
        self.running += started.len();
        started
    }

    /// Removes a write, if it is still waiting.
    pub fn withdraw(&mut self, number: u64) -> Option<T> {
        if let Some(waiter) = self.live.remove(&number) {
            return Some(waiter.handle);
        }
        let Departed { handle, bytes, footprint } = self.departed.remove(&number)?;
        self.departed_bytes -= bytes;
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

    fn has_waiters(&self) -> bool {
        !self.live.is_empty() || self.has_departed()
    }
}
