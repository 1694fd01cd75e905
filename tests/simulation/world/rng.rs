//! Seeded random streams.

use std::ops::RangeInclusive;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use xxhash_rust::xxh3::xxh3_64_with_seed;

/// A stream of random numbers: the hashes of a counter. Clones draw from the same stream.
#[derive(Debug, Clone)]
pub struct Rng {
    seed: u64,
    draws: Arc<AtomicU64>,
}

impl Rng {
    pub fn new(seed: u64) -> Self {
        Rng { seed, draws: Arc::default() }
    }

    /// A stream that depends only on this one's seed and on `name`. Each part of a run has its own, so removing a
    /// fault does not change the choices of the others.
    pub fn fork(&self, name: &str) -> Rng {
        Rng::new(xxh3_64_with_seed(name.as_bytes(), self.seed))
    }

    pub fn u64(&self) -> u64 {
        let draw = self.draws.fetch_add(1, Ordering::Relaxed);
        xxh3_64_with_seed(&draw.to_le_bytes(), self.seed)
    }

    pub fn below(&self, end: usize) -> usize {
        (self.u64() % end as u64) as usize
    }

    pub fn range(&self, range: RangeInclusive<u64>) -> u64 {
        range.start() + self.u64() % (range.end() - range.start() + 1)
    }

    /// Returns true with a probability of `percent` in 100.
    pub fn percent(&self, percent: u64) -> bool {
        self.u64() % 100 < percent
    }

    pub fn millis(&self, range: RangeInclusive<u64>) -> Duration {
        Duration::from_millis(self.range(range))
    }

    pub fn pick<'a, T>(&self, items: &'a [T]) -> &'a T {
        &items[self.below(items.len())]
    }

    pub fn shuffle<T>(&self, items: &mut [T]) {
        for last in (1..items.len()).rev() {
            items.swap(last, self.below(last + 1));
        }
    }

    pub fn fill(&self, bytes: &mut [u8]) {
        for chunk in bytes.chunks_mut(8) {
            chunk.copy_from_slice(&self.u64().to_le_bytes()[..chunk.len()]);
        }
    }
}

#[test]
fn a_fork_depends_only_on_the_seed_and_the_name() {
    let rng = Rng::new(7);
    let first = rng.fork("clients").u64();
    assert_ne!(rng.u64(), rng.clone().u64());

    assert_eq!(rng.fork("clients").u64(), first);
    assert_ne!(rng.fork("faults").u64(), first);
    assert_ne!(Rng::new(8).fork("clients").u64(), first);
}
