//! Generates `description.json` and the HTTP reference page, and tests that both are current.
//!
//! - `operations/`: the description of each route, by area; `operation`: the builder that they use
//! - `parameters`, `headers`: what several operations share
//! - `requests`, `responses`: the bodies that have no type in `jettra_client::wire`
//! - `schemas`: JSON Schemas from Rust types
//! - `assemble`, `markdown`: the two outputs

mod assemble;
mod headers;
mod markdown;
mod operation;
mod operations;
mod parameters;
pub mod requests;
mod responses;
pub mod schemas;

use std::path::Path;

use serde_json::Value;

/// A value longer than this is spread over several lines of `description.json`.
const MAX_INLINE_BYTES: usize = 300;

/// Formats JSON with short values on one line, which keeps the file small and its diffs readable.
fn format_json(value: &Value, indent: usize) -> String {
    let compact = value.to_string();
    let (open, close, items): (_, _, Vec<String>) = match value {
        Value::Object(members) if compact.len() > MAX_INLINE_BYTES => {
            let member = |(name, value): (&String, _)| format!("{name:?}: {}", format_json(value, indent + 1));
            ('{', '}', members.iter().map(member).collect())
        }
        Value::Array(items) if compact.len() > MAX_INLINE_BYTES => {
            ('[', ']', items.iter().map(|item| format_json(item, indent + 1)).collect())
        }
        _ => return compact,
    };
    let margin = " ".repeat(indent);
    format!("{open}\n {margin}{}\n{margin}{close}", items.join(&format!(",\n {margin}")))
}

fn assert_current(file: &str, generated: &str) {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(file);
    if std::fs::read_to_string(&path).is_ok_and(|text| text == generated) {
        return;
    }
    assert!(
        std::env::var_os("JETTRA_WRITE_EXPECTED").is_some(),
        "{file} is out of date; run: JETTRA_WRITE_EXPECTED=1 cargo test --workspace --lib openapi"
    );
    std::fs::write(path, generated).unwrap();
}

#[test]
fn the_embedded_description_is_current() {
    assert_current("src/http/openapi/description.json", &(format_json(&assemble::description(), 0) + "\n"));
}

#[test]
fn the_reference_page_is_current() {
    assert_current(
        "../docs/reference/http-api.md",
        &markdown::page(&super::complete(assemble::description(), crate::http::routes::all())),
    );
}

#[test]
fn every_schema_and_property_has_a_description() {
    let description = assemble::description();
    for (name, schema) in description["components"]["schemas"].as_object().unwrap() {
        assert!(schema["description"].is_string(), "{name} needs a doc comment");
        for (field, property) in schema["properties"].as_object().into_iter().flatten() {
            assert!(property["description"].is_string(), "{name}.{field} needs a doc comment");
        }
    }
}
