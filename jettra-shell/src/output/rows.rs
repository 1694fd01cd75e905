//! Query results in the `table` format of scripts. No value is truncated.

use std::io::Write;

use super::fields::{self, Columns};
use super::frame::{Frame, Slot, output_width};
use super::row_style::{RowKind, RowStyle};
use super::spool::Spool;
use super::table::upright;
use crate::failure::Failure;
use crate::text::{self, counted};

/// Converts a JSON value to text without control characters.
type Cell = fn(&str) -> String;

/// Writes a table of objects, or one line per field if that is too wide. The documents of a `json` database, and values
/// other than objects, get one line each.
pub fn write(out: &mut impl Write, rows: &Spool, style: RowStyle) -> Result<(), Failure> {
    let mut are_objects = true;
    rows.for_each(|row| {
        // A wrapped value is an object only in JSON.
        are_objects &= row.starts_with('{') && !(style.is_typed && row.starts_with("{\"$"));
        Ok(())
    })?;

    let are_documents = are_objects && style.kind == RowKind::Documents;
    let cell: Cell = if style.is_typed { typed_cell } else { cell };
    let has_columns = are_objects && (style.is_typed || !are_documents);
    let table = if has_columns { Table::measure(rows, cell)? } else { None };
    match table {
        Some(table) => table.write(out, rows, cell)?,
        None if style.is_typed => rows.for_each(|row| line(out, &typed(row)))?,
        None => rows.for_each(|row| line(out, &text::compact(row)))?,
    }
    line(out, &format!("({})", counted(rows.count(), if are_documents { "document" } else { "row" })))
}

/// Writes a line.
pub fn line(out: &mut impl Write, text: &str) -> Result<(), Failure> {
    writeln!(out, "{text}").map_err(Failure::Output)
}

#[derive(Default)]
struct Table {
    columns: Columns,
    frame: Frame,
    /// Whether some line has more characters than the output has columns.
    is_too_wide: bool,
    /// The most by which the characters of a line exceed its width, because of combining marks.
    excess: usize,
}

impl Table {
    /// `None` if the rows have no fields, or if their names are not valid Unicode.
    fn measure(rows: &Spool, cell: Cell) -> Result<Option<Table>, Failure> {
        let width = output_width();
        let mut table = Table::default();
        let mut is_readable = true;
        rows.for_each(|row| {
            match table.columns.cells(row) {
                Some(_) if table.is_too_wide => {}
                Some(values) => table.measure_row(&values, cell, width),
                None => is_readable = false,
            }
            Ok(())
        })?;

        let names = table.names();
        table.widen(&names, width);
        Ok((is_readable && !names.is_empty()).then_some(table))
    }

    fn measure_row(&mut self, values: &[Option<&str>], cell: Cell, width: usize) {
        self.widen(&values.iter().map(|json| json.map(cell).unwrap_or_default()).collect::<Vec<_>>(), width);
        for (slot, json) in self.frame.0.iter_mut().zip(values) {
            let Some(json) = json else { continue };
            self.is_too_wide |= json.len() > 4 * width;
            slot.is_right_aligned &=
                json.starts_with("{\"$number") || json.starts_with(|c| matches!(c, '-' | 'n' | '0'..='9'));
        }
    }

    fn widen(&mut self, cells: &[String], width: usize) {
        self.frame.0.resize(cells.len(), Slot { width: 1, is_right_aligned: true });
        for (slot, cell) in self.frame.0.iter_mut().zip(cells) {
            slot.width = slot.width.max(text::width(cell));
        }

        let characters: usize = cells.iter().map(|cell| cell.chars().count()).sum();
        self.excess = self.excess.max(characters.saturating_sub(cells.iter().map(|cell| text::width(cell)).sum()));
        self.is_too_wide |= self.frame.width() + self.excess > width;
    }

    fn names(&self) -> Vec<String> {
        self.columns.names().iter().map(|name| text::plain(name)).collect()
    }

    fn write(mut self, out: &mut impl Write, rows: &Spool, cell: Cell) -> Result<(), Failure> {
        let names = self.names();
        if !self.is_too_wide {
            line(out, &[self.frame.top(), self.frame.row(&names), self.frame.below_header()].join("\n"))?;
        }

        let mut number = 0;
        rows.for_each(|row| {
            number += 1;
            let cells = self.columns.cells(row).into_iter().flatten().map(|json| json.map(cell));
            match self.is_too_wide {
                true => line(out, &upright(number, &names, cells)),
                false => line(out, &self.frame.row(cells.map(Option::unwrap_or_default))),
            }
        })?;
        if self.is_too_wide { Ok(()) } else { line(out, &self.frame.bottom()) }
    }
}

/// Formats a table cell: a string without its quotes, and any other value as compact JSON.
fn cell(json: &str) -> String {
    fields::string(json).map_or_else(|| text::compact(json), |string| text::plain(&string))
}

fn typed(json: &str) -> String {
    text::mongosh::with_constructors(&text::compact(json))
}

/// A value as mongosh text. A string loses its quotes only if it cannot be mistaken for another value.
fn typed_cell(json: &str) -> String {
    let text = typed(json);
    let bare = text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')).filter(|inner| {
        inner.starts_with(char::is_alphabetic)
            && !inner.ends_with([' ', ')'])
            && !inner.contains('\\')
            && !matches!(*inner, "true" | "false" | "null")
    });
    bare.unwrap_or(&text).to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn drawn(rows: &[&str]) -> String {
        let style = RowStyle { kind: RowKind::Select, is_typed: false };
        style.render(rows.iter().copied(), crate::output::Format::Table).unwrap()
    }

    #[test]
    fn plain_rows_are_a_table_and_keep_their_numbers() {
        let drawn = drawn(&[r#"{"name":"Ada","sum":30.50}"#, r#"{"name":null,"sum":9007199254740993,"x":"\u001b"}"#]);
        let lines: Vec<&str> = drawn.lines().collect();
        assert_eq!(lines[1], "│ name ┆              sum ┆ x      │");
        assert_eq!(lines[3], "│ Ada  ┆            30.50 ┆        │");
        assert_eq!(lines[4], "│ null ┆ 9007199254740993 ┆ \\u{1b} │");
        assert_eq!(lines[6], "(2 rows)");
    }

    #[test]
    fn other_rows_are_a_line_each() {
        assert_eq!(drawn(&["1.50", "\"a\""]), "1.50\n\"a\"\n(2 rows)");
        assert_eq!(drawn(&[]), "(0 rows)");
    }

    #[test]
    fn rows_wider_than_the_terminal_stand_upright() {
        let wide = "x".repeat(500);
        let drawn = drawn(&[&format!("{{\"name\":\"{wide}\",\"n\":1.50}}"), r#"{"n":2}"#]);
        assert_eq!(drawn, format!("── 1 ──\nname  {wide}\nn     1.50\n── 2 ──\nn     2\n(2 rows)"));
    }
}
