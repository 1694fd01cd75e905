//! What commands return, printed as tables or as JSON.

use std::io::{self, IsTerminal, Write};

use jettra_client::Document;
use serde_json::{Value, json};

use super::csv::{text_cell, values};
use super::format::Format;
use super::row_style::{RowKind, RowStyle};
use super::table::table;
use crate::failure::Failure;
use crate::text;

/// The result of a command.
#[derive(Debug)]
pub enum Report {
    /// Nothing to say.
    Nothing,
    /// An empty screen.
    ClearScreen,
    /// A sentence, and the same as JSON.
    Message(String, Value),
    /// The same, of something that is wrong: a script takes it for a failure.
    Problem(String, Value),
    /// Rows under a header, and the same as JSON.
    Table { header: &'static [&'static str], rows: Vec<Vec<String>>, json: Value },
    /// One document.
    Document(Document),
    /// A page of a query's result, which is already in the current format.
    Page(String),
}

impl Report {
    /// The exit code that the result causes in a script.
    pub fn exit_code(&self) -> u8 {
        u8::from(matches!(self, Report::Problem(..)))
    }

    /// A sentence whose JSON is only a status.
    pub fn status(said: impl Into<String>, status: &str) -> Report {
        Report::Message(said.into(), json!({"status": status}))
    }
}

/// Prints a result to the standard output.
///
/// # Errors
/// [`Failure::Output`] if the output is closed, or full.
pub fn print(report: &Report, format: Format) -> Result<(), Failure> {
    if matches!(report, Report::ClearScreen) {
        // Moves the cursor to the corner, and erases the screen and the scrollback.
        return writeln!(io::stdout(), "\x1b[H\x1b[2J\x1b[3J").map_err(Failure::Output);
    }
    render(report, format)?.map_or(Ok(()), |text| print_line(&text))
}

/// Prints a result over the one before; where nobody looks at it, behind that.
///
/// # Errors
/// [`Failure::Output`] if the output is closed, or full.
pub fn print_in_place(report: &Report, format: Format) -> Result<(), Failure> {
    let text = render(report, format)?.unwrap_or_default();
    if !io::stdout().is_terminal() {
        return print_line(&text);
    }
    // Each line is erased before it is written: afterwards, a line that fills the width would lose its last character.
    let lines: String = text.lines().map(|line| format!("\x1b[K{}\n", text::plain(line))).collect();
    let mut out = io::stdout().lock();
    write!(out, "\x1b[H{lines}\x1b[J").and_then(|()| out.flush()).map_err(Failure::Output)
}

/// Prints one line of a result that comes bit by bit. A terminal gets no control character except the line feed.
///
/// # Errors
/// [`Failure::Output`] if the output is closed, or full.
pub fn print_line(line: &str) -> Result<(), Failure> {
    let mut out = io::stdout().lock();
    let line = if out.is_terminal() { &text::plain_lines(line) } else { line };
    writeln!(out, "{line}").and_then(|()| out.flush()).map_err(Failure::Output)
}

/// When something was written; what a transaction holds has no revision yet.
pub fn written_at(rev: u64) -> String {
    if rev == 0 { "in the transaction".to_owned() } else { format!("at revision {rev}") }
}

/// A result as text; nothing where there is nothing to say.
pub fn render(report: &Report, format: Format) -> Result<Option<String>, Failure> {
    Ok(Some(match (report, format) {
        (Report::Nothing | Report::ClearScreen, _) => return Ok(None),
        (Report::Page(text), _) => text.clone(),
        (Report::Message(said, _) | Report::Problem(said, _), Format::Table) => said.clone(),
        (Report::Message(_, json) | Report::Problem(_, json) | Report::Table { json, .. }, Format::Json)
        | (Report::Message(_, json) | Report::Problem(_, json), Format::Ndjson) => text::compact(&json.to_string()),
        (Report::Table { json, .. }, Format::Ndjson) => {
            let values = json.as_array().map_or(std::slice::from_ref(json), Vec::as_slice);
            return Ok(lines(values.iter().map(|value| text::compact(&value.to_string()))));
        }
        (Report::Message(said, _) | Report::Problem(said, _), Format::Csv | Format::CsvRaw) => said.clone(),
        (Report::Table { header, rows, .. }, Format::Csv | Format::CsvRaw) => {
            // These cells have no types, and a negative number is not a formula.
            let cell = |cell: &String| if cell.parse::<f64>().is_ok() { cell.clone() } else { text_cell(cell, format) };
            let rows = rows.iter().map(|row| row.iter().map(cell).collect()).collect();
            values(header.iter().map(|name| (*name).to_owned()).collect(), rows)
        }
        (Report::Document(document), Format::Csv | Format::CsvRaw) => {
            RowStyle { kind: RowKind::Documents, is_typed: false }.render([document.as_str()], format)?
        }
        (Report::Table { header, rows, .. }, Format::Table) => table(header, rows),
        (Report::Document(document), Format::Table) => text::indented(document.as_str()),
        (Report::Document(document), Format::Json | Format::Ndjson) => text::compact(document.as_str()),
    }))
}

/// Nothing where there is no line.
fn lines(lines: impl Iterator<Item = String>) -> Option<String> {
    let all: Vec<String> = lines.collect();
    (!all.is_empty()).then(|| all.join("\n"))
}
