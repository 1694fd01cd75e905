//! Keeps reads that wait for the disk off the async workers, and tracks how common they are.
//!
//! A change of thread costs more than a cached read. Where the kernel *announces* that a read would wait, only that read
//! leaves the runtime (`fjall/reader.rs`).
//!
//! Other waits come unannounced: with sled, on some file systems and platforms, and if the queue of a disk is full. Reads
//! are therefore timed. After a slow one, the next ones also check whether their thread slept, which distinguishes the
//! disk from a busy CPU. After such a wait, all reads leave the runtime for a while.

use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicU32, AtomicU64};
use std::time::Duration;

use tokio::time::Instant;

use crate::sys::blocking::off_runtime;
use crate::sys::platform::thread_sleeps;

/// A shorter wait does not justify a change of thread.
const SLOW_READ: Duration = Duration::from_micros(80);
/// The reads that are examined after a slow one.
const EXAMINED_READS: u32 = 512;
/// An unannounced wait is forgotten after this many reads.
const WARM_AFTER_READS: u32 = 128;
/// A wait adds this to the score and each read subtracts one, so the score grows if more than one read in 16 waits.
const WAIT_SCORE: u32 = 16;
/// The store is cold above this score, which a few waits in a row do not reach.
const COLD_SCORE: u32 = 4 * WAIT_SCORE;
const MAX_SCORE: u32 = COLD_SCORE + WARM_AFTER_READS;
/// Larger chunks belong to scans, which say little about the working set.
pub(super) const MAX_OBSERVED_PAIRS: usize = 32;

/// Whether the recent reads of a store have waited for the disk.
#[derive(Debug, Default)]
pub struct ColdReads {
    examined_left: AtomicU32,
    /// The reads that still leave the runtime because of an unannounced wait.
    cold_left: AtomicU32,
    /// See [`WAIT_SCORE`].
    score: AtomicU32,
    count: AtomicU64,
    #[cfg(test)]
    departures: AtomicU64,
}

impl ColdReads {
    /// Whether work with several reads is likely to wait, and so had better start on a thread that may block.
    pub fn are_likely(&self) -> bool {
        self.cold_left.load(Relaxed) > 0 || self.score.load(Relaxed) > COLD_SCORE
    }

    /// The number of short reads that are known to have waited.
    pub fn count(&self) -> u64 {
        self.count.load(Relaxed)
    }

    /// The number of reads that have left the runtime.
    #[cfg(test)]
    pub(super) fn departures(&self) -> u64 {
        self.departures.load(Relaxed)
    }

    /// Runs a short read of an engine that announces no waits, but may report that it `is_busy`.
    pub(super) fn run<T>(&self, is_busy: bool, read: impl FnOnce() -> T) -> T {
        self.note_read();
        if is_busy { self.leave_runtime(|| self.observe(read)) } else { self.guard(read) }
    }

    /// Runs I/O that may wait unannounced.
    pub(super) fn guard<T>(&self, read: impl FnOnce() -> T) -> T {
        if self.cold_left.load(Relaxed) > 0 { self.leave_runtime(|| self.observe(read)) } else { self.observe(read) }
    }

    /// Runs I/O that is expected to wait.
    #[cfg_attr(not(test), allow(clippy::unused_self, reason = "tests count the calls"))]
    pub(super) fn leave_runtime<T>(&self, read: impl FnOnce() -> T) -> T {
        #[cfg(test)]
        self.departures.fetch_add(1, Relaxed);
        off_runtime(read)
    }

    /// Notes a short read of the engine, whether it needs a file or not. In a warm store, this writes no shared memory.
    pub(super) fn note_read(&self) {
        count_down(&self.cold_left);
        count_down(&self.score);
    }

    /// Notes that a short read waits for the disk.
    pub(super) fn note_wait(&self) {
        self.score.try_update(Relaxed, Relaxed, |score| Some((score + WAIT_SCORE).min(MAX_SCORE))).ok();
        self.count.fetch_add(1, Relaxed);
        metrics::counter!("jettra_store_cold_reads_total").increment(1);
    }

    fn observe<T>(&self, read: impl FnOnce() -> T) -> T {
        let sleeps_before = count_down(&self.examined_left).then(thread_sleeps);
        let started = Instant::now();
        let result = read();
        if started.elapsed() < SLOW_READ {
            return result;
        }

        self.examined_left.store(EXAMINED_READS, Relaxed);
        if sleeps_before.is_some_and(|before| thread_sleeps() > before) {
            self.cold_left.store(WARM_AFTER_READS, Relaxed);
            self.note_wait();
        }
        result
    }
}

/// Decrements a counter and returns true, unless it is zero.
fn count_down(counter: &AtomicU32) -> bool {
    counter.try_update(Relaxed, Relaxed, |left| left.checked_sub(1)).is_ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cold() -> ColdReads {
        let reads = ColdReads::default();
        for _ in 0..100 {
            reads.run(false, || std::thread::sleep(4 * SLOW_READ));
        }
        assert!(reads.are_likely());
        reads
    }

    #[test]
    fn reads_that_do_not_wait_make_the_store_warm_again() {
        let reads = cold();
        (0..2 * EXAMINED_READS).for_each(|_| reads.run(false, || ()));
        assert!(!reads.are_likely());
    }

    /// The reads, of 10,000, before which the store is cold if one in `period` waits.
    fn cold_moments(period: usize) -> usize {
        let reads = ColdReads::default();
        let mut moments = 0;
        for n in 0..10_000 {
            moments += usize::from(reads.are_likely());
            reads.note_read();
            if n % period == 0 {
                reads.note_wait();
            }
        }
        moments
    }

    #[test]
    fn only_frequent_announced_waits_make_the_store_cold() {
        assert_eq!(cold_moments(50), 0);
        assert_eq!(cold_moments(20), 0);
        assert!(cold_moments(8) > 9_900);
        assert!(cold_moments(1) > 9_990);
    }

    #[test]
    fn announced_waits_send_no_other_read_off_the_runtime_and_are_forgotten() {
        let reads = ColdReads::default();
        (0..1_000).for_each(|_| reads.note_wait());
        reads.guard(|| ());
        assert_eq!(reads.departures(), 0);

        assert!(reads.are_likely());
        (0..MAX_SCORE).for_each(|_| reads.note_read());
        assert!(!reads.are_likely());
    }

    #[test]
    fn an_unannounced_wait_sends_the_next_reads_off_the_runtime() {
        let reads = cold();
        let before = reads.departures();
        reads.guard(|| ());
        assert_eq!(reads.departures(), before + 1);
    }

    #[tokio::test(flavor = "multi_thread", worker_threads = 1)]
    async fn a_cold_read_does_not_stop_the_only_async_worker() {
        let reads = cold();
        let reader = tokio::spawn(async move {
            let (sender, receiver) = std::sync::mpsc::channel();
            tokio::spawn(async move { sender.send(()) });
            reads.run(false, || receiver.recv_timeout(Duration::from_secs(60)))
        });
        assert_eq!(reader.await.unwrap(), Ok(()));
    }
}
