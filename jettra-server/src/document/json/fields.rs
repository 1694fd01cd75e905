//! Iterates over the fields of an object, or the elements of an array, in checked, compact JSON.
//!
//! Unchecked input is safe too: the iteration then ends early or returns an error.

use std::borrow::Cow;
use std::ops::Range;

use jettra_client::json::{RAW_VALUE_KEY, private_keys};

use super::JsonError;
use super::blocks::{BLOCK_BYTES, KeySearch, find_key};
use super::skip::{skip_string, skip_value, string_end};
use super::text::{unescape, unquote};

/// An iterator over the raw fields of an object or the raw elements of an array.
pub(crate) struct Fields<'a> {
    json: &'a [u8],
    at: usize,
    end: u8,
}

/// The key of a field, without its quotes, and the value, both as written.
pub(crate) type RawField<'a> = (&'a [u8], &'a [u8]);

/// A field of an object, or an array element with an empty key.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Field<'a> {
    /// The key without its quotes, still escaped.
    raw_key: &'a str,
    has_escape: bool,
    /// The value as written.
    pub value: &'a [u8],
    /// Where the value starts.
    pub offset: usize,
}

impl<'a> Field<'a> {
    /// The unescaped key.
    #[inline]
    pub fn key(&self) -> Cow<'a, str> {
        if self.has_escape { unescape(self.raw_key) } else { Cow::Borrowed(self.raw_key) }
    }

    /// Whether the unescaped key equals `name`.
    pub fn is_called(&self, name: &str) -> bool {
        self.raw_key == name || (self.has_escape && self.key() == name)
    }

    /// The key without its quotes, still escaped.
    pub fn raw_key(&self) -> &'a str {
        self.raw_key
    }
}

impl<'a> Fields<'a> {
    /// Iterates over the fields of `json`. Fails if it is not an object.
    #[inline]
    pub fn of_object(json: &'a [u8]) -> Result<Self, JsonError> {
        Self::of(json, b'{', b'}', "expected an object")
    }

    /// Iterates over the elements of `json`. Fails if it is not an array.
    #[inline]
    pub fn of_array(json: &'a [u8]) -> Result<Self, JsonError> {
        Self::of(json, b'[', b']', "expected an array")
    }

    #[inline]
    fn of(json: &'a [u8], start: u8, end: u8, wanted: &str) -> Result<Self, JsonError> {
        if json.first() == Some(&start) && json.last() == Some(&end) {
            Ok(Fields { json, at: 1, end })
        } else {
            Err(JsonError::new(wanted, 0))
        }
    }

    /// Advances past the next field called `name`, and returns its value.
    pub fn find(&mut self, name: &str) -> Option<&'a [u8]> {
        while self.at + 1 < self.json.len() {
            let (raw_key, has_escape, value) = self.raw_field().ok()?;
            if is_same_key(raw_key, name.as_bytes()) || (has_escape && unescaped(raw_key) == name) {
                return self.json.get(value);
            }
        }
        None
    }

    /// The start of the next field whose unescaped key is wanted, and the position of its value.
    #[inline]
    pub fn find_by(&mut self, mut is_wanted: impl FnMut(&[u8]) -> bool) -> Option<(usize, Range<usize>)> {
        while self.at + 1 < self.json.len() {
            let start = self.at;
            let (raw_key, has_escape, value) = self.raw_field().ok()?;
            if if has_escape { is_wanted(unescaped(raw_key).as_bytes()) } else { is_wanted(raw_key) } {
                return Some((start, value));
            }
        }
        None
    }

    /// The next field, without decoding its key.
    #[inline]
    pub fn next_raw(&mut self) -> Result<Option<RawField<'a>>, JsonError> {
        if self.at + 1 >= self.json.len() {
            return Ok(None);
        }
        let (raw_key, _, value) = self.raw_field().map_err(|at| JsonError::new("broken JSON", at))?;
        Ok(Some((raw_key, &self.json[value])))
    }

    /// The next value, without its key.
    pub fn next_value(&mut self) -> Option<&'a [u8]> {
        if self.at + 1 >= self.json.len() {
            return None;
        }
        self.json.get(self.raw_field().ok()?.2)
    }

    /// If the next field is `name`, returns its value without scanning it. The caller must know that it is the last field.
    #[inline]
    pub fn rest_if(&mut self, name: &str) -> Option<&'a [u8]> {
        let rest = self.json.get(self.at..self.json.len() - 1)?;
        let value = rest.strip_prefix(b"\"")?.strip_prefix(name.as_bytes())?.strip_prefix(b"\":")?;
        self.at = self.json.len();
        Some(value)
    }

    #[inline]
    fn field(&mut self) -> Result<Field<'a>, usize> {
        let start = self.at;
        let (raw_key, has_escape, value) = self.raw_field()?;
        let raw_key = std::str::from_utf8(raw_key).map_err(|_| start)?;
        Ok(Field { raw_key, has_escape, offset: value.start, value: &self.json[value] })
    }

    /// The bytes of the key, whether it has an escape, and the position of the value. An error is an offset.
    #[inline(always)]
    fn raw_field(&mut self) -> Result<(&'a [u8], bool, Range<usize>), usize> {
        let (mut raw_key, mut has_escape, mut offset): (&[u8], _, _) = (b"", false, self.at);
        if self.end == b'}' {
            (offset, has_escape) = string_end(self.json, self.at).ok_or(self.at)?;
            raw_key = &self.json[self.at + 1..offset - 1];
            if self.json.get(offset) != Some(&b':') {
                return Err(offset);
            }
            offset += 1;
        }
        let end = skip_value(self.json, offset).ok_or(offset)?;
        self.at = match self.json.get(end) {
            Some(b',') => end + 1,
            Some(last) if *last == self.end && end + 1 == self.json.len() => end,
            _ => return Err(end),
        };
        Ok((raw_key, has_escape, offset..end))
    }
}

/// The value of the member of an object that is called `name`.
#[inline]
pub(crate) fn member<'a>(object: &'a [u8], name: &str) -> Option<&'a [u8]> {
    let search = if object.len() < BLOCK_BYTES { KeySearch::Undecided } else { find_key(object, name.as_bytes()) };
    match search {
        KeySearch::Found(start) => object.get(start..skip_value(object, start)?),
        KeySearch::Absent => None,
        KeySearch::Undecided => Fields::of_object(object).ok()?.find(name),
    }
}

/// The text of a member with its key, if the object has it and it is found without decoding an escape.
pub(crate) fn plain_field<'a>(object: &'a [u8], name: &str) -> Option<&'a [u8]> {
    let KeySearch::Found(start) = find_key(object, name.as_bytes()) else { return None };
    object.get(start - name.len() - "\"\":".len()..skip_value(object, start)?)
}

/// Most keys differ in their first byte, which saves a call of `memcmp`.
#[inline(always)]
pub(crate) fn is_same_key(key: &[u8], name: &[u8]) -> bool {
    key.len() == name.len() && key.first() == name.first() && key == name
}

#[cold]
fn unescaped(raw_key: &[u8]) -> String {
    unescape(&String::from_utf8_lossy(raw_key)).into_owned()
}

impl<'a> Iterator for Fields<'a> {
    type Item = Result<Field<'a>, JsonError>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.at + 1 >= self.json.len() {
            return None;
        }
        let field = self.field();
        if field.is_err() {
            self.at = self.json.len();
        }
        Some(field.map_err(|at| JsonError::new("broken JSON", at)))
    }
}

/// Rejects JSON that a `serde_json::Value` would misread. `apply` stores this error, so its text and its cases are fixed;
/// new input is checked by [`private_keys`](crate::document::value::private_keys).
pub(crate) fn check_for_tree(json: &[u8]) -> Result<(), JsonError> {
    let Some(key) = private_keys(json).find(|key| key.name == RAW_VALUE_KEY) else { return Ok(()) };
    Err(JsonError::new(format!("give another name to the reserved key \"{RAW_VALUE_KEY}\""), key.span.start))
}

/// Parses a number that consists only of digits. Returns `None` for any other value, and on overflow.
pub(crate) fn parse_u64(value: &[u8]) -> Option<u64> {
    if value.is_empty() {
        return None;
    }
    value
        .iter()
        .try_fold(0_u64, |number, byte| number.checked_mul(10)?.checked_add(char::from(*byte).to_digit(10)?.into()))
}

/// The field names of checked, compact JSON, at any depth.
pub(crate) fn names(json: &[u8]) -> impl Iterator<Item = Cow<'_, str>> {
    let mut at = 0;
    std::iter::from_fn(move || {
        loop {
            let start = at + json[at..].iter().position(|byte| *byte == b'"')?;
            at = skip_string(json, start)?;
            if json.get(at) == Some(&b':') {
                return unquote(&json[start..at]);
            }
        }
    })
}
