//! The part of the recovery window that rewrites of large documents take, from [`crate::replay::BUSY_DOCUMENTS`] on.
//!
//! Each rewrite counts with the whole document, so one busy document can fill the window within minutes. Its collection then
//! gives up its oldest history, and the other collections keep theirs.

use crate::state::model::RestorePoint;
use crate::storage::keys::CollectionId;

/// An entry counts here if it replaces one document of at least this size.
pub(in crate::state::model) const MIN_DOCUMENT_BYTES: u64 = 64 << 10;
/// Further collections and runs count as ordinary history.
const MAX_RUNS: usize = 48;
const MAX_FLOORS: usize = 48;

/// Rewrites in one collection that leave the window together.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct Run {
    collection: CollectionId,
    start_ms: u64,
    end: RestorePoint,
    bytes: u64,
}

#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub(in crate::state::model) struct Rewrites {
    /// Oldest first.
    runs: Vec<Run>,
    /// The collections whose window starts later than that of the cluster.
    floors: Vec<(CollectionId, RestorePoint)>,
}

impl Rewrites {
    pub fn is_empty(&self) -> bool {
        self.runs.is_empty() && self.floors.is_empty()
    }

    pub fn bytes(&self) -> u64 {
        self.runs.iter().map(|run| run.bytes).sum()
    }

    pub fn floors(&self) -> &[(CollectionId, RestorePoint)] {
        &self.floors
    }

    /// Counts a rewrite, unless the table is full. A run ends after `run_ms` or `run_bytes`.
    pub fn add(
        &mut self,
        collection: CollectionId,
        now: RestorePoint,
        bytes: u64,
        run_ms: u64,
        run_bytes: u64,
    ) -> bool {
        let is_full = self.runs.len() >= MAX_RUNS;
        let is_open = |run: &Run| is_full || (now.time_ms < run.start_ms + run_ms && run.bytes < run_bytes);

        match self.runs.iter_mut().rfind(|run| run.collection == collection) {
            Some(run) if is_open(run) => {
                run.end = now;
                run.bytes += bytes;
            }
            _ if is_full => return false,
            _ => self.runs.push(Run { collection, start_ms: now.time_ms, end: now, bytes }),
        }
        true
    }

    /// Gives up the oldest run of the collection that has the most bytes here. Returns whether that was possible.
    pub fn shed(&mut self) -> bool {
        let total =
            |of: CollectionId| self.runs.iter().filter(|run| run.collection == of).map(|run| run.bytes).sum::<u64>();
        let Some(collection) = self.runs.iter().map(|run| run.collection).max_by_key(|id| total(*id)) else {
            return false;
        };
        let Some(oldest) = self.runs.iter().position(|run| run.collection == collection) else { return false };

        self.floors.retain(|(other, _)| *other != collection);
        if self.floors.len() >= MAX_FLOORS {
            return false;
        }
        self.floors.push((collection, self.runs.remove(oldest).end));
        true
    }

    /// Whether the cluster's window has passed anything here.
    pub fn is_behind(&self, floor: RestorePoint) -> bool {
        self.runs.iter().any(|run| run.end.rev <= floor.rev) || self.floors.iter().any(|(_, own)| own.rev <= floor.rev)
    }

    pub fn expire(&mut self, floor: RestorePoint) {
        self.runs.retain(|run| run.end.rev > floor.rev);
        self.floors.retain(|(_, own)| own.rev > floor.rev);
    }

    /// The count and the fields of the runs, and then those of the floors.
    pub fn numbers(&self) -> impl Iterator<Item = u64> {
        let runs =
            self.runs.iter().flat_map(|run| [run.collection.0, run.start_ms, run.end.rev, run.end.time_ms, run.bytes]);
        let floors = self.floors.iter().flat_map(|(collection, floor)| [collection.0, floor.rev, floor.time_ms]);
        [self.runs.len() as u64].into_iter().chain(runs).chain([self.floors.len() as u64]).chain(floors)
    }

    pub fn decode(mut next: impl FnMut() -> Option<u64>) -> Option<Rewrites> {
        let mut rewrites = Rewrites::default();
        for _ in 0..next()? {
            let collection = CollectionId(next()?);
            let start_ms = next()?;
            let end = RestorePoint { rev: next()?, time_ms: next()? };
            rewrites.runs.push(Run { collection, start_ms, end, bytes: next()? });
        }
        for _ in 0..next()? {
            rewrites.floors.push((CollectionId(next()?), RestorePoint { rev: next()?, time_ms: next()? }));
        }
        Some(rewrites)
    }
}
