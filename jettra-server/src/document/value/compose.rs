//! Builds JSON objects and arrays from raw values.

use std::collections::HashMap;

use super::Value;
use crate::document::json::{MAX_DEPTH, Structure, push_string};
use crate::error::{Error, Result};
use crate::limits::DOCUMENT_TEXT;

/// Bytes in the longest string or array that an operator builds.
pub(crate) const MAX_VALUE_BYTES: usize = 16 << 20;
/// The values that one operator merges or sorts in memory.
const MAX_VALUES: usize = 250_000;
/// Begins the name of a placeholder. No checked document contains an unescaped control character.
pub(in crate::document) const PLACEHOLDER: char = '\u{2}';

/// Appends a compact JSON object to a buffer, one member at a time.
pub(crate) struct ObjectWriter<'o> {
    out: &'o mut Vec<u8>,
    start: usize,
}

impl<'o> ObjectWriter<'o> {
    pub fn new(out: &'o mut Vec<u8>) -> Self {
        out.push(b'{');
        ObjectWriter { start: out.len(), out }
    }

    /// Writes a key that is already escaped. The caller appends the value to the returned buffer.
    pub fn raw_key(&mut self, raw_key: &str) -> &mut Vec<u8> {
        self.comma();
        self.out.push(b'"');
        self.out.extend_from_slice(raw_key.as_bytes());
        self.out.extend_from_slice(b"\":");
        self.out
    }

    /// Escapes and writes a key. The caller appends the value to the returned buffer.
    pub fn key(&mut self, key: &str) -> &mut Vec<u8> {
        self.comma();
        push_string(self.out, key);
        self.out.push(b':');
        self.out
    }

    /// Writes a member that keeps the position of the field `key`. A later stage must replace it.
    pub fn placeholder(&mut self, key: &str) {
        self.comma();
        let after_quote = self.out.len() + 1;
        push_string(self.out, key);
        self.out.insert(after_quote, PLACEHOLDER as u8);
        self.out.extend_from_slice(b":0");
    }

    fn comma(&mut self) {
        if self.out.len() > self.start {
            self.out.push(b',');
        }
    }

    pub fn end(self) {
        self.out.push(b'}');
    }
}

/// Appends a compact JSON array to a buffer, one element at a time.
pub(crate) struct ArrayWriter<'o> {
    out: &'o mut Vec<u8>,
    start: usize,
}

impl<'o> ArrayWriter<'o> {
    pub fn new(out: &'o mut Vec<u8>) -> Self {
        out.push(b'[');
        ArrayWriter { start: out.len(), out }
    }

    /// Starts an element. The caller appends the value to the returned buffer.
    pub fn element(&mut self) -> &mut Vec<u8> {
        if self.out.len() > self.start {
            self.out.push(b',');
        }
        self.out
    }

    pub fn push(&mut self, value: &[u8]) {
        self.element().extend_from_slice(value);
    }

    /// Bytes written so far.
    pub fn bytes(&self) -> usize {
        self.out.len()
    }

    pub fn end(self) {
        self.out.push(b']');
    }
}

/// An object under construction. A repeated name keeps its first position and takes its last value.
#[derive(Default)]
pub(crate) struct MergedObject {
    positions: HashMap<Box<str>, usize>,
    members: Vec<(Box<str>, Box<[u8]>)>,
    /// The length of all names and values.
    length: usize,
}

impl MergedObject {
    /// Memory for one member in addition to its text.
    const MEMBER_BYTES: usize = 96;

    /// Adds or replaces a member.
    pub fn set(&mut self, name: &str, value: Value<'_>) -> Result<()> {
        crate::document::extended::check_name(name, value.model())?;
        self.length += value.len();
        match self.positions.get(name).and_then(|position| self.members.get_mut(*position)) {
            Some((_, old)) => self.length -= std::mem::replace(old, value.into()).len(),
            None => {
                self.length += name.len();
                self.positions.insert(name.into(), self.members.len());
                self.members.push((name.into(), value.into()));
            }
        }
        check_count(self.members.len())?;
        check_object_length(self.length)
    }

    /// Approximate memory use in bytes.
    pub fn memory(&self) -> usize {
        self.length + self.members.len() * Self::MEMBER_BYTES
    }

    pub fn to_json(&self) -> Vec<u8> {
        let mut out = Vec::with_capacity(self.length + 4 * self.members.len() + 2);
        let mut object = ObjectWriter::new(&mut out);
        self.members.iter().for_each(|(name, value)| object.key(name).extend_from_slice(value));
        object.end();
        out
    }
}

/// Checks the number of values that are hashed or sorted in memory, where each takes far more than its text.
pub(crate) fn check_count(values: usize) -> Result<()> {
    if values <= MAX_VALUES {
        return Ok(());
    }
    Err(Error::too_large(format!("more than {MAX_VALUES} values would have to be merged or sorted in memory")))
}

/// Checks that a value built from checked parts is no longer and no deeper than a stored document may be.
pub(crate) fn check(value: &[u8]) -> Result<()> {
    check_object_length(value.len())?;
    check_depth(value)
}

/// Fails with `bad_request` if a value nests deeper than [`MAX_DEPTH`].
pub(crate) fn check_depth(value: &[u8]) -> Result<()> {
    // The number of opening brackets is an upper bound on the depth. Counting them is much faster than parsing strings.
    let opened = |block: &[u8]| usize::from(block.iter().map(|byte| u8::from(matches!(byte, b'{' | b'['))).sum::<u8>());
    if value.len() <= 2 * MAX_DEPTH || value.chunks(128).map(opened).sum::<usize>() <= MAX_DEPTH {
        return Ok(());
    }
    if Structure::of(value).max_depth > MAX_DEPTH as u64 {
        return Err(Error::bad_request(format!("a value would be nested deeper than {MAX_DEPTH} levels")));
    }
    Ok(())
}

/// Fails with `too_large` if a string or array under construction exceeds [`MAX_VALUE_BYTES`].
pub(crate) fn check_length(bytes: usize) -> Result<()> {
    check_within(bytes, MAX_VALUE_BYTES)
}

/// Checks the length of an object that is growing. It may be as long as a stored document.
pub(crate) fn check_object_length(bytes: usize) -> Result<()> {
    check_within(bytes, DOCUMENT_TEXT)
}

fn check_within(bytes: usize, limit: usize) -> Result<()> {
    if bytes <= limit {
        return Ok(());
    }
    Err(Error::too_large(format!("a value would exceed {} MiB", limit >> 20)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_and_elements_have_commas_between_them() {
        let mut out = Vec::new();
        let mut object = ObjectWriter::new(&mut out);
        object.key("a\"").push(b'1');
        let mut array = ArrayWriter::new(object.raw_key("\\u0062"));
        array.push(b"2");
        array.push(b"3");
        array.end();
        object.end();
        assert_eq!(out, br#"{"a\"":1,"\u0062":[2,3]}"#);
    }

    #[test]
    fn what_is_too_deep_or_too_long_is_refused() {
        let nested = |depth: usize| format!("{}{}", "[".repeat(depth), "]".repeat(depth));
        assert!(check(nested(100).as_bytes()).is_ok());
        assert!(check(nested(101).as_bytes()).unwrap_err().message().contains("100 levels"));
        assert!(check(format!("[\"\\\"{}\",{}]", "[".repeat(300), nested(99)).as_bytes()).is_ok());
        assert!(check(format!("[{}]", vec!["[]"; 300].join(",")).as_bytes()).is_ok());
        assert!(check(&vec![b'1'; DOCUMENT_TEXT + 1]).unwrap_err().message().contains("48 MiB"));
    }
}
