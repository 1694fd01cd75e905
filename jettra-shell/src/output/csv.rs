//! CSV output.

use std::io::{self, IsTerminal};

use jettra_client::spreadsheet;

use super::format::Format;
use crate::text;

/// A string as a CSV cell that neither a spreadsheet nor a terminal will act on. [`Format::CsvRaw`] leaves it unchanged,
/// unless the output is a terminal.
pub fn text_cell(string: &str, format: Format) -> String {
    let is_raw = format == Format::CsvRaw;
    let cell = if is_raw { string.into() } else { spreadsheet::escape(string) };
    if cell.bytes().all(|byte| matches!(byte, b' '..=b'~')) {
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

/// Comma-separated values, without the end of the last line.
pub fn values(header: Vec<String>, rows: Vec<Vec<String>>) -> String {
    // Without columns there is nothing to write; it would be a pair of quotes.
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
