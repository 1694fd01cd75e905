//! A histogram of the last minute's fsync times.

use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// The duration of one time slot. The statistics cover the last [`SLOTS`] slots.
const SLOT: Duration = Duration::from_secs(10);
const SLOTS: u64 = 6;
/// Bucket `n` counts times up to `1.25^n` times [`MIN_SECONDS`].
const BUCKETS: usize = 64;
const MIN_SECONDS: f64 = 0.000_05;
const BUCKET_RATIO: f64 = 1.25;

/// A histogram of the fsync latencies in the last minute.
#[derive(Debug)]
pub struct Fsyncs {
    began: Instant,
    slots: Mutex<[Slot; SLOTS as usize]>,
}

#[derive(Debug, Clone, Copy)]
struct Slot {
    /// The sequence number of the time slot that these counts belong to.
    number: u64,
    counts: [u32; BUCKETS],
}

/// A summary of the last minute's fsyncs.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct FsyncTimes {
    /// How many there were.
    pub count: u64,
    /// The 99th percentile, to within 25 %.
    pub p99: Duration,
    /// The total time, to within 25 %.
    pub all: Duration,
}

impl Default for Fsyncs {
    fn default() -> Self {
        Fsyncs { began: Instant::now(), slots: Mutex::new([Slot { number: 0, counts: [0; BUCKETS] }; SLOTS as usize]) }
    }
}

impl Fsyncs {
    pub fn record(&self, took: Duration) {
        self.record_at(self.began.elapsed(), took);
    }

    pub fn last_minute(&self) -> FsyncTimes {
        self.at(self.began.elapsed())
    }

    /// The tenth percentile of the last minute. Unlike the mean, it hardly grows with large entries or a busy CPU.
    pub fn unloaded_time(&self) -> Duration {
        percentile(&self.counts_at(self.began.elapsed()), 10)
    }

    fn record_at(&self, now: Duration, took: Duration) {
        let number = slot(now);
        let bucket = ((took.as_secs_f64() / MIN_SECONDS).max(1.0).ln() / BUCKET_RATIO.ln()).ceil() as usize;
        let mut slots = self.slots.lock();
        let slot = &mut slots[(number % SLOTS) as usize];
        if slot.number != number {
            *slot = Slot { number, counts: [0; BUCKETS] };
        }
        slot.counts[bucket.min(BUCKETS - 1)] += 1;
    }

    fn counts_at(&self, now: Duration) -> [u64; BUCKETS] {
        let newest = slot(now);
        let mut counts = [0_u64; BUCKETS];
        for slot in self.slots.lock().iter().filter(|slot| slot.number + SLOTS > newest) {
            counts.iter_mut().zip(slot.counts).for_each(|(sum, count)| *sum += u64::from(count));
        }
        counts
    }

    fn at(&self, now: Duration) -> FsyncTimes {
        let counts = self.counts_at(now);
        let took = |(bucket, count): (usize, &u64)| MIN_SECONDS * BUCKET_RATIO.powi(bucket as i32) * *count as f64;
        let all = counts.iter().enumerate().map(took).sum();
        FsyncTimes { count: counts.iter().sum(), p99: percentile(&counts, 99), all: Duration::from_secs_f64(all) }
    }
}

/// The upper limit of the bucket that contains a percentile; zero without fsyncs.
fn percentile(counts: &[u64; BUCKETS], percent: u64) -> Duration {
    let total: u64 = counts.iter().sum();
    let mut seen = 0;
    let bucket = counts.iter().position(|count| {
        seen += count;
        seen > 0 && seen * 100 >= total * percent
    });
    bucket.map_or(Duration::ZERO, |bucket| Duration::from_secs_f64(MIN_SECONDS * BUCKET_RATIO.powi(bucket as i32)))
}

fn slot(now: Duration) -> u64 {
    now.as_secs() / SLOT.as_secs()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_majority_of_slow_fsyncs_does_not_raise_the_unloaded_time() {
        let fsyncs = Fsyncs::default();
        for millis in [20, 20, 2, 20, 20] {
            fsyncs.record(Duration::from_millis(millis));
        }
        assert_eq!(fsyncs.unloaded_time().as_millis(), 2);
    }

    #[test]
    fn the_slowest_in_a_hundred_counts_and_is_forgotten_after_a_minute() {
        let fsyncs = Fsyncs::default();
        let second = Duration::from_secs;
        assert_eq!(fsyncs.at(second(0)), FsyncTimes { count: 0, p99: Duration::ZERO, all: Duration::ZERO });
        for n in 0..100 {
            fsyncs.record_at(second(1), Duration::from_millis(if n < 2 { 200 } else { 1 }));
        }
        let times = fsyncs.at(second(5));
        assert_eq!(times.count, 100);
        assert!((200..=250).contains(&times.p99.as_millis()), "{times:?}");
        fsyncs.record_at(second(55), Duration::from_millis(4));
        assert_eq!(fsyncs.at(second(55)).count, 101);
        let later = fsyncs.at(second(65));
        assert!((4..=5).contains(&later.p99.as_millis()) && later.count == 1, "{later:?}");
    }
}
