//! Writes a query's result for a script, in memory that does not grow with the number of rows.

use std::io::Write;

use super::format::Format;
use super::row_style::RowStyle;
use super::spool::Spool;
use super::{bare, csv, rows};
use crate::failure::Failure;
use crate::text;

/// A result that is being written. JSON is written as it arrives. Tables and CSV are spooled, because their header
/// depends on every row.
pub struct RowWriter<W> {
    out: W,
    format: Format,
    style: RowStyle,
    spool: Spool,
    /// Whether the opening bracket of a JSON array has been written.
    is_array_open: bool,
}

impl<W: Write> RowWriter<W> {
    pub fn new(out: W, format: Format, style: RowStyle) -> Self {
        RowWriter { out, format, style, spool: Spool::default(), is_array_open: false }
    }

    /// Adds a row, which is a JSON text.
    pub fn push(&mut self, row: &str) -> Result<(), Failure> {
        let written = match self.format {
            Format::Table | Format::Csv | Format::CsvRaw => return self.spool.push(row),
            Format::Ndjson => writeln!(self.out, "{}", text::compact(row)),
            Format::Value => writeln!(self.out, "{}", bare::row(row, self.style)),
            Format::Json => {
                let separator = if std::mem::replace(&mut self.is_array_open, true) { ',' } else { '[' };
                write!(self.out, "{separator}{}", text::compact(row))
            }
        };
        written.map_err(Failure::Output)
    }

    /// Whether this is a CSV result without rows, whose header is therefore unknown.
    pub fn is_empty_csv(&self) -> bool {
        self.format.is_csv() && self.spool.count() == 0
    }

    /// Passes the rows written so far to the reader.
    pub fn flush(&mut self) -> Result<(), Failure> {
        self.out.flush().map_err(Failure::Output)
    }

    /// Ends a complete result.
    pub fn finish(mut self) -> Result<(), Failure> {
        match self.format {
            Format::Ndjson | Format::Value => {}
            Format::Json => rows::line(&mut self.out, if self.is_array_open { "]" } else { "[]" })?,
            Format::Csv | Format::CsvRaw => csv::write(&mut self.out, &self.spool, self.format)?,
            Format::Table => rows::write(&mut self.out, &self.spool, self.style)?,
        }
        self.flush()
    }

    /// Ends an incomplete result. A JSON array stays open, so that no parser takes it for the whole result.
    pub fn abort(mut self) -> Result<(), Failure> {
        if self.is_array_open {
            rows::line(&mut self.out, "")?;
        }
        self.flush()
    }
}

impl RowStyle {
    /// A few rows as text, without the last line end.
    pub fn render<'a>(self, rows: impl IntoIterator<Item = &'a str>, format: Format) -> Result<String, Failure> {
        let mut out = Vec::new();
        let mut writer = RowWriter::new(&mut out, format, self);
        rows.into_iter().try_for_each(|row| writer.push(row))?;
        writer.finish()?;

        out.pop();
        Ok(String::from_utf8_lossy(&out).into_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::RowKind;

    fn render(rows: &[&str], format: Format) -> String {
        RowStyle { kind: RowKind::Documents, is_typed: false }.render(rows.iter().copied(), format).unwrap()
    }

    #[test]
    fn documents_keep_their_numbers_in_both_formats() {
        let rows = [r#"{"_id":"a", "n":1.10}"#];
        assert_eq!(render(&rows, Format::Json), r#"[{"_id":"a","n":1.10}]"#);
        assert_eq!(render(&rows, Format::Table), "{\"_id\":\"a\",\"n\":1.10}\n(1 document)");
    }

    #[test]
    fn the_last_row_can_change_the_csv_header() {
        assert_eq!(render(&[r#"{"a":1}"#, r#"{"b":"x,y","a":null}"#], Format::Csv), "a,b\n1,\n,\"x,y\"");
        assert_eq!(render(&["{}", "2"], Format::Csv), "value\n{}\n2");
    }
}
