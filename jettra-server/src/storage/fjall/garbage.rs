//! Chooses and rewrites the tables that hold the most garbage: deleted or overwritten entries, and tombstones that hide nothing.
//!
//! Tombstones are small, so deleting much data does not start a normal compaction, and on a full disk none would fit.
//! Every choice rests on the estimates of `survey`, so a load that leaves no garbage causes no rewrite.

use std::cmp::Reverse;

use super::failure::guarded;
use super::pace::free_bytes;
use super::rewrite::{self, Located, Replacements, locate};
use super::run::Run;
use super::table::Table;
use super::tables::Tables;
use super::tree::Tree;
use crate::storage::{Result, Urgency};

/// One step ends after it has read this many bytes or tables.
const STEP_BYTES: u64 = 32 << 20;
const STEP_TABLES: usize = 32;
/// Under load, garbage of the size of this many tables is left alone. The oldest table of a queue then has time to
/// become garbage as a whole, and is not copied.
const TOLERATED_TABLES: u64 = 2;
/// Beyond that, garbage is excessive above this fraction of the store. Freeing a byte then copies at most three.
const EXCESS_DIVISOR: u64 = 4;

/// The tables that are worth rewriting.
#[derive(Debug, Clone, Copy)]
pub(super) struct Selection {
    /// The least share of garbage in a table, in thousandths.
    min_share: u64,
    /// The least garbage in all such tables together, as a multiple of the table size.
    min_tables: u64,
    /// Under load, level 0 is merged soon anyway, and rewriting one of its tables reads all newer runs.
    includes_level_zero: bool,
}

impl Selection {
    /// The tables that account for excessive garbage.
    pub const EXCESS: Selection =
        Selection { min_share: 1000 / EXCESS_DIVISOR, min_tables: 0, includes_level_zero: false };

    pub fn for_urgency(tree: &Tree, urgency: Urgency) -> Selection {
        match urgency {
            Urgency::Idle => {
                Selection { min_share: 500, min_tables: TOLERATED_TABLES, includes_level_zero: tree.pace.is_calm() }
            }
            Urgency::Quiet | Urgency::DiskTight => {
                Selection { min_share: 166, min_tables: 0, includes_level_zero: true }
            }
            Urgency::DiskLow => Selection { min_share: 1, min_tables: 0, includes_level_zero: true },
        }
    }

    pub fn is_empty(self, tables: &Tables) -> bool {
        self.candidates(tables, &tables.runs().collect::<Vec<_>>()).is_empty()
    }

    /// The selected tables, the highest share of garbage first. `runs` are all runs of `tables`.
    fn candidates<'a>(self, tables: &Tables, runs: &'a [&'a Run]) -> Vec<Located<'a>> {
        let skipped_runs = if self.includes_level_zero { 0 } else { tables.shape.runs };
        let mut candidates: Vec<_> = locate(runs)
            .filter(|located| located.newer.len() >= skipped_runs && share(located.table) >= self.min_share)
            .collect();
        if bytes(candidates.iter().map(|located| located.table)) < self.min_tables * tables.shape.table_bytes {
            return Vec::new();
        }

        // A survey may change the estimates meanwhile, so each is read once.
        candidates.sort_by_cached_key(|located| Reverse(share(located.table)));
        candidates
    }
}

/// The share of garbage in thousandths.
fn share(table: &Table) -> u64 {
    table.garbage_bytes() * 1000 / table.file_bytes()
}

/// The estimated garbage in `tables`.
pub(super) fn bytes<'a>(tables: impl Iterator<Item = &'a Table>) -> u64 {
    tables.map(Table::garbage_bytes).sum()
}

/// Whether there is so much garbage that its removal competes with merges, and so with writes.
pub(super) fn is_excessive(tables: &Tables) -> bool {
    bytes(tables.runs().flatten()) > TOLERATED_TABLES * tables.shape.table_bytes + tables.file_bytes() / EXCESS_DIVISOR
}

/// Whether level 0 has more of the garbage than the other levels together.
pub(super) fn is_mostly_in_level_zero(tables: &Tables) -> bool {
    2 * bytes(tables.level_zero().iter().flatten()) > bytes(tables.runs().flatten())
}

/// Rewrites the first few selected tables that fit on the disk, and returns whether there were any. Checkpoints may run
/// concurrently, because they only turn more entries into garbage. Compactions may not.
pub(super) fn collect(tree: &Tree, selection: Selection) -> Result<bool> {
    let tables = tree.tables();
    let runs: Vec<&Run> = tables.runs().collect();
    let mut replacements = Replacements::new();
    let mut read = 0;
    // The inputs stay on disk until the end of the step, and the log and checkpoints need space meanwhile.
    let mut budget = free_bytes(&tree.folder.dir) / 2;

    for located in selection.candidates(&tables, &runs) {
        if read >= STEP_BYTES || replacements.len() >= STEP_TABLES || tree.pace.has_stopped() {
            break;
        }

        let table = located.table;
        let Some(left) = budget.checked_sub(table.file_bytes() - table.garbage_bytes()) else { continue };
        match guarded(&tree.path, "removing garbage", || rewrite::without_garbage(tree, &located, None)) {
            Ok(run) => {
                replacements.insert(table.id(), run);
                budget = left;
            }
            Err(e) if e.is_shortage() => tracing::debug!(why = %e.what, "a table was not rewritten"),
            Err(e) => return Err(e),
        }
        read += table.bytes();
    }

    let has_rewritten = !replacements.is_empty();
    rewrite::replace(tree, replacements)?;
    Ok(has_rewritten)
}
