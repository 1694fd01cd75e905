//! Compares the options and the indexes of both sides, and names everything that only the target has.

use std::collections::BTreeSet;

use mongodb::bson::Document;

use super::canonical;
use super::catalog::{Catalog, Definition, index_name};
use super::compare_filters::are_equivalent;
use super::context::Context;
use super::document::{flag, is_same, number, shown};
use super::error::Result;
use super::schema::MAX_CAPPED_BYTES;
use super::scope::Namespace;

/// How much of its definition a copy must have so far.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Progress {
    /// Indexes may be missing.
    Copied,
    /// Only expiry and the limits of a capped collection may be missing.
    Indexed,
    CutOver,
}

/// Describes each difference that can change the result of a request.
pub async fn differences(
    context: &Context<'_>,
    namespace: &Namespace,
    original: &Definition,
    copy: Option<&Definition>,
    progress: Progress,
) -> Result<Vec<String>> {
    let Some(copy) = copy else { return Ok(vec!["is missing in the target".to_owned()]) };
    let mut expected = canonical::options(&original.options);
    let mut found = canonical::options(&copy.options);
    // `--insertion-order` or a default of the target may add an order.
    if !flag(&expected, "insertionOrder") {
        found.remove("insertionOrder");
    }
    if progress < Progress::CutOver && number(&found, "size") == MAX_CAPPED_BYTES as u64 && !found.contains_key("max") {
        expected.insert("size", MAX_CAPPED_BYTES);
        expected.remove("max");
    }

    let mut differences = Vec::new();
    if let Some(details) = describe(context, namespace, &expected, &found).await? {
        differences.push(format!("has other options in the target: {details}"));
    }

    for index in &original.indexes {
        let name = index_name(index);
        let Some(found) = copy.index(name).map(canonical::index) else {
            if progress >= Progress::Indexed {
                differences.push(format!("lacks the index {name} in the target"));
            }
            continue;
        };

        let mut expected = canonical::index(index);
        if progress < Progress::CutOver && !found.contains_key("expireAfterSeconds") {
            expected.remove("expireAfterSeconds");
        }
        if let Some(details) = describe(context, namespace, &expected, &found).await? {
            differences.push(format!("has another index {name} in the target: {details}"));
        }
    }

    for index in added_indexes(original, copy).filter(|index| constrains_documents(index)) {
        differences.push(format!("has the unique or TTL index {} only in the target", index_name(index)));
    }
    Ok(differences)
}

/// Warns about a target's collections and indexes that the source lacks. They may be intended, so they stay.
pub fn warn_about_additions<'d>(
    context: &Context<'_>,
    copies: &Catalog,
    original_of: impl Fn(&Namespace) -> Option<&'d Definition>,
) {
    for (namespace, copy) in copies {
        let Some(original) = original_of(namespace) else {
            warn_about_addition(context, namespace);
            continue;
        };
        for index in added_indexes(original, copy).filter(|index| !constrains_documents(index)) {
            warn_about_addition(context, format!("the index {} of {namespace}", index_name(index)));
        }
    }
}

pub fn warn_about_addition(context: &Context<'_>, subject: impl std::fmt::Display) {
    context.screen.say("warning", format!("{subject} exists only in the target, and stays there"));
}

fn added_indexes<'d>(original: &'d Definition, copy: &'d Definition) -> impl Iterator<Item = &'d Document> {
    copy.indexes.iter().filter(|index| original.index(index_name(index)).is_none())
}

fn constrains_documents(index: &Document) -> bool {
    flag(index, "unique") || flag(index, "prepareUnique") || index.contains_key("expireAfterSeconds")
}

/// Lists the fields in which two canonical forms differ.
async fn describe(
    context: &Context<'_>,
    namespace: &Namespace,
    expected: &Document,
    found: &Document,
) -> Result<Option<String>> {
    let mut details = Vec::new();
    for name in expected.keys().chain(found.keys()).collect::<BTreeSet<_>>() {
        if is_same(expected.get(name), found.get(name)) {
            continue;
        }
        if matches!(name.as_str(), "validator" | "partialFilterExpression")
            && let (Ok(original), Ok(copy)) = (expected.get_document(name), found.get_document(name))
            && are_equivalent(&context.target, &namespace.db, original, copy, expected.get("collation")).await?
        {
            continue;
        }

        let value = |side: &Document| side.get(name).map_or("unset".to_owned(), shown);
        details.push(format!("{name} is {} instead of {}", value(found), value(expected)));
    }
    Ok((!details.is_empty()).then(|| details.join(", ")))
}
