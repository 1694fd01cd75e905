//! Removes all tombstones and hidden entries from a key range.
//!
//! A scan must pass every tombstone in its range, and tombstones are too small to start a compaction. Ranges in which a
//! checkpoint wrote or a scan passed many of them are therefore compacted on their own.

use std::collections::VecDeque;
use std::ops::Bound;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::failure::guarded;
use super::pace::free_bytes;
use super::rewrite::{self, Replacements, locate};
use super::run::{Run, overlapping};
use super::table::Table;
use super::tables::{self, Tables};
use super::tree::Tree;
use crate::storage::{Batch, MANY_TOMBSTONES, Result, keys};

const MAX_RANGES: usize = 256;
/// One step covers about this many bytes of each run.
const RUN_BYTES: u64 = 16 << 20;
/// The pause after a step, as a multiple of its duration, while the store is quiet and while it is written.
const QUIET_REST: u32 = 2;
const BUSY_REST: u32 = 20;
/// The number of keys by which a range is judged.
const SAMPLE_KEYS: usize = 100_000;

/// The first and the last key of a range.
pub(super) type KeyRange = (Vec<u8>, Vec<u8>);

/// The ranges that wait for a compaction.
#[derive(Default)]
pub(super) struct DeletedRanges {
    /// Each with whether a scan has passed it. The others wait until the store is quiet.
    ranges: VecDeque<(KeyRange, bool)>,
    /// The end and the duration of the last step.
    last_step: Option<(Instant, Duration)>,
}

impl DeletedRanges {
    /// Adds a range, merged with those that it overlaps. One that does not fit is reported again by the next scan.
    pub fn add(&mut self, (mut first, mut last): KeyRange, mut is_scanned: bool) {
        self.ranges.retain(|((from, to), was_scanned)| {
            let is_apart = *to < first || last < *from;
            if !is_apart {
                (first, last) = (from.min(&first).clone(), to.max(&last).clone());
                is_scanned |= was_scanned;
            }
            is_apart
        });
        if self.ranges.len() == MAX_RANGES {
            self.ranges.pop_front();
        }
        self.ranges.push_back(((first, last), is_scanned));
    }

    /// Adds the span of the deletes of each collection and index in which `batch` deletes many keys.
    pub fn add_deletes(ranges: &Mutex<Self>, batch: &Batch) {
        let mut deletes = batch.queried_deletes().peekable();
        while let Some(first) = deletes.next() {
            let rest = std::iter::from_fn(|| deletes.next_if(|key| key[..keys::ENTRY_KEY] == first[..keys::ENTRY_KEY]));
            if let Some((_, last)) = rest.enumerate().last().filter(|(n, _)| n + 2 >= MANY_TOMBSTONES) {
                ranges.lock().add((first.to_vec(), last.to_vec()), false);
            }
        }
    }

    /// Takes the next range, unless a pause is due.
    pub fn take(&mut self, is_quiet: bool) -> Option<(KeyRange, bool)> {
        let rest = if is_quiet { QUIET_REST } else { BUSY_REST };
        if self.last_step.is_some_and(|(end, duration)| end.elapsed() < duration * rest) {
            return None;
        }
        let scanned = self.ranges.iter().position(|(_, is_scanned)| *is_scanned);
        self.ranges.remove(scanned.or(is_quiet.then_some(0))?)
    }

    pub fn note_step(&mut self, took: Duration) {
        self.last_step = Some((Instant::now(), took));
    }
}

/// Whether tombstones dominate the start of a range. Deletes that are scattered over a large collection do not slow a scan.
pub(super) fn is_dense(tables: &Tables, (first, last): &KeyRange) -> lsm_tree::Result<bool> {
    let (mut tombstones, mut live) = (0, 0);
    for item in tables::scan(tables.runs(), Bound::Included(first), Bound::Included(last))?.take(SAMPLE_KEYS) {
        *(if item?.is_tombstone() { &mut tombstones } else { &mut live }) += 1;
        if tombstones >= MANY_TOMBSTONES.max(live) || live > 2 * tombstones + MANY_TOMBSTONES {
            break;
        }
    }
    Ok(tombstones >= MANY_TOMBSTONES.max(live))
}

/// The last key that one step from `first` on covers.
fn step_end(tables: &Tables, (first, last): &KeyRange) -> Vec<u8> {
    let ends = tables.runs().filter_map(|run| {
        let mut bytes = 0;
        overlapping(run, Bound::Included(first), Bound::Included(last)).iter().find(|table| {
            bytes += table.metadata.file_size;
            bytes >= RUN_BYTES
        })
    });
    ends.map(Table::last_key).fold(&last[..], Ord::min).to_vec()
}

/// Rewrites every table that has garbage at the start of `range`. Returns the last key that it covered, or `None` if
/// the disk lacks the space.
pub(super) fn compact(tree: &Tree, range: &KeyRange) -> Result<Option<Vec<u8>>> {
    let tables = tree.tables();
    let runs: Vec<&Run> = tables.runs().collect();
    let first = &range.0;
    let last = step_end(&tables, range);

    let mut replacements = Replacements::new();
    for located in locate(&runs) {
        if !guarded(&tree.path, "finding garbage", || located.has_garbage_in(first, &last))? {
            continue;
        }
        if located.table.bytes() > free_bytes(&tree.folder.dir) / 2 {
            return Ok(None);
        }
        let rewrite = || rewrite::without_garbage(tree, &located, Some((first, &last)));
        replacements.insert(located.table.id(), guarded(&tree.path, "removing tombstones", rewrite)?);
    }

    // A tombstone must go in the same manifest as the entries that it hid.
    rewrite::replace(tree, replacements)?;
    Ok(Some(last))
}
