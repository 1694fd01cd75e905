//! One batch of `$merge`: combines each result with the stored document that has its key.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;

use super::writer::{MAX_STEP, Writer};
use crate::document::filter::{self, Operand, Test};
use crate::document::index::duplicate_key::duplicate_key;
use crate::document::parsing::context::quoted;
use crate::document::path::Path;
use crate::document::sort::SortPart;
use crate::document::update::Update;
use crate::document::value::Kind;
use crate::document::value::compose::MergedObject;
use crate::document::value::private_keys;
use crate::document::{Collate, Collation, Filter, IdentifiedDocument, Value};
use crate::error::{Cause, CollectionFault, Error, Result};
use crate::query::Budget;
use crate::query::exec::Executor;
use crate::query::logical::{Merge, Pipeline, Scan, WhenMatched, WhenNotMatched};
use crate::service::frame::Documents;
use crate::service::shared::internal;
use crate::state::{Action, CollectionView, Condition, Index, Pin, Write, upsert_conflict};

/// The writes for the first results of a pipeline.
pub(super) struct Computed {
    /// The number of results that are covered.
    pub count: usize,
    /// The number of those that have matched a document, even if they leave it unchanged.
    pub found: u64,
    pub writes: Vec<Write>,
}

/// Computes the writes for the first of `rows` on a snapshot.
pub(super) fn compute(
    writer: &Writer,
    merge: &Merge,
    state: Documents,
    pin: Pin,
    rows: &[Bytes],
    budget: &Budget,
) -> Result<Computed> {
    let (db, col) = &writer.namespace;
    let stored = state.collection_at(db, col.as_str(), &pin);
    let index = unique_index(stored.indexes(), &merge.on)?;
    let executor = Arc::new(state.database(db.clone(), pin, writer.model)).executor(budget.clone());

    Batch { writer, merge, stored, index, executor, found: 0, writes: Vec::new(), by_key: HashMap::new() }.compute(rows)
}

/// The name of the index that makes the paths a key; `None` for `_id`.
fn unique_index(indexes: &[Arc<Index>], on: &[Path]) -> Result<Option<String>> {
    if on.iter().all(Path::is_id) {
        return Ok(None);
    }
    let mut definitions = indexes.iter().filter(|index| index.is_ready()).map(|index| &index.definition);
    let found = definitions.find(|index| {
        index.unique
            && index.filter.is_none()
            && index.keys.len() == on.len()
            && index.keys.iter().all(|key| on.contains(&key.path))
    });
    found.map(|index| Some(index.name.clone())).ok_or_else(|| {
        let paths = on.iter().map(Path::text).collect::<Vec<_>>().join(", ");
        CollectionFault::MergeNotUnique.error(format!("$merge needs a unique index on {paths} in its target"))
    })
}

/// The writes of one command.
struct Batch<'a> {
    writer: &'a Writer,
    merge: &'a Merge,
    stored: CollectionView,
    index: Option<String>,
    executor: Executor,
    found: u64,
    writes: Vec<Write>,
    /// The position in `writes` of the document that has a key.
    by_key: HashMap<Vec<Vec<u8>>, usize>,
}

impl Batch<'_> {
    /// The results before a failing one are written first.
    fn compute(mut self, rows: &[Bytes]) -> Result<Computed> {
        let (mut count, mut bytes) = (0, 0);
        for row in rows {
            self.executor.budget.step()?;
            match self.add(row) {
                Ok(Some(size)) => (count, bytes) = (count + 1, bytes + size),
                Err(error) if count == 0 => return Err(error),
                Ok(None) | Err(_) => break,
            }
            if MAX_STEP.is_full(count, bytes) {
                break;
            }
        }
        Ok(Computed { count, found: self.found, writes: self.writes })
    }

    /// Adds the write for a result, and returns the bytes that it touches. `None` leaves the result to the next batch.
    fn add(&mut self, row: &Bytes) -> Result<Option<usize>> {
        // Private keys are checked once it is known whether the result is stored, and what it replaces.
        let model = self.writer.model;
        let new = self.writer.document(row, row)?;
        let values = self.key(model.value(&new.json))?;
        let key: Vec<_> = values.iter().map(|value| self.collation().key(*value)).collect();
        // A generated id must not replace that of a matched document.
        let result = model.value(if model.value(row).member("_id").is_some() { &new.json } else { row });
        if let Some(&n) = self.by_key.get(&key) {
            let Some(old) = self.writes[n].action.document().cloned().filter(|_| self.index.is_none()) else {
                return Ok(None);
            };
            self.writes[n].action = self.matched(&old, result)?;
            self.found += 1;
            return Ok(Some(old.len() + row.len()));
        }
        let (action, condition, old) = match (self.find(&new, &values)?, self.merge.when_not_matched) {
            (Some((rev, old)), _) => (self.matched(&old, result)?, Condition::Rev(rev), old),
            (None, WhenNotMatched::Insert) => (Action::Save(self.inserted(&new)?), Condition::Absent, Bytes::new()),
            (None, WhenNotMatched::Discard) => return Ok(Some(0)),
            (None, WhenNotMatched::Fail) => {
                let message = format!("$merge found no document in its target for {}", quoted(row));
                return Err(CollectionFault::MergeUnmatched.error(message));
            }
        };
        self.found += u64::from(condition != Condition::Absent);
        let bytes = old.len() + action.document().map_or(0, Bytes::len);
        if action.document() != Some(&old) {
            let (db, col) = self.writer.namespace.clone();
            self.by_key.insert(key, self.writes.len());
            self.writes.push(Write { db, col, action, condition: Some(condition) });
        }
        Ok(Some(bytes))
    }

    /// The collation under which keys are unique.
    fn collation(&self) -> &Collation {
        let mut indexes = self.stored.indexes().iter().map(|index| &index.definition);
        let unique = indexes.find(|index| self.index.as_ref().map_or(index.is_built_in(), |name| *name == index.name));
        unique.map_or(Collation::SIMPLE, |index| index.collation())
    }

    fn key<'v>(&self, document: Value<'v>) -> Result<Vec<Value<'v>>> {
        let value = |path: &Path| {
            let value = path.names().try_fold(document, |value, name| value.member(name));
            value.filter(|value| !matches!(value.kind(), Kind::Null | Kind::Undefined | Kind::Array)).ok_or_else(|| {
                let message =
                    format!("$merge needs a value at {path} that is neither null nor an array: {}", quoted(document));
                CollectionFault::MergeKey.error(message)
            })
        };
        self.merge.on.iter().map(value).collect()
    }

    /// The stored document with a key, and its revision.
    fn find(&self, new: &IdentifiedDocument, key: &[Value<'_>]) -> Result<Option<(u64, Bytes)>> {
        if self.index.is_none() && self.collation().is_simple() {
            return self.stored.document_with_rev(new.id.as_str()).map_err(internal);
        }
        let equal =
            |(path, value): (&Path, &Value<'_>)| Test::At(path.clone(), filter::Condition::Equal(Operand::new(*value)));
        let filter = Filter::new(Test::All(self.merge.on.iter().zip(key).map(equal).collect()), self.writer.model);
        let scan =
            Scan { collation: Some(self.collation().clone()), ..Scan::new(self.writer.namespace.1.as_str(), filter) };
        let found = self.executor.scan(&scan)?.next().transpose()?;
        found.map_or(Ok(None), |found| self.stored.document_with_rev(&found.id).map_err(internal))
    }

    fn matched(&self, old: &Bytes, result: Value<'_>) -> Result<Action> {
        let model = self.writer.model;
        let content = match &self.merge.when_matched {
            WhenMatched::Merge => self.merged(model.value(old), result)?,
            WhenMatched::Replace => Bytes::copy_from_slice(&result),
            WhenMatched::KeepExisting => old.clone(),
            WhenMatched::Update(update) => {
                let mut stages = Pipeline::parse_update(&update.bound(result)?, update.model)?;
                stages.collate(&update.collation);
                stages.transform(old.clone())?
            }
            WhenMatched::Fail => return Err(self.duplicate(model.value(old))),
        };
        // A replacement keeps the `_id`, and fails for another one.
        let json =
            if content == old { content } else { Update::replacement(model.value(&content)).apply(old, 0)?.into() };
        Ok(Action::updating(
            self.writer.document(&json, old)?,
            matches!(self.merge.when_matched, WhenMatched::Replace),
            model,
        ))
    }

    fn inserted(&self, new: &IdentifiedDocument) -> Result<IdentifiedDocument> {
        let model = self.writer.model;
        if self.index.is_some() && self.stored.document(new.id.as_str()).map_err(internal)?.is_some() {
            return Err(upsert_conflict(new, model));
        }
        match self.merge.when_matched {
            WhenMatched::Merge | WhenMatched::KeepExisting => {
                self.writer.document(&self.merged(model.value(b"{}"), model.value(&new.json))?, b"")
            }
            _ => private_keys::check(&new.json).map(|()| new.clone()),
        }
    }

    /// Sets the fields of `result` in `old`. As with an upsert of `$set`, a `bson` database adds them by name after the key.
    fn merged(&self, old: Value<'_>, result: Value<'_>) -> Result<Bytes> {
        let (mut object, mut fields) = (MergedObject::default(), Vec::from_iter(result.members()));
        if old.model().is_bson() {
            let is_key = |name: &str| self.merge.on.iter().any(|path| path.names().next() == Some(name));
            fields.sort_by_cached_key(|(name, _)| (!is_key(name), name.clone()));
        }
        old.members().chain(fields).try_for_each(|(name, value)| object.set(&name, value))?;
        Ok(object.to_json().into())
    }

    fn duplicate(&self, old: Value<'_>) -> Error {
        let id = old.member("_id").map(quoted).unwrap_or_default();
        let error =
            Error::conflict(format!("$merge matched the document {id}, and whenMatched is fail")).with("id", id);
        let error = self.index.iter().fold(error, |error, name| error.because(Cause::IndexConflict, name.clone()));
        let keys: Vec<_> =
            self.merge.on.iter().map(|path| SortPart { path: path.clone(), is_descending: false }).collect();
        if old.model().is_bson() { duplicate_key(error, &keys, old) } else { error }
    }
}
