//! Detects the delimiter and the header row from the start of a file.

use std::collections::BTreeMap;

use super::cell::{self, Decimal, Shape};
use super::header;
use super::records::{Record, Records};
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};
use crate::formats::encoding::Text;
use crate::formats::entry::Limits;
use crate::formats::json::is_array_of_objects;
use crate::formats::options::{Header, ImportOptions};

/// The delimiters that are detected, in order of preference.
const DELIMITERS: [u8; 4] = *b",;\t|";
/// Rows that are examined.
const TRIAL_ROWS: usize = 100;
/// The maximum number of non-empty rows above a detected header.
const MAX_TITLE_ROWS: usize = 20;

/// The structure of a file.
pub(super) struct Layout {
    pub delimiter: u8,
    /// Rows that begin above this line are skipped.
    pub first_line: u64,
    pub has_header: bool,
}

/// The start of the file, parsed with one delimiter.
struct Trial {
    delimiter: u8,
    /// The non-empty rows.
    rows: Vec<Record>,
    /// The most frequent number of cells.
    width: usize,
}

/// Detects whatever `options` leave open.
///
/// # Errors
/// `bad_request` if the file is JSON, or if its delimiter or header row is ambiguous.
pub(super) fn detect(text: &Text<'_>, options: &ImportOptions, warnings: &mut Vec<String>) -> Result<Layout> {
    let prefix = text.prefix();
    let is_object = prefix.strip_prefix(b"{").is_some_and(|rest| rest.trim_ascii_start().starts_with(b"\""));
    if options.header.is_none() && (is_object || is_array_of_objects(prefix)) {
        return Err(Error::bad_request("the file looks like JSON: use format=json, or header=1 if it is CSV"));
    }
    let declared = declared_delimiter(prefix);
    let first_line = match options.header {
        Some(Header::Line(line)) => line,
        _ => 1,
    };
    let first_line = first_line.max(1 + u64::from(declared.is_some()));
    let parse = |delimiter| Trial::new(text, delimiter, first_line);
    let given = options.delimiter.or(declared);
    let trial = match given {
        Some(delimiter) => parse(delimiter),
        None => choose(DELIMITERS.map(parse))?,
    };
    let mut layout =
        Layout { delimiter: trial.delimiter, first_line, has_header: options.header != Some(Header::Absent) };
    let (None, Some(first)) = (options.header, trial.rows.first()) else { return Ok(layout) };
    let title = quote_truncated(first.cells().find(|cell| !cell.trim().is_empty()).unwrap_or_default());
    match trial.header_below_title() {
        Some((line, true)) => {
            warnings.push(format!(
                "line {line} was used as the header, and the lines above it ({title}) were skipped; header= sets the line"
            ));
            layout.first_line = line;
        }
        Some((line, false)) if first.width() == trial.width && !first.cell(0).is_empty() => {
            return Err(Error::bad_request(format!(
                "line {0} ({title}) names few columns and may be a title: use header={line} if the column names are in \
                 line {line}, or header={0}",
                first.line
            )));
        }
        _ if given.is_none() && trial.delimiter != b',' && first.width() == 1 && trial.width > 1 => {
            warnings.push(format!(
                "the first row has no {0}, but other rows do; if {0} separates the columns, set delimiter= and header=",
                quote_truncated(&char::from(trial.delimiter).to_string())
            ));
            layout.delimiter = b',';
        }
        _ => {}
    }
    Ok(layout)
}

/// The delimiter named by a first line such as `sep=;`, a convention of Excel.
fn declared_delimiter(prefix: &[u8]) -> Option<u8> {
    match prefix {
        [b's', b'e', b'p', b'=', delimiter, b'\r' | b'\n', ..]
        | [b'"', b's', b'e', b'p', b'=', delimiter, b'"', b'\r' | b'\n', ..] => {
            Some(*delimiter).filter(|byte| *byte == b'\t' || (byte.is_ascii_punctuation() && *byte != b'"'))
        }
        _ => None,
    }
}

/// Chooses the delimiter that gives the most rows the same number of cells.
fn choose(trials: [Trial; 4]) -> Result<Trial> {
    const COMMA: usize = 0;
    const SEMICOLON: usize = 1;
    const PIPE: usize = 3;
    let scores = trials.each_ref().map(Trial::score);
    // Of equal maxima the last one is returned, so the candidates are reversed.
    let best = (0..trials.len()).rev().max_by_key(|index| scores[*index]).unwrap_or(COMMA);
    let typed_width =
        |index: usize| trials[index].rows.first().filter(|first| header::is_typed(first)).map_or(0, Record::width);
    // With a wrong delimiter, the header `_id,t:string` is one name that ends with a type. An export always has commas.
    let is_plausible = |index: &usize| match (*index, typed_width(*index)) {
        (COMMA, 2..) => true,
        (COMMA, 1) | (_, 2..) => !scores[best].1 || scores[best].0 <= scores[*index].0.max(1),
        _ => false,
    };
    let typed = (0..trials.len()).rev().filter(is_plausible).max_by_key(|index| typed_width(*index));
    let ties =
        |index: usize| scores[index].0 > 0 && (scores[index].0, scores[index].1) == (scores[best].0, scores[best].1);
    // Among delimiters that split the rows equally well, a column `_id` or `id` shows the right one.
    let with_key: Vec<usize> =
        (0..trials.len()).filter(|index| ties(*index) && trials[*index].rows.first().is_some_and(has_key)).collect();
    let chosen = if let Some(typed) = typed {
        typed
    } else if best == COMMA && trials[COMMA].width == 2 && trials[SEMICOLON].is_one_column_of_decimal_commas() {
        SEMICOLON
    } else if let [only] = with_key[..] {
        only
    } else if best == PIPE && ties(COMMA) {
        COMMA
    } else if best == COMMA && scores[COMMA].0 > 1 && scores[COMMA] == scores[SEMICOLON] {
        return Err(Error::bad_request(
            "both \",\" and \";\" split every row evenly: use delimiter=comma or delimiter=semicolon",
        ));
    } else {
        best
    };
    trials.into_iter().nth(chosen).ok_or_else(|| Error::internal("no delimiter was tried"))
}

impl Trial {
    fn new(text: &Text<'_>, delimiter: u8, first_line: u64) -> Trial {
        let mut records = Records::new(Text::of_utf8(text.prefix()), delimiter, Limits::unbudgeted(usize::MAX));
        // An error is reported when the file itself is read.
        let all = std::iter::from_fn(|| records.next_record().ok().flatten());
        let mut rows: Vec<Record> =
            all.filter(|row| row.line >= first_line && !row.is_blank()).take(TRIAL_ROWS).collect();
        if !text.is_complete() && rows.len() > 1 {
            // The prefix may end within this row.
            rows.pop();
        }
        let mut frequencies = BTreeMap::new();
        for row in &rows {
            *frequencies.entry(row.width()).or_insert(0) += 1;
        }
        let width = frequencies.into_iter().max_by_key(|(_, rows)| *rows).map_or(1, |(width, _)| width);
        Trial { delimiter, rows, width }
    }

    /// The number of rows that split evenly, whether the first row is one of them, and the width of the first row.
    fn score(&self) -> (usize, bool, usize) {
        let first_width = self.rows.first().map_or(1, Record::width);
        if self.width == 1 {
            return (0, false, first_width);
        }
        (self.rows.iter().filter(|row| row.width() == self.width).count(), first_width == self.width, first_width)
    }

    fn is_one_column_of_decimal_commas(&self) -> bool {
        let Some((header, rows)) = self.rows.split_first() else { return false };
        self.rows.iter().all(|row| row.width() == 1)
            && !header.cell(0).contains(',')
            && rows.iter().all(|row| cell::number(row.cell(0), Decimal::Comma).is_some())
    }

    /// The line of the first complete row, if that row looks like a header and the rows above it like a title; and whether
    /// anything else confirms that.
    fn header_below_title(&self) -> Option<(u64, bool)> {
        let filled = |row: &Record| row.cells().filter(|cell| !cell.trim().is_empty()).count();
        let full = self.rows.iter().filter(|row| row.width() == self.width).map(filled).max()?;
        let position = self.rows.iter().position(|row| row.width() == self.width && filled(row) == full)?;
        let (above, [candidate, below @ ..]) = self.rows.split_at(position) else { return None };
        let (first, last) = (above.first()?, above.last()?);
        let is_name = |cell: &str| cell.trim().is_empty() || Shape::of(cell) == Shape::Text || is_year(cell);
        if above.len() > MAX_TITLE_ROWS || full < 2 || above.iter().any(has_key) || header::is_typed(first) {
            return None;
        }
        // A header above rows of which most omit their last cells.
        if filled(first) > full
            && self.rows[1..].iter().any(|row| row.width() == first.width() && row.line > candidate.line)
        {
            return None;
        }
        if !candidate.cells().all(is_name) || !candidate.cells().any(|cell| Shape::of(cell) == Shape::Text) {
            return None;
        }
        // A name above a column that has no text.
        let names_values = |index: usize| {
            let shapes = || below.iter().map(|row| Shape::of(row.cell(index)));
            Shape::of(candidate.cell(index)) == Shape::Text
                && shapes().any(|shape| shape != Shape::Placeholder)
                && shapes().all(|shape| shape != Shape::Text)
        };
        let is_sparse = above.iter().all(|row| 2 * filled(row) <= full);
        let is_set_apart = is_sparse && (candidate.line > last.line + 1 || first.cell(0).starts_with('#'));
        let is_confirmed = has_key(candidate) || is_set_apart || (0..self.width).any(names_values);
        (is_confirmed || is_sparse).then_some((candidate.line, is_confirmed))
    }
}

fn has_key(row: &Record) -> bool {
    row.cells().any(|cell| cell.trim() == "_id" || cell.trim().eq_ignore_ascii_case("id"))
}

/// Whether the cell could be a year, which is a common column name.
pub(super) fn is_year(cell: &str) -> bool {
    cell.len() == 4 && cell.parse().is_ok_and(|year: u32| (1900..2100).contains(&year))
}
