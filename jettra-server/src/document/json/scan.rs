//! Validates and compacts JSON text in a single pass, without recursion.

use std::borrow::Cow;
use std::collections::HashSet;

use jettra_client::json::is_private_key;

use super::JsonError;
use super::skip::plain_text_end;
use super::text::unescape;
use crate::document::ValueModel;
use crate::document::extended::normalize;
use crate::document::names::quote_for_model;
use crate::document::parsing::semantics::Semantics;
use crate::document::unicode;
use crate::replay;

/// The maximum nesting depth of objects and arrays.
pub(crate) const MAX_DEPTH: usize = 100;

/// Beyond this many keys in an object, duplicates are detected with a hash set instead of a linear search.
const MAX_UNHASHED_KEYS: usize = 16;

/// Validates `input` as a single JSON value and removes the whitespace between its tokens. Compact input is borrowed.
/// Numbers, strings and the order of fields are preserved as written.
///
/// In addition to syntax errors, this rejects invalid UTF-8, duplicate keys in an object (compared after unescaping),
/// escapes of lone surrogates, and nesting deeper than [`MAX_DEPTH`].
///
/// In a `bson` database, numbers and wrapped values are also rewritten in their stored form.
pub(crate) fn compact(input: &[u8], model: ValueModel) -> Result<Cow<'_, [u8]>, JsonError> {
    normalized(input, model, false).map(|scanned| scanned.json)
}

/// Like [`compact`] for values that are stored or returned, in which a decimal NaN keeps its sign and signaling bit.
pub(crate) fn compact_data(input: &[u8], model: ValueModel, semantics: Semantics) -> Result<Cow<'_, [u8]>, JsonError> {
    scan_data(input, model, semantics).map(|scanned| scanned.json)
}

/// Checked, compact JSON.
pub(crate) struct Scanned<'a> {
    pub json: Cow<'a, [u8]>,
    /// Whether it has one of serde_json's private keys.
    pub has_private_key: bool,
}

/// Like [`compact_data`], and also returns what the scan has noticed.
pub(crate) fn scan_data(input: &[u8], model: ValueModel, semantics: Semantics) -> Result<Scanned<'_>, JsonError> {
    normalized(input, model, semantics.has(replay::SIGNED_NAN))
}

fn normalized(input: &[u8], model: ValueModel, keeps_nans: bool) -> Result<Scanned<'_>, JsonError> {
    let scanned = scan(input, model)?;
    if model.is_bson()
        && let Cow::Owned(stored) = normalize(&scanned.json, keeps_nans)?
    {
        // A wrapper may have gained a level.
        let Scanned { json, has_private_key } = scan(&stored, model)?;
        return Ok(Scanned { json: Cow::Owned(json.into_owned()), has_private_key });
    }
    Ok(scanned)
}

/// Like [`compact`], whatever the value model.
pub(crate) fn compact_plain(input: &[u8]) -> Result<Cow<'_, [u8]>, JsonError> {
    scan(input, ValueModel::Json).map(|scanned| scanned.json)
}

fn scan(input: &[u8], model: ValueModel) -> Result<Scanned<'_>, JsonError> {
    let text =
        std::str::from_utf8(input).map_err(|error| JsonError::new("the text is not UTF-8", error.valid_up_to()))?;
    let (keys, open) = (Vec::with_capacity((input.len() / 8).min(2 * MAX_UNHASHED_KEYS)), Vec::new());
    Scanner { text, bytes: input, at: 0, copied: 0, out: Vec::new(), keys, open, model, has_private_key: false }.run()
}

struct Scanner<'a> {
    text: &'a str,
    bytes: &'a [u8],
    at: usize,
    /// The input before this offset is in `out`, without its whitespace. Copying starts at the first whitespace.
    copied: usize,
    out: Vec<u8>,
    /// A stack with the keys of the open objects that do not use a hash set.
    keys: Vec<Cow<'a, str>>,
    open: Vec<Frame<'a>>,
    /// Affects only how a message shows a key.
    model: ValueModel,
    has_private_key: bool,
}

enum Frame<'a> {
    Array,
    /// The keys so far are in `hashed` if that is set, and otherwise in `keys[from..]`.
    Object {
        from: usize,
        hashed: Option<HashSet<Cow<'a, str>>>,
    },
}

impl<'a> Scanner<'a> {
    fn run(mut self) -> Result<Scanned<'a>, JsonError> {
        self.skip_white_space();
        'value: loop {
            // A value starts here.
            match self.peek() {
                Some(b'{') => {
                    self.enter(Frame::Object { from: self.keys.len(), hashed: None })?;
                    if self.peek() == Some(b'}') {
                        self.leave();
                    } else {
                        self.key()?;
                        continue 'value;
                    }
                }
                Some(b'[') => {
                    self.enter(Frame::Array)?;
                    if self.peek() == Some(b']') {
                        self.leave();
                    } else {
                        continue 'value;
                    }
                }
                Some(b'"') => {
                    self.string()?;
                }
                Some(b'-' | b'0'..=b'9') => self.number()?,
                Some(b't') => self.literal("true")?,
                Some(b'f') => self.literal("false")?,
                Some(b'n') => self.literal("null")?,
                _ => return Err(self.unexpected("a value")),
            }
            // A value has ended. Close containers until a comma announces the next value.
            loop {
                self.skip_white_space();
                let in_object = match self.open.last() {
                    None => return self.finish(),
                    Some(Frame::Array) => false,
                    Some(Frame::Object { .. }) => true,
                };
                match (self.peek(), in_object) {
                    (Some(b','), true) => {
                        self.advance_past_token();
                        self.key()?;
                        continue 'value;
                    }
                    (Some(b','), false) => {
                        self.advance_past_token();
                        continue 'value;
                    }
                    (Some(b'}'), true) | (Some(b']'), false) => self.leave(),
                    (_, true) => return Err(self.unexpected("a comma or the end of the object")),
                    (_, false) => return Err(self.unexpected("a comma or the end of the array")),
                }
            }
        }
    }

    fn finish(mut self) -> Result<Scanned<'a>, JsonError> {
        if self.at < self.bytes.len() {
            return Err(JsonError::new("unexpected text after the value", self.at));
        }
        let json = if self.out.is_empty() && self.copied == 0 {
            Cow::Borrowed(self.bytes)
        } else {
            self.out.extend_from_slice(&self.bytes[self.copied..]);
            Cow::Owned(self.out)
        };
        Ok(Scanned { json, has_private_key: self.has_private_key })
    }

    fn peek(&self) -> Option<u8> {
        self.bytes.get(self.at).copied()
    }

    fn unexpected(&self, wanted: &str) -> JsonError {
        let found = match self.text.get(self.at..).and_then(|rest| rest.chars().next()) {
            Some(found) => format!("expected {wanted}, found {}", unicode::quote_char(found)),
            None => format!("expected {wanted}, found the end of the input"),
        };
        JsonError::new(found, self.at)
    }

    #[inline(always)]
    fn skip_white_space(&mut self) {
        if self.peek().is_some_and(|byte| byte <= b' ') {
            self.remove_white_space();
        }
    }

    fn remove_white_space(&mut self) {
        let start = self.at;
        while let Some(b' ' | b'\t' | b'\n' | b'\r') = self.peek() {
            self.at += 1;
        }
        if self.at > start {
            self.out.extend_from_slice(&self.bytes[self.copied..start]);
            self.copied = self.at;
        }
    }

    /// Skips a one-byte token and the whitespace after it.
    fn advance_past_token(&mut self) {
        self.at += 1;
        self.skip_white_space();
    }

    fn enter(&mut self, frame: Frame<'a>) -> Result<(), JsonError> {
        if self.open.len() == MAX_DEPTH {
            return Err(JsonError::new(format!("nested deeper than {MAX_DEPTH} levels"), self.at));
        }
        self.open.push(frame);
        self.advance_past_token();
        Ok(())
    }

    fn leave(&mut self) {
        if let Some(Frame::Object { from, hashed: None }) = self.open.pop() {
            self.keys.truncate(from);
        }
        self.at += 1;
    }

    /// Scans a key and its colon, and rejects a duplicate.
    fn key(&mut self) -> Result<(), JsonError> {
        if self.peek() != Some(b'"') {
            return Err(self.unexpected("a key in quotes"));
        }
        let start = self.at;
        let key = self.string()?;
        self.has_private_key |= is_private_key(&key);
        let Some(Frame::Object { from, hashed }) = self.open.last_mut() else {
            return Err(JsonError::new("a key outside an object", start));
        };
        let known = match hashed {
            Some(hashed) => !hashed.insert(key.clone()),
            None => {
                let known = self.keys[*from..].contains(&key);
                if self.keys.len() - *from >= MAX_UNHASHED_KEYS {
                    *hashed = Some(self.keys.drain(*from..).chain([key.clone()]).collect());
                } else {
                    self.keys.push(key.clone());
                }
                known
            }
        };
        if known {
            return Err(JsonError::new(
                format!("the key {} appears twice in one object", quote_for_model(&key, self.model)),
                start,
            ));
        }
        self.skip_white_space();
        if self.peek() != Some(b':') {
            return Err(self.unexpected("a colon"));
        }
        self.advance_past_token();
        Ok(())
    }

    /// Scans a string and returns its unescaped text.
    #[inline(always)]
    fn string(&mut self) -> Result<Cow<'a, str>, JsonError> {
        let start = self.at + 1;
        self.at = start;
        let mut escaped = false;
        loop {
            self.at = plain_text_end(self.bytes, self.at);
            match self.peek() {
                Some(b'"') => break,
                Some(b'\\') => {
                    escaped = true;
                    self.escape()?;
                }
                Some(_) => return Err(JsonError::new("a control character in a string", self.at)),
                None => return Err(JsonError::new("an unterminated string", start - 1)),
            }
        }
        // Both ends are next to a quote, which is ASCII, so they are character boundaries.
        let raw = &self.text[start..self.at];
        self.at += 1;
        Ok(if escaped { unescape(raw) } else { Cow::Borrowed(raw) })
    }

    fn escape(&mut self) -> Result<(), JsonError> {
        let start = self.at;
        self.at += 2;
        match self.bytes.get(start + 1) {
            Some(b'"' | b'\\' | b'/' | b'b' | b'f' | b'n' | b'r' | b't') => Ok(()),
            Some(b'u') => match self.hex4(start)? {
                0xDC00..0xE000 => Err(lone_surrogate(start)),
                0xD800..0xDC00 => {
                    if self.bytes.get(self.at..self.at + 2) != Some(b"\\u") {
                        return Err(lone_surrogate(start));
                    }
                    self.at += 2;
                    match self.hex4(start)? {
                        0xDC00..0xE000 => Ok(()),
                        _ => Err(lone_surrogate(start)),
                    }
                }
                _ => Ok(()),
            },
            _ => Err(JsonError::new("an unknown escape in a string", start)),
        }
    }

    fn hex4(&mut self, start: usize) -> Result<u32, JsonError> {
        let digits = self.bytes.get(self.at..self.at + 4).unwrap_or_default();
        let mut value = 0;
        for digit in digits {
            let Some(digit) = char::from(*digit).to_digit(16) else { break };
            value = value * 16 + digit;
            self.at += 1;
        }
        if digits.len() < 4 || !digits.iter().all(u8::is_ascii_hexdigit) {
            return Err(JsonError::new("a \\u escape without four hex digits", start));
        }
        Ok(value)
    }

    fn number(&mut self) -> Result<(), JsonError> {
        if self.peek() == Some(b'-') {
            self.at += 1;
        }
        match self.peek() {
            Some(b'0') => self.at += 1,
            _ => self.digits()?,
        }
        if self.peek() == Some(b'.') {
            self.at += 1;
            self.digits()?;
        }
        if let Some(b'e' | b'E') = self.peek() {
            self.at += 1;
            if let Some(b'+' | b'-') = self.peek() {
                self.at += 1;
            }
            self.digits()?;
        }
        Ok(())
    }

    fn digits(&mut self) -> Result<(), JsonError> {
        let start = self.at;
        while let Some(b'0'..=b'9') = self.peek() {
            self.at += 1;
        }
        if self.at == start { Err(self.unexpected("a digit")) } else { Ok(()) }
    }

    fn literal(&mut self, word: &str) -> Result<(), JsonError> {
        if self.bytes[self.at..].starts_with(word.as_bytes()) {
            self.at += word.len();
            Ok(())
        } else {
            Err(self.unexpected("a value"))
        }
    }
}

fn lone_surrogate(offset: usize) -> JsonError {
    JsonError::new("an unpaired surrogate escape", offset)
}
