//! The parts of a schema that jsonschema 0.68 evaluates differently than 0.66, which release 0.7.0 has.
//!
//! Other schemas have the same verdicts, messages and step counts in both. The exception is `propertyNames: false`: its
//! message is restored here, and a rejection costs a few hundred steps more.

use jsonschema::ValidationError;
use jsonschema::error::ValidationErrorKind;
use percent_encoding::percent_decode_str;
use serde_json::Value;

use super::dialect;
use super::graph::{Graph, UNEVALUATED};

/// The library now also rejects mistakes in parts that have no effect, such as a broken reference in a lone `if`.
pub(super) const NOT_COMPILED: &str = "a part that this release cannot compile";

/// Describes the first such part.
pub(super) fn find(root: &Value, graph: &Graph<'_>) -> Option<&'static str> {
    if let Some(change) = graph.nodes.iter().find_map(|node| in_subschema(root, node.schema)) {
        return Some(change);
    }
    if dialect::may_assert_strings(root, graph) {
        return Some("a $schema of another dialect");
    }
    (graph.footprint.cycle_links > 0).then_some("references that apply a subschema to the same value again")
}

fn in_subschema(root: &Value, schema: &Value) -> Option<&'static str> {
    let has = |keyword: &str| schema.get(keyword).is_some();
    let text = |keyword: &str| schema.get(keyword).and_then(Value::as_str);

    let names = schema.get("patternProperties").and_then(Value::as_object).into_iter().flat_map(|names| names.keys());
    if names.map(String::as_str).chain(text("pattern")).any(is_changed_pattern) {
        return Some(r"\b, \B, [] or [^] in a pattern");
    }
    if UNEVALUATED.into_iter().any(has) {
        return Some("unevaluatedProperties or unevaluatedItems");
    }
    if has("$dynamicRef") || (has("$id") && !std::ptr::eq(schema, root)) {
        return Some("$dynamicRef, or an $id below the root");
    }

    let is_pointer = |reference: &str| {
        let pointer = reference.strip_prefix('#').map(|pointer| percent_decode_str(pointer).decode_utf8_lossy());
        pointer.is_some_and(|pointer| root.pointer(&pointer).is_some())
    };
    text("$ref")
        .is_some_and(|reference| !is_pointer(reference))
        .then_some("a $ref that is not a pointer such as #/$defs/a")
}

/// Word boundaries are now those of ASCII, and `]` now ends a class that is still empty, as in ECMAScript.
fn is_changed_pattern(pattern: &str) -> bool {
    let mut rest = pattern.as_bytes();
    loop {
        rest = match rest {
            [b'\\', b'b' | b'B', ..] | [b'[', b']', ..] | [b'[', b'^', b']', ..] => return true,
            [b'\\', _, rest @ ..] | [_, rest @ ..] => rest,
            [] => return false,
        };
    }
}

/// The message of release 0.7.0, which quotes the whole object for `propertyNames: false`.
pub(super) fn earlier_message(wrong: &ValidationError<'_>) -> String {
    match wrong.kind() {
        ValidationErrorKind::PropertyNames { error }
            if matches!(error.kind(), ValidationErrorKind::FalseSchema)
                && error.evaluation_path().as_str().ends_with("/propertyNames") =>
        {
            format!("False schema does not allow {}", wrong.instance())
        }
        _ => wrong.to_string(),
    }
}
