//! Chooses and rewrites the tables that hold the most garbage: deleted or overwritten entries, and tombstones that hide nothing.
//!
//! Tombstones are small, so deleting much data does not start a normal compaction, and on a full disk none would fit.

use std::collections::{BTreeMap, VecDeque};
use std::time::Instant;

use super::guarded;
use super::manifest::{Levels, TableEntry};
use super::rewrite::{self, Located, Output, free_bytes};
use super::tables::{Run, Tables};
use super::tree::Tree;
use crate::storage::{Result, Urgency};

/// A table with fewer bytes of garbage is left as it is.
const MIN_GARBAGE_BYTES: u64 = 64 << 10;
/// One step ends after it has read this many bytes of tables.
const STEP_BYTES: u64 = 128 << 20;
/// The pause after a survey, as a multiple of its duration.
const SURVEY_REST: u32 = 3;

/// A table that is worth rewriting.
struct Candidate {
    id: u64,
    bytes: u64,
    /// An estimate.
    garbage_bytes: u64,
}

/// The progress of garbage collection between steps.
#[derive(Default)]
pub(super) struct Collector {
    /// The rest of the last survey, the highest share of garbage first.
    candidates: VecDeque<Candidate>,
    /// The version of the tree in which a survey of this urgency found nothing.
    clean: Option<(u64, Urgency)>,
    next_survey: Option<Instant>,
}

/// The result of a step.
pub(super) enum Step {
    /// New tables are on disk and have to be put in use.
    Replace(Replacements),
    /// The next survey is not due yet.
    Later,
    /// A new survey found no garbage.
    NothingFound,
    /// The tree is the same as at the last survey, or no rewrite fits on the disk.
    Unchanged,
}

/// What replaces each rewritten table, by its number; `None` if it held only garbage.
pub(super) struct Replacements(pub BTreeMap<u64, Option<TableEntry>>);

impl Replacements {
    /// A rewritten table has a subset of the keys of the original, so it takes the same position.
    pub fn apply(&self, levels: &mut Levels) {
        for level in levels {
            for run in level.iter_mut() {
                *run = run.iter().filter_map(|table| self.0.get(&table.id).copied().unwrap_or(Some(*table))).collect();
            }
            level.retain(|run| !run.is_empty());
        }
    }

    pub fn new_tables(&self) -> Vec<u64> {
        self.0.values().flatten().map(|table| table.id).collect()
    }
}

impl Collector {
    /// Rewrites the next few tables. Writes may run concurrently, because they only turn more entries into garbage. Compactions
    /// may not.
    pub fn step(&mut self, tree: &Tree, urgency: Urgency) -> Result<Step> {
        let tables = tree.tables();
        if self.candidates.is_empty() {
            if self.clean == Some((tables.version, urgency)) {
                return Ok(Step::Unchanged);
            }
            let began = Instant::now();
            if self.next_survey.is_some_and(|due| began < due) {
                return Ok(Step::Later);
            }
            let surveyed = guarded(tree.path(), "estimating garbage", || survey(&tables, urgency));
            self.next_survey = Some(Instant::now() + began.elapsed() * SURVEY_REST);
            self.candidates = match surveyed {
                Err(e) if e.is_shortage() => return Ok(Step::Later),
                surveyed => surveyed?.into(),
            };
            if self.candidates.is_empty() {
                self.clean = Some((tables.version, urgency));
                return Ok(Step::NothingFound);
            }
        }
        self.rewrite_some(tree, &tables)
    }

    fn rewrite_some(&mut self, tree: &Tree, tables: &Tables) -> Result<Step> {
        let runs: Vec<&Run> = tables.runs().collect();
        let (mut replacements, mut read, mut is_stale) = (BTreeMap::new(), 0, false);
        // The inputs stay on disk until the end of the step, and the log and checkpoints need space meanwhile.
        let mut budget = free_bytes(&tree.dir) / 2;
        while read < STEP_BYTES
            && let Some(candidate) = self.candidates.pop_front()
        {
            let Some(located) = locate(&runs).find(|located| located.table.id() == candidate.id) else {
                // A compaction has replaced it since the survey.
                is_stale = true;
                continue;
            };
            let Some(left) = budget.checked_sub(candidate.bytes - candidate.garbage_bytes) else { continue };
            let output = Output { dir: &tree.dir, id: tree.new_table_id()?, pace: &tree.settings.pace };
            match guarded(tree.path(), "removing garbage", || rewrite::without_garbage(&located, None, &output)) {
                Ok(table) => {
                    replacements.insert(candidate.id, table);
                    budget = left;
                }
                Err(e) if e.is_shortage() => tracing::debug!(why = %e.what, "a table was not rewritten"),
                Err(e) => return Err(e),
            }
            read += candidate.bytes;
        }
        Ok(match replacements.is_empty() {
            false => Step::Replace(Replacements(replacements)),
            true if is_stale || !self.candidates.is_empty() => Step::Later,
            true => Step::Unchanged,
        })
    }
}

pub(super) fn locate<'a>(runs: &'a [&'a Run]) -> impl Iterator<Item = Located<'a>> {
    runs.iter().enumerate().flat_map(move |(at, run)| {
        run.iter().map(move |table| Located { table, newer: &runs[..at], older: &runs[at + 1..] })
    })
}

/// The tables that are worth rewriting, the highest share of garbage first.
fn survey(tables: &Tables, urgency: Urgency) -> lsm_tree::Result<Vec<Candidate>> {
    let runs: Vec<&Run> = tables.runs().collect();
    let mut candidates = Vec::new();
    for located in locate(&runs).filter(|located| located.table.metadata.file_size >= MIN_GARBAGE_BYTES) {
        let (bytes, garbage_bytes) = (located.table.metadata.file_size, located.garbage_bytes()?);
        let worthwhile = match urgency {
            Urgency::Idle => bytes / 2,
            Urgency::Quiet => bytes / 6,
            Urgency::DiskLow => 0,
        };
        if garbage_bytes >= MIN_GARBAGE_BYTES.max(worthwhile) {
            candidates.push(Candidate { id: located.table.id(), bytes, garbage_bytes });
        }
    }
    candidates.sort_by_key(|candidate| std::cmp::Reverse(candidate.garbage_bytes * 1000 / candidate.bytes));
    Ok(candidates)
}
