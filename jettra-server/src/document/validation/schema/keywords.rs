//! The keywords of JSON Schema, and the names that it would silently ignore although they were meant to check something.
//!
//! That check applies to rules that are being written. Stored rules keep loading as they are.

use serde_json::Value as Tree;

use crate::document::names::quote_truncated;
use crate::document::unicode;
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

/// Keywords whose value is a schema or a list of schemas.
const APPLICATORS: [&str; 16] = [
    "additionalItems",
    "additionalProperties",
    "allOf",
    "anyOf",
    "contains",
    "contentSchema",
    "else",
    "if",
    "items",
    "not",
    "oneOf",
    "prefixItems",
    "propertyNames",
    "then",
    "unevaluatedItems",
    "unevaluatedProperties",
];

/// Keywords whose value maps names to schemas.
const SCHEMA_MAPS: [&str; 6] =
    ["$defs", "definitions", "dependencies", "dependentSchemas", "patternProperties", "properties"];

/// The other keywords of JSON Schema.
const OTHERS: &str = "$anchor $comment $dynamicAnchor $dynamicRef $id $recursiveAnchor $recursiveRef $ref $schema $vocabulary \
    const contentEncoding contentMediaType default dependentRequired deprecated description enum examples exclusiveMaximum \
    exclusiveMinimum format maxContains maximum maxItems maxLength maxProperties minContains minimum minItems minLength \
    minProperties multipleOf pattern readOnly required title type uniqueItems writeOnly";

/// Annotations in common use that resemble a keyword.
const ANNOTATIONS: [&str; 5] = ["comment", "example", "form", "id", "note"];

/// Abbreviations that are too far from their keyword to be found by spelling.
const ABBREVIATIONS: [(&str, &str); 4] =
    [("min", "minimum"), ("max", "maximum"), ("regex", "pattern"), ("props", "properties")];

fn keywords() -> impl Iterator<Item = &'static str> {
    APPLICATORS.into_iter().chain(SCHEMA_MAPS).chain(OTHERS.split_ascii_whitespace())
}

pub(super) fn has_subschemas(keyword: &str) -> bool {
    APPLICATORS.contains(&keyword) || SCHEMA_MAPS.contains(&keyword)
}

/// The direct subschemas of a schema in any draft, each with its keyword.
pub(super) fn subschemas(schema: &Tree) -> impl Iterator<Item = (&str, &Tree)> {
    let members = schema.as_object().into_iter().flatten().filter(|(keyword, _)| has_subschemas(keyword));
    members.flat_map(|(keyword, operand)| {
        let is_group = operand.is_array() || SCHEMA_MAPS.contains(&keyword.as_str());
        let parts = if is_group { super::inside(operand).collect() } else { vec![operand] };
        parts.into_iter().map(move |part| (keyword.as_str(), part))
    })
}

/// Rejects MongoDB's schema dialect and misspelled keywords. Other unknown names are annotations and are allowed.
///
/// # Errors
/// `bad_request`, with the position in the schema.
pub fn check_keywords(schema: Value<'_>) -> Result<()> {
    // A longer schema is rejected when it is compiled.
    if schema.len() > super::MAX_SCHEMA_BYTES { Ok(()) } else { check(schema, "#") }
}

fn check(schema: Value<'_>, at: &str) -> Result<()> {
    if schema.kind() == Kind::Array {
        return schema.elements().enumerate().try_for_each(|(n, part)| check(part, &format!("{at}/{n}")));
    }
    for (name, part) in schema.members() {
        if APPLICATORS.contains(&&*name) {
            check(part, &format!("{at}/{name}"))?;
        } else if SCHEMA_MAPS.contains(&&*name) {
            part.members().try_for_each(|(member, part)| check(part, &format!("{at}/{name}/{member}")))?;
        } else if let Some(advice) = advice(&name, part) {
            let (name, at) = (quote_truncated(&name), quote_truncated(at));
            return Err(Error::bad_request(format!(
                "the schema has {name} at {at}, which would check nothing: {advice}"
            )));
        }
    }
    Ok(())
}

/// What to write instead of a member of a schema, if it is a mistake.
fn advice(name: &str, value: Value<'_>) -> Option<String> {
    if keywords().any(|keyword| keyword == name) || ANNOTATIONS.contains(&name) || name.starts_with("x-") {
        return None;
    }
    let lowercase = unicode::lowercase(name);
    if lowercase.trim_start_matches('$') == "jsonschema" || value.member("$jsonSchema").is_some() {
        return Some("pass the JSON Schema itself, without MongoDB's $jsonSchema wrapper".to_owned());
    }
    if lowercase == "bsontype" {
        return Some("use type, with object, array, string, number, integer, boolean or null".to_owned());
    }
    let abbreviated = ABBREVIATIONS.iter().find(|(short, _)| *short == lowercase).map(|(_, keyword)| *keyword);
    let known: Vec<String> = keywords().map(str::to_ascii_lowercase).collect();
    let nearest = unicode::nearest(name, known.iter().map(String::as_str));
    let nearest = nearest.and_then(|nearest| keywords().find(|keyword| keyword.eq_ignore_ascii_case(nearest)));
    match abbreviated.or(nearest) {
        Some(keyword) => Some(format!("did you mean {keyword}? (the name of a custom annotation must start with x-)")),
        None => name.starts_with('$').then(|| "it is not a keyword of JSON Schema".to_owned()),
    }
}
