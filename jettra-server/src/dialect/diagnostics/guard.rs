//! Rejects a write that misreads a field. It runs only when the write is about to change a document.
//!
//! For a field in the wrong case, these conditions must hold. They are tested from the cheapest to the most expensive:
//!
//! 1. The statement neither assigns the field nor also reads its stored spelling.
//! 2. A document has the field in another case. For a field of the target, it must be one that the statement changes.
//! 3. No document has the field as it is written.
//!
//! In strict mode the second condition is dropped. No search here adds to the reads of a transaction.

use std::sync::Arc;

use super::references::{References, Role, SourceField};
use super::spelling::{equals_ignoring_case, first_match, is_stored, stored_spelling};
use super::strictness::{Strictness, Warning, strict_error};
use crate::dialect::comparisons::TypeCheck;
use crate::dialect::text::SourcePosition;
use crate::document::names::quote_truncated;
use crate::document::path::Path;
use crate::document::{CollectionName, Filter, Value, ValueModel};
use crate::error::{Error, Result};
use crate::query::exec::Executor;
use crate::query::{Budget, Database};

/// A search of another collection reads as many documents as the statement has, and at least this many.
const MIN_SEARCHED: usize = 10_000;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum GuardLevel {
    /// Only a path that begins with a source's name is checked.
    #[default]
    Sources,
    Case,
    Strict(Strictness),
}

impl GuardLevel {
    fn is_strict(self) -> bool {
        matches!(self, GuardLevel::Strict(_))
    }
}

/// The doubtful fields of a write that no document is known to have so far.
#[derive(Debug, Clone, Default)]
pub struct WriteGuard {
    /// The fields of the documents that the statement changes.
    own: Vec<Field>,
    /// The fields of the sources of its queries.
    others: Vec<Field>,
    /// The qualifiers of enclosing sources, as fields of a subquery's collection.
    hidden: Vec<Field>,
    level: GuardLevel,
    /// The check of its comparisons, which also applies if it changes nothing.
    pub types: TypeCheck,
}

#[derive(Debug, Clone)]
struct Field {
    collections: Vec<CollectionName>,
    path: Path,
    place: SourcePosition,
    /// The spellings in which the statement reads it, including its own.
    spellings: Vec<String>,
}

impl WriteGuard {
    /// `updated` is the collection of an `UPDATE` or a `DELETE`.
    pub(in crate::dialect) fn new(
        references: &References,
        updated: Option<&CollectionName>,
        level: GuardLevel,
        types: TypeCheck,
    ) -> WriteGuard {
        let mut guard = WriteGuard { level, types, ..WriteGuard::default() };
        for (field, place) in &references.hidden {
            let collections = vec![field.collection.clone()];
            guard.hidden.push(Field { collections, path: field.path.clone(), place: *place, spellings: Vec::new() });
        }
        if level == GuardLevel::Sources {
            return guard;
        }

        // Assigning a path also assigns its parents and its children.
        let overlaps = |one: &Path, other: &Path| one.names().zip(other.names()).all(|(a, b)| a == b);
        let assigned: Vec<_> = references.fields.iter().filter(|field| field.role == Role::Assigned).collect();
        for (read, place) in &references.reads {
            let is_updated = updated.is_some_and(|updated| read.collections == std::slice::from_ref(updated));
            let is_assigned = is_updated && assigned.iter().any(|field| overlaps(&field.path, &read.path));
            let is_confirmed =
                level == GuardLevel::Strict(Strictness::All) && references.confirmations.has(read.path.text());
            // An `INSERT` reads its own documents only for `RETURNING`.
            if is_assigned || is_confirmed || (read.is_own && updated.is_none()) {
                continue;
            }

            let spellings = references.spellings(read);
            let field =
                Field { collections: read.collections.clone(), path: read.path.clone(), place: *place, spellings };
            if read.is_own { guard.own.push(field) } else { guard.others.push(field) }
        }
        guard
    }

    /// Whether the write can no longer be rejected for a name.
    pub fn is_satisfied(&self) -> bool {
        self.own.is_empty() && self.others.is_empty() && self.hidden.is_empty()
    }

    /// Accepts the fields that a document of the target has.
    pub fn accept_fields_of(&mut self, document: Value<'_>) {
        self.own.retain(|field| field.path.value(document).is_none());
    }

    /// Whether a change of this document may be rejected.
    pub fn suspects(&self, document: Value<'_>) -> bool {
        self.own.iter().any(|field| self.level.is_strict() || field.other_spelling(document).is_some())
    }

    /// Checks a document that the statement is about to change. Blocks.
    ///
    /// # Errors
    /// `bad_request` with the stored spelling; those of a scan.
    pub fn check_document(&mut self, document: Value<'_>, database: &Arc<Database>, budget: &Budget) -> Result<()> {
        self.check_sources(database, budget)?;
        self.accept_fields_of(document);

        // A field leaves the list here, so the collection is searched at most once for it.
        let is_strict = self.level.is_strict();
        for field in self.own.extract_if(.., |field| is_strict || field.other_spelling(document).is_some()) {
            if !field.is_stored(&database.unobserved().executor(budget.clone()), document.model())? {
                return Err(field.error(field.other_spelling(document), "change", self.level));
            }
        }
        Ok(())
    }

    /// Checks the fields that the queries of the statement have read. Blocks.
    pub fn check_sources(&mut self, database: &Arc<Database>, budget: &Budget) -> Result<()> {
        if self.others.is_empty() && self.hidden.is_empty() {
            return Ok(());
        }
        let executor = &database.unobserved().executor(budget.clone());
        let model = database.model();
        let limit = MIN_SEARCHED.max(budget.documents_examined() as usize);

        for field in self.hidden.drain(..) {
            let embedded = |document: Value<'_>| field.path.value(document).filter(|value| value.is_object()).map(drop);
            if field.search(limit, executor, model, embedded)?.is_some() {
                return Err(field.place.error(format!(
                    "{} is both a source of the enclosing statement and a field of {}: give the source another alias",
                    field.path, field.collections[0]
                )));
            }
        }

        let is_strict = self.level.is_strict();
        for field in self.others.drain(..) {
            let spelling = field.search(limit, executor, model, |document| stored_spelling(&field.path, document))?;
            let is_doubtful = match &spelling {
                Some(stored) => !field.spellings.contains(stored),
                None => is_strict && field.search(1, executor, model, |_| Some(()))?.is_some(),
            };
            if is_doubtful && !field.is_stored(executor, model)? {
                return Err(field.error(spelling, "read", self.level));
            }
        }
        Ok(())
    }
}

impl Field {
    fn other_spelling(&self, document: Value<'_>) -> Option<String> {
        stored_spelling(&self.path, document).filter(|stored| !self.spellings.contains(stored))
    }

    /// The first result for one of the first documents of each collection.
    fn search<T>(
        &self,
        limit: usize,
        executor: &Executor,
        model: ValueModel,
        examine: impl Fn(Value<'_>) -> Option<T>,
    ) -> Result<Option<T>> {
        let search = |name: &CollectionName| first_match(name.as_str(), &Filter::all(model), limit, executor, &examine);
        self.collections.iter().find_map(|name| search(name).transpose()).transpose()
    }

    fn is_stored(&self, executor: &Executor, model: ValueModel) -> Result<bool> {
        for collection in &self.collections {
            if is_stored(&self.path, collection, executor, model)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// `verb` says what the statement would do to the documents with the `stored` spelling.
    fn error(&self, stored: Option<String>, verb: &str, level: GuardLevel) -> Error {
        let collections = self.collections.iter().map(CollectionName::as_str).collect::<Vec<_>>().join(" or ");
        let absence = format!("no document in {collections} has a field {}", quote_truncated(self.path.text()));
        let problem = match stored.as_deref().map(quote_truncated) {
            None => format!("{absence}, so it is read as NULL"),
            Some(stored) => format!(
                "{absence}, and the statement would {verb} documents that have {stored}: names are case-sensitive, so write {stored}"
            ),
        };

        match level {
            GuardLevel::Strict(strictness) => {
                self.place.named_in(strict_error(vec![Warning::about(self.path.text(), problem)], strictness))
            }
            _ => self.place.error(format!("{problem}, or set SqlCaseGuard to false")),
        }
    }
}

impl References {
    /// The paths that a write reads from the same collections, and that equal the field's if case is ignored.
    fn spellings(&self, field: &SourceField) -> Vec<String> {
        let is_evidence =
            |read: &&SourceField| read.collections == field.collections && (field.is_returned || !read.is_returned);
        let paths = self.reads.keys().filter(is_evidence).map(|read| read.path.text());
        paths.filter(|other| equals_ignoring_case(other, field.path.text())).map(str::to_owned).collect()
    }
}
