//! Checks names, options and indexes. The target has the last word, through `validateOnly`.
//!
//! The rules here and the queries come first. They list all problems of a definition instead of one, and they also
//! work for a user who can only read.

use mongodb::bson::oid::ObjectId;
use mongodb::bson::{Bson, Document, doc};

use crate::migrate::catalog::{Definition, index_name};
use crate::migrate::endpoint::Endpoint;
use crate::migrate::error::{Result, code, ignoring};
use crate::migrate::schema;
use crate::migrate::scope::{JOURNAL_DATABASE, Namespace};
use crate::migrate::search_indexes::{self, is_search_index};

const RESERVED_NAMES: [&str; 3] = ["_engine", "_info", "_rules"];
const MAX_OPTION_BYTES: usize = 256 << 10;
const MAX_INDEXES: usize = 64;
const MAX_INDEX_KEYS: usize = 16;
const MAX_INDEX_NAME: usize = 360;
const INDEX_TYPES: [&str; 4] = ["text", "2d", "2dsphere", "hashed"];
const OPTIONS: [&str; 11] = [
    "capped",
    "size",
    "max",
    "validator",
    "validationLevel",
    "validationAction",
    "viewOn",
    "pipeline",
    "collation",
    "changeStreamPreAndPostImages",
    "insertionOrder",
];
const INDEX_OPTIONS: [&str; 16] = [
    "key",
    "name",
    "unique",
    "sparse",
    "partialFilterExpression",
    "expireAfterSeconds",
    "background",
    "collation",
    "hidden",
    "weights",
    "default_language",
    "language_override",
    "bits",
    "min",
    "max",
    "wildcardProjection",
];
/// A query can use these operators and variables, but a validator or a partial index cannot.
const QUERY_ONLY: [&str; 5] = ["$geoWithin", "$geoIntersects", "$rand", "$sampleRate", "$$NOW"];

pub async fn problems(target: &Endpoint<'_>, namespace: &Namespace, definition: &Definition) -> Result<Vec<String>> {
    let options = &definition.options;
    if options.contains_key("timeseries") {
        return Ok(vec!["time-series collections are not supported".to_owned()]);
    }

    let mut problems = option_problems(namespace, options);
    problems.extend(probe(target, &namespace.db, doc! { "count": &namespace.name, "limit": 1 }).await?);
    problems.extend(query_problems(target, options).await?);
    if problems.is_empty() {
        let mut command = doc! { "create": &namespace.name };
        command.extend(options.clone());
        problems.extend(validate(target, &namespace.db, command).await?);
    }
    // A default collation needs an index of its own for the ids.
    let max_indexes = MAX_INDEXES - usize::from(options.contains_key("collation"));
    if definition.indexes.len() > max_indexes {
        problems.push(format!("more than {max_indexes} indexes are not supported, including vector indexes"));
    }

    for index in &definition.indexes {
        let mut found = if is_search_index(index) { search_indexes::problems(index) } else { index_problems(index) };
        let namesakes = definition.indexes.iter().filter(|other| index_name(other) == index_name(index));
        if is_search_index(index) && namesakes.count() > 1 {
            found.push("a search index cannot have the name of another index".to_owned());
        }
        if definition.is_capped() && index.contains_key("expireAfterSeconds") {
            found.push("a capped collection cannot have a TTL index".to_owned());
        }
        found.extend(query_problems(target, index).await?);
        if found.is_empty() && !is_search_index(index) {
            found.extend(validate_index(target, index).await?);
        }
        problems.extend(found.into_iter().map(|problem| format!("index {}: {problem}", index_name(index))));
    }
    Ok(problems)
}

fn unknown_options(options: &Document, known: &[&str]) -> Vec<String> {
    let unknown = options.keys().filter(|name| !known.contains(&name.as_str()));
    unknown.map(|name| format!("the option {name} is not supported")).collect()
}

fn option_problems(namespace: &Namespace, options: &Document) -> Vec<String> {
    let mut problems = unknown_options(options, &OPTIONS);
    if RESERVED_NAMES.contains(&namespace.name.as_str()) {
        problems.push("the collection name is reserved".to_owned());
    }
    if namespace.name == "system.js" {
        problems.push("server-side JavaScript is not supported".to_owned());
    }
    if options.to_vec().is_ok_and(|bytes| bytes.len() > MAX_OPTION_BYTES) {
        problems.push(format!("the options exceed {} KiB", MAX_OPTION_BYTES >> 10));
    }
    problems
}

fn index_problems(index: &Document) -> Vec<String> {
    let mut problems = unknown_options(index, &INDEX_OPTIONS);
    let keys = index.get_document("key").cloned().unwrap_or_default();
    let unknown = keys.values().filter_map(Bson::as_str).filter(|kind| !INDEX_TYPES.contains(kind));
    problems.extend(unknown.map(|kind| format!("the type {kind} is not supported")));

    if keys.len() > MAX_INDEX_KEYS {
        problems.push(format!("more than {MAX_INDEX_KEYS} keys are not supported"));
    }
    if index_name(index) == "_id" {
        problems.push("the name is reserved".to_owned());
    }
    if index_name(index).chars().count() > MAX_INDEX_NAME {
        problems.push(format!("the name exceeds {MAX_INDEX_NAME} characters"));
    }
    if let Some(expiry) = index.get("expireAfterSeconds") {
        // Old versions of MongoDB stored any value, and ignored the invalid ones.
        let is_valid = matches!(expiry, Bson::Int32(0..) | Bson::Int64(0..) | Bson::Double(0.0..));
        if !is_valid || keys.len() > 1 || keys.values().any(|kind| kind.as_str().is_some()) {
            problems.push("a TTL index needs one ascending or descending key and a number of seconds".to_owned());
        }
    }
    problems
}

/// Runs each option that a query can have on a collection that does not exist.
async fn query_problems(target: &Endpoint<'_>, options: &Document) -> Result<Vec<String>> {
    let missing = ObjectId::new().to_hex();
    let mut problems = Vec::new();
    for (name, value) in options {
        let command = match name.as_str() {
            "collation" => doc! { "find": &missing, "collation": value },
            "pipeline" => doc! { "aggregate": &missing, "pipeline": value, "cursor": {} },
            "validator" | "partialFilterExpression" => {
                let used = QUERY_ONLY.iter().filter(|word| mentions(value, word));
                problems.extend(used.map(|word| format!("{name}: {word} is not supported here")));
                doc! { "find": &missing, "filter": value }
            }
            _ => continue,
        };
        problems.extend(probe(target, JOURNAL_DATABASE, command).await?.map(|problem| format!("{name}: {problem}")));
    }
    Ok(problems)
}

fn mentions(value: &Bson, word: &str) -> bool {
    match value {
        Bson::Document(fields) => fields.iter().any(|(name, value)| name == word || mentions(value, word)),
        Bson::Array(values) => values.iter().any(|value| mentions(value, word)),
        Bson::String(text) => text == word && word.starts_with("$$"),
        _ => false,
    }
}

async fn validate_index(target: &Endpoint<'_>, index: &Document) -> Result<Option<String>> {
    // Otherwise the target would first see the expiry at the cutover.
    let mut specification = schema::specification(index);
    if let Some(seconds) = index.get("expireAfterSeconds") {
        specification.insert("expireAfterSeconds", seconds);
    }
    let command = doc! { "createIndexes": ObjectId::new().to_hex(), "indexes": [specification] };
    validate(target, JOURNAL_DATABASE, command).await
}

/// Returns the reason for which the target would reject a command.
async fn validate(target: &Endpoint<'_>, db: &str, mut command: Document) -> Result<Option<String>> {
    command.insert("validateOnly", true);
    // A user who can only read may still run the check.
    Ok(ignoring(code::UNAUTHORIZED, probe(target, db, command).await)?.flatten())
}

/// Returns the reason for which the target rejects a query.
async fn probe(target: &Endpoint<'_>, db: &str, query: Document) -> Result<Option<String>> {
    match target.run(db, query).await {
        Ok(_) => Ok(None),
        Err(error) if error.is_transient() || error.has_code(code::UNAUTHORIZED) => Err(error),
        Err(error) => {
            // The list of all supported operators would bury the report.
            let message = error.to_string();
            let end = [" (unknown ", "; expected one of"].into_iter().find_map(|list| message.find(list));
            Ok(Some(message[..end.unwrap_or(message.len())].trim_start_matches("target: ").to_owned()))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_unsupported_part_of_an_index_is_listed() {
        let wide: Document = (0..17).map(|n| (format!("f{n}"), Bson::Int32(1))).collect();
        for (index, count) in [
            (doc! { "key": { "at": -1 }, "expireAfterSeconds": 0, "unique": true }, 0),
            (doc! { "key": { "at": 1 }, "expireAfterSeconds": f64::NAN }, 1),
            (doc! { "key": { "at": 1, "b": 1 }, "expireAfterSeconds": 5 }, 1),
            (doc! { "key": { "at": "geoHaystack" }, "bucketSize": 1 }, 2),
            (doc! { "key": wide, "prepareUnique": true }, 2),
        ] {
            assert_eq!(index_problems(&index).len(), count, "{index}");
        }
    }
}
