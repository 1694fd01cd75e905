//! Computes the effect of a logged command on one document, assuming that the command succeeded.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use crate::document::budget::steps::StepBudget;
use crate::document::update::UpdateTime;
use crate::document::{CollectionName, DatabaseName, DocumentId, ValueModel};
use crate::state::apply::Program;
use crate::state::command::{Access, Action, DeferredUpdate, Modify, Op, Write};
use crate::state::model::Envelope;

/// A document, by the names at the time of the command.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Address {
    pub db: String,
    pub col: String,
    pub id: String,
}

impl Address {
    fn new(db: &DatabaseName, col: &CollectionName, id: &str) -> Address {
        Address { db: db.as_str().to_owned(), col: col.as_str().to_owned(), id: id.to_owned() }
    }
}

/// The body after a write; `None` if the document is deleted.
type Body = Option<Bytes>;

/// The document writes of one log entry.
pub(super) struct LoggedWrites {
    writes: BTreeMap<Address, Vec<Write>>,
    /// The documents with several writes, any of which `apply` may have rejected.
    ambiguous: BTreeSet<Address>,
    modifies: Vec<Modify>,
    rev: u64,
    time_ms: u64,
    level: u64,
}

impl LoggedWrites {
    pub fn new(op: Op, rev: u64, time_ms: u64, level: u64) -> LoggedWrites {
        let mut all = LoggedWrites {
            writes: BTreeMap::new(),
            ambiguous: BTreeSet::new(),
            modifies: Vec::new(),
            rev,
            time_ms,
            level,
        };
        all.add(op);
        all
    }

    fn add(&mut self, op: Op) {
        match op {
            Op::Write(Write { action: Action::Check { .. }, .. }) => {}
            Op::Write(write) => {
                let address = Address::new(&write.db, &write.col, write.action.id().as_str());
                self.writes.entry(address).or_default().push(write);
            }
            Op::Batch(writes)
            | Op::InsertSlice { writes, skips_rejected: false, .. }
            | Op::Amend { writes, .. }
            | Op::Commit { writes, .. } => {
                writes.into_iter().for_each(|write| self.add(Op::Write(write)));
            }
            Op::UnorderedBatch(writes) | Op::InsertSlice { writes, skips_rejected: true, .. } => {
                for write in writes {
                    let address = Address::new(&write.db, &write.col, write.action.id().as_str());
                    let is_repeated = self.writes.contains_key(&address);
                    self.ambiguous.extend(is_repeated.then_some(address));
                    // A second insert of an id is most likely a duplicate.
                    if !is_repeated || write.condition.is_none() {
                        self.add(Op::Write(write));
                    }
                }
            }
            Op::Load { db, col, documents } => {
                for action in documents.into_iter().map(Action::Save) {
                    self.add(Op::Write(Write { db: db.clone(), col: col.clone(), action, condition: None }));
                }
            }
            Op::Modify(modify) => self.modifies.push(*modify),
            Op::Sequence { commands, .. } => commands.into_iter().for_each(|command| self.add(command.op)),
            _ => {}
        }
    }

    /// The documents that the entry names.
    pub fn addresses(&self) -> impl Iterator<Item = Address> {
        let modified = self.modifies.iter().flat_map(|modify| {
            let ids = modify.access.ids().unwrap_or_default();
            ids.into_iter().map(|id| Address::new(&modify.db, &modify.col, id))
        });
        self.writes.keys().cloned().chain(modified)
    }

    /// Whether the result is certain and independent of the previous version.
    pub fn replaces(&self, address: &Address) -> bool {
        !self.ambiguous.contains(address)
            && self
                .writes
                .get(address)
                .is_some_and(|writes| writes.iter().any(|write| write.action.document().is_some()))
    }

    /// Whether `old` satisfies the precondition of the first write.
    pub fn passes_condition(&self, address: &Address, old: Option<&Envelope>) -> bool {
        let first = self.writes.get(address).and_then(|writes| writes.first());
        first.is_none_or(|write| write.check(old.map(|old| old.rev), ValueModel::Json).is_ok())
    }

    /// The document after the entry; `None` if it is unchanged or cannot be computed.
    pub fn result(&self, address: &Address, old: Option<&Envelope>, model: ValueModel) -> Option<Body> {
        let old = old.and_then(Envelope::body);
        let Some(writes) = self.writes.get(address) else {
            let is_here = |modify: &&Modify| modify.db.as_str() == address.db && modify.col.as_str() == address.col;
            return self.modifies.iter().filter(is_here).find_map(|modify| self.modified(modify, &address.id, old));
        };

        writes.iter().try_fold(old.cloned(), |body, write| match &write.action {
            Action::Save(document) | Action::Rewrite(document) => Some(Some(document.json.clone())),
            Action::Update { patch, .. } => Some(Some(patch.merged_into(model.value(&body?)).ok()?.into())),
            Action::Edit { updates, .. } => {
                let budget = StepBudget::at_level(self.level);
                let apply = |old: Bytes, update: &DeferredUpdate| update.apply(model.value(&old), self.level, &budget);
                updates.iter().try_fold(body?, apply).ok().map(Some)
            }
            Action::Delete { .. } => Some(None),
            Action::Check { .. } | Action::RestoreVersion { .. } => None,
        })
    }

    fn modified(&self, modify: &Modify, id: &str, old: Option<&Bytes>) -> Option<Body> {
        if matches!(&modify.access, Access::Id(other) | Access::Found { id: other, .. } if other != id) {
            return None;
        }

        let budget = StepBudget::at_level(self.level);
        let program = Program::parse(modify, self.level, &budget).ok()?;
        let time = UpdateTime::at(self.time_ms, self.rev, self.level);
        let Some(old) = old else {
            let document = program.upserted(time).ok()??;
            return (document.id.as_str() == id).then_some(Some(document.json));
        };

        if !program.matches(old).ok()? {
            return None;
        }
        let action = program.change(&DocumentId::parse(id).ok()?, old, time).ok()??;
        Some(action.document().cloned())
    }
}
