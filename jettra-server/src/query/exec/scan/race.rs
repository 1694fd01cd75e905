//! Finds the cheapest of several access paths by trying them, so that no statistics have to be maintained.
//!
//! Each round doubles a cost allowance. A path wins if its index entries end while their documents would still fit
//! into the allowance, which is found without reading those documents. If only the first rows are wanted, an ordered
//! path also wins by producing them. The winner continues where its trial ended, and the work of each loser is within a
//! small multiple of the winner's.

use std::sync::Arc;

use super::ordered;
use super::reader::{FETCH_COST, Hit, Reader, Work};
use super::unordered::{Collector, max_ids};
use crate::error::Result;
use crate::query::optimize::access::Access;
use crate::query::source::Items;

/// The documents that the first round allows beyond the wanted ones.
const FIRST_DOCUMENTS: u64 = 14;
/// A larger number of wanted rows is extrapolated.
const MAX_TRIAL_ROWS: u64 = 256;
/// Further documents of a trial are read again if it wins.
const MAX_KEPT_BYTES: usize = 1 << 20;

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
    // The ordered paths, each with an estimate of the cost at which it reaches the goal.
    let ordered = (0..paths.len()).filter(|n| paths[*n].is_ordered());
    let mut estimates: Vec<_> = ordered.filter_map(|n| Some((goal? * FETCH_COST, n))).collect();
    let mut allowance = FETCH_COST * (FIRST_DOCUMENTS + goal.unwrap_or(0).min(MAX_TRIAL_ROWS));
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
        estimates.sort_unstable();
        for (estimate, n) in estimates.iter_mut().filter(|(estimate, _)| *estimate <= allowance) {
            match try_rows(fork(*n), &paths[*n], goal.unwrap_or(1), 3 * allowance / 2) {
                Ok(progress) => return Ok((*n, Some(progress))),
                Err(cost) => *estimate = cost,
            }
        }
        // No path is much better than a scan of the collection.
        if allowance / FETCH_COST > max_ids(reader) {
            let best = estimates.iter().filter(|(estimate, _)| *estimate < u64::MAX).min();
            return Ok((best.map_or(0, |(_, n)| *n), None));
        }
        allowance *= 2;
    }
}

/// Reads the first `goal` rows of an ordered path within a cost. Otherwise returns an estimate of the cost that it needs.
fn try_rows(reader: Arc<Reader>, path: &Access, goal: u64, cost: u64) -> std::result::Result<Progress, u64> {
    let wanted = goal.min(MAX_TRIAL_ROWS);
    reader.work.set_limit(Some((cost * wanted / goal).max(1)));
    let (mut hits, mut rows, mut bytes) = (ordered::hits(&reader, path).fuse(), Vec::new(), 0);
    for hit in hits.by_ref().take(wanted as usize) {
        // Any other error recurs in the winner, unless it concerns a document that the winner does not read.
        let estimate = |_| if reader.work.is_over_limit() { cost * wanted / (rows.len() as u64 + 1) } else { u64::MAX };
        let hit = hit.map_err(estimate)?;
        bytes += hit.body.as_ref().map_or(0, |body| body.len());
        rows.push(Ok(Hit { body: hit.body.filter(|_| bytes <= MAX_KEPT_BYTES), ..hit }));
    }
    reader.work.set_limit(None);
    Ok(Progress::Rows(reader, Box::new(rows.into_iter().chain(hits))))
}
