//! Chooses and rewrites the tables that hold the most garbage: deleted or overwritten entries, and tombstones that hide nothing.
//!
//! Tombstones are small, so deleting much data does not start a normal compaction, and on a full disk none would fit.

use std::cmp::Reverse;
use std::collections::VecDeque;
use std::time::Instant;

use super::failure::guarded;
use super::pace::free_bytes;
use super::rewrite::{self, Replacements, locate};
use super::run::Run;
use super::tables::Tables;
use super::tree::Tree;
use crate::storage::{Result, Urgency};

/// A table with fewer bytes of garbage is left as it is.
const MIN_GARBAGE_BYTES: u64 = 64 << 10;
/// One step ends after it has read this many bytes of tables.
const STEP_BYTES: u64 = 32 << 20;
/// The number of tables that one step of a survey samples.
const STEP_TABLES: usize = 64;
/// The pause after a step of a survey, as a multiple of its duration.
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
    survey: Option<Survey>,
    /// The rest of the survey's last findings, the highest share of garbage first.
    candidates: VecDeque<Candidate>,
    /// The version of the tree in which a survey of this urgency found nothing.
    clean: Option<(u64, Urgency)>,
    next_sample: Option<Instant>,
}

/// One pass over all tables, by descending id, so that new tables do not prolong it.
struct Survey {
    urgency: Urgency,
    /// The version of the tree at its start.
    version: u64,
    /// The tables with a lower id remain.
    position: u64,
    has_found: bool,
    /// Whether tables were replaced, which can turn tombstones in other tables into garbage.
    has_changed: bool,
}

/// The result of a step.
pub(super) enum Step {
    More,
    /// A new survey found no garbage.
    NothingFound,
    /// The tree is the same as at the last survey, or no rewrite fits on the disk.
    Unchanged,
}

impl Collector {
    /// Samples or rewrites the next few tables. Checkpoints may run concurrently, because they only turn more entries
    /// into garbage. Compactions may not.
    pub fn step(&mut self, tree: &Tree, urgency: Urgency) -> Result<Step> {
        let tables = tree.tables();
        if self.clean == Some((tables.version, urgency)) {
            return Ok(Step::Unchanged);
        }
        let began = Instant::now();
        if self.candidates.is_empty() && self.next_sample.is_some_and(|due| began < due) {
            return Ok(Step::More);
        }

        let fresh =
            Survey { urgency, version: tables.version, position: u64::MAX, has_found: false, has_changed: false };
        let mut survey = self.survey.take().filter(|survey| survey.urgency == urgency).unwrap_or(fresh);
        if self.candidates.is_empty() {
            self.candidates = guarded(&tree.path, "estimating garbage", || survey.advance(&tables))?.into();
            self.next_sample = Some(Instant::now() + began.elapsed() * SURVEY_REST);
        }
        survey.has_found |= !self.candidates.is_empty();
        survey.has_changed |= self.rewrite_some(tree, &tables)?;

        if survey.position > 0 || !self.candidates.is_empty() {
            self.survey = Some(survey);
            return Ok(Step::More);
        }
        if !survey.has_found {
            self.clean = Some((survey.version, urgency));
            return Ok(Step::NothingFound);
        }
        Ok(if survey.has_changed { Step::More } else { Step::Unchanged })
    }

    /// Returns whether a candidate was replaced, here or by a compaction.
    fn rewrite_some(&mut self, tree: &Tree, tables: &Tables) -> Result<bool> {
        let runs: Vec<&Run> = tables.runs().collect();
        let mut replacements = Replacements::new();
        let mut read = 0;
        let mut has_changed = false;
        // The inputs stay on disk until the end of the step, and the log and checkpoints need space meanwhile.
        let mut budget = free_bytes(&tree.folder.dir) / 2;

        while read < STEP_BYTES
            && let Some(candidate) = self.candidates.pop_front()
        {
            let Some(located) = locate(&runs).find(|located| located.table.id() == candidate.id) else {
                has_changed = true;
                continue;
            };
            let Some(left) = budget.checked_sub(candidate.bytes - candidate.garbage_bytes) else { continue };
            match guarded(&tree.path, "removing garbage", || rewrite::without_garbage(tree, &located, None)) {
                Ok(run) => {
                    replacements.insert(candidate.id, run);
                    budget = left;
                    has_changed = true;
                }
                Err(e) if e.is_shortage() => tracing::debug!(why = %e.what, "a table was not rewritten"),
                Err(e) => return Err(e),
            }
            read += candidate.bytes;
        }

        rewrite::replace(tree, replacements)?;
        Ok(has_changed)
    }
}

impl Survey {
    /// Samples the next tables, and returns those that are worth rewriting, the highest share of garbage first.
    fn advance(&mut self, tables: &Tables) -> lsm_tree::Result<Vec<Candidate>> {
        let runs: Vec<&Run> = tables.runs().collect();
        let mut remaining: Vec<_> = locate(&runs).filter(|located| located.table.id() < self.position).collect();
        remaining.retain(|located| located.table.bytes() >= MIN_GARBAGE_BYTES);
        remaining.sort_unstable_by_key(|located| Reverse(located.table.id()));
        self.position = remaining.get(STEP_TABLES).map_or(0, |located| located.table.id() + 1);

        let mut candidates = Vec::new();
        for located in remaining.iter().take(STEP_TABLES) {
            let bytes = located.table.bytes();
            let garbage_bytes = located.garbage_bytes()?;
            let worthwhile = match self.urgency {
                Urgency::Idle => bytes / 2,
                Urgency::Quiet => bytes / 6,
                Urgency::DiskLow => 0,
            };
            if garbage_bytes >= MIN_GARBAGE_BYTES.max(worthwhile) {
                candidates.push(Candidate { id: located.table.id(), bytes, garbage_bytes });
            }
        }

        candidates.sort_by_key(|candidate| Reverse(candidate.garbage_bytes * 1000 / candidate.bytes));
        Ok(candidates)
    }
}
