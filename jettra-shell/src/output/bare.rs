//! The format `value`: results without names, quotes or frames, for the variables of a script.

use std::io::{self, IsTerminal};

use super::fields;
use super::row_style::{RowKind, RowStyle};
use crate::text;

/// The keys of Extended JSON whose text stands for the value.
const WRAPPERS: [&str; 7] = ["$oid", "$date", "$uuid", "$numberInt", "$numberLong", "$numberDouble", "$numberDecimal"];

/// A row as one line. A single field is printed alone, the columns of a `SELECT` are separated by tabs, and any other
/// document stays JSON.
pub fn row(json: &str, style: RowStyle) -> String {
    let line = match fields::members(json).as_deref() {
        Some([(name, _)]) if WRAPPERS.contains(&&**name) => value(json),
        Some([(_, only)]) => value(only),
        Some(columns) if style.kind == RowKind::Select => return cells(columns.iter().map(|(_, json)| value(json))),
        _ => value(json),
    };
    if io::stdout().is_terminal() { text::plain_lines(&line) } else { line }
}

/// Several values on one line, escaped as by jq's `@tsv`.
pub fn cells(values: impl Iterator<Item = String>) -> String {
    let escape = |value: String| {
        let cell = value.replace('\\', r"\\").replace('\t', r"\t").replace('\n', r"\n").replace('\r', r"\r");
        if io::stdout().is_terminal() { text::plain(&cell) } else { cell }
    };
    values.map(escape).collect::<Vec<_>>().join("\t")
}

fn value(json: &str) -> String {
    if let Some(string) = fields::string(json) {
        return string.into_owned();
    }
    match fields::members(json).as_deref() {
        Some([(name, wrapped)]) if WRAPPERS.contains(&&**name) => value(wrapped),
        _ if json == "null" => String::new(),
        _ => text::compact(json),
    }
}
