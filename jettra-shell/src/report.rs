//! What commands return, printed as tables or as JSON.

use std::io::{self, IsTerminal, Write};
use std::time::Duration;

use clap::ValueEnum;
use comfy_table::{ContentArrangement, Table, presets};
use jettra_client::wire::{ChangePlan, Quorum};
use jettra_client::{Document, Error, spreadsheet};
use serde_json::{Map, Value, json};

use crate::failure::Failure;
use crate::{rows, text};

/// How results are printed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum Format {
    /// Tables and sentences, for people.
    #[default]
    Table,
    /// One JSON value a command, for programs.
    Json,
    /// One JSON value a line: a document, a row, an entry of a list.
    Ndjson,
    /// Comma-separated values under a header: of documents their fields, and what is nested as JSON.
    Csv,
    /// As `csv`, but formulas and control characters are not escaped.
    CsvRaw,
}

/// The result of a command.
#[derive(Debug)]
pub enum Report {
    /// Nothing to say.
    Nothing,
    /// An empty screen.
    ClearScreen,
    /// A sentence, and the same as JSON.
    Said(String, Value),
    /// The same, of something that is wrong: a script takes it for a failure.
    Alarming(String, Value),
    /// Rows under a header, and the same as JSON.
    Table { header: &'static [&'static str], rows: Vec<Vec<String>>, json: Value },
    /// One document.
    Document(Document),
    /// Documents.
    Documents(Vec<Document>),
    /// What a query makes of documents.
    Rows(Vec<Document>),
}

impl Report {
    /// A sentence whose JSON is only a status.
    pub fn status(said: impl Into<String>, status: &str) -> Report {
        Report::Said(said.into(), json!({"status": status}))
    }
}

/// How to print a result where nobody has said it: for people, but documents as raw JSON, a line each, where a program reads them.
pub fn fitting(report: &Report) -> Format {
    let is_data = matches!(report, Report::Documents(_) | Report::Rows(_));
    if is_data && !io::stdout().is_terminal() { Format::Ndjson } else { Format::Table }
}

/// Prints a result to the standard output.
///
/// # Errors
/// [`Failure::Output`] if the output is closed, or full.
pub fn print(report: &Report, format: Option<Format>) -> Result<(), Failure> {
    render(report, format.unwrap_or_else(|| fitting(report))).map_or(Ok(()), |text| print_line(&text))
}

/// Prints a result over the one before; where nobody looks at it, behind that.
///
/// # Errors
/// [`Failure::Output`] if the output is closed, or full.
pub fn print_in_place(report: &Report, format: Format) -> Result<(), Failure> {
    let text = render(report, format).unwrap_or_default();
    if !io::stdout().is_terminal() {
        return print_line(&text);
    }
    // To the corner; what is left of the line and of the screen goes.
    let lines: String = text.lines().map(|line| format!("{line}\x1b[K\n")).collect();
    let mut out = io::stdout().lock();
    write!(out, "\x1b[H{lines}\x1b[J").and_then(|()| out.flush()).map_err(Failure::Output)
}

/// Prints one line of a result that comes bit by bit.
///
/// # Errors
/// [`Failure::Output`] if the output is closed, or full.
pub fn print_line(line: &str) -> Result<(), Failure> {
    let mut out = io::stdout().lock();
    writeln!(out, "{line}").and_then(|()| out.flush()).map_err(Failure::Output)
}

/// Tells what failed, on the standard error.
pub fn complain(failure: &Failure, format: Format) {
    let (failure, place) = match failure {
        Failure::At(failure, place) => (&**failure, format!("\n{place}")),
        failure => (failure, String::new()),
    };
    let text = match format {
        Format::Table | Format::Csv | Format::CsvRaw => format!("error: {}{place}", text::plain(&failure.to_string())),
        Format::Json | Format::Ndjson => {
            let (code, details) = match failure {
                Failure::Client(Error::Server { code, details, .. }) => (code.as_str(), details.clone()),
                Failure::Client(_) => ("client", Map::new()),
                Failure::NotFound(_) => ("not_found", Map::new()),
                _ => ("shell", Map::new()),
            };
            let mut error = json!({"code": code, "message": failure.to_string()});
            if let Some(error) = error.as_object_mut() {
                error.extend(details);
            }
            json!({ "error": error }).to_string()
        }
    };
    // Nobody is left to tell that this failed.
    writeln!(io::stderr(), "{text}").unwrap_or_default();
}

/// When something was written; what a transaction holds has no revision yet.
pub fn written_at(rev: u64) -> String {
    if rev == 0 { "in the transaction".to_owned() } else { format!("at revision {rev}") }
}

/// Welcomes a person.
pub fn greet() {
    let version = env!("CARGO_PKG_VERSION");
    // If the terminal is closed, the first prompt will say so.
    writeln!(io::stdout(), "JettraDB shell {version}; help lists the commands").unwrap_or_default();
}

/// Tells something beside the result, on the standard error.
pub fn hint(said: &str) {
    writeln!(io::stderr(), "note: {}", text::plain(&text::without_credentials(said))).unwrap_or_default();
}

/// Tells what is wrong with something, and that itself on a line of its own.
pub fn hint_of(said: &str, what: &str) {
    writeln!(io::stderr(), "note: {said}{what}").unwrap_or_default();
}

/// Tells how long a command took, on the standard error.
pub fn took(time: Duration) {
    progress(&format!("({:.1} ms)", time.as_secs_f64() * 1000.0));
}

/// Tells what is being done, on the standard error.
pub fn progress(said: &str) {
    writeln!(io::stderr(), "{said}").unwrap_or_default();
}

/// What a membership change would do, where it is not made.
pub fn planned(plan: &ChangePlan) -> Report {
    let verdict = if plan.allowed { "Allowed" } else { "Refused" };
    Report::Said(format!("{verdict}: nothing was changed\n{}", weighed(plan)), json!(plan))
}

/// The votes before and after a membership change, and why it is allowed or not.
pub fn weighed(plan: &ChangePlan) -> String {
    let votes = |votes: Option<Quorum>| match votes {
        Some(Quorum { voters, active, majority, failure_tolerance }) => {
            format!("{voters} voters, {active} active, majority {majority}, may lose {failure_tolerance}")
        }
        None => "not told".into(),
    };
    let mut said = format!("before: {}\nafter:  {}", votes(plan.before), votes(plan.after));
    if let Some(reason) = &plan.reason {
        said = format!("{said}\nreason: {}", text::plain(reason));
    }
    if let Some(next) = &plan.next {
        said = format!("{said}\nnext:   {}", text::plain(next));
    }
    said
}

/// A result as text; nothing where there is nothing to say.
pub fn render(report: &Report, format: Format) -> Option<String> {
    Some(match (report, format) {
        (Report::Nothing, _) => return None,
        // The cursor to the corner, then away with the screen and with what scrolled off it.
        (Report::ClearScreen, _) => "\x1b[H\x1b[2J\x1b[3J".to_owned(),
        (Report::Said(said, _) | Report::Alarming(said, _), Format::Table) => said.clone(),
        (Report::Said(_, json) | Report::Alarming(_, json) | Report::Table { json, .. }, Format::Json)
        | (Report::Said(_, json) | Report::Alarming(_, json), Format::Ndjson) => text::compact(&json.to_string()),
        (Report::Table { json, .. }, Format::Ndjson) => {
            let values = json.as_array().map_or(std::slice::from_ref(json), Vec::as_slice);
            return lines(values.iter().map(|value| text::compact(&value.to_string())));
        }
        (Report::Documents(documents) | Report::Rows(documents), Format::Ndjson) => {
            return lines(documents.iter().map(|document| text::compact(document.as_str())));
        }
        (Report::Said(said, _) | Report::Alarming(said, _), Format::Csv | Format::CsvRaw) => said.clone(),
        (Report::Table { header, rows, .. }, Format::Csv | Format::CsvRaw) => {
            // These cells have no types, and a negative number is not a formula.
            let cell = |cell: &String| if cell.parse::<f64>().is_ok() { cell.clone() } else { text_cell(cell, format) };
            let rows = rows.iter().map(|row| row.iter().map(cell).collect()).collect();
            values(header.iter().map(|name| (*name).to_owned()).collect(), rows)
        }
        (Report::Document(document), Format::Csv | Format::CsvRaw) => {
            rows::separated(std::slice::from_ref(document), format)
        }
        (Report::Documents(documents) | Report::Rows(documents), Format::Csv | Format::CsvRaw) => {
            rows::separated(documents, format)
        }
        (Report::Table { header, rows, .. }, Format::Table) => table(header, rows),
        (Report::Document(document), Format::Table) => text::indented(document.as_str()),
        (Report::Document(document), Format::Json | Format::Ndjson) => text::compact(document.as_str()),
        (Report::Documents(documents), Format::Table) => {
            let mut lines: Vec<String> = documents.iter().map(|document| text::compact(document.as_str())).collect();
            lines.push(format!("({})", counted(documents.len() as u64, "document")));
            lines.join("\n")
        }
        (Report::Rows(rows), Format::Table) => rows::drawn(rows),
        (Report::Documents(documents) | Report::Rows(documents), Format::Json) => {
            let documents: Vec<String> = documents.iter().map(|document| text::compact(document.as_str())).collect();
            format!("[{}]", documents.join(","))
        }
    })
}

/// Nothing where there is no line.
fn lines(lines: impl Iterator<Item = String>) -> Option<String> {
    let all: Vec<String> = lines.collect();
    (!all.is_empty()).then(|| all.join("\n"))
}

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

/// Draws a table. What is in it comes from data, and is made plain.
pub fn table(header: &[&str], rows: &[Vec<String>]) -> String {
    let width = Table::new().width().filter(|width| *width > 0);
    table_within(width.map_or(usize::MAX, usize::from), header, rows)
}

/// With a frame where that fits into so many columns, else without one, else a line a cell. No cell is broken, so that what it
/// holds can be copied and searched.
fn table_within(width: usize, header: &[&str], rows: &[Vec<String>]) -> String {
    let mut table = Table::new();
    table.load_style(presets::UTF8_FULL_CONDENSED).set_content_arrangement(ContentArrangement::Disabled);
    table.set_header(header);
    for row in rows {
        table.add_row(row.iter().map(|cell| text::plain(cell)));
    }
    let framed = table.to_string();
    if rows::fits(&framed, width) {
        return framed;
    }
    table.load_style(presets::NOTHING);
    for column in table.column_iter_mut() {
        column.set_padding((0, 2));
    }
    let bare = table.trim_fmt();
    if rows::fits(&bare, width) || rows.is_empty() {
        return bare;
    }
    rows::upright(header, rows.iter().map(|row| row.iter().map(|cell| Some(text::plain(cell)))))
}

/// `1 document`, `2 documents`.
pub fn counted(count: u64, what: &str) -> String {
    if count == 1 { format!("1 {what}") } else { format!("{count} {what}s") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_table_that_is_too_wide_loses_its_frame_and_then_stands_upright() {
        let drawn = |width| table_within(width, &["Node", "URL"], &[vec!["node1".into(), "http://db1:8080".into()]]);
        assert!(drawn(27).starts_with('┌'), "{}", drawn(27));
        assert_eq!(drawn(26), "Node   URL\nnode1  http://db1:8080");
        assert_eq!(drawn(21), "── 1 ──\nNode  node1\nURL   http://db1:8080");
    }

    #[test]
    fn cells_are_plain() {
        let drawn = table(&["Name"], &[vec!["a\u{1b}[2J".into()]]);
        assert!(drawn.contains("a\\u{1b}[2J") && !drawn.contains('\u{1b}'), "{drawn}");
    }

    #[test]
    fn documents_keep_their_numbers_in_both_formats() {
        let report = Report::Documents(vec![r#"{"_id":"a", "n":1.10}"#.parse().unwrap()]);
        assert_eq!(render(&report, Format::Json).unwrap(), r#"[{"_id":"a","n":1.10}]"#);
        assert_eq!(render(&report, Format::Table).unwrap(), "{\"_id\":\"a\",\"n\":1.10}\n(1 document)");
    }
}
