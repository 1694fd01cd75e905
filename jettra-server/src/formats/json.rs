//! Splits JSON and NDJSON into documents.

use std::borrow::Cow;
use std::io::BufRead as _;

use super::encoding::Text;
use super::entry::{Entry, Limits, invalid_at};
use super::{Format, extended};
use crate::document::json::compact;
use crate::document::names::shown;
use crate::document::{Value, ValueModel};
use crate::error::{Error, Result};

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
    model: ValueModel,
}

impl<'r> JsonReader<'r> {
    pub fn new(text: Text<'r>, format: Format, limits: Limits<'r>, model: ValueModel) -> Self {
        let prefix = text.prefix();
        let line_end = if !prefix.contains(&b'\n') && prefix.contains(&b'\r') { b'\r' } else { b'\n' };
        let by_line = format == Format::Lines && !is_array_of_objects(prefix);
        JsonReader { text, limits, line: 1, line_end, is_array: None, is_due: false, by_line, model }
    }

    /// The format that the file has, which may differ from the requested one.
    pub fn format(&self) -> Format {
        if self.by_line { Format::Lines } else { Format::Json }
    }

    pub fn next_entry(&mut self) -> Result<Option<Entry>> {
        let entry = if self.by_line { self.next_line()? } else { self.next_value()? };
        Ok(entry.map(|entry| without_extensions(entry, self.model)))
    }

    fn check_length(&self, line: u64, bytes: usize) -> Result<()> {
        let max = self.limits.max_document_bytes;
        if bytes > max {
            return Err(Error::too_large(format!("the document in line {line} has more than {max} bytes")));
        }
        self.limits.charge(bytes)
    }

    fn next_value(&mut self) -> Result<Option<Entry>> {
        loop {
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
                b',' if self.is_array == Some(true) && self.is_due => {
                    self.is_due = false;
                    self.skip(first);
                }
                b',' if self.is_array == Some(true) => {
                    let message = format!("line {}: expected a document, found a comma", self.line);
                    return Err(invalid_at(self.line, message));
                }
                b']' if self.is_array == Some(true) => {
                    self.skip(first);
                    self.is_array = Some(false);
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

    fn peek(&mut self) -> Result<Option<u8>> {
        Ok(self.text.fill()?.first().copied())
    }

    fn skip(&mut self, byte: u8) {
        self.line += u64::from(byte == self.line_end);
        self.text.consume(1);
    }

    /// One value, to its end: where its brackets are closed, or where something stands that parts it from the next.
    fn value(&mut self) -> Result<Entry> {
        let line = self.line;
        let mut json = Vec::with_capacity(512);
        let (mut depth, mut in_text, mut is_escaped) = (0usize, false, false);
        loop {
            let buffer = self.text.fill()?;
            if buffer.is_empty() {
                if depth > 0 || in_text {
                    return Err(invalid_at(line, format!("the document that begins in line {line} is not closed")));
                }
                return Ok(Entry::new(line, json));
            }
            let mut end = None;
            for (at, byte) in buffer.iter().enumerate() {
                if in_text {
                    match byte {
                        _ if is_escaped => is_escaped = false,
                        b'\\' => is_escaped = true,
                        b'"' => in_text = false,
                        _ => {}
                    }
                } else {
                    match byte {
                        b'"' => in_text = true,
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
            self.check_length(line, json.len())?;
            if end == Some(0) && json.is_empty() {
                let wrong = self.peek()?.map_or(' ', char::from);
                let message = format!("line {line}: unexpected {}", shown(&wrong.to_string()));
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
            self.check_length(line, json.len() - usize::from(has_ended))?;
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
            if line == 1 && !has_ended && json.windows(2).any(|two| two == b"}{") && compact(&json, self.model).is_err()
            {
                let message = "several documents are on one line: curl -d removes line ends, so use --data-binary";
                return Ok(Some(Entry::rejected(line, message.to_owned(), json)));
            }
            return Ok(Some(Entry::new(line, json)));
        }
    }
}

/// Whether the text begins like a JSON array of documents.
pub(super) fn is_array_of_objects(text: &[u8]) -> bool {
    text.trim_ascii_start().strip_prefix(b"[").is_some_and(|rest| rest.trim_ascii_start().starts_with(b"{"))
}

/// Whether an import may have to convert a value. A `bson` database stores Extended JSON as it is.
fn may_need_conversion(json: Value<'_>) -> bool {
    json.model().is_json() && json.contains(&b'$') && json.windows(2).any(|two| two == b"\"$")
}

fn without_extensions(entry: Entry, model: ValueModel) -> Entry {
    let Some(json) = entry.json.as_ref().ok().filter(|json| may_need_conversion(model.value(json))) else {
        return entry;
    };
    match extended::plain(json) {
        Ok(Cow::Borrowed(_)) => entry,
        Ok(Cow::Owned(plain)) => Entry::new(entry.line, plain),
        Err(message) => Entry::rejected(entry.line, message, entry.json.unwrap_or_default()),
    }
}

/// A stored document as an export writes it. If an import would convert part of the document, such as `{"$oid":…}`, then
/// every `$` after a quote is written as an escape. The JSON value is the same, and an import does not convert it.
pub fn exported(document: Value<'_>) -> Cow<'_, [u8]> {
    if !may_need_conversion(document) || extended::plain(&document).is_ok_and(|plain| *plain == *document) {
        return Cow::Borrowed(document.bytes());
    }
    Cow::Owned(String::from_utf8_lossy(document.bytes()).replace("\"$", "\"\\u0024").into_bytes())
}
