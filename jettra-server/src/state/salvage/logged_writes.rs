//! Computes the effect of a logged command on one document, assuming that the command succeeded.

use std::collections::BTreeMap;

use bytes::Bytes;

use crate::document::update::{Update, UpdateTime};
use crate::document::{CollectionName, DatabaseName, Document, Filter, ValueModel};
use crate::state::command::{Access, Action, Edit, Modify, Op, Write};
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
    modifies: Vec<Modify>,
    rev: u64,
    time_ms: u64,
    level: u64,
}

impl LoggedWrites {
    pub fn new(op: Op, rev: u64, time_ms: u64, level: u64) -> LoggedWrites {
        let mut all = LoggedWrites { writes: BTreeMap::new(), modifies: Vec::new(), rev, time_ms, level };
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
            Op::Batch(writes) | Op::Amend { writes, .. } | Op::Commit { writes, .. } => {
                writes.into_iter().for_each(|write| self.add(Op::Write(write)));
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
            let ids = match &modify.access {
                Access::Id(id) => vec![id],
                Access::EitherId(one, other) => vec![one, other],
                Access::Index { .. } => Vec::new(),
            };
            ids.into_iter().map(|id| Address::new(&modify.db, &modify.col, id))
        });
        self.writes.keys().cloned().chain(modified)
    }

    /// Whether the result is independent of the previous version.
    pub fn replaces(&self, address: &Address) -> bool {
        self.writes.get(address).is_some_and(|writes| writes.iter().any(|write| write.action.document().is_some()))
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
            Action::Delete { .. } => Some(None),
            Action::Check { .. } | Action::RestoreVersion { .. } => None,
        })
    }

    fn modified(&self, modify: &Modify, id: &str, old: Option<&Bytes>) -> Option<Body> {
        let model = modify.model;
        let filter = Filter::parse_replicated(&modify.filter, self.level, model).ok()?;
        if matches!(&modify.access, Access::Id(other) if other != id)
            || old.is_some_and(|old| !filter.matches(&model.value(old)).unwrap_or(false))
        {
            return None;
        }

        let update = match &modify.update {
            Some(Edit::Update(update, filters)) => Update::parse_replicated(update, filters, self.level, model).ok()?,
            Some(Edit::Computed(assignments)) => Update::decode_computed(assignments, model).ok()?,
            None => return old.map(|_| None),
        };
        let update = update.at_level(self.level);
        let time = UpdateTime::at(self.time_ms, self.rev, self.level);
        if let Some(old) = old {
            let new = Bytes::from(update.apply_matched(old, &filter, time).ok()?);
            return (new != old).then_some(Some(new));
        }

        let fresh = modify.upsert_id.as_ref()?;
        let document = Document::parse_unlimited(&update.upserted(&filter, time).ok()?.into(), model).ok()?;
        let document = document.with_own_id(|_| Ok(fresh.clone())).ok()?;
        (document.id.as_str() == id).then_some(Some(document.json))
    }
}
