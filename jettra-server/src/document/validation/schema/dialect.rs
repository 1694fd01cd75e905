//! Keeps a new schema in one dialect, draft 2020-12. This is replicated logic.
//!
//! The library reads the root in that draft, whatever it declares, but obeys `$schema` anywhere below. So only the root
//! may declare an older draft, and only if the schema means the same in both.

use std::collections::HashSet;

use referencing::Draft;
use serde_json::Value;

use super::graph::{Graph, REFERENCES};
use super::keywords::subschemas;
use super::{having, inside};
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};

const DIALECT: Draft = Draft::Draft202012;

/// The formats that draft 7 or an earlier one asserts.
const FORMATS: &str = "date date-time email hostname idn-email idn-hostname ipv4 ipv6 iri iri-reference json-pointer regex \
    relative-json-pointer time uri uri-reference uri-template";
const ENCODINGS: [&str; 5] = ["base16", "base32", "base32hex", "base64", "base64url"];

/// The keywords of draft 2020-12 that can reject a value.
const CONSTRAINTS: &str = "$dynamicRef additionalProperties allOf anyOf const contains dependencies dependentRequired \
    dependentSchemas enum exclusiveMaximum exclusiveMinimum if items maxContains maximum maxItems maxLength maxProperties \
    minContains minimum minItems minLength minProperties multipleOf not oneOf pattern patternProperties prefixItems \
    properties propertyNames required type unevaluatedItems unevaluatedProperties uniqueItems";

fn is_listed(list: &str, name: &str) -> bool {
    list.split_ascii_whitespace().any(|listed| listed == name)
}

/// Whether the library may assert formats or content anywhere in a schema.
pub(super) fn may_assert_strings(root: &Value, graph: &Graph<'_>) -> bool {
    /// A custom meta-schema can select the vocabulary that asserts formats.
    fn has_custom_dialect(value: &Value) -> bool {
        DIALECT.detect(value) == Draft::Unknown || inside(value).any(has_custom_dialect)
    }
    graph.nodes.iter().any(|node| node.draft != DIALECT) || has_custom_dialect(root)
}

/// Rejects a schema that would not be enforced as it is written.
///
/// # Errors
/// `bad_request`, with the position in the schema and the remedy.
pub(super) fn check(root: &Value, graph: &Graph<'_>) -> Result<()> {
    let reject = |schema: &Value, keyword: &str, reason: &str| {
        let at = quote_truncated(&format!("#{}", pointer(root, schema).unwrap_or_default()));
        Err(Error::bad_request(format!("the schema has {keyword} at {at}, {reason}")))
    };
    let declared = Declared { root, draft: DIALECT.detect(root), has_contains: having(root, &["contains"]) > 0 };
    if declared.draft == Draft::Unknown {
        return reject(root, "$schema", "which names an unknown dialect: remove it, and write draft 2020-12");
    }

    // A reference can turn data into a subschema, and a definition counts even if it is not used.
    let own_nodes = || graph.nodes.iter().filter(|node| graph.contains(node.schema));
    let mut pending = Vec::from_iter(own_nodes().rev().map(|node| node.schema).chain([root]));
    let mut seen = HashSet::new();
    while let Some(schema) = pending.pop() {
        if !seen.insert(std::ptr::from_ref(schema)) {
            continue;
        }
        if !std::ptr::eq(schema, root) && DIALECT.detect(schema) != DIALECT {
            return reject(schema, "$schema", "which selects another dialect: remove it, and write draft 2020-12");
        }
        for (keyword, operand) in schema.as_object().into_iter().flatten() {
            if let Some(reason) = declared.difference(schema, keyword, operand) {
                return reject(schema, keyword, reason);
            }
        }
        pending.extend(subschemas(schema).map(|(_, subschema)| subschema));
    }

    for node in own_nodes() {
        for (keyword, target) in node.links.iter().filter(|(keyword, _)| REFERENCES.contains(keyword)) {
            if graph.nodes[*target].draft != DIALECT {
                let reason = "which leads to another dialect: refer to https://json-schema.org/draft/2020-12/schema";
                return reject(node.schema, keyword, reason);
            }
        }
    }
    Ok(())
}

/// The draft that the root of a schema declares.
struct Declared<'a> {
    root: &'a Value,
    draft: Draft,
    has_contains: bool,
}

impl Declared<'_> {
    /// The reason and the remedy, if a keyword would not have the meaning that its author expects.
    fn difference(&self, schema: &Value, keyword: &str, operand: &Value) -> Option<&'static str> {
        let text = operand.as_str().unwrap_or_default();
        let is_before = |draft| self.draft < draft;
        let is_nested = !std::ptr::eq(schema, self.root);
        let names_integer = || text == "integer" || inside(operand).any(|name| *name == "integer");

        Some(match keyword {
            // These forms exist only in older drafts.
            "items" if operand.is_array() => "which is a list: write prefixItems, as draft 2020-12 does",
            "additionalItems" if schema.get("prefixItems").is_some() => "which would check nothing: write items",
            "exclusiveMinimum" | "exclusiveMaximum" if operand.is_boolean() => {
                "which is a boolean: give it the bound itself, as draft 2020-12 does"
            }
            "$recursiveRef" => "which draft 2020-12 does not have: write $dynamicRef and $dynamicAnchor",
            "$id" if text.len() > 1 && text.starts_with('#') => "which is a fragment: remove it, or write $anchor",

            "format" if is_before(Draft::Draft201909) && is_listed(FORMATS, text) => {
                "which its draft asserts and rules do not: write a pattern instead, or remove $schema to keep it as an \
                 annotation"
            }
            "contentMediaType" | "contentEncoding"
                if self.draft == Draft::Draft7 && (text == "application/json" || ENCODINGS.contains(&text)) =>
            {
                "which its draft asserts and rules do not: remove it, or remove $schema to keep it as an annotation"
            }
            "type" if self.draft == Draft::Draft4 && names_integer() => {
                "whose integer excludes 1.0 in draft 4 but not in rules: remove $schema to accept that"
            }
            "id" | "$id" if self.draft == Draft::Draft4 && is_nested => {
                "which draft 4 and rules read differently: remove $schema, and write $id"
            }
            "unevaluatedItems" if self.draft == Draft::Draft201909 && self.has_contains => {
                "which ignores contains in its draft but not in rules: remove $schema to accept that"
            }
            _ if is_before(Draft::Draft201909)
                && schema.get("$ref").is_some()
                && (is_listed(CONSTRAINTS, keyword) || (keyword == "$id" && is_nested)) =>
            {
                "which its draft ignores next to $ref: remove it, or remove $schema to enforce it"
            }
            _ if is_listed(CONSTRAINTS, keyword) && !self.draft.is_known_keyword(keyword) => {
                "which its draft does not have: remove it, or remove $schema to enforce it"
            }
            _ => return None,
        })
    }
}

/// The JSON pointer of a value within `tree`.
fn pointer(tree: &Value, wanted: &Value) -> Option<String> {
    match tree {
        _ if std::ptr::eq(tree, wanted) => Some(String::new()),
        Value::Array(elements) => {
            elements.iter().enumerate().find_map(|(n, element)| Some(format!("/{n}{}", pointer(element, wanted)?)))
        }
        Value::Object(members) => members.iter().find_map(|(name, member)| {
            let rest = pointer(member, wanted)?;
            Some(format!("/{}{rest}", name.replace('~', "~0").replace('/', "~1")))
        }),
        _ => None,
    }
}
