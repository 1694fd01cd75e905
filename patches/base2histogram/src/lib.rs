//! A small replacement for the crate `base2histogram`, selected by `[patch.crates-io]` in the workspace's manifest.
//!
//! On first use, the original builds lookup tables for sixteen scales, which take 26 MiB per process although only one is
//! needed. The Raft libraries use it for statistics on batch sizes and latencies, which a node never reads. This crate
//! implements only the interface that they call, and computes a value's bucket arithmetically.
//!
//! Remove this folder and the patch once a release of the original no longer builds those tables.

use std::fmt;
use std::marker::PhantomData;

/// The number of buckets per power of two.
const PARTS: u32 = 4;
const PART_BITS: u32 = PARTS.trailing_zeros();
/// Each value below `PARTS` has its own bucket. Larger values share `PARTS` buckets per power of two.
const BUCKETS: usize = ((u64::BITS - PART_BITS + 1) * PARTS) as usize;

/// A histogram with logarithmic buckets. A reported value exceeds the recorded one by at most 25 %.
///
/// It allocates about 2 KiB when the first value is recorded. `T` exists only for compatibility with the original, which
/// attaches data of that type to each time window.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Histogram<T = ()> {
    counts: Vec<u64>,
    _data: PhantomData<T>,
}

impl<T> Default for Histogram<T> {
    fn default() -> Self {
        Histogram { counts: Vec::new(), _data: PhantomData }
    }
}

impl<T> Histogram<T> {
    /// Creates an empty histogram without allocating.
    pub fn new() -> Self {
        Self::default()
    }

    /// Counts a value once.
    pub fn record(&mut self, value: u64) {
        self.record_n(value, 1);
    }

    /// Records `count` occurrences of a value.
    pub fn record_n(&mut self, value: u64, count: u64) {
        if self.counts.is_empty() {
            self.counts = vec![0; BUCKETS];
        }
        let bucket = &mut self.counts[bucket(value)];
        *bucket = bucket.saturating_add(count);
    }

    /// Returns the number of recorded values.
    pub fn total(&self) -> u64 {
        self.counts.iter().fold(0, |sum, count| sum.saturating_add(*count))
    }

    /// Returns the upper bound of the bucket that contains the quantile `share` (0 to 1), or 0 if the histogram is empty.
    pub fn percentile(&self, share: f64) -> u64 {
        let total = self.total();
        let rank = ((total as f64 * share).ceil() as u64).clamp(1, total.max(1));
        let mut seen = 0u64;
        let reached = self.counts.iter().position(|count| {
            seen = seen.saturating_add(*count);
            seen >= rank
        });
        reached.map_or(0, last_value)
    }

    /// The usual percentiles.
    pub fn percentile_stats(&self) -> PercentileStats {
        PercentileStats {
            samples: self.total(),
            p0_1: self.percentile(0.001),
            p1: self.percentile(0.01),
            p5: self.percentile(0.05),
            p10: self.percentile(0.1),
            p50: self.percentile(0.5),
            p90: self.percentile(0.9),
            p99: self.percentile(0.99),
            p99_9: self.percentile(0.999),
        }
    }
}

fn bucket(value: u64) -> usize {
    if value < u64::from(PARTS) {
        return value as usize;
    }
    let power = value.ilog2();
    let part = (value >> (power - PART_BITS)) as u32 - PARTS;
    ((power - PART_BITS + 1) * PARTS + part) as usize
}

/// Returns the inclusive upper bound of a bucket.
fn last_value(bucket: usize) -> u64 {
    let (bucket, parts) = (bucket as u64, u64::from(PARTS));
    if bucket < parts {
        return bucket;
    }
    let next = (u128::from(bucket % parts) + u128::from(parts) + 1) << (bucket / parts - 1);
    u64::try_from(next - 1).unwrap_or(u64::MAX)
}

/// The sample count and common percentiles of a histogram.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PercentileStats {
    /// The number of recorded values.
    pub samples: u64,
    /// The 0.1th percentile.
    pub p0_1: u64,
    /// The 1st percentile.
    pub p1: u64,
    /// The 5th percentile.
    pub p5: u64,
    /// The 10th percentile.
    pub p10: u64,
    /// The median.
    pub p50: u64,
    /// The 90th percentile.
    pub p90: u64,
    /// The 99th percentile.
    pub p99: u64,
    /// The 99.9th percentile.
    pub p99_9: u64,
}

impl fmt::Display for PercentileStats {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "samples {}, P0.1 {}, P1 {}, P5 {}, P10 {}, P50 {}, P90 {}, P99 {}, P99.9 {}",
            self.samples, self.p0_1, self.p1, self.p5, self.p10, self.p50, self.p90, self.p99, self.p99_9
        )
    }
}

/// A printable list of named histograms. The original draws bar charts; this version prints only the percentiles.
#[derive(Debug, Clone, Default)]
pub struct AsciiChart {
    series: Vec<(String, PercentileStats)>,
}

impl AsciiChart {
    /// Creates an empty chart.
    pub fn new() -> Self {
        Self::default()
    }

    /// Adds a histogram.
    #[must_use]
    pub fn add(mut self, name: &str, histogram: Histogram) -> Self {
        self.series.push((name.to_owned(), histogram.percentile_stats()));
        self
    }

    /// Returns a value that displays one line for each histogram.
    pub fn detailed(&self) -> impl fmt::Display + '_ {
        self
    }
}

impl fmt::Display for AsciiChart {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.series.iter().try_for_each(|(name, stats)| writeln!(f, "{name}: {stats}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_value_lies_in_a_bucket_that_ends_at_or_a_quarter_behind_it() {
        let powers = (0..64).flat_map(|power| [(1u64 << power) - 1, 1 << power, 1 << power | 1 << (power / 2)]);
        for value in (0..5_000).chain(powers).chain([u64::MAX]) {
            let last = last_value(bucket(value));
            assert!(last >= value && last - value <= value / u64::from(PARTS), "{value} {last}");
        }
        assert_eq!(bucket(u64::MAX), BUCKETS - 1);
    }

    #[test]
    fn percentiles_are_read_off_the_buckets() {
        let mut histogram = Histogram::<()>::new();
        assert_eq!((histogram.total(), histogram.percentile(0.5)), (0, 0));
        histogram.record_n(3, 99);
        histogram.record(1_000);
        let stats = histogram.percentile_stats();
        assert_eq!((stats.samples, stats.p50, stats.p99, stats.p99_9), (100, 3, 3, 1_023));
    }
}
