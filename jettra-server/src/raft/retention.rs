//! Decides how much of the log is kept.
//!
//! | Limit | Keeps |
//! |---|---|
//! | base | the newest entries, always |
//! | lagging: four times the base | the entries that a responsive follower or the receiver of a snapshot needs |
//! | extended: follows the store and the machine | the entries that any member needs, even an unreachable one |
//!
//! Any node may become the leader, so followers keep the entries after the leader's *floor* too.

use super::log::CHUNK_BYTES;

/// The minimum number of entries in a purge by count, unless fewer are retained.
const PURGE_BATCH: u64 = 1024;
/// The bytes that one purge frees, unless a limit requires more. Appends wait while files are removed.
const PURGE_STEP_BYTES: u64 = 256 << 20;

const LAGGING_FACTOR: u64 = 4;
/// While a snapshot is sent, the lagging limit grows by one entry per this many bytes of it.
const SNAPSHOT_BYTES_PER_ENTRY: u64 = 256;

/// The extended limit of a small store: ten minutes of 2,000 writes of 3 KB per second.
const MIN_EXTENDED_BYTES: u64 = 4 << 30;
/// The memory of an entry in the library's index.
const INDEX_BYTES_PER_ENTRY: u64 = 128;
/// The extended log takes at most one part in so many of the memory, and of the file descriptors.
const MEMORY_DIVISOR: u64 = 6;
const FILES_DIVISOR: u64 = 8;

/// The dimensions in which the log may grow to the extended limit: those that the operator has not configured.
#[derive(Debug, Clone, Copy, Default)]
pub struct LogGrowth {
    pub entries: bool,
    pub bytes: bool,
}

/// A maximum size of the log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Limit {
    pub entries: u64,
    pub bytes: u64,
}

/// The facts that the extended limit follows.
#[derive(Debug, Clone, Copy)]
pub(super) struct Resources {
    pub data_bytes: u64,
    /// The size of the log plus the free disk space above the reserve.
    pub disk_bytes: u64,
    pub memory_bytes: u64,
    pub file_limit: u64,
    pub chunk_bytes: u64,
}

impl Limit {
    /// The extended limit for this base limit.
    pub fn extended(self, growth: LogGrowth, resources: Resources) -> Limit {
        let by_files = (resources.file_limit / FILES_DIVISOR).saturating_mul(resources.chunk_bytes);
        let bytes = (resources.data_bytes / 2).max(MIN_EXTENDED_BYTES).min(resources.disk_bytes / 2).min(by_files);
        let entries = resources.memory_bytes / MEMORY_DIVISOR / INDEX_BYTES_PER_ENTRY;

        Limit {
            entries: if growth.entries { entries.max(self.entries) } else { self.entries },
            bytes: if growth.bytes { bytes.max(self.bytes) } else { self.bytes },
        }
    }
}

/// The extent of the log.
#[derive(Debug, Clone, Copy)]
pub(super) struct Extent {
    pub first: u64,
    pub entries: u64,
    pub bytes: u64,
    /// The last entry that a checkpoint covers.
    pub checkpoint: u64,
}

impl Extent {
    /// The index up to which the log must be purged to fit `limit`.
    pub fn purge_point(&self, limit: Limit) -> u64 {
        let by_entries = self.checkpoint.saturating_sub(limit.entries);
        let by_entries =
            if by_entries >= self.first + PURGE_BATCH.min(limit.entries) { by_entries } else { self.first };

        // Entries are assumed to be of one size; the next call corrects the error.
        let surplus_bytes = u128::from(self.bytes.saturating_sub(limit.bytes));
        let surplus = u128::from(self.entries) * surplus_bytes / u128::from(self.bytes.max(1));
        (self.first + u64::try_from(surplus).unwrap_or(0)).max(by_entries).min(self.checkpoint)
    }
}

/// The last entry that a member has.
#[derive(Debug, Clone, Copy)]
pub(super) struct MemberPosition {
    pub matched: u64,
    pub is_responsive: bool,
}

/// The inputs of one decision.
#[derive(Debug, Clone, Copy)]
pub(super) struct Retention {
    pub log: Extent,
    pub base: Limit,
    pub extended: Limit,
    /// The index of the last purge of history. The extended limit does not keep the erased data before it.
    pub erased: u64,
    /// The bytes sent so far, while the log is retained for the receiver of a snapshot.
    pub snapshot_bytes: Option<u64>,
}

impl Retention {
    /// On the leader: the index after which members still need the log, and can have it.
    pub fn floor(&self, members: impl IntoIterator<Item = MemberPosition>) -> u64 {
        if self.snapshot_bytes.is_some() {
            return self.required(true);
        }

        // A member before the required point needs a snapshot in any case.
        let served = members.into_iter().filter(|member| member.matched + 1 >= self.required(member.is_responsive));
        served.map(|member| member.matched).fold(self.log.checkpoint, u64::min)
    }

    /// On a follower: the part of the leader's floor that this node can afford.
    pub fn follow(&self, floor: u64) -> u64 {
        floor.max(self.required(self.snapshot_bytes.is_some()))
    }

    /// The index up to which the log is to be purged.
    pub fn purge_point(&self, floor: u64) -> u64 {
        let step = Limit { entries: u64::MAX, bytes: self.log.bytes.saturating_sub(PURGE_STEP_BYTES) };
        let gradual = self.log.purge_point(step).max(self.log.purge_point(self.ceiling()));
        self.log.purge_point(self.base).min(floor).min(gradual)
    }

    /// How close the log is to losing entries that a member needs, from 0 to 1.
    pub fn fill(&self) -> f64 {
        let limit = if self.erased > self.log.first { self.lagging() } else { self.ceiling() };
        let by_bytes = self.log.bytes as f64 / limit.bytes as f64;
        by_bytes.max(self.log.entries as f64 / limit.entries as f64).min(1.0)
    }

    /// The size that a log exceeds only if it cannot be purged. The margin covers a partly purged chunk and the entries
    /// since the last checkpoint.
    pub fn alarm_bytes(&self) -> u64 {
        self.ceiling().bytes.saturating_add(2 * CHUNK_BYTES.end())
    }

    fn lagging(&self) -> Limit {
        let for_snapshot = self.snapshot_bytes.unwrap_or(0) / SNAPSHOT_BYTES_PER_ENTRY;
        // An entry limit that follows the memory also limits this allowance.
        let max_extra = self.extended.entries.checked_sub(self.base.entries * LAGGING_FACTOR).unwrap_or(u64::MAX);

        Limit {
            entries: self.base.entries * LAGGING_FACTOR + for_snapshot.min(max_extra),
            // Only whole chunks are freed.
            bytes: self.base.bytes.saturating_mul(LAGGING_FACTOR).max(2 * CHUNK_BYTES.start()),
        }
    }

    fn ceiling(&self) -> Limit {
        let lagging = self.lagging();
        Limit { entries: lagging.entries.max(self.extended.entries), bytes: lagging.bytes.max(self.extended.bytes) }
    }

    /// The index up to which the log is purged whatever such a member needs.
    fn required(&self, is_responsive: bool) -> u64 {
        let narrow = if is_responsive { self.lagging() } else { self.base };
        let wide = if is_responsive { self.ceiling() } else { self.extended };
        self.log.purge_point(wide).max(self.erased).min(self.log.purge_point(narrow))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const GIB: u64 = 1 << 30;
    const BASE: Limit = Limit { entries: 100_000, bytes: 256 << 20 };
    const AUTOMATIC: LogGrowth = LogGrowth { entries: true, bytes: true };
    const NODE: Resources = Resources {
        data_bytes: 0,
        disk_bytes: 100 * GIB,
        memory_bytes: 2 * GIB,
        file_limit: 4096,
        chunk_bytes: 8 << 20,
    };
    const ABSENT: MemberPosition = MemberPosition { matched: 5_000, is_responsive: false };

    /// The log after 2,000 writes of 2 KB per second.
    fn after(seconds: u64, extended: Limit) -> Retention {
        let entries = seconds * 2_000;
        let log = Extent { first: 0, entries, bytes: entries * 2_300, checkpoint: entries - 1 };
        Retention { log, base: BASE, extended, erased: 0, snapshot_bytes: None }
    }

    fn serves_absent_member(retention: Retention) -> bool {
        let on_leader = retention.purge_point(retention.floor([ABSENT])) <= ABSENT.matched;
        let on_follower = retention.purge_point(retention.follow(ABSENT.matched)) <= ABSENT.matched;
        assert_eq!(on_leader, on_follower);
        on_leader
    }

    #[test]
    fn the_default_log_covers_ten_minutes_of_absence() {
        assert!(serves_absent_member(after(600, BASE.extended(AUTOMATIC, NODE))));
        assert!(!serves_absent_member(after(6_000, BASE.extended(AUTOMATIC, NODE))));
    }

    #[test]
    fn settings_resources_and_purges_limit_the_log() {
        for extended in [
            BASE.extended(LogGrowth { entries: false, ..AUTOMATIC }, NODE),
            BASE.extended(LogGrowth { bytes: false, ..AUTOMATIC }, NODE),
            BASE.extended(AUTOMATIC, Resources { disk_bytes: 4 * GIB, ..NODE }),
            BASE.extended(AUTOMATIC, Resources { memory_bytes: GIB / 2, ..NODE }),
            BASE.extended(AUTOMATIC, Resources { file_limit: 1024, ..NODE }),
        ] {
            assert!(!serves_absent_member(after(600, extended)), "{extended:?}");
        }

        let retention = after(600, BASE.extended(AUTOMATIC, NODE));
        assert!(serves_absent_member(Retention { erased: 4_000, ..retention }));
        assert!(!serves_absent_member(Retention { erased: 6_000, ..retention }));
    }

    #[test]
    fn the_log_outlasts_the_copy_of_a_large_store_and_then_shrinks_in_steps() {
        let node = Resources { data_bytes: 500 * GIB, memory_bytes: 16 * GIB, file_limit: 65_536, ..NODE };
        let idle = after(3_600, BASE.extended(AUTOMATIC, node));
        let copying = Retention { snapshot_bytes: Some(500 * GIB), ..idle };

        assert_eq!(copying.purge_point(copying.floor([])), 0);
        assert_eq!(idle.purge_point(idle.floor([])), PURGE_STEP_BYTES / 2_300);
    }
}
