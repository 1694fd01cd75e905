//! Computes the writes of an update or a delete from the documents that match.

use std::collections::HashSet;
use std::sync::Arc;

use bytes::Bytes;
use jettra_client::wire::Position;

use super::update_spec::{UpdateSpec, WritePosition};
use crate::dialect::Change;
use crate::document::update::UpdateTime;
use crate::document::value::size::DocumentLimit;
use crate::document::{CollectionName, DatabaseName, Document, DocumentId, Filter, Sort};
use crate::error::{Cause, Error, ImpliedCause, Result};
use crate::limits;
use crate::query::Cursor;
use crate::query::logical::Scan;
use crate::query::memory::Consumer;
use crate::query::source::{Found, blame_document};
use crate::query::{Budget, Database};
use crate::service::job::is_dense;
use crate::state::{self, Action, Changes, ChangesLimit, Image, Search, State, Write};
use crate::sys::environment::Environment;

/// The amount of the change log that is scanned per step.
const READ_LIMIT: ChangesLimit = ChangesLimit { records: 1024, bytes: 1 << 20 };

/// The size of one part of a split write if an index may have an entry for each word or field.
const DENSELY_INDEXED_BYTES: usize = 1 << 20;

/// The error of a statement that has too many matches. `subject` names what to split.
fn atomic_limit(excess: &str, subject: &str) -> Error {
    let message = format!("{excess}, {}: split {subject}, for example by ranges of _id", ImpliedCause::ATOMIC_LIMIT);
    Error::too_large(message).implying(ImpliedCause::AtomicLimit)
}

pub(in crate::service) fn check_count(count: usize) -> Result<()> {
    if count <= limits::BULK_DOCUMENTS {
        return Ok(());
    }
    let limit = limits::BULK_DOCUMENTS;
    let excess = format!("the statement affects more than {limit} documents");
    Err(atomic_limit(&excess, "it").with("limit", limit as u64))
}

/// The conflict with a concurrent write of a matching document.
fn overtaken(rev: u64) -> Error {
    Error::conflict("another client wrote a matching document concurrently").because(Cause::RevisionMismatch, rev)
}

/// The inputs of one execution of an update, other than its data.
pub(in crate::service) struct Execution<'a> {
    pub time: UpdateTime,
    pub budget: &'a Budget,
    pub limit: DocumentLimit,
    /// Generates the id of an upserted document.
    pub environment: &'a Environment,
}

#[derive(Default)]
pub(in crate::service) struct Gathered {
    pub matched: u64,
    pub writes: Vec<Write>,
    /// The positions of the changed documents, if the writes may be committed in slices.
    pub positions: Vec<WritePosition>,
    /// The stored size of the documents in `writes`.
    stored_bytes: u64,
    /// A check for each document that matches and stays the same, with its size.
    pub unchanged: Vec<(Write, u64)>,
    /// The rows of `RETURNING`.
    pub rows: Vec<Bytes>,
    /// See [`UpdateResult::document`](super::update_spec::UpdateResult::document).
    pub document: Option<Bytes>,
    /// Whether further documents match, and are left to the next command.
    pub has_more: bool,
}

impl Gathered {
    /// The size of the new documents.
    pub fn bytes(&self) -> usize {
        self.writes.iter().filter_map(|write| write.action.document()).map(Bytes::len).sum()
    }

    fn split_after(self, last: &Cursor, sort: &Sort) -> Self {
        let token = last.token(&Filter::all(sort.model()), sort);
        Gathered { document: Some(format!("\"{token}\"").into()), has_more: true, ..self }
    }

    /// Makes the writes conditional on the unchanged documents too, as far as one command may read them: they are counted
    /// in the response. Without writes there is nothing to add, because the update takes effect at the revision it read.
    pub fn add_checks(&mut self) {
        if self.writes.is_empty() {
            return;
        }
        for (check, bytes) in self.unchanged.drain(..) {
            if self.stored_bytes + bytes <= state::MAX_TOUCHED_BYTES {
                self.stored_bytes += bytes;
                self.writes.push(check);
            }
        }
    }
}

impl UpdateSpec {
    /// Finds the matching documents and computes their writes. Blocks the thread.
    pub(in crate::service) fn gather(
        &self,
        database: Database,
        rev_of: &dyn Fn(&str) -> Result<u64>,
        (db, col): &(DatabaseName, CollectionName),
        execution: Execution<'_>,
    ) -> Result<Gathered> {
        let Execution { time, budget, limit: document_limit, environment } = execution;
        let max_bytes = document_limit.max_bytes;
        let parse = |new: &Bytes, old: Option<&[u8]>| {
            document_limit.check(new, old)?;
            let document = Document::parse_stored(new, self.model)?;
            document.check_private_keys(old.unwrap_or_default()).map(|()| document)
        };
        let source = database.source(col.as_str());
        let is_densely_indexed = source.indexes().iter().any(|index| is_dense(&index.definition));
        let part = self.part.map(|part| if is_densely_indexed { part.within(DENSELY_INDEXED_BYTES) } else { part });
        source.options().map_or(Ok(()), |options| options.check_stored(col.as_str()))?;
        let database = Arc::new(database);
        let executor = database.executor(budget.clone());
        let (mut gathered, mut bytes) = (Gathered::default(), 0);
        // The cap lets the reservation delay a statement, but not fail it. `RETURNING` reserves memory itself.
        let max_reserved = if self.returning.is_some() { 0 } else { budget.max_required_bytes() / 4 };
        let mut memory = budget.reservation(Consumer::Named("the update"));
        let editor = self.editor()?;
        let mut inquiry = self.modification.condition.checks.begin(&executor)?;
        let condition = &*self.modification.prepared_condition(col, &executor)?;
        let sort = &self.modification.sort;
        let cursor_of = |found: &Found| Cursor::in_source(&*source, found, sort);
        let scan = Scan {
            after: self.after.clone(),
            reads: self.reads(condition),
            blames_documents: self.part.is_some(),
            ..self.modification.scan(col, condition)
        };
        // The previous match, if the update may be split after it.
        let mut last: Option<Found> = None;
        for found in executor.scan(&scan)? {
            let found = found?;
            let blame = |error| self.blame(error, &found.id, Some(&found.body));
            if !condition.holds(&found.body).map_err(blame)? {
                continue;
            }
            inquiry.observe(&found.body);
            let part_bytes = bytes.max(gathered.stored_bytes as usize);
            let is_full = part.is_some_and(|part| part.is_full(gathered.matched as usize, part_bytes));
            if let Some(last) = last.as_ref().filter(|_| is_full) {
                return Ok(gathered.split_after(&cursor_of(last)?, sort));
            }
            check_count(gathered.matched as usize + 1)?;
            let id = DocumentId::parse(&found.id)?;
            let rev = rev_of(&found.id)?;
            let time = time.after(gathered.matched + 1);
            let changed = editor.as_ref().map(|editor| editor.apply_matched(&found.body, condition.filter(), time));
            let changed = changed.transpose().map_err(blame)?.map(Bytes::from);
            if let Some(returning) = &self.returning {
                gathered.rows.push(returning.row(changed.as_ref().unwrap_or(&found.body), budget)?);
            }
            gathered.document = match self.image {
                Some(Image::After) => changed.clone(),
                image => image.map(|_| found.body.clone()),
            };
            let is_replacement = matches!(self.modification.change, Some(Change::Replacement(_)));
            let action = match changed {
                None => Action::Delete { id },
                Some(body) if body == found.body => Action::Check { id },
                Some(body) => {
                    let document = parse(&body, Some(&found.body)).and_then(|document| document.with_id(id));
                    Action::updating(document.map_err(blame)?, is_replacement, self.model)
                }
            };
            let write = Write { db: db.clone(), col: col.clone(), action, condition: Some(state::Condition::Rev(rev)) };
            if matches!(write.action, Action::Check { .. }) {
                gathered.unchanged.push((write, found.body.len() as u64));
            } else {
                bytes += write.action.document().map_or(64, Bytes::len);
                if bytes > max_bytes && !gathered.writes.is_empty() {
                    if let Some(last) = &last {
                        return Ok(gathered.split_after(&cursor_of(last)?, sort));
                    }
                    let excess = format!("the changed documents exceed {max_bytes} bytes");
                    return Err(atomic_limit(&excess, "the statement"));
                }
                memory.grow(bytes.min(max_reserved) - memory.bytes())?;
                gathered.stored_bytes += found.body.len() as u64;
                gathered.writes.push(write);
                if self.may_slice {
                    gathered
                        .positions
                        .push(WritePosition { cursor: cursor_of(&found)?, matched: gathered.matched + 1 });
                }
            }
            gathered.matched += 1;
            if !self.modification.is_many {
                break;
            }
            last = part.is_some().then_some(found);
        }
        inquiry.finish()?;
        if gathered.matched == 0
            && self.modification.is_upsert
            && let Some(editor) = &editor
        {
            let body = editor.upserted(condition.filter(), time.after(1))?;
            let document = parse(&body.into(), None)?.with_own_id(|model| DocumentId::generate(model, environment))?;
            if source.document(document.id.as_str())?.is_some() {
                return Err(state::upsert_conflict(&document, self.model));
            }
            gathered.document = (self.image == Some(Image::After)).then(|| document.json.clone());
            let condition = Some(state::Condition::Absent);
            gathered.writes.push(Write { db: db.clone(), col: col.clone(), action: Action::Save(document), condition });
        }
        if let Some(document) = gathered
            .document
            .clone()
            .filter(|_| document_limit.max_bson_bytes.is_some() || self.fields.has_positional())
        {
            document_limit.check_returned(&self.fields.apply(document, condition.filter())?)?;
        }
        Ok(gathered)
    }

    /// Adds the document to its error if the update is split, because the user must correct it in order to continue.
    fn blame(&self, error: Error, id: &str, body: Option<&[u8]>) -> Error {
        if self.part.is_some() { blame_document(error, id, body, self.model) } else { error }
    }

    /// Like [`Self::blame`], for the error with which `apply` has rejected `writes`.
    pub(super) fn blame_write(&self, error: Error, writes: &[Write]) -> Error {
        // `apply` gives a position only if there are several writes.
        let failed = match (error.operation(), writes) {
            (Some(position), _) => writes.get(position as usize),
            (None, [only]) => Some(only),
            (None, _) => None,
        };
        let Some(Write { action, .. }) = failed else { return error };
        self.blame(error, action.id().as_str(), action.document().map(Bytes::as_ref))
    }

    /// Returns the search that `apply` must validate, if a newly matching document would change the result. The changes
    /// since `rev` are checked here first, which leaves little to check in `apply`, where it would delay other writes.
    pub(in crate::service) fn search(
        &self,
        state: &State,
        (db, col): &(DatabaseName, CollectionName),
        gathered: &Gathered,
        rev: u64,
    ) -> Result<Option<Search>> {
        let is_split = self.after.is_some() || gathered.has_more;
        let is_for_all = (self.modification.is_many && !is_split) || gathered.matched == 0;
        // With a sort, a document that was written meanwhile may come before the one that was found.
        if (!is_for_all
            && self.modification.sort.parts.is_empty()
            && (is_split || !self.modification.condition.filter().has_near()))
            || gathered.writes.is_empty()
        {
            return Ok(None);
        }
        let filter = self.modification.condition.filter();
        // `$text` and `$near` need their index.
        let without_search = filter.has_search().then(|| filter.replicable());
        let may_match = |body: &Bytes| without_search.as_ref().unwrap_or(filter).matches(body).unwrap_or(true);
        let known: HashSet<&str> = gathered.writes.iter().map(|write| write.action.id().as_str()).collect();
        let (mut position, upto) = (Position::after(rev), state.applied().rev);
        while position < Position::after(upto) {
            let is_here = |other_db: &str, other_col: &str| other_db == db.as_str() && other_col == col.as_str();
            let step =
                state.changes(position, upto, is_here, READ_LIMIT).map_err(|e| Error::internal(e.to_string()))?;
            let Changes::Run { changes, through } = step else { return Err(overtaken(rev)) };
            for changed in changes {
                let is_missing = match (&changed.change, &changed.doc) {
                    (state::Change::Saved { id }, Some(body)) => !known.contains(id.as_str()) && may_match(body),
                    (state::Change::Renamed { .. } | state::Change::Erased, _) => true,
                    _ => false,
                };
                if is_missing {
                    return Err(overtaken(changed.position.rev));
                }
            }
            position = through;
        }
        Ok(Some(Search::at_level(upto, filter, state.feature_level())))
    }
}
