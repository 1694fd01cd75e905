//! Throttles a snapshot transfer while clients write.
//!
//! The log after the snapshot is retained for its receiver, up to a limit. The closer it is to that limit, the less the
//! sender pauses.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, AtomicU64, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;
use tokio::sync::watch;

/// While clients write, a sender works for `1 / DUTY_DIVISOR` of the time.
const DUTY_DIVISOR: u32 = 8;
/// While clients write, the maximum bytes per second to one node.
const BUSY_BYTES: u64 = 12 << 20;
/// Throttling ends this long after the last write.
const QUIET_AFTER: Duration = Duration::from_millis(250);
/// The receiver aborts a stream that stalls.
const MAX_PAUSE: Duration = Duration::from_millis(250);

/// After a transfer, the log is retained for as long as the transfer took, and at least this long.
const MIN_CATCH_UP: Duration = Duration::from_secs(5);

/// The snapshots that this node is sending.
#[derive(Debug, Default)]
pub struct Sending {
    in_progress: AtomicUsize,
    /// The size of the retained log, in thousandths of its limit.
    held: AtomicU32,
    /// Bytes sent by the largest transfer since retention began.
    sent: AtomicU64,
    /// The end of the retention for finished transfers.
    until: Mutex<Option<Instant>>,
}

impl Sending {
    /// Counts a snapshot that is being sent, until the guard is dropped.
    pub fn begin(self: &Arc<Self>) -> Guard {
        if !self.holds_log() {
            self.sent.store(0, Ordering::Relaxed);
        }
        self.in_progress.fetch_add(1, Ordering::Relaxed);
        Guard { sending: Arc::clone(self), began: Instant::now(), sent: AtomicU64::new(0) }
    }

    /// Whether the log is retained for a receiver, which would otherwise need another snapshot as soon as it has installed
    /// one.
    pub fn holds_log(&self) -> bool {
        self.in_progress.load(Ordering::Relaxed) > 0 || self.until.lock().is_some_and(|until| Instant::now() < until)
    }

    /// Bytes sent by the largest transfer since retention began.
    pub fn sent(&self) -> u64 {
        self.sent.load(Ordering::Relaxed)
    }

    /// Sets the size of the retained log, in thousandths of its limit.
    pub fn set_held(&self, thousandths: u64) {
        self.held.store(u32::try_from(thousandths).unwrap_or(u32::MAX).min(1000), Ordering::Relaxed);
    }
}

/// A snapshot that is being sent.
pub struct Guard {
    sending: Arc<Sending>,
    began: Instant,
    sent: AtomicU64,
}

impl Guard {
    /// Counts sent bytes.
    pub fn add(&self, bytes: usize) {
        let sent = self.sent.fetch_add(bytes as u64, Ordering::Relaxed) + bytes as u64;
        self.sending.sent.fetch_max(sent, Ordering::Relaxed);
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        let mut until = self.sending.until.lock();
        *until = until.max(Some(Instant::now() + self.began.elapsed().max(MIN_CATCH_UP)));
        self.sending.in_progress.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The pace of one sender.
pub struct Pace {
    sending: Arc<Sending>,
    /// The last index applied here: it moves when clients write.
    applied: watch::Receiver<u64>,
    seen: u64,
    written: Option<Instant>,
}

impl Pace {
    /// A throttle that detects writes through `applied`.
    pub fn new(sending: Arc<Sending>, applied: watch::Receiver<u64>) -> Self {
        let seen = *applied.borrow();
        Pace { sending, applied, seen, written: None }
    }

    /// How long to rest after `bytes` that took `worked` to read.
    pub fn rest(&mut self, worked: Duration, bytes: usize, now: Instant) -> Duration {
        let applied = *self.applied.borrow();
        if applied != self.seen {
            self.seen = applied;
            self.written = Some(now);
        }
        if self.written.is_none_or(|at| now.saturating_duration_since(at) >= QUIET_AFTER) {
            return Duration::ZERO;
        }
        let for_bytes = Duration::from_nanos(bytes as u64 * 1_000_000_000 / BUSY_BYTES);
        let rest = (worked * (DUTY_DIVISOR - 1)).max(for_bytes.saturating_sub(worked));
        let left = 1000 - self.sending.held.load(Ordering::Relaxed);
        (rest * left / 1000).min(MAX_PAUSE)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sender_rests_while_there_are_writes_and_less_the_fuller_the_held_log_is() {
        let (writes, applied) = watch::channel(7);
        let sending = Arc::new(Sending::default());
        let mut pace = Pace::new(Arc::clone(&sending), applied);
        let (work, bytes, now) = (Duration::from_millis(2), 256 << 10, Instant::now());
        assert_eq!(pace.rest(work, bytes, now), Duration::ZERO);
        writes.send_replace(8);
        let rest = pace.rest(work, bytes, now);
        assert!(rest >= work * (DUTY_DIVISOR - 1) && rest <= MAX_PAUSE, "{rest:?}");
        sending.set_held(900);
        assert!(pace.rest(work, bytes, now) <= rest / 9);
        sending.set_held(2_000);
        assert_eq!(pace.rest(work, bytes, now), Duration::ZERO);
        sending.set_held(0);
        assert_eq!(pace.rest(Duration::from_secs(9), bytes, now), MAX_PAUSE);
        assert_eq!(pace.rest(work, bytes, now + QUIET_AFTER), Duration::ZERO);
    }

    #[test]
    fn the_log_is_held_until_a_receiver_has_caught_up() {
        let sending = Arc::new(Sending::default());
        assert!(!sending.holds_log());
        let (one, other) = (sending.begin(), sending.begin());
        [&one, &other, &other].iter().for_each(|guard| guard.add(10));
        drop(one);
        assert!(sending.holds_log());
        drop(other);
        assert!(sending.holds_log());
        assert_eq!(sending.sent(), 20);
        *sending.until.lock() = Some(Instant::now());
        assert!(!sending.holds_log());
        let _next = sending.begin();
        assert_eq!(sending.sent(), 0);
    }
}
