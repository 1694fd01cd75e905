//! CSV output.

use std::io::{self, IsTerminal, Write};

use jettra_client::spreadsheet;

use super::fields::{self, Columns};
use super::format::Format;
use super::spool::Spool;
use crate::failure::Failure;
use crate::text;

/// A string as a CSV cell that neither a spreadsheet nor a terminal will act on. [`Format::CsvRaw`] leaves it unchanged,
/// unless the output is a terminal.
pub fn text_cell(string: &str, format: Format) -> String {
    let is_raw = format == Format::CsvRaw;
    let cell = if is_raw { string.into() } else { spreadsheet::escape(string) };
    if text::is_printable_ascii(&cell) || text::plain(&cell) == cell {
        return cell.into_owned();
    }
    if io::stdout().is_terminal() {
        return text::plain(&cell);
    }
    let mut escaped = String::with_capacity(cell.len());
    for c in cell.chars() {
        let is_kept = is_raw || !c.is_control() || matches!(c, '\t' | '\r' | '\n');
        if is_kept { escaped.push(c) } else { escaped.extend(c.escape_default()) }
    }
    escaped
}

/// Writes rows with a column for each field, or with the single column `value` unless all rows are objects.
pub fn write(out: &mut impl Write, rows: &Spool, format: Format) -> Result<(), Failure> {
    let mut columns = Columns::default();
    let mut are_objects = true;
    rows.for_each(|row| {
        are_objects = are_objects && columns.cells(row).is_some();
        Ok(())
    })?;
    if are_objects && columns.names().is_empty() {
        return writeln!(out).map_err(Failure::Output);
    }

    let cell = |json: Option<&str>| match json {
        None | Some("null") => String::new(),
        Some(json) => fields::string(json).map_or_else(|| text::compact(json), |text| text_cell(&text, format)),
    };
    let mut writer = csv::Writer::from_writer(out);
    if are_objects {
        writer.write_record(columns.names().iter().map(|name| text_cell(name, format))).map_err(failed)?;
        rows.for_each(|row| writer.write_record(columns.cells(row).into_iter().flatten().map(cell)).map_err(failed))?;
    } else {
        writer.write_record(["value"]).map_err(failed)?;
        rows.for_each(|row| writer.write_record([text::compact(row)]).map_err(failed))?;
    }
    writer.flush().map_err(Failure::Output)
}

/// A header line, without its end.
pub fn header(names: &[String], format: Format) -> String {
    values(names.iter().map(|name| text_cell(name, format)).collect(), Vec::new())
}

/// Keeps the kind of an I/O error, since a closed pipe has its own exit code.
fn failed(error: csv::Error) -> Failure {
    match error.kind() {
        csv::ErrorKind::Io(cause) => Failure::Output(io::Error::new(cause.kind(), error)),
        _ => Failure::Output(error.into()),
    }
}

/// Formats a table as CSV, without a trailing newline.
pub fn values(header: Vec<String>, rows: Vec<Vec<String>>) -> String {
    // The CSV writer would print an empty record as a pair of quotes.
    if header.is_empty() {
        return String::new();
    }
    let mut writer = csv::Writer::from_writer(Vec::new());
    for row in std::iter::once(header).chain(rows) {
        // Writing to memory cannot fail, and all rows are equally long.
        writer.write_record(&row).unwrap_or_default();
    }
    let mut text = String::from_utf8(writer.into_inner().unwrap_or_default()).unwrap_or_default();
    text.truncate(text.strip_suffix('\n').map_or(text.len(), str::len));
    text
}
