//! Query results for people: tables that fit the terminal, and indented documents.

mod colour;
mod document;
mod grid;
#[cfg(test)]
mod tests;
mod value;

use super::fields::Columns;
use super::format::Layout;
pub use super::frame::output_width;
use super::row_style::{RowKind, RowStyle};
use crate::text::{self, counted};
pub use colour::coloured;
use grid::{Column, Grid};
use value::Value;

/// Rows as lines of up to `width` columns. Only a value in an indented document can be longer.
pub fn rows(rows: &[&str], style: RowStyle, layout: Layout, width: usize) -> String {
    let as_table = match layout {
        Layout::Expanded => None,
        _ => table_of(rows, style, layout == Layout::Table || style.kind == RowKind::Select, width),
    };
    as_table
        .unwrap_or_else(|| rows.iter().map(|row| document(row, style.is_typed, width)).collect::<Vec<_>>().join("\n"))
}

/// One indented value. The shell reads the text back as the same value.
pub fn document(json: &str, is_typed: bool, width: usize) -> String {
    document::indented(&Value::parse(json, is_typed), is_typed, width)
}

/// One value on one line.
pub fn line(json: &str, is_typed: bool) -> String {
    document::inline(&Value::parse(json, is_typed), is_typed)
}

/// A table of text that fits the terminal. The columns named in `numeric` are aligned to the right.
pub fn listing(header: &[&str], numeric: &[&str], rows: &[Vec<String>]) -> String {
    let column = |(position, name): (usize, &&str)| Column {
        name: (*name).to_owned(),
        kind: None,
        is_numeric: numeric.contains(name),
        cells: rows.iter().map(|row| text::plain(&row[position])).collect(),
    };
    Grid::fit(header.iter().enumerate().map(column).collect(), output_width()).draw()
}

/// `None` unless the rows are objects. Unless `is_forced`, also if a table would hide columns or nested values.
fn table_of(rows: &[&str], style: RowStyle, is_forced: bool, width: usize) -> Option<String> {
    let mut names = Columns::default();
    let cells = rows.iter().map(|row| names.cells(row)).collect::<Option<Vec<_>>>()?;
    let names = names.names();
    if names.is_empty() || (style.is_typed && rows.iter().any(|row| text::mongosh::wrapper(row).is_some())) {
        return None;
    }

    let mut columns = Vec::new();
    // A column takes at least four characters.
    for (position, name) in names.iter().enumerate().take(width.div_ceil(4)) {
        let values = cells.iter().map(|row| row.get(position)?.map(|json| Value::parse(json, style.is_typed)));
        let values: Vec<Option<Value>> = values.collect();
        if !is_forced && values.iter().flatten().any(Value::is_nested) {
            return None;
        }
        columns.push(column(name, &values, style.is_typed));
    }

    let grid = Grid::fit(columns, width);
    let hidden = &names[grid.visible_columns()..];
    if hidden.is_empty() {
        // A single document is more useful complete.
        let is_suitable = is_forced || rows.len() > 1 || !grid.is_truncated();
        return is_suitable.then(|| grid.draw());
    }

    let count = counted(hidden.len() as u64, "more column");
    let notice = text::plain(&format!("{count} with \"format expanded\": {}", hidden.join(", ")));
    is_forced.then(|| format!("{}\n{}", grid.draw(), text::truncated(&notice, width)))
}

/// If the values have one type, the header names it. Otherwise each cell shows its own.
fn column(name: &str, values: &[Option<Value>], is_typed: bool) -> Column {
    let is_number = |kind: &&str| matches!(*kind, "number" | "int" | "long" | "double" | "decimal");
    let mut kinds: Vec<&str> = values.iter().flatten().map(Value::kind).filter(|kind| *kind != "null").collect();
    kinds.dedup();
    let kind = match kinds[..] {
        [] => "null",
        [only] => only,
        _ if kinds.iter().all(is_number) => "number",
        _ => "mixed",
    };

    let cell = |value: &Option<Value>| match value {
        None => String::new(),
        Some(Value::Scalar { bare, .. }) if kind != "mixed" => bare.clone(),
        Some(value) => document::inline(value, is_typed),
    };
    let mut cells: Vec<String> = values.iter().map(cell).collect();
    if is_number(&kind) {
        align_decimal_points(&mut cells);
    }
    if kind == "date" && cells.iter().all(|cell| cell.ends_with(" 00:00:00") || matches!(&**cell, "" | "null")) {
        cells.iter_mut().for_each(|cell| cell.truncate(cell.trim_end_matches(" 00:00:00").len()));
    }
    Column { name: text::plain(name), kind: Some(kind), is_numeric: is_number(&kind), cells }
}

fn align_decimal_points(cells: &mut [String]) {
    /// More padding than this would cost other columns their space.
    const MAX_FRACTION: usize = 7;

    let fraction = |cell: &String| cell.find('.').map_or(0, |point| cell.len() - point);
    let Some(longest) = cells.iter().map(fraction).max().filter(|longest| *longest <= MAX_FRACTION) else { return };
    for cell in cells.iter_mut().filter(|cell| cell.ends_with(|c: char| c.is_ascii_digit())) {
        cell.push_str(&" ".repeat(longest - fraction(cell)));
    }
}
