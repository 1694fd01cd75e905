//! Finds the cheapest of several access paths by trying them, so that no statistics have to be maintained.
//!
//! Each round doubles a cost allowance. A path wins if its index entries end while their documents would still fit
//! into the allowance, which is found without reading those documents. If only the first rows are wanted, an ordered
//! path also wins by producing them. Each trial continues where its last round ended, and so does the winner. The work
//! of each loser is within a small multiple of the winner's.

use std::sync::Arc;

use super::ordered;
use super::reader::{FETCH_COST, Hit, Reader, Work};
use super::unordered::{Collector, max_ids};
use crate::error::Result;
use crate::query::optimize::access::{Access, Sortedness};
use crate::query::source::Items;

/// The documents that the first round allows beyond the wanted ones.
const FIRST_DOCUMENTS: u64 = 14;
/// A larger number of wanted rows is extrapolated.
const MAX_TRIAL_ROWS: u64 = 256;
/// Further documents of a trial are read again if it wins.
const MAX_KEPT_BYTES: usize = 512 << 10;
/// In the first round, a path that sorts ties by their keys gets this share of the allowance for one run.
const FIRST_RUN_DIVISOR: u64 = 4;

/// The work that the winner has already done.
pub enum Progress {
    Ids(Box<Collector>),
    Rows(Arc<Reader>, Items<Hit>),
}

pub struct Outcome {
    pub winner: usize,
    pub progress: Option<Progress>,
    /// The work of each trial, with the position of its path.
    pub trials: Vec<(usize, Arc<Work>)>,
}

pub fn run(reader: &Reader, paths: &[Access]) -> Result<Outcome> {
    // Trials stay out of a transaction's read set, so there the winner starts again.
    let unrecorded = reader.source.unrecorded();
    let mut trials = Vec::new();
    let (winner, progress) = compete(reader, paths, &mut |n| {
        let trial = reader.fork(unrecorded.as_ref().unwrap_or(&reader.source));
        trials.push((n, trial.work.clone()));
        trial
    })?;
    Ok(Outcome { winner, progress: progress.filter(|_| unrecorded.is_none()), trials })
}

fn compete(
    reader: &Reader,
    paths: &[Access],
    fork: &mut dyn FnMut(usize) -> Arc<Reader>,
) -> Result<(usize, Option<Progress>)> {
    let goal = reader.scan.row_goal().map(|goal| (goal as u64).clamp(1, max_ids(reader)));
    let narrowed = paths.iter().enumerate().filter(|(_, path)| path.is_narrowed());
    let mut collectors: Vec<_> = narrowed.map(|(n, path)| (n, Collector::new(fork(n), path))).collect();
    let ordered = (0..paths.len()).filter(|n| paths[*n].is_ordered());
    let runner = |path| Some(Runner { path, estimate: goal? * FETCH_COST, trial: None });
    let mut runners: Vec<_> = ordered.filter_map(runner).collect();
    let (goal, wanted) = goal.map_or((1, 0), |goal| (goal, goal.min(MAX_TRIAL_ROWS)));
    let first_allowance = FETCH_COST * (FIRST_DOCUMENTS + wanted);
    let mut allowance = first_allowance;
    loop {
        let (mut best, mut limit) = (None, allowance);
        for (position, (_, collector)) in collectors.iter_mut().enumerate() {
            if collector.advance(limit)? {
                (best, limit) = (Some(position), collector.cost());
            }
        }
        if let Some((n, collector)) = best.map(|position| collectors.swap_remove(position)) {
            return Ok((n, (!paths[n].is_ordered()).then(|| Progress::Ids(collector.into()))));
        }
        runners.sort_unstable_by_key(|runner| (runner.estimate, runner.path));
        let (limit, has_rival) = ((3 * allowance / 2 * wanted / goal).max(1), runners.len() > 1);
        for runner in runners.iter_mut().filter(|runner| runner.estimate <= allowance) {
            let path = &paths[runner.path];
            let sorts_keys = path.sortedness() == Sortedness::Prefix && path.is_covered();
            let is_brief = sorts_keys && has_rival && allowance == first_allowance;
            let step_limit = if is_brief { limit.div_ceil(FIRST_RUN_DIVISOR) } else { limit };
            let mut trial = runner.trial.take().unwrap_or_else(|| Trial::new(fork(runner.path), path));
            let result = trial.advance(path, wanted as usize, limit, step_limit);
            runner.estimate = trial.reader.work.cost() * goal / (trial.rows.len() as u64 + 1);
            match result {
                Ok(true) => return Ok((runner.path, Some(trial.finish(path)))),
                Ok(false) => runner.trial = Some(trial),
                Err(error) if reader.budget.is_abandoned() => return Err(error),
                Err(_) if !trial.reader.work.is_over_limit() => {
                    // The error recurs in the winner, unless it concerns a document that the winner does not read.
                    runner.estimate = u64::MAX;
                }
                // The run may end soon after the brief limit.
                Err(_) if is_brief => runner.estimate = 2 * allowance,
                Err(_) => {}
            }
        }
        // No path is much better than a scan of the collection.
        if allowance / FETCH_COST > max_ids(reader) {
            let usable = runners.into_iter().filter(|runner| runner.estimate < u64::MAX);
            let Some(Runner { path, trial, .. }) = usable.min_by_key(|runner| (runner.estimate, runner.path)) else {
                return Ok((0, None));
            };
            return Ok((path, trial.map(|trial| trial.finish(&paths[path]))));
        }
        allowance *= 2;
    }
}

/// An ordered path in a race for the first rows.
struct Runner {
    /// The position of the path.
    path: usize,
    /// The cost at which it is expected to reach the goal.
    estimate: u64,
    /// `None` at first, and after a step that had to be abandoned.
    trial: Option<Trial>,
}

/// The first rows of an ordered path. Reading them can pause between two candidates.
struct Trial {
    reader: Arc<Reader>,
    candidates: Items<Hit>,
    rows: Vec<Hit>,
    bytes: usize,
}

impl Trial {
    fn new(reader: Arc<Reader>, path: &Access) -> Trial {
        Trial { candidates: ordered::candidates(&reader, path), reader, rows: Vec::new(), bytes: 0 }
    }

    /// Returns whether it has `wanted` rows, or all that exist, before its cost reaches `limit`. With half of the rows
    /// it may spend twice that, since the next path's trial would cost as much.
    ///
    /// # Errors
    /// If the way to one candidate costs more than `step_limit`, as for a long run of ties. The trial cannot continue.
    fn advance(&mut self, path: &Access, wanted: usize, limit: u64, step_limit: u64) -> Result<bool> {
        let (work, residual) = (&self.reader.work, path.as_index().map(|access| &access.residual));
        while self.rows.len() < wanted {
            if work.cost() >= if 2 * self.rows.len() < wanted { limit } else { 2 * limit } {
                return Ok(false);
            }
            work.set_limit(Some(work.cost() + step_limit));
            let Some(hit) = self.candidates.next().transpose()? else { break };
            work.set_limit(None);
            if let Some(hit) = self.reader.verify(hit, residual)? {
                self.bytes += hit.body.as_ref().map_or(0, |body| body.len());
                self.rows.push(Hit { body: hit.body.filter(|_| self.bytes <= MAX_KEPT_BYTES), ..hit });
            }
        }
        work.set_limit(None);
        Ok(true)
    }

    fn finish(self, path: &Access) -> Progress {
        let rest = self.reader.verified(self.candidates, path);
        Progress::Rows(self.reader, Box::new(self.rows.into_iter().map(Ok).chain(rest)))
    }
}
