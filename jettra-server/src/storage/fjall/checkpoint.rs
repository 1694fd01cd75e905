//! Writes a batch as new tables.
//!
//! Most of a batch becomes a run of level 0. The exception is a long stretch of keys in a range where the store has
//! none, such as the documents of a load with ascending ids, or a snapshot. It hides nothing, so it can go directly to
//! the last level, and is never written again.

use std::ops::Bound::{self, Excluded, Included, Unbounded};
use std::sync::atomic::Ordering;

use bytes::{Bytes, BytesMut};
use lsm_tree::{InternalValue, ValueType};

use super::failure::retrying;
use super::policy::LEVELS;
use super::run::Run;
use super::table::Table;
use super::tables::{self, Levels, Tables};
use super::tree::{Reservation, Tree};
use super::writer::RunWriter;
use crate::storage::batch::Write;
use crate::storage::probe::{Point, TreeBug};
use crate::storage::{Batch, Order, Result, keys};

/// Level 0 is compressed only in a store of at least this many tables. In a smaller one, CPU time is the scarcer resource.
const COMPRESSED_FROM_TABLES: u64 = 64;

/// A value of this size is passed to the table writer without a copy.
const MIN_SHARED_BYTES: usize = 4 << 10;

/// Consecutive keys of a batch.
struct Stretch<'a> {
    first: &'a [u8],
    last: &'a [u8],
    bytes: u64,
}

/// Returns when the batch is on disk and visible. Only one call may run at a time.
pub(super) fn write(tree: &Tree, batch: &Batch, must_compress: bool) -> Result<()> {
    let stretches = tree.read("write", |tables| appended_stretches(tables, batch))?;
    let seqno = tree.next_seqno.fetch_add(1, Ordering::Relaxed);
    let shape = tree.shape();
    let is_compressed = must_compress || shape.bytes() >= COMPRESSED_FROM_TABLES * shape.table_bytes;

    let (appended, others) = retrying(&tree.path, "write", || {
        let mut appended = RunWriter::for_checkpoint(tree, seqno, true);
        let mut others = RunWriter::for_checkpoint(tree, seqno, is_compressed);
        let mut from = Unbounded;
        for stretch in &stretches {
            copy(batch.range(from, Excluded(stretch.first)), &mut others)?;
            let writes = batch.range(Included(stretch.first), Included(stretch.last));
            // The store has no key in this stretch, so its deletes have nothing to hide.
            copy(writes.filter(|(_, write)| write.value().is_some()), &mut appended)?;
            appended.end_table()?;
            from = Excluded(stretch.last);
        }
        copy(batch.range(from, Unbounded), &mut others)?;
        Ok((appended.finish()?, others.finish()?))
    })?;

    tree.reach(Point::InstallCheckpoint)?;
    // The tables are synced, but no manifest lists them yet. After a crash here, the next start deletes them.
    tree.edit(|levels, reserved| {
        debug_assert!(
            levels.iter().flatten().flatten().all(|table| table.get_highest_seqno() < seqno),
            "a newer version has the higher sequence number"
        );

        let reserved = reserved.filter(|_| !tree.folder.probe.has(TreeBug::IgnoreReservation));
        let mut unplaced = Run::new();
        for table in appended {
            match deepest_free_level(levels, reserved, &table) {
                Some(level) => tables::insert(&mut levels[level], [table]),
                None => unplaced.push(table),
            }
        }
        // Reads search level 0 from the front, so the new runs hide all older versions.
        levels[0].splice(..0, [others, unplaced]);
    })
}

fn copy<'a>(writes: impl Iterator<Item = (&'a [u8], &'a Write)>, writer: &mut RunWriter<'_>) -> lsm_tree::Result<()> {
    // The writer retains a key of each block, which must not keep values in memory.
    let mut keys = BytesMut::new();
    let mut values = BytesMut::new();
    for (key, write) in writes {
        let key = copied(key, &mut keys);
        writer.add(match write.value() {
            Some(value) if value.len() >= MIN_SHARED_BYTES => {
                InternalValue::from_components(key, value.clone(), 0, ValueType::Value)
            }
            // A copy is freed soon. Sharing the value would allocate a counter that lives as long as the batch.
            Some(value) => InternalValue::from_components(key, copied(value, &mut values), 0, ValueType::Value),
            None => InternalValue::from_components(key, &[][..], 0, ValueType::Tombstone),
        })?;
    }
    Ok(())
}

/// A copy of `bytes` that shares its allocation with other copies.
fn copied(bytes: &[u8], slab: &mut BytesMut) -> Bytes {
    const SLAB_BYTES: usize = 1 << 10;
    if bytes.len() > SLAB_BYTES / 4 {
        return Bytes::copy_from_slice(bytes);
    }
    if slab.capacity() < bytes.len() {
        *slab = BytesMut::with_capacity(SLAB_BYTES);
    }
    slab.extend_from_slice(bytes);
    slab.split().freeze()
}

/// The large stretches of `batch` among whose keys the store has none. Compactions add no key, so this stays true.
fn appended_stretches<'a>(tables: &Tables, batch: &'a Batch) -> lsm_tree::Result<Vec<Stretch<'a>>> {
    let min_bytes = tables.shape.small_bytes();
    let mut stretches = Vec::new();
    for group in groups(batch, Unbounded).filter(|group| group.bytes >= min_bytes) {
        let stored = tables::seek(tables.runs(), Included(group.first), Included(group.last), Order::Descending)?;
        let from = match stored.as_deref() {
            Some(key) if key == group.last => continue,
            Some(key) => Excluded(key),
            None => Included(group.first),
        };

        // If many keys arrive late, merging them would rewrite the appended tables anyway.
        let tail = groups(batch, from).next();
        stretches.extend(tail.filter(|tail| tail.bytes >= min_bytes.max(group.bytes / 4 * 3)));
    }
    Ok(stretches)
}

/// Divides the writes from a key on by [`keys::group`]. Long keys lie all over the heap, so few of them are read.
fn groups<'a>(batch: &'a Batch, from: Bound<&[u8]>) -> impl Iterator<Item = Stretch<'a>> + use<'a> {
    let mut next = batch.range(from, Unbounded).next();
    std::iter::from_fn(move || {
        let first = next?.0;
        let end = keys::after_prefix(keys::group(first));
        let mut stretch = Stretch { first, last: first, bytes: 0 };
        for (key, write) in batch.range(Included(first), end.as_deref().map_or(Unbounded, Excluded)) {
            stretch.last = key;
            stretch.bytes += write.value().map_or(0, |value| (key.len() + value.len()) as u64);
        }
        next = batch.range(Excluded(stretch.last), Unbounded).next();
        Some(stretch)
    })
}

/// The deepest level in which `table` overlaps no other table, including the output of the running merge.
fn deepest_free_level(levels: &Levels, reserved: Option<&Reservation>, table: &Table) -> Option<usize> {
    let reserved =
        reserved.filter(|range| table.first_key() <= &range.last[..] && &range.first[..] <= table.last_key());
    (1..LEVELS).rfind(|level| {
        reserved.is_none_or(|range| range.level != *level)
            && levels[*level].iter().all(|run| tables::overlapped_by(run, table).is_empty())
    })
}
