//! Questions about a field that a sample of its collection can decide.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::references::{FieldReference, Role};
use super::spelling::{similar_spelling, stored_spelling};
use crate::dialect::comparisons::has_time_order;
use crate::document::path::Path;
use crate::document::value::Kind;
use crate::document::{CollectionName, Value};

/// The limits of [`Evidence::names`].
const MAX_NAMES: usize = 256;
const MAX_NAME_BYTES: usize = 64;

/// A search for one kind of value. For a correct statement, the first document usually ends it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Probe {
    pub collection: CollectionName,
    /// `None` collects the top-level names instead, which serves any number of words.
    target: Option<(Path, Sought)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
enum Sought {
    Any,
    Kind(Kind),
    /// Any value but text and null.
    NonText,
    /// A field with the first name of the path.
    FirstName,
}

/// The findings of a probe in the documents that it has examined.
#[derive(Debug, Clone, Default)]
pub struct Evidence {
    /// The number of documents.
    pub examined: usize,
    /// Whether one of them has the sought value.
    pub is_found: bool,
    /// Whether that was not one of the first documents.
    pub is_found_late: bool,
    /// The type of the first value of a field.
    pub(in crate::dialect) first_type: Option<Kind>,
    /// Whether that value is text that spells a time.
    pub(in crate::dialect) is_first_a_time: bool,
    /// A type that is stored instead of the sought one: text or a number.
    pub(super) other_type: Option<Kind>,
    /// A stored path that differs only in case.
    pub(super) other_spelling: Option<String>,
    /// A stored path that differs by a typing error.
    pub(super) similar_spelling: Option<String>,
    /// Whether a document has the path without its first name.
    pub(super) has_later_names: bool,
    pub(super) names: Arc<BTreeSet<String>>,
}

impl Probe {
    pub(super) fn of(field: &FieldReference) -> Probe {
        let sought = match field.role {
            Role::DoubleQuotedText | Role::SingleQuotedText | Role::LoneText => {
                return Probe { collection: field.collection.clone(), target: None };
            }
            Role::LikeOperand => Sought::NonText,
            Role::ComparedWithText => Sought::Kind(Kind::String),
            Role::ComparedWithNumber | Role::BesideInterval => Sought::Kind(Kind::Number),
            Role::ComparedWithDate => Sought::Kind(Kind::Date),
            Role::ArrayOperand => Sought::Kind(Kind::Array),
            Role::HiddenBySource => Sought::Kind(Kind::Object),
            Role::LikelyQualifier | Role::PossibleQualifier | Role::AssignedPath => Sought::FirstName,
            Role::Read
            | Role::Assigned
            | Role::Quoted
            | Role::Keyword
            | Role::SourceName
            | Role::HiddenByAlias
            | Role::HidesAlias
            | Role::InvisibleAlias => Sought::Any,
        };
        Probe { collection: field.collection.clone(), target: Some((field.path.clone(), sought)) }
    }

    pub(in crate::dialect) fn for_field(collection: &CollectionName, path: &Path) -> Probe {
        Probe { collection: collection.clone(), target: Some((path.clone(), Sought::Any)) }
    }

    /// Adds a document to the evidence, unless the search has ended.
    pub fn examine(&self, document: Value<'_>, evidence: &mut Evidence) {
        if evidence.is_found {
            return;
        }
        evidence.examined += 1;

        let Some((path, sought)) = &self.target else { return add_names(document, &mut evidence.names) };
        let value = path.value(document);
        match (*sought, value.map(Value::kind)) {
            (Sought::FirstName, _) => examine_first_name(path, document, evidence),
            (Sought::Any, None) if evidence.other_spelling.is_none() => {
                evidence.other_spelling = stored_spelling(path, document);
                evidence.similar_spelling =
                    evidence.similar_spelling.take().or_else(|| similar_spelling(path, document));
            }
            (_, None) => {}
            (Sought::Any, Some(kind)) => {
                evidence.is_found = true;
                evidence.first_type = Some(kind);
                evidence.is_first_a_time = value.is_some_and(has_time_order);
            }
            (Sought::NonText, Some(kind)) => evidence.is_found = !matches!(kind, Kind::String | Kind::Null),
            (Sought::Kind(sought), Some(kind)) if sought == kind => evidence.is_found = true,
            (Sought::Kind(_), Some(kind @ (Kind::String | Kind::Number))) => evidence.other_type = Some(kind),
            (Sought::Kind(_), Some(_)) => {}
        }
    }
}

fn examine_first_name(path: &Path, document: Value<'_>, evidence: &mut Evidence) {
    let mut names = path.names();
    evidence.is_found = names.next().and_then(|first| document.member(first)).is_some();
    evidence.has_later_names |= names.try_fold(document, Value::member).is_some();
}

fn add_names(document: Value<'_>, names: &mut Arc<BTreeSet<String>>) {
    for (name, _) in document.members() {
        if names.len() < MAX_NAMES && name.len() <= MAX_NAME_BYTES && !names.contains(&*name) {
            Arc::make_mut(names).insert(name.into_owned());
        }
    }
}
