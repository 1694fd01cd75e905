//! One step of compaction: merges the oldest runs of level 0, or one table of another level, into the next level.
//!
//! A step reads a bounded number of tables, whatever the size of the store. All collections and indexes share the tree,
//! so the key range of the input often spans tables in which it has no key. Those stay in place.

use std::collections::{BTreeSet, HashSet};
use std::ops::Bound::{Excluded, Included, Unbounded};

use lsm_tree::Slice;

use super::failure::guarded;
use super::pace::free_bytes;
use super::policy::{LAST_LEVEL, STOP_RUNS};
use super::run::Run;
use super::table::Table;
use super::tables::{self, Tables};
use super::tree::{Reservation, Tree};
use super::writer::RunWriter;
use crate::storage::probe::TreeBug;
use crate::storage::{Order, Result, as_slice, keys};

/// A step takes the size of at most this many tables from level 0.
const MAX_LEVEL_ZERO_TABLES: u64 = 32;
/// A step merges a table with about this many tables, or gaps between tables. Its other keys stay in their level.
const MAX_TARGETS: usize = 16;
/// The number of small tables that are joined in one step.
const MIN_JOINED: usize = 4;
const MAX_JOINED: usize = 40;

/// Does one step on `level`, unless the step would not fit on the disk. Below level 0, it also declines if each table
/// overlaps more than `max_overlap` times its own size. Returns whether it changed the tree. Steps must not run
/// concurrently.
pub(super) fn step(tree: &Tree, level: usize, max_overlap: u64) -> Result<bool> {
    debug_assert!(level < LAST_LEVEL);
    execute(tree, |tables, free| Plan::new(tables, level, max_overlap, free))
}

/// Joins some adjacent small tables within their level, as a step. Removing garbage leaves such tables in ranges that
/// no merge may reach again. Returns whether it changed the tree.
pub(super) fn join_small_tables(tree: &Tree) -> Result<bool> {
    execute(tree, |tables, free| Ok((1..=LAST_LEVEL).find_map(|level| Plan::joining(tables, level, free))))
}

/// Runs the step that `choose` plans from the current tables and the free bytes of the disk.
fn execute(tree: &Tree, choose: impl FnOnce(&Tables, u64) -> lsm_tree::Result<Option<Plan<'_>>>) -> Result<bool> {
    let free = free_bytes(&tree.folder.dir);

    // No checkpoint may add a table to the target between the plan and its reservation.
    let mut edits = tree.lock_edits();
    let tables = tree.tables();
    let plan = guarded(&tree.path, "compaction", || choose(&tables, free))?;
    let Some(plan) = plan else { return Ok(false) };
    edits.reserved = plan.reservation();
    drop(edits);

    let installed =
        guarded(&tree.path, "compaction", || plan.write(tree)).and_then(|output| plan.install(tree, output));
    tree.lock_edits().reserved = None;
    installed.map(|()| true)
}

struct Plan<'a> {
    tables: &'a Tables,
    level: usize,
    target_level: usize,
    sources: Vec<Run>,
    /// Whether the sources change their level without being written again.
    is_move: bool,
    /// The tables of the target level that are rewritten.
    targets: Run,
    /// The first key of the sources that stays in their level.
    remainder: Option<Slice>,
}

struct Output {
    merged: Run,
    remainder: Run,
}

impl<'a> Plan<'a> {
    fn new(tables: &'a Tables, level: usize, max_overlap: u64, free: u64) -> lsm_tree::Result<Option<Self>> {
        let mut plan = Plan {
            tables,
            level,
            target_level: tables.shape.target_of(level),
            sources: Vec::new(),
            is_move: false,
            targets: Run::new(),
            remainder: None,
        };

        if level == 0 {
            plan.sources = oldest_runs(tables, (MAX_LEVEL_ZERO_TABLES * tables.shape.table_bytes).min(free / 2));
        } else {
            let movable: Run = tables.level(level).iter().filter(|table| plan.can_move(table)).cloned().collect();
            if !movable.is_empty() {
                return Ok(Some(Plan { sources: vec![movable], is_move: true, ..plan }));
            }
            plan.sources.extend(plan.cheapest_table(max_overlap).map(|table| vec![table.clone()]));
        }

        plan.choose_targets(free / 4)?;
        let bytes = tables::bytes(plan.inputs());
        Ok((bytes > 0 && bytes + bytes / 8 < free).then_some(plan))
    }

    fn joining(tables: &'a Tables, level: usize, free: u64) -> Option<Self> {
        let is_small = |table: &Table| table.is_smaller_than(tables.shape.small_bytes());
        let can_join = |left: &Table, right: &Table| {
            is_small(left) && is_small(right) && keys::group(left.last_key()) == keys::group(right.first_key())
        };
        let adjacent = tables.level(level).chunk_by(can_join).find(|adjacent| adjacent.len() >= MIN_JOINED)?;

        let targets: Run = adjacent.iter().take(MAX_JOINED).cloned().collect();
        if tables::bytes(&targets) > free / 2 {
            return None;
        }
        Some(Plan { tables, level, target_level: level, sources: Vec::new(), is_move: false, targets, remainder: None })
    }

    fn target_run(&self) -> &'a [Table] {
        self.tables.level(self.target_level)
    }

    fn inputs(&self) -> impl Iterator<Item = &Table> {
        self.sources.iter().flatten().chain(&self.targets)
    }

    fn can_move(&self, table: &Table) -> bool {
        let has_useless_tombstones = self.target_level == LAST_LEVEL && table.tombstone_count() > 0;
        table.is_compressed()
            && !table.is_smaller_than(self.tables.shape.small_bytes())
            && !has_useless_tombstones
            && tables::overlapped_by(self.target_run(), table).is_empty()
    }

    /// The table that overlaps the fewest bytes in relation to its size.
    fn cheapest_table(&self, max_overlap: u64) -> Option<&'a Table> {
        let percent =
            |table: &Table| 100 * tables::bytes(tables::overlapped_by(self.target_run(), table)) / table.bytes();
        let cheapest = self.tables.level(self.level).iter().min_by_key(|table| percent(table))?;
        (percent(cheapest) <= max_overlap.saturating_mul(100)).then_some(cheapest)
    }

    /// Chooses the tables among whose keys the sources have one, and the small neighbours of the sources' other keys.
    fn choose_targets(&mut self, max_bytes: u64) -> lsm_tree::Result<()> {
        let run = self.target_run();
        let is_small =
            |at: &usize| run.get(*at).is_some_and(|table| table.is_smaller_than(self.tables.shape.small_bytes()));
        let mut chosen = BTreeSet::<usize>::new();
        let mut from = Unbounded;

        for visited in 0.. {
            let Some(key) = tables::seek(&self.sources, as_slice(&from), Unbounded, Order::Ascending)? else { break };
            let bytes = tables::bytes(chosen.iter().map(|at| &run[*at]));
            let is_full = chosen.len() >= MAX_TARGETS || visited >= 2 * MAX_TARGETS || bytes > max_bytes;
            if is_full && self.level > 0 {
                self.remainder = Some(key.into());
                break;
            }

            let at = run.partition_point(|table| table.last_key() < &key[..]);
            if let Some(table) = tables::covering(run, &key) {
                chosen.insert(at);
                from = Excluded(table.last_key().to_vec());
            } else {
                chosen.extend((at.saturating_sub(1)..=at).filter(is_small));
                let Some(next) = run.get(at) else { break };
                from = Included(next.first_key().to_vec());
            }
        }

        self.targets = chosen.into_iter().map(|at| run[at].clone()).collect();
        Ok(())
    }

    fn reservation(&self) -> Option<Reservation> {
        let first = self.inputs().map(Table::first_key).min()?.to_vec();
        let last = self.inputs().map(Table::last_key).max()?.to_vec();
        Some(Reservation { level: self.target_level, first, last })
    }

    fn write(&self, tree: &Tree) -> lsm_tree::Result<Output> {
        if self.is_move {
            return Ok(Output { merged: self.sources.concat(), remainder: Run::new() });
        }

        let merged = self.write_merged(tree)?;
        let mut remainder = RunWriter::for_compaction(tree);
        if let Some(key) = &self.remainder {
            tables::scan(&self.sources, Included(key), Unbounded)?.try_for_each(|item| remainder.add(item?))?;
        }
        Ok(Output { merged, remainder: remainder.finish()? })
    }

    fn write_merged(&self, tree: &Tree) -> lsm_tree::Result<Run> {
        let mut items = tables::scan(&self.sources, Unbounded, self.remainder.as_deref().map_or(Unbounded, Excluded))?;
        items.add(&self.targets, Unbounded, Unbounded)?;

        let rewritten: HashSet<u64> = self.targets.iter().map(|table| table.id()).collect();
        let mut kept = self.target_run().iter().filter(|table| !rewritten.contains(&table.id())).peekable();
        let mut older: Vec<&Run> = self.tables.levels[self.target_level + 1..].iter().flatten().collect();
        if tree.folder.probe.has(TreeBug::DropTombstoneEarly) {
            older.clear();
        }

        let mut writer = RunWriter::for_compaction(tree);
        let mut rests = tree.pace.rests();
        let mut group = Vec::new();
        let mut group_bytes = 0;
        for item in items {
            let item = item?;
            let key = &item.key.user_key[..];
            let bytes = key.len() + item.value.len();
            rests.add(bytes)?;
            // A tombstone is needed only while a deeper level may have an older version of its key.
            if item.is_tombstone() && older.iter().all(|run| tables::covering(run, key).is_none()) {
                continue;
            }

            while let Some(table) = kept.next_if(|table| table.first_key() <= key) {
                debug_assert!(table.last_key() < key, "a table that stays has none of the merged keys");
                writer.end_table()?;
            }

            // A large collection or index ends with a table, so that its next keys overlap nothing.
            if keys::group(key) != group {
                keys::group(key).clone_into(&mut group);
                if std::mem::take(&mut group_bytes) >= self.tables.shape.small_bytes() {
                    writer.end_table()?;
                }
            }
            group_bytes += bytes as u64;
            writer.add(item)?;
        }
        writer.finish()
    }

    fn install(&self, tree: &Tree, output: Output) -> Result<()> {
        tracing::debug!(
            level = self.level,
            target = self.target_level,
            is_move = self.is_move,
            source_bytes = tables::bytes(self.sources.iter().flatten()),
            target_bytes = tables::bytes(&self.targets),
            "compacted"
        );

        let inputs: HashSet<u64> = self.inputs().map(|table| table.id()).collect();
        // Checkpoints may have added tables since the plan was made, so the inputs are removed by id. The reservation
        // has kept those tables out of the output's key range in the target level.
        tree.edit(|levels, _| {
            levels.iter_mut().flatten().for_each(|run| run.retain(|table| !inputs.contains(&table.id())));
            tables::insert(&mut levels[self.target_level], output.merged);
            if self.level > 0 {
                tables::insert(&mut levels[self.level], output.remainder);
            }
        })
    }
}

/// The oldest runs of level 0 that fit into `max_bytes`, but at least one.
fn oldest_runs(tables: &Tables, max_bytes: u64) -> Vec<Run> {
    let mut runs = Vec::new();
    let mut bytes = 0;
    // A newer run must not move down before an older one, or the older versions would hide its keys.
    for run in tables.level_zero().iter().rev().take(STOP_RUNS) {
        bytes += tables::bytes(run);
        if bytes > max_bytes && !runs.is_empty() {
            break;
        }
        runs.push(run.clone());
    }
    runs
}
