//! Random numbers that depend only on a seed.

use xxhash_rust::xxh3::xxh3_64_with_seed;

pub(super) struct Random {
    seed: u64,
    draws: u64,
}

impl Random {
    pub fn new(seed: u64) -> Random {
        Random { seed, draws: 0 }
    }

    /// A source whose draws do not shift those of this one.
    pub fn fork(&mut self) -> Random {
        Random::new(self.below(u64::MAX))
    }

    pub fn below(&mut self, end: u64) -> u64 {
        self.draws += 1;
        xxh3_64_with_seed(&self.draws.to_le_bytes(), self.seed) % end
    }

    pub fn chance(&mut self, percent: u64) -> bool {
        self.below(100) < percent
    }

    pub fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        choices[self.below(choices.len() as u64) as usize]
    }

    /// Fills `bytes` with incompressible data.
    pub fn fill(&mut self, bytes: &mut [u8]) {
        blake3::Hasher::new().update(&self.below(u64::MAX).to_le_bytes()).finalize_xof().fill(bytes);
    }
}
