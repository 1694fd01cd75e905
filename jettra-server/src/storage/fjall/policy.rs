//! Decides from sizes alone which level to compact, and how much to slow writes.
//!
//! This is leveled compaction with capacities that are derived from the largest level (Dong et al., "Optimizing Space
//! Amplification in RocksDB", CIDR 2017). Levels fill from the last one upwards. Level 0 is merged into the *base
//! level*, which holds a few tables however large the store is.
//!
//! If the largest level shrinks, as after a drop, the capacities follow only as fast as merges drain the other levels.
//! Writers did not cause that work, so it must neither slow them nor go before level 0.

use std::time::Duration;

use crate::storage::Backlog;

/// The number of levels in the library's manifest.
pub(super) const LEVELS: usize = 7;
pub(super) const LAST_LEVEL: usize = LEVELS - 1;

/// The capacity of a level over that of the level above it.
const GROWTH: u64 = 8;
/// The largest capacity of the base level, in tables.
const BASE_TABLES: u64 = 4;
/// Level 0 is due at this many runs, or at the size of this many tables.
const DUE_RUNS: usize = 8;
const DUE_TABLES: u64 = 16;
/// Writes are slowed above this many runs.
pub(super) const SLOW_RUNS: usize = 12;
/// Level 0 goes before all other levels from this many runs on.
const URGENT_RUNS: usize = 24;
/// A checkpoint waits for a merge at this many runs, if any merge fits on the disk.
pub(super) const STOP_RUNS: usize = 32;
/// Writes are slowed above a backlog of this many tables, or this fraction of the store if that is more.
const SLOW_BACKLOG_TABLES: u64 = 32;
const SLOW_BACKLOG_DIVISOR: u64 = 16;
/// The longest delay for one MiB of writes.
const MAX_DELAY: Duration = Duration::from_millis(250);
/// Tables grow once the store would have more than this many.
const TARGET_TABLES: u64 = 2048;

/// The limits of the size at which a table ends, in bytes.
#[derive(Debug, Clone, Copy)]
pub(super) struct TableSizes {
    pub min: u64,
    pub max: u64,
}

impl TableSizes {
    /// In a small store, a table has about the size of a full checkpoint.
    pub fn for_buffer(buffer_bytes: usize) -> Self {
        TableSizes { min: (buffer_bytes as u64 / 4).clamp(256 << 10, 16 << 20), max: 64 << 20 }
    }
}

/// The sizes of one version of the tree.
#[derive(Debug, Clone, Copy)]
pub(super) struct Shape {
    /// The number of runs in level 0.
    pub runs: usize,
    pub level_bytes: [u64; LEVELS],
    /// The size at which a new table ends.
    pub table_bytes: u64,
    /// The capacity of the last level, from which the others are derived. No level below level 0 is larger.
    last_capacity: u64,
}

impl Shape {
    pub fn new(runs: usize, level_bytes: [u64; LEVELS], sizes: TableSizes) -> Shape {
        let table_bytes = (level_bytes.iter().sum::<u64>() / TARGET_TABLES).clamp(sizes.min, sizes.max);
        let last_capacity = level_bytes[1..].iter().copied().max().unwrap_or(0);
        Shape { runs, level_bytes, table_bytes, last_capacity }
    }

    /// Lets the capacities of the `previous` version shrink gradually. A drop can empty the last level, and the levels
    /// above it would then be far over capacity, which slows writes. Here they exceed it by about one table at a time.
    pub fn after(self, previous: Option<Shape>) -> Shape {
        let needed_by = |level: usize| {
            self.level_bytes[level].saturating_sub(self.table_bytes).saturating_mul(capacity_divisor(level))
        };
        let needed = (1..LAST_LEVEL).map(needed_by).max().unwrap_or(0);

        // A drop just before the store was opened may have emptied the two largest levels.
        let before = previous.map_or(self.last_capacity * GROWTH * GROWTH, |shape| shape.last_capacity);
        Shape { last_capacity: needed.min(before).max(self.last_capacity), ..self }
    }

    pub fn bytes(&self) -> u64 {
        self.level_bytes.iter().sum()
    }

    /// Less than this is not worth a table of its own.
    pub fn small_bytes(&self) -> u64 {
        self.table_bytes / 4
    }

    fn capacity(&self, level: usize) -> u64 {
        self.last_capacity / capacity_divisor(level)
    }

    fn base_level(&self) -> usize {
        (1..LEVELS).rfind(|level| self.capacity(*level) <= BASE_TABLES * self.table_bytes).unwrap_or(1)
    }

    /// The bytes that have to leave a level below level 0.
    fn excess(&self, level: usize) -> u64 {
        let capacity = if level < self.base_level() { 0 } else { self.capacity(level) };
        self.level_bytes[level].saturating_sub(capacity)
    }

    /// The level into which `level` is merged. No data may be passed, because it is older.
    pub fn target_of(&self, level: usize) -> usize {
        let base = self.base_level();
        (level + 1..LEVELS).find(|next| *next >= base || self.level_bytes[*next] > 0).unwrap_or(LAST_LEVEL)
    }

    /// The level to compact in order to relieve level 0. Its merge reads all of its target, so a large target goes first.
    pub fn level_zero_step(&self) -> usize {
        let target = self.target_of(0);
        if self.level_bytes[target] > DUE_TABLES * self.table_bytes { target } else { 0 }
    }

    /// The levels that need a compaction, the most urgent first.
    pub fn due_levels(&self) -> Vec<usize> {
        let overfull = (1..LAST_LEVEL).filter(|level| self.excess(*level) > 0);
        let mut due: Vec<_> =
            overfull.map(|level| (level, ratio(self.level_bytes[level], self.capacity(level)))).collect();

        let by_bytes = ratio(self.level_bytes[0], DUE_TABLES * self.table_bytes);
        let fill = by_bytes.max(self.runs as f64 / DUE_RUNS as f64);
        if fill >= 1.0 {
            due.push((self.level_zero_step(), if self.runs >= URGENT_RUNS { f64::INFINITY } else { fill }));
        }

        due.sort_by(|a, b| b.1.total_cmp(&a.1));
        due.into_iter().map(|(level, _)| level).collect()
    }

    pub fn backlog(&self) -> Backlog {
        Backlog {
            runs: self.runs,
            bytes: self.backlog_bytes(),
            stored_bytes: self.bytes(),
            delay_per_mib: self.write_delay(),
        }
    }

    fn backlog_bytes(&self) -> u64 {
        self.level_bytes[0] + (1..LAST_LEVEL).map(|level| self.excess(level)).sum::<u64>()
    }

    /// The backlog over the backlog at which writes are slowed.
    fn backlog_ratio(&self) -> f64 {
        ratio(self.backlog_bytes(), (SLOW_BACKLOG_TABLES * self.table_bytes).max(self.bytes() / SLOW_BACKLOG_DIVISOR))
    }

    /// The time that one MiB of writes should take. It rises continuously from zero, so a load settles at the rate that
    /// compaction sustains.
    fn write_delay(&self) -> Duration {
        let by_runs = self.runs.saturating_sub(SLOW_RUNS) as f64 / (STOP_RUNS - SLOW_RUNS) as f64;
        let by_bytes = (self.backlog_ratio() - 1.0) / 2.0;
        MAX_DELAY.mul_f64(by_runs.max(by_bytes).min(1.0).powi(3))
    }

    /// How long a merge can afford to rest, as a multiple of the time that it works.
    pub fn rest_factor(&self) -> u32 {
        match (self.runs.saturating_sub(DUE_RUNS), self.backlog_ratio()) {
            (0, ..0.5) => 3,
            (0 | 1, ..0.75) => 1,
            _ => 0,
        }
    }

    /// The free disk space that compaction needs, with a margin for the next checkpoints.
    pub fn space_needed(&self) -> u64 {
        let merged = self.bytes() - self.level_bytes[0];
        (self.level_bytes[0] + merged.min(GROWTH * self.table_bytes)) / 2 * 3
    }
}

fn capacity_divisor(level: usize) -> u64 {
    GROWTH.pow((LAST_LEVEL - level) as u32)
}

fn ratio(bytes: u64, limit: u64) -> f64 {
    bytes as f64 / limit.max(1) as f64
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn shape(runs: usize, level_mib: [u64; LEVELS]) -> Shape {
        Shape::new(runs, level_mib.map(|mib| mib << 20), TableSizes::for_buffer(64 << 20))
    }

    #[test]
    fn levels_are_added_and_tables_grow_with_the_store() {
        for (mib, base, table_mib) in [(0, 6, 16), (64, 6, 16), (500, 5, 16), (14_000, 3, 16), (500_000, 2, 64)] {
            let shape = shape(0, [0, 0, 0, 0, 0, 0, mib]);
            assert_eq!((shape.target_of(0), shape.table_bytes >> 20), (base, table_mib), "{mib} MiB");
        }
    }

    #[test]
    fn the_fullest_level_goes_first_until_level_zero_is_urgent() {
        let levels = [100, 0, 0, 20, 1_000, 2_000, 14_000];
        assert_eq!(shape(7, levels).due_levels(), [4, 5]);
        assert_eq!(shape(16, levels).due_levels(), [4, 0, 5]);
        assert_eq!(shape(URGENT_RUNS, levels).due_levels(), [0, 4, 5]);
    }

    #[test]
    fn the_delay_rises_in_small_steps() {
        let by_runs: Vec<_> = (0..50).map(|runs| shape(runs, [1, 0, 0, 0, 0, 0, 4_000])).collect();
        let by_bytes: Vec<_> = (0..99).map(|n| shape(1, [1, 0, 0, 0, 24 * n, 0, 4_000])).collect();
        for shapes in [by_runs, by_bytes] {
            let delays: Vec<_> = shapes.iter().map(Shape::write_delay).collect();
            assert!(delays[SLOW_RUNS].is_zero() && delays.last() == Some(&MAX_DELAY));
            assert!(delays.is_sorted_by(|a, b| a <= b && *b - *a < MAX_DELAY / 6), "{delays:?}");
        }
    }

    #[test]
    fn levels_drain_after_a_drop_without_slowing_writes_or_delaying_level_zero() {
        for previous in [Some(shape(0, [0, 0, 0, 50, 400, 3_000, 30_000])), None] {
            let mut levels = [0, 0, 0, 50, 400, 3_000, 0];
            assert_eq!(shape(SLOW_RUNS, levels).after(previous).due_levels()[0], 0);

            let mut current = shape(0, levels).after(previous);
            while let Some(&level) = current.due_levels().first() {
                assert!(current.write_delay().is_zero(), "{current:?}");
                let moved = levels[level].min(16);
                levels[level] -= moved;
                levels[current.target_of(level)] += moved;
                current = shape(0, levels).after(Some(current));
            }
            assert!(levels[LAST_LEVEL] >= 3_000, "{levels:?}");
        }
    }

    #[test]
    fn a_backlog_that_writers_add_after_a_drop_slows_them() {
        let dropped = shape(0, [0, 0, 0, 0, 0, 3_000, 0]).after(None);
        assert!(!shape(0, [0, 0, 0, 0, 2_000, 3_000, 0]).after(Some(dropped)).write_delay().is_zero());
    }

    proptest! {
        #[test]
        fn writes_are_slowed_only_while_a_compaction_can_help(runs in 0..40_usize, scales in prop::array::uniform7(0..20_u32)) {
            let shape = shape(runs, scales.map(|scale| (1 << scale) >> 4));
            prop_assert!(shape.write_delay().is_zero() || !shape.due_levels().is_empty());
            prop_assert!(!shape.due_levels().contains(&LAST_LEVEL));
        }
    }
}
