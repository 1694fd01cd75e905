//! Estimates the garbage in each table, by looking up a sample of its keys in the newer runs.
//!
//! The estimates follow from the files alone. They therefore include overwrites, weigh a tombstone by the bytes that it
//! hides, and are known again after a restart. A survey only reads, so it runs beside compactions.

use std::cmp::Reverse;
use std::fs::File;
use std::ops::Bound::Included;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use lsm_tree::table::block::decoder::ParsedItem as _;
use lsm_tree::table::{Block, BlockHandle, IndexBlock, KeyedBlockHandle};
use xxhash_rust::xxh3::xxh3_64;

use super::failure::guarded;
use super::rewrite::{Located, locate};
use super::run::Run;
use super::table::{Caching, Table};
use super::tables::{self, Tables};
use super::tree::Tree;
use crate::storage::{Result, Urgency};

/// The number of keys from which the garbage in a table is estimated.
const SAMPLES: u64 = 64;
/// Less garbage in a table is ignored, unless tables are tiny.
const MIN_GARBAGE_BYTES: u64 = 64 << 10;
/// The number of tables that one step samples.
const STEP_TABLES: usize = 64;
/// The pause between two steps of a pass, as a multiple of the duration of the first.
const STEP_REST: u32 = 3;
/// Under load, a pass is due once this fraction of the store has been written. The store cannot grow by more unnoticed,
/// and the cost per written byte does not depend on its size.
const WRITTEN_DIVISOR: u64 = 8;
/// Deletes write little, so a pass is also due after this multiple of the time that the last one has worked.
const PASS_REST: u32 = 100;

/// The progress of the estimates between steps.
#[derive(Default)]
pub(super) struct Survey {
    /// The running pass, or else the last one.
    pass: Option<Pass>,
    is_outdated: bool,
}

/// One pass over all tables, by descending id, so that new tables do not prolong it.
struct Pass {
    urgency: Urgency,
    /// The version of the tree and its count of written bytes at the start.
    version: u64,
    written_bytes: u64,
    /// The tables with a lower id remain.
    position: u64,
    worked: Duration,
    next_step: Instant,
}

impl Survey {
    /// Samples the next tables if that is due. Returns whether the estimates are as recent as `urgency` requires.
    pub fn step(&mut self, tree: &Tree, urgency: Urgency) -> Result<bool> {
        let tables = tree.tables();
        let began = Instant::now();
        let written_bytes = tree.written_bytes.load(Ordering::Relaxed);
        if self.is_pass_due(&tables, written_bytes, urgency) {
            self.is_outdated = false;
            let version = tables.version;
            self.pass = Some(Pass {
                urgency,
                version,
                written_bytes,
                position: u64::MAX,
                worked: Duration::ZERO,
                next_step: began,
            });
        }

        let Some(pass) = self.pass.as_mut().filter(|pass| pass.position > 0) else { return Ok(true) };
        if began < pass.next_step {
            return Ok(false);
        }
        match guarded(&tree.path, "estimating garbage", || sample_next(&tables, pass.position)) {
            Ok(position) => pass.position = position,
            Err(error) if error.is_shortage() => tracing::debug!(why = %error.what, "tables were not sampled"),
            Err(error) => return Err(error),
        }
        let took = tree.folder.probe.elapsed(began);
        pass.worked += took;
        pass.next_step = Instant::now() + took * STEP_REST;

        // A pass of another urgency may have begun before the checkpoint whose garbage the caller wants to free.
        let is_recent = urgency == Urgency::Idle || (pass.urgency == urgency && !self.is_outdated);
        Ok(pass.position == 0 && is_recent)
    }

    /// Notes that tables were rewritten, which can turn tombstones in sampled tables into garbage.
    pub fn note_rewrite(&mut self) {
        self.is_outdated = true;
    }

    /// Whether a pass has just ended, or ended earlier without a successor.
    pub fn is_between_passes(&self) -> bool {
        self.pass.as_ref().is_some_and(|pass| pass.position == 0)
    }

    fn is_pass_due(&self, tables: &Tables, written_bytes: u64, urgency: Urgency) -> bool {
        let Some(last) = &self.pass else { return true };
        if last.position > 0 || last.version == tables.version {
            return false;
        }
        urgency != Urgency::Idle
            || written_bytes - last.written_bytes >= tables.shape.bytes() / WRITTEN_DIVISOR
            || last.next_step.elapsed() >= last.worked * PASS_REST
    }
}

/// Samples the newest tables with an id below `position`. Returns the next position, which is 0 at the end.
fn sample_next(tables: &Tables, position: u64) -> lsm_tree::Result<u64> {
    let min_bytes = MIN_GARBAGE_BYTES.min(tables.shape.small_bytes());
    let runs: Vec<&Run> = tables.runs().collect();
    let mut remaining: Vec<_> =
        locate(&runs).filter(|located| located.table.id() < position && located.table.bytes() >= min_bytes).collect();
    remaining.sort_unstable_by_key(|located| Reverse(located.table.id()));

    for located in remaining.iter().take(STEP_TABLES) {
        let bytes = garbage_bytes(located)?;
        located.table.set_garbage_bytes(if bytes < min_bytes { 0 } else { bytes });
    }
    Ok(remaining.get(STEP_TABLES).map_or(0, |located| located.table.id() + 1))
}

/// Estimates how many bytes of a table are garbage, from one key in each of some evenly spaced blocks.
fn garbage_bytes(located: &Located<'_>) -> lsm_tree::Result<u64> {
    // The tables of a load with ascending ids are not read at all.
    let table = located.table;
    let newer = tables::scan(located.newer.iter().copied(), Included(table.first_key()), Included(table.last_key()))?;
    if table.tombstone_count() == 0 && newer.is_exhausted() {
        return Ok(0);
    }

    let blocks = data_blocks(table)?;
    let total = blocks.iter().map(|block| u64::from(block.size())).sum::<u64>().max(1);
    let mut end = 0;
    let mut sampled = 0;
    let mut garbage = 0;
    for block in &blocks {
        end += u64::from(block.size());
        // A large block stands for several samples.
        let weight = end * SAMPLES / total - sampled;
        sampled += weight;
        if weight > 0 && located.is_garbage(&sample_key(table, block))? {
            garbage += weight;
        }
    }
    Ok(table.file_bytes() * garbage / SAMPLES)
}

/// The key of the entry at a pseudo-random byte of a data block. The last key would not do: if large and small entries
/// alternate, every block may end with a small one.
fn sample_key(table: &Table, handle: &KeyedBlockHandle) -> Vec<u8> {
    let location = BlockHandle::new(handle.offset(), handle.size());
    // An estimate can do without the block. The scrub, or a read that needs it, reports the error.
    let Ok(block) = table.block(location, table.index_levels(), Caching::Uncached) else {
        return handle.end_key().to_vec();
    };

    let position = xxh3_64(handle.end_key()) as usize % block.data.len();
    let entry = (0..block.restarts)
        .flat_map(|n| block.group(n))
        .find(|entry| position < entry.value.as_ref().unwrap_or(&entry.suffix).end);
    match entry {
        Some(entry) => [&block.data[entry.prefix], &block.data[entry.suffix]].concat(),
        None => handle.end_key().to_vec(),
    }
}

/// The position and the last key of each data block.
fn data_blocks(table: &Table) -> lsm_tree::Result<Vec<KeyedBlockHandle>> {
    let file = File::open(&*table.path)?;
    let read_index = |handle: BlockHandle| -> lsm_tree::Result<Vec<KeyedBlockHandle>> {
        let index = IndexBlock::new(Block::from_file(&file, handle, table.metadata.index_block_compression)?);
        Ok(index.iter().map(|item| item.materialize(index.as_slice())).collect())
    };

    let top_level = read_index(table.regions.tli)?;
    if table.regions.index.is_none() {
        return Ok(top_level);
    }
    let mut blocks = Vec::new();
    for partition in top_level {
        blocks.extend(read_index(partition.into_inner())?);
    }
    Ok(blocks)
}
