//! Walks over the fields of an object, or the elements of an array, that was checked and made compact before.
//!
//! Text that was not is no danger: the walk ends early or with an error.

use std::borrow::Cow;
use std::ops::Range;

use super::JsonError;
use super::text::{unescape, unquote};

/// The fields of an object or the elements of an array, in order, as they are written.
pub(crate) struct Fields<'a> {
    json: &'a [u8],
    at: usize,
    end: u8,
}

/// One field; the key of an array's element is empty.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Field<'a> {
    /// What stands between the key's quotes.
    raw_key: &'a str,
    /// The value as written.
    pub value: &'a [u8],
    /// Where the value starts.
    pub offset: usize,
}

impl<'a> Field<'a> {
    /// What the key reads as.
    pub fn key(&self) -> Cow<'a, str> {
        unescape(self.raw_key)
    }

    /// Whether the key reads as `name`.
    pub fn is_called(&self, name: &str) -> bool {
        self.raw_key == name || (self.raw_key.contains('\\') && self.key() == name)
    }

    /// The key as it is written, without quotes.
    pub fn raw_key(&self) -> &'a str {
        self.raw_key
    }
}

impl<'a> Fields<'a> {
    /// The fields of `json`; an error where it is no object.
    pub fn of_object(json: &'a [u8]) -> Result<Self, JsonError> {
        Self::of(json, b'{', b'}', "expected an object")
    }

    /// The elements of `json`; an error where it is no array.
    pub fn of_array(json: &'a [u8]) -> Result<Self, JsonError> {
        Self::of(json, b'[', b']', "expected an array")
    }

    fn of(json: &'a [u8], start: u8, end: u8, wanted: &str) -> Result<Self, JsonError> {
        if json.first() == Some(&start) && json.last() == Some(&end) {
            Ok(Fields { json, at: 1, end })
        } else {
            Err(JsonError::new(wanted, 0))
        }
    }

    /// The value of the field that is called `name`; the walk goes on behind it.
    pub fn find(&mut self, name: &str) -> Option<&'a [u8]> {
        while self.at + 1 < self.json.len() {
            let (raw_key, value) = self.raw_field().ok()?;
            // What has escapes is longer than what it reads as.
            let may_read_so = || raw_key.len() > name.len() && raw_key.contains(&b'\\');
            if raw_key == name.as_bytes()
                || (may_read_so() && std::str::from_utf8(raw_key).is_ok_and(|key| unescape(key) == name))
            {
                return self.json.get(value);
            }
        }
        None
    }

    /// The value of the next field, without a walk through it, where that is written as `name`: the caller knows that it stands last.
    pub fn rest_if(&mut self, name: &str) -> Option<&'a [u8]> {
        let rest = self.json.get(self.at..self.json.len() - 1)?;
        let value = rest.strip_prefix(b"\"")?.strip_prefix(name.as_bytes())?.strip_prefix(b"\":")?;
        self.at = self.json.len();
        Some(value)
    }

    fn field(&mut self) -> Result<Field<'a>, JsonError> {
        let start = self.at;
        let (raw_key, value) = self.raw_field()?;
        let raw_key = std::str::from_utf8(raw_key).map_err(|_| JsonError::new("broken JSON", start))?;
        Ok(Field { raw_key, offset: value.start, value: &self.json[value] })
    }

    /// The bytes of the key, and where the value stands.
    fn raw_field(&mut self) -> Result<(&'a [u8], Range<usize>), JsonError> {
        let broken = |at| JsonError::new("broken JSON", at);
        let mut raw_key: &[u8] = b"";
        if self.end == b'}' {
            let end = skip_string(self.json, self.at).ok_or_else(|| broken(self.at))?;
            raw_key = &self.json[self.at + 1..end - 1];
            if self.json.get(end) != Some(&b':') {
                return Err(broken(end));
            }
            self.at = end + 1;
        }
        let offset = self.at;
        let end = skip_value(self.json, offset).ok_or_else(|| broken(offset))?;
        self.at = match self.json.get(end) {
            Some(b',') => end + 1,
            Some(last) if *last == self.end && end + 1 == self.json.len() => end,
            _ => return Err(broken(end)),
        };
        Ok((raw_key, offset..end))
    }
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
        Some(field)
    }
}

/// Refuses text that must not be read into a `serde_json::Value`. Under one key serde_json takes a string for further JSON, and begins to
/// count its depth anew: it would see another value than there is, or run out of stack.
pub(crate) fn check_for_tree(json: &[u8]) -> Result<(), JsonError> {
    const KEY: &str = "$serde_json::private::RawValue";
    let mut at = 0;
    while let Some(start) = json[at..].iter().position(|byte| *byte == b'"').map(|quote| at + quote) {
        let Some(end) = skip_string(json, start) else { break };
        let is_key = end - start > KEY.len() && json[end..].trim_ascii_start().starts_with(b":");
        if is_key && unquote(&json[start..end]).is_some_and(|key| key == KEY) {
            return Err(JsonError::new(format!("give another name to the reserved key {KEY:?}"), start));
        }
        at = end;
    }
    Ok(())
}

/// A value that is a whole number without sign, fraction or exponent.
pub(crate) fn parse_u64(value: &[u8]) -> Option<u64> {
    if value.is_empty() || !value.iter().all(u8::is_ascii_digit) {
        return None;
    }
    std::str::from_utf8(value).ok()?.parse().ok()
}

/// Where the string that starts at `at` ends.
pub(crate) fn skip_string(json: &[u8], at: usize) -> Option<usize> {
    if json.get(at) != Some(&b'"') {
        return None;
    }
    let mut at = at + 1;
    loop {
        if let Some(eight) = json.get(at..).and_then(|rest| rest.first_chunk()) {
            match first_of(*eight, b'"', b'\\') {
                None => {
                    at += 8;
                    continue;
                }
                Some(place) => at += place,
            }
        }
        match json.get(at)? {
            b'"' => return Some(at + 1),
            b'\\' => at += 2,
            _ => at += 1,
        }
    }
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

/// Where the first of eight bytes is that equals `a` or `b`, without a look at each (Mycroft's test for a zero byte).
fn first_of(eight: [u8; 8], a: u8, b: u8) -> Option<usize> {
    const ONES: u64 = u64::from_le_bytes([1; 8]);
    const HIGHS: u64 = ONES << 7;
    let zeros = |word: u64| word.wrapping_sub(ONES) & !word & HIGHS;
    let word = u64::from_le_bytes(eight);
    let found = zeros(word ^ (ONES * u64::from(a))) | zeros(word ^ (ONES * u64::from(b)));
    (found != 0).then(|| (found.trailing_zeros() / 8) as usize)
}

/// Where the value that starts at `at` ends.
pub(crate) fn skip_value(json: &[u8], mut at: usize) -> Option<usize> {
    match json.get(at)? {
        b'"' => return skip_string(json, at),
        b'{' | b'[' => {}
        _ => {
            let rest = json.get(at..)?;
            let is_inside = |byte: &u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'-' | b'.');
            let length = rest.iter().position(|byte| !is_inside(byte)).unwrap_or(rest.len());
            return (length > 0).then_some(at + length);
        }
    }
    let mut depth = 0usize;
    loop {
        match json.get(at)? {
            b'"' => {
                at = skip_string(json, at)?;
                continue;
            }
            b'{' | b'[' => depth += 1,
            b'}' | b']' => depth -= 1,
            _ => {}
        }
        at += 1;
        if depth == 0 {
            return Some(at);
        }
    }
}
