//! Rejects an `UPDATE` or `DELETE` that reads a field in the wrong case.
//!
//! Three conditions must hold. They are tested from the cheapest to the most expensive:
//!
//! 1. The statement does not assign the field.
//! 2. A document that it changes has the field in another case. The statement has read that document anyway.
//! 3. No document has the field as it is written. Only this condition needs a search.

use std::sync::Arc;

use super::references::{References, Role};
use super::spelling::{is_stored, stored_spelling};
use crate::dialect::text::Place;
use crate::document::names::shown;
use crate::document::path::Path;
use crate::document::{CollectionName, Value};
use crate::error::Result;
use crate::query::{Budget, Database};

/// The fields that a write reads without assigning them, and that no document is known to have so far.
#[derive(Debug, Clone, Default)]
pub struct CaseGuard(Vec<(Path, Place)>);

impl CaseGuard {
    /// The guard of a statement that writes to `collection`.
    pub(in crate::dialect) fn new(references: &References, collection: &CollectionName) -> CaseGuard {
        let with_role = |role: Role| {
            let fields = references.fields.iter();
            fields.filter(move |(field, _)| field.role == role && field.collection == *collection)
        };
        let assigned: Vec<&Path> = with_role(Role::Assigned).map(|(field, _)| &field.path).collect();

        // Assigning a path also assigns its parents and its children.
        let overlaps = |one: &Path, other: &Path| one.names().zip(other.names()).all(|(a, b)| a == b);
        let guarded =
            with_role(Role::Read).filter(|(field, _)| !assigned.iter().any(|path| overlaps(path, &field.path)));
        CaseGuard(guarded.map(|(field, place)| (field.path.clone(), *place)).collect())
    }

    /// Whether the write can no longer be rejected.
    pub fn is_satisfied(&self) -> bool {
        self.0.is_empty()
    }

    /// Accepts the fields that a stored document has.
    pub fn accept_fields_of(&mut self, document: Value<'_>) {
        self.0.retain(|(path, _)| path.value(document).is_none());
    }

    /// Whether a document has one of the remaining fields in any case.
    pub fn suspects(&self, document: Value<'_>) -> bool {
        self.0.iter().any(|(path, _)| stored_spelling(path, document).is_some())
    }

    /// Checks a document that the statement is about to change, without adding to a transaction's reads. Blocks.
    ///
    /// # Errors
    /// `bad_request` with the stored spelling; those of a scan.
    pub fn check(
        &mut self,
        document: Value<'_>,
        collection: &CollectionName,
        database: &Arc<Database>,
        budget: &Budget,
    ) -> Result<()> {
        self.accept_fields_of(document);

        // A field leaves the list here, so the collection is searched at most once for it.
        for (path, place) in self.0.extract_if(.., |(path, _)| stored_spelling(path, document).is_some()) {
            let executor = database.unobserved().executor(budget.clone());
            if is_stored(&path, collection, &executor, document.model())? {
                continue;
            }

            let written = shown(path.text());
            let stored = shown(&stored_spelling(&path, document).unwrap_or_default());
            return Err(place.error(format!(
                "no document in {collection} has a field {written}, and the statement would change documents that have \
                 {stored}: names are case-sensitive, so write {stored}, or set SqlCaseGuard to false"
            )));
        }
        Ok(())
    }
}
