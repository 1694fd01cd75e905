//! Finds the spelling that documents have for a path.

use std::ops::RangeInclusive;

use crate::document::filter::{Condition, Filter, Test};
use crate::document::path::set::PathSet;
use crate::document::path::{Path, place};
use crate::document::value::Kind;
use crate::document::{CollectionName, Value, ValueModel};
use crate::error::Result;
use crate::query::exec::Executor;
use crate::query::logical::Scan;

/// The documents that [`sampled_spelling`] examines.
const MAX_SAMPLE: usize = 10_000;
/// The names that are compared for a typing error. Any two shorter ones are that near.
const COMPARED_BYTES: RangeInclusive<usize> = 3..=64;

pub fn equals_ignoring_case(one: &str, other: &str) -> bool {
    if one.is_ascii() && other.is_ascii() {
        return one.eq_ignore_ascii_case(other);
    }
    one.chars().flat_map(char::to_uppercase).eq(other.chars().flat_map(char::to_uppercase))
}

/// Whether one name may be the other with a typing error. Names that differ in their digits are meant to differ.
pub fn is_misspelling(one: &str, other: &str) -> bool {
    if one.len().abs_diff(other.len()) > size_of::<char>() || !COMPARED_BYTES.contains(&one.len().max(other.len())) {
        return false;
    }

    let letters = |name: &str| name.replace(|c: char| c.is_ascii_digit(), "").to_lowercase();
    jettra_client::edit_distance(&one.to_lowercase(), &other.to_lowercase()) == 1 && letters(one) != letters(other)
}

/// The first path of a document that equals `path` if case is ignored.
pub fn stored_spelling(path: &Path, document: Value<'_>) -> Option<String> {
    find(path.text(), document, equals_ignoring_case)
}

/// The first path of a document of which `path` may be a misspelling.
pub fn similar_spelling(path: &Path, document: Value<'_>) -> Option<String> {
    find(path.text(), document, |stored, name| stored == name || is_misspelling(stored, name))
}

/// Recursion is limited by the number of names in a path.
fn find(path: &str, parent: Value<'_>, matches: fn(&str, &str) -> bool) -> Option<String> {
    let (name, rest) = path.split_once('.').unwrap_or((path, ""));
    let descend = |stored: &str, child: Value<'_>| {
        if rest.is_empty() {
            Some(stored.to_owned())
        } else {
            Some(format!("{stored}.{}", find(rest, child, matches)?))
        }
    };

    match parent.kind() {
        Kind::Object => parent
            .members()
            .filter(|(stored, _)| matches(stored, name))
            .find_map(|(stored, child)| descend(&stored, child)),
        Kind::Array => descend(name, parent.elements().nth(place(name)?)?),
        _ => None,
    }
}

/// The [`stored_spelling`] in the first documents that match `scope`, for the message of a rejected statement.
pub fn sampled_spelling(path: &Path, collection: &str, scope: &Filter, executor: &Executor) -> Result<Option<String>> {
    first_match(collection, scope, MAX_SAMPLE, executor, |document| stored_spelling(path, document))
}

/// The first result of `examine` for up to `limit` documents that match `scope`.
pub fn first_match<T>(
    collection: &str,
    scope: &Filter,
    limit: usize,
    executor: &Executor,
    examine: impl Fn(Value<'_>) -> Option<T>,
) -> Result<Option<T>> {
    let scan = Scan { limit: Some(limit), reads: PathSet::Nothing, ..Scan::new(collection, scope.clone()) };
    for found in executor.scan(&scan)? {
        if let Some(result) = examine(scope.model().value(&found?.body)) {
            return Ok(Some(result));
        }
    }
    Ok(None)
}

/// Whether any document has exactly this path. If none has, the whole collection is read.
pub fn is_stored(path: &Path, collection: &CollectionName, executor: &Executor, model: ValueModel) -> Result<bool> {
    let has_field = Filter::new(Test::At(path.clone(), Condition::Exists(true)), model);
    executor.exists(collection.as_str(), &has_field, None)
}
