//! Splits JSON and NDJSON into documents.

use std::borrow::Cow;
use std::io::BufRead as _;

use super::convert::{Converter, may_need_conversion};
use super::encoding::Text;
use super::entry::{Entry, Limits, invalid_at};
use super::options::{ImportOptions, Key};
use super::wrapper::{self, Selection};
use super::{Format, extended};
use crate::document::json::{compact, compact_plain};
use crate::document::names::quote_truncated;
use crate::document::{Value, ValueModel};
use crate::error::{Error, Result};

/// The array of a GeoJSON `FeatureCollection` (RFC 7946, section 3.3).
const FEATURES: &str = "features";

/// Reads JSON values: the elements of an array, a sequence of values, or one value per line.
pub(super) struct JsonReader<'r> {
    pub text: Text<'r>,
    limits: Limits<'r>,
    line: u64,
    /// LF, or CR in a file that has no LF.
    line_end: u8,
    /// Whether the values are in an array; known once the first one begins.
    is_array: Option<bool>,
    /// Whether a comma must precede the next element of the array.
    is_due: bool,
    by_line: bool,
    /// The array that contains the documents, if objects wrap them.
    selection: Option<Selection>,
    is_first: bool,
    /// The remedy if the only document so far seems to wrap the real ones.
    wrapper_advice: Option<String>,
    needs_fresh_ids: bool,
    pub converter: Converter,
}

impl<'r> JsonReader<'r> {
    pub fn new(text: Text<'r>, options: &ImportOptions, limits: Limits<'r>, model: ValueModel) -> Self {
        let prefix = text.prefix();
        let line_end = if !prefix.contains(&b'\n') && prefix.contains(&b'\r') { b'\r' } else { b'\n' };

        let has_features = options.is_geojson && wrapper::has_array(prefix, FEATURES);
        let selection = options.records.as_deref().or(has_features.then_some(FEATURES)).map(Selection::new);
        let by_line = options.format == Format::Lines
            && selection.is_none()
            && !is_array_of_objects(prefix)
            && !is_indented(prefix);
        JsonReader {
            text,
            limits,
            line: 1,
            line_end,
            is_array: None,
            is_due: false,
            by_line,
            selection,
            is_first: true,
            wrapper_advice: None,
            needs_fresh_ids: options.key == Some(Key::Generated),
            converter: Converter::new(model),
        }
    }

    /// The format that the file has, which may differ from the requested one.
    pub fn format(&self) -> Format {
        if self.by_line { Format::Lines } else { Format::Json }
    }

    pub fn next_entry(&mut self) -> Result<Option<Entry>> {
        let entry = if self.by_line { self.next_line()? } else { self.next_value()? };
        let Some(entry) = entry else { return Ok(None) };

        let mut entry = self.converter.convert(entry);
        entry.needs_fresh_id = self.needs_fresh_ids && entry.json.as_deref().is_ok_and(lacks_id);
        self.wrapper_advice = entry.json.as_ref().ok().and_then(|json| self.advice_for(json));
        self.is_first = false;
        Ok(Some(entry))
    }

    pub fn warnings(&self) -> impl Iterator<Item = String> {
        let wrapper = self.wrapper_advice.as_ref().map(|advice| format!("the file was read as one document; {advice}"));
        wrapper.into_iter().chain(self.converter.warning())
    }

    /// Whether the documents come from a selected array, and keep their own ids.
    pub fn has_keyed_records(&self) -> bool {
        self.selection.is_some() && !self.needs_fresh_ids
    }

    /// The remedy if `json` begins the file and wraps an array of records.
    fn advice_for(&self, json: &[u8]) -> Option<String> {
        if !self.is_first || self.is_array == Some(true) {
            return None;
        }

        let path = wrapper::likely_records(json).filter(|path| !path.is_empty() && !path.contains(char::is_control))?;
        Some(format!(
            "to import each element of its array {} as a document, set records={path}",
            quote_truncated(&path)
        ))
    }

    fn check_length(&self, line: u64, json: &[u8]) -> Result<()> {
        let max = self.limits.max_document_bytes;
        if json.len() > max {
            let advice = self.advice_for(json).map(|advice| format!("; {advice}")).unwrap_or_default();
            return Err(Error::too_large(format!("the document in line {line} has more than {max} bytes{advice}")));
        }
        self.limits.charge(json.len())
    }

    fn next_value(&mut self) -> Result<Option<Entry>> {
        loop {
            if self.is_array != Some(true) {
                self.skip_to_records()?;
            }

            let Some(first) = self.peek()? else {
                if self.is_array == Some(true) {
                    return Err(invalid_at(self.line, format!("line {}: the array is not closed", self.line)));
                }
                return Ok(None);
            };
            match first {
                b' ' | b'\t' | b'\r' | b'\n' => self.skip(first),
                b'[' if self.is_array.is_none() => {
                    self.is_array = Some(true);
                    self.skip(first);
                }
                b'/' => self.skip_comment()?,
                b',' if self.is_due => {
                    self.is_due = false;
                    self.skip(first);
                }
                b',' if self.is_array == Some(true) => {
                    let message = format!("line {}: expected a document, found a comma", self.line);
                    return Err(invalid_at(self.line, message));
                }
                b']' if self.is_array == Some(true) => {
                    self.skip(first);
                    (self.is_array, self.is_due) = (Some(false), false);
                }
                _ => {
                    if self.is_due && self.is_array == Some(true) {
                        let message = format!("line {}: a comma is missing before this document", self.line);
                        return Err(invalid_at(self.line, message));
                    }
                    self.is_array.get_or_insert(false);
                    self.is_due = true;
                    return self.value().map(Some);
                }
            }
        }
    }

    /// If an array is selected, skips to its next occurrence or to the end of the file.
    fn skip_to_records(&mut self) -> Result<()> {
        while let Some(selection) = &mut self.selection {
            let line = self.line;
            let invalid = |problem: &str| invalid_at(line, format!("line {line}: {problem}"));
            match self.text.fill()?.first().copied() {
                None if selection.is_in_object() => return Err(invalid("the object around the records is not closed")),
                None => break,
                Some(b'/') if !selection.is_in_string() => self.skip_comment()?,
                Some(byte) => {
                    let is_found = selection.feed(byte).map_err(|problem| invalid(&problem))?;
                    self.skip(byte);
                    if is_found {
                        self.is_array = Some(true);
                        break;
                    }
                }
            }
        }
        Ok(())
    }

    fn peek(&mut self) -> Result<Option<u8>> {
        Ok(self.text.fill()?.first().copied())
    }

    fn skip(&mut self, byte: u8) {
        self.line += u64::from(byte == self.line_end);
        self.text.consume(1);
    }

    /// GUIs number their documents with comments such as `/* 1 */`.
    fn skip_comment(&mut self) -> Result<()> {
        let line = self.line;
        self.skip(b'/');
        let Some(kind @ (b'*' | b'/')) = self.peek()? else {
            return Err(invalid_at(line, format!("line {line}: unexpected \"/\"")));
        };
        self.skip(kind);
        let mut previous = 0;
        while let Some(byte) = self.peek()? {
            self.skip(byte);
            if (kind, byte) == (b'/', self.line_end) || [kind, previous, byte] == *b"**/" {
                return Ok(());
            }
            previous = byte;
        }
        if kind == b'/' { Ok(()) } else { Err(invalid_at(line, format!("line {line}: the comment is not closed"))) }
    }

    /// Reads the text of one value, up to its closing bracket or to the separator before the next value.
    fn value(&mut self) -> Result<Entry> {
        let line = self.line;
        let mut json = Vec::with_capacity(512);
        let (mut depth, mut quote, mut is_escaped, mut previous) = (0usize, None, false, 0);
        loop {
            let buffer = self.text.fill()?;
            if buffer.is_empty() {
                if depth > 0 || quote.is_some() {
                    return Err(invalid_at(line, format!("the document that begins in line {line} is not closed")));
                }
                return Ok(Entry::new(line, json));
            }
            let mut end = None;
            for (at, byte) in buffer.iter().enumerate() {
                if let Some(closing) = quote {
                    match byte {
                        _ if is_escaped => is_escaped = false,
                        b'\\' => is_escaped = true,
                        _ if *byte == closing || (*byte == b'\n' && closing != b'"') => quote = None,
                        _ => {}
                    }
                } else {
                    if byte.is_ascii_whitespace() && depth > 0 {
                        continue;
                    }
                    let before = std::mem::replace(&mut previous, *byte);
                    match byte {
                        b'"' => quote = Some(b'"'),
                        // The strings and regular expressions of shell text, which end with their line at the latest.
                        b'\'' | b'`' | b'/' if depth > 0 && b"{[(,:+".contains(&before) => quote = Some(*byte),
                        b'{' | b'[' => depth += 1,
                        b'}' | b']' if depth > 0 => {
                            depth -= 1;
                            if depth == 0 {
                                end = Some(at + 1);
                                break;
                            }
                        }
                        b',' | b']' | b'}' | b'\n' | b'\r' if depth == 0 => {
                            end = Some(at);
                            break;
                        }
                        _ => {}
                    }
                }
            }
            let taken = end.unwrap_or(buffer.len());
            let text = &buffer[..taken];
            self.line += text.iter().filter(|byte| **byte == self.line_end).count() as u64;
            json.extend_from_slice(text);
            self.text.consume(taken);
            self.check_length(line, &json)?;
            if end == Some(0) && json.is_empty() {
                let wrong = self.peek()?.map_or(' ', char::from);
                let message = format!("line {line}: unexpected {}", quote_truncated(&wrong.to_string()));
                return Err(invalid_at(line, message));
            }
            if end.is_some() {
                return Ok(Entry::new(line, json));
            }
        }
    }

    fn next_line(&mut self) -> Result<Option<Entry>> {
        let mut json = Vec::new();
        loop {
            // Reading from a slice does not fail.
            let read = self.text.fill()?.read_until(self.line_end, &mut json).unwrap_or(0);
            self.text.consume(read);
            let (line, has_ended) = (self.line, json.last() == Some(&self.line_end));
            self.check_length(line, &json[..json.len() - usize::from(has_ended)])?;
            if read > 0 && !has_ended {
                continue;
            }
            self.line += 1;
            json.truncate(json.trim_ascii_end().len());
            if json.is_empty() {
                if read == 0 {
                    return Ok(None);
                }
                continue;
            }
            if line == 1
                && !has_ended
                && json.windows(2).any(|two| two == b"}{")
                && compact(&json, self.converter.model).is_err()
            {
                let message = "several documents are on one line: curl -d removes line ends, so use --data-binary";
                return Ok(Some(Entry::rejected(line, message.to_owned(), json)));
            }
            return Ok(Some(Entry::new(line, json)));
        }
    }
}

fn lacks_id(json: &[u8]) -> bool {
    compact_plain(json).is_ok_and(|json| ValueModel::Json.value(&json).member("_id").is_none())
}

/// Whether the text begins like a JSON array of documents.
pub(super) fn is_array_of_objects(text: &[u8]) -> bool {
    text.trim_ascii_start().strip_prefix(b"[").is_some_and(|rest| rest.trim_ascii_start().starts_with(b"{"))
}

/// Whether the text begins like the output of `mongoexport --pretty` or of a GUI.
fn is_indented(text: &[u8]) -> bool {
    matches!(text.trim_ascii_start(), [b'{', b'\r' | b'\n', ..] | [b'/', b'*' | b'/', ..])
}

/// A stored document as an export writes it. If an import would convert part of the document, such as `{"$oid":…}`, then
/// every `$` after a quote is written as an escape. The JSON value is the same, and an import does not convert it.
pub fn exported(document: Value<'_>) -> Cow<'_, [u8]> {
    if !may_need_conversion(document) || extended::plain(&document).is_ok_and(|plain| *plain.json == *document) {
        return Cow::Borrowed(document.bytes());
    }
    Cow::Owned(String::from_utf8_lossy(document.bytes()).replace("\"$", "\"\\u0024").into_bytes())
}
