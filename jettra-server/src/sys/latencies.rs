//! A histogram of latencies, which is reset when it is read.

use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

/// Buckets per doubling, for an error of at most 5 %.
const STEPS: f64 = 8.0;
/// Enough buckets for 27 doublings, from one microsecond to about two minutes.
const BUCKETS: usize = 27 * 8;

/// Operations, by the time they took.
#[derive(Debug)]
pub struct Latencies([AtomicU32; BUCKETS]);

/// The latencies since the last call of [`Latencies::take`].
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct LatencySummary {
    /// The number of operations.
    pub count: u64,
    /// The median and the 99th percentile, if there were operations.
    pub p50_p99: Option<(Duration, Duration)>,
}

impl Default for Latencies {
    fn default() -> Self {
        Latencies([const { AtomicU32::new(0) }; BUCKETS])
    }
}

impl Latencies {
    /// Counts one operation.
    pub fn record(&self, took: Duration) {
        let microseconds = (took.as_secs_f64() * 1e6).max(1.0);
        let bucket = (microseconds.log2() * STEPS) as usize;
        self.0[bucket.min(BUCKETS - 1)].fetch_add(1, Ordering::Relaxed);
    }

    /// Summarizes the latencies recorded since the last call, and resets the counts.
    pub fn take(&self) -> LatencySummary {
        let counts: Vec<u64> = self.0.iter().map(|n| n.swap(0, Ordering::Relaxed).into()).collect();
        let count = counts.iter().sum();
        let at = |share: f64| {
            let wanted = (count as f64 * share).ceil() as u64;
            let mut seen = 0;
            let bucket = counts.iter().position(|n| {
                seen += n;
                seen >= wanted
            });
            let middle = (bucket? as f64 + 0.5) / STEPS;
            Some(Duration::from_secs_f64(middle.exp2() / 1e6))
        };
        let p50_p99 = if count == 0 { None } else { at(0.5).zip(at(0.99)) };
        LatencySummary { count, p50_p99 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn percentiles_are_near_and_a_look_empties_it() {
        let latencies = Latencies::default();
        assert_eq!(latencies.take(), LatencySummary { count: 0, p50_p99: None });
        for ms in 1..=1000 {
            latencies.record(Duration::from_millis(ms));
        }
        let taken = latencies.take();
        let (p50, p99) = taken.p50_p99.unwrap();
        assert_eq!(taken.count, 1000);
        assert!((0.46..0.54).contains(&p50.as_secs_f64()), "{p50:?}");
        assert!((0.92..1.06).contains(&p99.as_secs_f64()), "{p99:?}");
        assert_eq!(latencies.take().count, 0);
        latencies.record(Duration::ZERO);
        latencies.record(Duration::from_secs(100_000));
        assert_eq!(latencies.take().count, 2);
    }
}
