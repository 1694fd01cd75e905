//! Searches one node's state for the records of documents that are being erased, and plans the commands that remove them.
//!
//! An erasure runs in rounds. A round deletes the live documents, redacts their changes and stored results, and erases
//! their versions last, so that a change stream never finds a change without its version. The next round verifies that
//! nothing is left, or handles what was written meanwhile. Replicas have the same records apart from garbage, so any node can
//! plan for all. Each call of [`ErasurePlan::next`] and each command does a limited amount of work.

use std::collections::{BTreeSet, VecDeque};
use std::ops::Bound;

use super::erased_indexes::index_steps;
use super::erased_results::ResultScan;
use crate::document::{CollectionName, DatabaseName, DocumentId};
use crate::state::command::{Action, ErasureStep, HistoryOp, Op, Write};
use crate::state::machine::State;
use crate::state::model::{ChangeRecord, Changed, Envelope, ErasedIds, ErasureCounts, Halt, position_of};
use crate::state::versions::Versions;
use crate::storage::keys::{self, CollectionId};
use crate::storage::{ChunkLimit, Pair};

/// The records that one command rewrites or deletes. The last one may exceed the bytes.
const COMMAND: ChunkLimit = ChunkLimit { pairs: 256, bytes: 1 << 20 };
/// One read of a scan.
pub(super) const READ: ChunkLimit = ChunkLimit { pairs: 4_096, bytes: 1 << 20 };
/// The reads of one call.
const MAX_READS: usize = 64;
/// An erasure needs two rounds, unless others write its documents or an index build has stopped at one.
const MAX_ROUNDS: u32 = 8;

/// The next thing that the caller of [`ErasurePlan::next`] must do.
#[derive(Debug)]
pub enum ErasureAction {
    /// Commit the command, and wait until the state has it.
    Propose(Box<Op>),
    /// Call again.
    Continue,
    /// Call again after a pause: documents were deleted or are in use. Watchers can read the deletes meanwhile.
    Pause,
    /// Nothing is left. Commit this last command.
    Finish(Box<Op>),
    /// The state has no collection and no change of that name. Nothing was proposed.
    UnknownCollection,
    /// Every round has found new records.
    StillInUse,
}

enum Phase {
    /// Looks for the name in the change log after this key, if no collection has it.
    Start(Vec<u8>),
    /// Starts a round.
    Delete,
    /// Follows the commands of [`Phase::Delete`].
    Deleted,
    Changes,
    Results(ResultScan),
    /// The position of the next collection.
    Versions(usize),
    Indexes,
}

/// The progress of one erasure.
pub struct ErasurePlan {
    db: DatabaseName,
    col: CollectionName,
    texts: Vec<String>,
    ids: ErasedIds,
    phase: Phase,
    /// The rounds that have ended.
    rounds: u32,
    /// Planned commands: at most one for each id, or for each index.
    ready: VecDeque<Op>,
    /// The collections that have had the name in any round.
    collections: Vec<CollectionId>,
    /// The revision up to which this round searches.
    rev: u64,
    /// The last change record that was examined.
    changes_after: Vec<u8>,
    /// Whether this round must search the stored results and erase versions. The first round always does, because other
    /// replicas may have garbage that this one has deleted.
    has_work: bool,
    /// The positions of the ids of which anything was found.
    found: BTreeSet<usize>,
    counts: ErasureCounts,
}

/// The records for one command.
#[derive(Default)]
pub(super) struct Load {
    pairs: usize,
    bytes: usize,
}

impl Load {
    /// Adds a record, and returns whether the command is full.
    pub fn add(&mut self, bytes: usize) -> bool {
        self.pairs += 1;
        self.bytes += bytes;
        self.pairs >= COMMAND.pairs || self.bytes >= COMMAND.bytes
    }
}

pub(super) fn erase(step: ErasureStep) -> Op {
    Op::History(HistoryOp::Erase(step))
}

pub(super) fn read(state: &State, after: &[u8], end: &[u8]) -> Result<Vec<Pair>, Halt> {
    if after >= end {
        return Ok(Vec::new());
    }
    Ok(state.store().chunk_uncached(Bound::Excluded(after), Bound::Excluded(end), READ)?)
}

impl ErasurePlan {
    /// `ids` are texts as clients write them.
    pub fn new(db: DatabaseName, col: CollectionName, ids: Vec<String>) -> ErasurePlan {
        ErasurePlan {
            db,
            col,
            ids: ErasedIds::new(&ids),
            texts: ids,
            phase: Phase::Start(vec![keys::CHANGES]),
            rounds: 0,
            ready: VecDeque::new(),
            collections: Vec::new(),
            rev: 0,
            changes_after: vec![keys::CHANGES],
            has_work: true,
            found: BTreeSet::new(),
            counts: ErasureCounts::default(),
        }
    }

    /// Blocks.
    pub fn next(&mut self, state: &State) -> Result<ErasureAction, Halt> {
        if let Some(op) = self.ready.pop_front() {
            return Ok(ErasureAction::Propose(Box::new(op)));
        }

        match std::mem::replace(&mut self.phase, Phase::Delete) {
            Phase::Start(after) => return self.start(state, &after),
            Phase::Delete => self.delete(state)?,
            Phase::Deleted => {
                // The search includes the records of the deletes.
                self.rev = state.applied().rev;
                self.phase = Phase::Changes;
                return Ok(ErasureAction::Pause);
            }
            Phase::Changes => self.search_changes(state)?,
            Phase::Results(scan) => self.search_results(state, scan)?,
            Phase::Versions(n) => self.plan_versions(state, n)?,
            Phase::Indexes => return self.end_round(state),
        }
        Ok(ErasureAction::Continue)
    }

    fn is_named(&self, record: &[u8]) -> bool {
        Changed::only_collection(record) == Some((self.db.as_str(), self.col.as_str()))
    }

    fn start(&mut self, state: &State, after: &[u8]) -> Result<ErasureAction, Halt> {
        if state.view().core.collections_named(self.db.as_str(), self.col.as_str()).is_empty() {
            // The changes of a dropped collection may outlast its documents.
            let chunk = read(state, after, &[keys::CHANGES + 1])?;
            let Some((last, _)) = chunk.last() else { return Ok(ErasureAction::UnknownCollection) };
            if !chunk.iter().any(|(_, record)| self.is_named(record)) {
                self.phase = Phase::Start(last.to_vec());
                return Ok(ErasureAction::Continue);
            }
        }

        let count = self.texts.len() as u64;
        let begin = ErasureStep::Begin { db: self.db.to_string(), col: self.col.to_string(), count };
        Ok(ErasureAction::Propose(Box::new(erase(begin))))
    }

    /// Plans ordinary deletes, which maintain the indexes, enforce the rules and tell the watchers.
    fn delete(&mut self, state: &State) -> Result<(), Halt> {
        let view = state.view();
        self.rev = view.rev();
        for collection in view.core.collections_named(self.db.as_str(), self.col.as_str()) {
            if !self.collections.contains(&collection) {
                // It may have earlier changes under another name.
                self.collections.push(collection);
                self.changes_after = vec![keys::CHANGES];
                self.has_work = true;
            }
        }

        let live = view.core.catalog.collection(self.db.as_str(), self.col.as_str());
        let mut writes = Vec::new();
        let mut load = Load::default();
        for (key, _) in self.ids.keys() {
            let Some((collection, id)) = live.zip(DocumentId::parse(key).ok()) else { continue };
            let current = Versions::of(state.store(), collection, key).current()?;
            let Some(body) = current.and_then(Envelope::into_body) else { continue };

            let action = Action::Delete { id };
            writes.push(Write { db: self.db.clone(), col: self.col.clone(), action, condition: None });
            if load.add(body.len()) {
                self.ready.push_back(Op::Batch(std::mem::take(&mut writes)));
                load = Load::default();
            }
        }
        if !writes.is_empty() {
            self.ready.push_back(Op::Batch(writes));
        }

        self.has_work |= !self.ready.is_empty();
        self.phase = if self.ready.is_empty() { Phase::Changes } else { Phase::Deleted };
        Ok(())
    }

    fn search_changes(&mut self, state: &State) -> Result<(), Halt> {
        let stored = state.view().core.stored_collections();
        let end = keys::change(self.rev + 1, 0);
        let mut records = Vec::new();
        let mut load = Load::default();

        self.phase = Phase::Changes;
        'reads: for _ in 0..MAX_READS {
            let chunk = read(state, &self.changes_after, &end)?;
            if chunk.is_empty() {
                self.phase = Phase::Versions(0);
                break;
            }
            for (key, value) in &chunk {
                self.changes_after = key.to_vec();
                let collection = CollectionId(keys::number(value, 0).unwrap_or(0));
                // A stored collection that has lost the name is another collection.
                let is_target =
                    self.collections.contains(&collection) || (self.is_named(value) && !stored.contains(&collection));
                if is_target && !Changed::is_nameless(value) && self.count_changes(&ChangeRecord::decode(key, value)?) {
                    let position = position_of(key)?;
                    records.push((position.rev, position.n));
                    if load.add(value.len()) {
                        break 'reads;
                    }
                }
            }
        }

        if !records.is_empty() {
            self.has_work = true;
            self.ready.push_back(erase(ErasureStep::Changes { ids: self.texts.clone(), records }));
        }
        if matches!(self.phase, Phase::Versions(_)) && self.has_work {
            self.phase = Phase::Results(ResultScan::new());
        }
        Ok(())
    }

    /// Counts the changes of erased documents in a record, and returns whether it has any.
    fn count_changes(&mut self, record: &ChangeRecord<'_>) -> bool {
        let before = self.counts.changes;
        for n in record.changes.iter().filter_map(|change| self.ids.position(change.id()?)) {
            self.found.insert(n);
            self.counts.changes += 1;
        }
        self.counts.changes > before
    }

    fn search_results(&mut self, state: &State, mut scan: ResultScan) -> Result<(), Halt> {
        let Some((collection, records)) = scan.advance(state, |outcome| Ok(outcome.redact(Some(&self.ids))))? else {
            self.phase = Phase::Versions(0);
            return Ok(());
        };

        self.counts.results += records.len() as u64;
        if !records.is_empty() {
            self.ready.push_back(erase(ErasureStep::Results { ids: self.texts.clone(), collection, records }));
        }
        self.phase = Phase::Results(scan);
        Ok(())
    }

    fn plan_versions(&mut self, state: &State, n: usize) -> Result<(), Halt> {
        let Some(&collection) = self.collections.get(n) else {
            self.phase = Phase::Indexes;
            return Ok(());
        };
        self.phase = Phase::Versions(n + 1);
        let view = state.view();
        if !view.core.stored_collections().contains(&collection) {
            return Ok(());
        }

        let rule = view.retention(collection);
        let mut sizes = vec![0; self.texts.len()];
        for (key, position) in self.ids.keys() {
            let newest = Versions::of(state.store(), collection, key).newest()?;
            if let Some(newest) = newest.filter(|newest| !rule.has_expired(newest)) {
                sizes[position] += newest.body().map_or(0, bytes::Bytes::len);
                self.found.insert(position);
                self.has_work = true;
            }
        }
        if !self.has_work {
            return Ok(());
        }

        let mut first = 0;
        let mut load = Load::default();
        for (position, size) in sizes.into_iter().enumerate() {
            if load.add(size) || position + 1 == self.texts.len() {
                let ids = self.texts[first..=position].to_vec();
                self.ready.push_back(erase(ErasureStep::Versions { ids, collection, since: self.rev }));
                first = position + 1;
                load = Load::default();
            }
        }
        Ok(())
    }

    fn end_round(&mut self, state: &State) -> Result<ErasureAction, Halt> {
        let (steps, is_building) = index_steps(state, &self.collections, &self.ids)?;
        let is_clean = !std::mem::take(&mut self.has_work) && steps.is_empty();
        self.ready.extend(steps.into_iter().map(erase));
        self.rounds += 1;
        if is_building || !is_clean {
            return Ok(match self.rounds {
                MAX_ROUNDS.. => ErasureAction::StillInUse,
                _ if is_building => ErasureAction::Pause,
                _ => ErasureAction::Continue,
            });
        }

        let finish = ErasureStep::Finish {
            db: self.db.to_string(),
            col: self.col.to_string(),
            collections: self.collections.clone(),
            counts: ErasureCounts { documents: self.found.len() as u64, ..self.counts },
        };
        Ok(ErasureAction::Finish(Box::new(erase(finish))))
    }
}
