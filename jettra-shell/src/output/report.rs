//! The results of commands, and their rendering in each output format.

use std::io::{self, IsTerminal, Write};

use jettra_client::Document;
use serde_json::{Value, json};

use super::bare;
use super::csv::{text_cell, values};
use super::destination::Output;
use super::format::Format;
use super::row_style::{RowKind, RowStyle};
use super::table::table;
use crate::failure::Failure;
use crate::text;

const DOCUMENTS: RowStyle = RowStyle { kind: RowKind::Documents, is_typed: false };

/// The result of a command.
#[derive(Debug)]
pub enum Report {
    /// No output.
    Nothing,
    /// A request to clear the screen.
    ClearScreen,
    /// A message, and its equivalent in JSON.
    Message(String, Value),
    /// A message about a change that the command has made.
    Confirmation(String, Value),
    /// A message about a change to the session or its transaction.
    SessionChange(String, Value),
    /// A message about a problem. In a script, it counts as a failure.
    Problem(String, Value),
    /// A table, and its equivalent in JSON.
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

    /// A confirmation whose JSON is only a status.
    pub fn status(said: impl Into<String>, status: &str) -> Report {
        Report::Confirmation(said.into(), json!({"status": status}))
    }
}

/// Prints a result to standard output.
///
/// # Errors
/// [`Failure::Output`] if the output is closed or full.
pub fn print(report: &Report, format: Format) -> Result<(), Failure> {
    print_to(&Output::default(), report, format)
}

/// Like [`print()`], to any output.
pub fn print_to(output: &Output, report: &Report, format: Format) -> Result<(), Failure> {
    if matches!(report, Report::ClearScreen) {
        // Moves the cursor to the corner, and erases the screen and the scrollback.
        return writeln!(io::stdout(), "\x1b[H\x1b[2J\x1b[3J").map_err(Failure::Output);
    }
    render(report, format)?.map_or(Ok(()), |text| output.line(&text))
}

/// Prints a result over the previous one on a terminal. Any other output gets it appended.
///
/// # Errors
/// [`Failure::Output`] if the output is closed or full.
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

/// Prints one line of a streamed result. A terminal gets no control character except the line feed.
///
/// # Errors
/// [`Failure::Output`] if the output is closed or full.
pub fn print_line(line: &str) -> Result<(), Failure> {
    Output::default().line(line)
}

/// Describes the revision of a write. A write in an open transaction has no revision yet, so `rev` is 0.
pub fn written_at(rev: u64) -> String {
    if rev == 0 { "in the transaction".to_owned() } else { format!("at revision {rev}") }
}

/// A result as text, or `None` if it has no line.
pub fn render(report: &Report, format: Format) -> Result<Option<String>, Failure> {
    match report {
        Report::Nothing | Report::ClearScreen => Ok(None),
        Report::Page(text) => Ok(Some(text.clone())),
        Report::Message(sentence, json)
        | Report::Confirmation(sentence, json)
        | Report::SessionChange(sentence, json)
        | Report::Problem(sentence, json) => Ok(match format {
            Format::Table | Format::Csv | Format::CsvRaw => Some(sentence.clone()),
            Format::Json | Format::Ndjson => Some(text::compact(&json.to_string())),
            Format::Value => lines(elements(json).iter().map(|value| bare::row(&value.to_string(), DOCUMENTS))),
        }),
        Report::Table { header, rows, json } => Ok(render_table(header, rows, json, format)),
        Report::Document(document) => match format {
            Format::Table => Ok(Some(text::indented(document.as_str()))),
            Format::Json | Format::Ndjson => Ok(Some(text::compact(document.as_str()))),
            Format::Csv | Format::CsvRaw | Format::Value => DOCUMENTS.render([document.as_str()], format).map(Some),
        },
    }
}

fn render_table(header: &[&str], rows: &[Vec<String>], json: &Value, format: Format) -> Option<String> {
    match format {
        Format::Table => Some(table(header, rows)),
        Format::Json => Some(text::compact(&json.to_string())),
        Format::Ndjson => lines(elements(json).iter().map(|value| text::compact(&value.to_string()))),
        Format::Value => lines(rows.iter().map(|row| bare::cells(row.iter().cloned()))),
        Format::Csv | Format::CsvRaw => {
            // These cells have no types, and a negative number is not a formula.
            let cell = |cell: &String| if cell.parse::<f64>().is_ok() { cell.clone() } else { text_cell(cell, format) };
            let rows = rows.iter().map(|row| row.iter().map(cell).collect()).collect();
            Some(values(header.iter().map(|name| (*name).to_owned()).collect(), rows))
        }
    }
}

fn elements(json: &Value) -> &[Value] {
    json.as_array().map_or(std::slice::from_ref(json), Vec::as_slice)
}

/// Joins the lines, or returns `None` if there are none.
fn lines(lines: impl Iterator<Item = String>) -> Option<String> {
    let all: Vec<String> = lines.collect();
    (!all.is_empty()).then(|| all.join("\n"))
}
