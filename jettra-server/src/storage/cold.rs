//! Detects reads that wait for the disk, and keeps the following ones off the async workers.
//!
//! No engine can tell in advance whether the page cache has a block, and a change of thread costs more than a cached
//! read. Reads are therefore timed. After a slow one, the next ones also check whether their thread slept, which
//! distinguishes the disk from a busy CPU.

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
/// The store is warm again after this many consecutive reads without a wait.
const WARM_AFTER_READS: u32 = 128;
/// Larger chunks belong to scans, which have their own threads and say little about the working set.
pub(super) const MAX_OBSERVED_PAIRS: usize = 32;

/// Whether the recent reads of a store have waited for the disk.
#[derive(Debug, Default)]
pub struct ColdReads {
    examined_left: AtomicU32,
    cold_left: AtomicU32,
    count: AtomicU64,
}

impl ColdReads {
    /// Whether the next read is likely to wait.
    pub fn are_likely(&self) -> bool {
        self.cold_left.load(Relaxed) > 0
    }

    /// The number of reads that are known to have waited.
    pub fn count(&self) -> u64 {
        self.count.load(Relaxed)
    }

    /// Runs a short read of an engine, which may itself report that it `is_busy`.
    pub(super) fn run<T>(&self, is_busy: bool, read: impl FnOnce() -> T) -> T {
        if count_down(&self.cold_left) || is_busy { off_runtime(|| self.observe(read)) } else { self.observe(read) }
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
            self.count.fetch_add(1, Relaxed);
            metrics::counter!("jettra_store_cold_reads_total").increment(1);
        }
        result
    }
}

/// Decrements a counter and returns true, unless it is zero.
fn count_down(counter: &AtomicU32) -> bool {
    counter.fetch_update(Relaxed, Relaxed, |left| left.checked_sub(1)).is_ok()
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
