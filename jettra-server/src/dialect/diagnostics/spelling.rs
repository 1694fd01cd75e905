//! Finds the spelling that documents have for a path.

use crate::document::filter::{Condition, Filter, Test};
use crate::document::path::{Path, place};
use crate::document::path_set::PathSet;
use crate::document::value::Kind;
use crate::document::{CollectionName, Value, ValueModel};
use crate::error::Result;
use crate::query::exec::Executor;
use crate::query::logical::Scan;

/// The documents that [`sampled_spelling`] examines.
const MAX_SAMPLE: usize = 10_000;

pub fn equals_ignoring_case(one: &str, other: &str) -> bool {
    if one.is_ascii() && other.is_ascii() {
        return one.eq_ignore_ascii_case(other);
    }
    one.chars().flat_map(char::to_uppercase).eq(other.chars().flat_map(char::to_uppercase))
}

/// The first path of a document that equals `path` if case is ignored.
pub fn stored_spelling(path: &Path, document: Value<'_>) -> Option<String> {
    find(path.text(), document)
}

/// Recursion is limited by the number of names in a path.
fn find(path: &str, parent: Value<'_>) -> Option<String> {
    let (name, rest) = path.split_once('.').unwrap_or((path, ""));
    let descend = |stored: &str, child: Value<'_>| {
        if rest.is_empty() { Some(stored.to_owned()) } else { Some(format!("{stored}.{}", find(rest, child)?)) }
    };

    match parent.kind() {
        Kind::Object => parent
            .members()
            .filter(|(stored, _)| equals_ignoring_case(stored, name))
            .find_map(|(stored, child)| descend(&stored, child)),
        Kind::Array => descend(name, parent.elements().nth(place(name)?)?),
        _ => None,
    }
}

/// The [`stored_spelling`] in the first documents that match `scope`, for the message of a rejected statement.
pub fn sampled_spelling(path: &Path, collection: &str, scope: &Filter, executor: &Executor) -> Result<Option<String>> {
    let scan = Scan { limit: Some(MAX_SAMPLE), reads: PathSet::Nothing, ..Scan::new(collection, scope.clone()) };
    for found in executor.scan(&scan)? {
        if let Some(stored) = stored_spelling(path, scope.model().value(&found?.body)) {
            return Ok(Some(stored));
        }
    }
    Ok(None)
}

/// Whether any document has exactly this path. If none has, the whole collection is read.
pub fn is_stored(path: &Path, collection: &CollectionName, executor: &Executor, model: ValueModel) -> Result<bool> {
    let has_field = Filter::new(Test::At(path.clone(), Condition::Exists(true)), model);
    executor.exists(collection.as_str(), &has_field, None)
}
