//! Finds the arrays of records in an object that wraps them, such as a GeoJSON `FeatureCollection`.
//!
//! The scanner takes one byte at a time and retains only the enclosing keys, so the object may have any size.

use crate::document::names::quote_truncated;

const MAX_DEPTH: usize = 200;
/// A longer key cannot be selected.
const MAX_KEY_BYTES: usize = 512;
/// The other arrays that an error message lists.
const MAX_LISTED_ARRAYS: usize = 5;

/// Follows the structure of a sequence of JSON objects. It does not validate their scalars.
#[derive(Default)]
struct Scanner {
    open: Vec<Container>,
    state: State,
    is_escaped: bool,
}

enum Container {
    /// With the JSON text of the current key.
    Object(Vec<u8>),
    Array,
}

#[derive(Default, Clone, Copy, PartialEq, Eq)]
enum State {
    #[default]
    BeforeValue,
    BeforeKey,
    InKey,
    AfterKey,
    InString,
    InLiteral,
    AfterValue,
}

impl Scanner {
    fn is_in_string(&self) -> bool {
        matches!(self.state, State::InKey | State::InString)
    }

    /// Advances by one byte. Returns the path of the array that it opens, unless that is inside another array.
    fn feed(&mut self, byte: u8) -> Result<Option<String>, String> {
        if self.is_in_string() {
            self.feed_string(byte);
            return Ok(None);
        }

        let is_literal = byte.is_ascii_alphanumeric() || b"+-.".contains(&byte);
        if self.state == State::InLiteral && !is_literal {
            self.state = State::AfterValue;
        }
        if self.open.len() > MAX_DEPTH {
            return Err(format!("the object is nested more than {MAX_DEPTH} levels deep"));
        }

        let mut array = None;
        self.state = match (self.state, byte, self.open.last_mut()) {
            (state, b' ' | b'\t' | b'\r' | b'\n', _) | (state @ State::InLiteral, ..) => state,
            (State::BeforeValue, b'{', _) | (_, b'{', None) => {
                self.open.push(Container::Object(Vec::new()));
                State::BeforeKey
            }
            (State::BeforeValue, _, None) => {
                return Err("the file does not begin with an object: remove the parameter records".to_owned());
            }
            (State::BeforeValue, b'[', _) => {
                array = self.path();
                self.open.push(Container::Array);
                State::BeforeValue
            }
            (State::BeforeValue, b'"', _) => State::InString,
            (State::BeforeValue, ..) if is_literal => State::InLiteral,
            (State::BeforeKey, b'"', Some(Container::Object(key))) => {
                key.clear();
                key.push(byte);
                State::InKey
            }
            (State::AfterKey, b':', _) | (State::AfterValue, b',', Some(Container::Array)) => State::BeforeValue,
            (State::AfterValue, b',', Some(Container::Object(_))) => State::BeforeKey,
            (State::AfterValue | State::BeforeKey, b'}', Some(Container::Object(_)))
            | (State::AfterValue | State::BeforeValue, b']', Some(Container::Array)) => {
                self.open.pop();
                State::AfterValue
            }
            _ => {
                let found = quote_truncated(&String::from_utf8_lossy(&[byte]));
                return Err(format!("the text around the records is not JSON: unexpected {found}"));
            }
        };
        Ok(array)
    }

    fn feed_string(&mut self, byte: u8) {
        if let (State::InKey, Some(Container::Object(key))) = (self.state, self.open.last_mut())
            && key.len() < MAX_KEY_BYTES
        {
            key.push(byte);
        }

        if byte == b'"' && !self.is_escaped {
            self.state = if self.state == State::InKey { State::AfterKey } else { State::AfterValue };
        }
        self.is_escaped = byte == b'\\' && !self.is_escaped;
    }

    /// The enclosing keys, joined by dots; `None` inside an array.
    fn path(&self) -> Option<String> {
        let mut keys = Vec::new();
        for container in self.open.iter().rev() {
            let Container::Object(key) = container else { return None };
            keys.push(serde_json::from_slice::<String>(key).ok()?);
        }

        keys.reverse();
        Some(keys.join("."))
    }
}

/// Finds the array at one path in each object of a file.
pub(super) struct Selection {
    path: String,
    scanner: Scanner,
    /// Whether the current object has had the array.
    is_found: bool,
    other_arrays: Vec<String>,
}

impl Selection {
    pub fn new(path: &str) -> Self {
        Selection { path: path.to_owned(), scanner: Scanner::default(), is_found: false, other_arrays: Vec::new() }
    }

    pub fn is_in_string(&self) -> bool {
        self.scanner.is_in_string()
    }

    pub fn is_in_object(&self) -> bool {
        !self.scanner.open.is_empty()
    }

    /// Returns whether `byte` opens the array. The caller then reads the array, and continues after its end.
    pub fn feed(&mut self, byte: u8) -> Result<bool, String> {
        match self.scanner.feed(byte)? {
            Some(path) if path == self.path => {
                self.scanner.feed(b']')?;
                self.is_found = true;
                return Ok(true);
            }
            Some(path) if self.other_arrays.len() < MAX_LISTED_ARRAYS => self.other_arrays.push(path),
            _ => {}
        }

        if byte == b'}' && !self.is_in_object() {
            if !std::mem::take(&mut self.is_found) {
                return Err(self.missing());
            }
            self.other_arrays.clear();
        }
        Ok(false)
    }

    fn missing(&self) -> String {
        let others: Vec<_> = self.other_arrays.iter().map(|path| quote_truncated(path)).collect();
        let remedy = if others.is_empty() {
            "remove the parameter records".to_owned()
        } else {
            format!("set records to one of {}", others.join(", "))
        };
        format!("the object has no array {}: {remedy}", quote_truncated(&self.path))
    }
}

/// Whether the first object of `text`, which may be incomplete, has an array at `path`.
pub(super) fn has_array(text: &[u8], path: &str) -> bool {
    let mut selection = Selection::new(path);
    // A comment may precede the object.
    let object = text.iter().skip_while(|byte| !matches!(**byte, b'{' | b'['));
    object.map_while(|byte| selection.feed(*byte).ok()).any(|is_found| is_found)
}

/// The path of the largest array of objects in `object`, which may be incomplete. An object with an `_id` is a document
/// in its own right.
pub(super) fn likely_records(object: &[u8]) -> Option<String> {
    let mut scanner = Scanner::default();
    let mut largest = None;
    let mut largest_bytes = 0;

    let mut bytes = object.iter();
    while let Some(byte) = bytes.next() {
        let array = scanner.feed(*byte).ok()?;
        if matches!(&scanner.open[..], [Container::Object(key)] if key == b"\"_id\"") {
            return None;
        }

        let rest = bytes.as_slice();
        if array.is_none() || !rest.trim_ascii_start().starts_with(b"{") {
            continue;
        }

        let depth = scanner.open.len();
        while scanner.open.len() >= depth
            && let Some(byte) = bytes.next()
        {
            scanner.feed(*byte).ok()?;
        }
        if rest.len() - bytes.len() > largest_bytes {
            largest_bytes = rest.len() - bytes.len();
            largest = array;
        }
    }
    largest
}
