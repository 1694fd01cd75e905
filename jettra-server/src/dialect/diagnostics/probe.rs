//! Questions about a field that a sample of its collection can decide.

use super::references::{FieldReference, Role};
use super::spelling::stored_spelling;
use crate::document::path::Path;
use crate::document::value::Kind;
use crate::document::{CollectionName, Value};

/// A search for one kind of value at a path. For a correct statement, the first document usually ends it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Probe {
    pub collection: CollectionName,
    path: Path,
    sought: Sought,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Sought {
    Any,
    Text,
    Number,
    Date,
    /// Any value but text and null.
    NonText,
}

/// The findings of a probe in the documents that it has examined.
#[derive(Debug, Clone, Default)]
pub struct Evidence {
    /// The number of documents.
    pub examined: usize,
    /// Whether one of them has the sought value.
    pub is_found: bool,
    /// Whether one has a number where text is sought, or text where another type is.
    pub(super) has_other_type: bool,
    pub(super) other_spelling: Option<String>,
}

impl Probe {
    pub(super) fn of(field: &FieldReference) -> Probe {
        let sought = match field.role {
            Role::LikeOperand => Sought::NonText,
            Role::ComparedWithText => Sought::Text,
            Role::ComparedWithNumber => Sought::Number,
            Role::ComparedWithDate => Sought::Date,
            Role::Read
            | Role::Assigned
            | Role::Quoted
            | Role::HiddenByAlias
            | Role::HidesAlias
            | Role::InvisibleAlias => Sought::Any,
        };
        Probe { collection: field.collection.clone(), path: field.path.clone(), sought }
    }

    /// Adds a document to the evidence, unless the search has ended.
    pub fn examine(&self, document: Value<'_>, evidence: &mut Evidence) {
        if evidence.is_found {
            return;
        }
        evidence.examined += 1;

        let Some(value) = self.path.value(document) else {
            if self.sought == Sought::Any && evidence.other_spelling.is_none() {
                evidence.other_spelling = stored_spelling(&self.path, document);
            }
            return;
        };
        match (self.sought, value.kind()) {
            (Sought::Any, _)
            | (Sought::Text, Kind::String)
            | (Sought::Number, Kind::Number)
            | (Sought::Date, Kind::Date) => evidence.is_found = true,
            (Sought::Text, Kind::Number) | (Sought::Number | Sought::Date, Kind::String) => {
                evidence.has_other_type = true
            }
            (Sought::NonText, kind) => evidence.is_found = !matches!(kind, Kind::String | Kind::Null),
            (Sought::Text | Sought::Number | Sought::Date, _) => {}
        }
    }
}
