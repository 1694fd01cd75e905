//! The size of a document as text and as BSON, and the limits on both.
//!
//! Neither size bounds the other closely: an array of zeros is six times as long in BSON, and binary data is a third longer
//! as text. `apply` decides by these functions, so changing a result needs a new feature level.

use super::zero_names;
use crate::document::budget::steps::Shape;
use crate::document::extended::{StoredBinary, Typed, is_wrapped};
use crate::document::json::{skip_string, skip_value, unquote};
use crate::document::{ValueModel, too_large};
use crate::error::{Error, ImpliedCause, Result};
use crate::{limits, replay};

/// No JSON grows by more than this factor as BSON.
const MAX_BSON_GROWTH: usize = 8;
/// No value grows by more bytes: its type, its index in an array, and a decimal.
const MAX_VALUE_GROWTH: usize = 32;
/// The length and the final zero byte of a document or a string.
const FRAME_BYTES: usize = 5;
/// The type of an element and the zero byte after its name.
const ELEMENT_BYTES: usize = 2;
/// Steps to measure one byte of text.
pub const BYTE_STEPS: u64 = 8;

/// What a value would be as BSON.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct BsonSize {
    pub bytes: usize,
    /// False if a field name contains a zero byte, or no BSON type holds a number.
    pub is_representable: bool,
}

impl BsonSize {
    /// Measures checked, compact JSON in one pass.
    pub fn of(json: &[u8], model: ValueModel) -> BsonSize {
        let mut size = BsonSize { bytes: 0, is_representable: true };
        size.add(json, model);
        size
    }

    /// Whether the value can be encoded in at most `limit` bytes.
    pub fn fits(self, limit: usize) -> bool {
        self.is_representable && self.bytes <= limit
    }

    fn add(&mut self, json: &[u8], model: ValueModel) {
        // For each open container: the next index of an array, or `None` for an object.
        let (mut open, mut at) = (Vec::<Option<usize>>::new(), 0);
        while let Some(byte) = json.get(at) {
            let start = at;
            at += 1;
            match byte {
                b',' | b':' => continue,
                b'}' | b']' => {
                    open.pop();
                    continue;
                }
                _ => {}
            }
            if let Some(Some(index)) = open.last_mut() {
                self.bytes += ELEMENT_BYTES + index.checked_ilog10().unwrap_or(0) as usize + 1;
                *index += 1;
            }
            match byte {
                b'{' | b'[' if model.is_json() || !is_wrapped(&json[start..]) => {
                    self.bytes += FRAME_BYTES;
                    open.push((*byte == b'[').then_some(0));
                }
                b'{' if let Some((binary, length)) = StoredBinary::read(&json[start..])
                    && binary.subtype != Typed::OLD_BINARY =>
                {
                    self.bytes += FRAME_BYTES + binary.bytes();
                    at = start + length;
                }
                b'"' => {
                    at = skip_string(json, start).unwrap_or(json.len());
                    let (text, is_name) = (unquote(&json[start..at]).unwrap_or_default(), json.get(at) == Some(&b':'));
                    self.bytes += text.len() + if is_name { ELEMENT_BYTES } else { FRAME_BYTES };
                    self.is_representable &= !(is_name && text.contains('\0'));
                }
                _ => {
                    at = skip_value(json, start).unwrap_or(json.len());
                    self.add_scalar(&json[start..at], model);
                }
            }
        }
    }

    /// Recursion through the scope of code is limited by the depth of checked JSON.
    fn add_scalar(&mut self, json: &[u8], model: ValueModel) {
        let bytes = match Typed::of_scalar(json, model) {
            Some(Typed::MinKey | Typed::MaxKey | Typed::Undefined) => 0,
            Some(Typed::Int(_)) => 4,
            Some(Typed::Long(_) | Typed::Double(_) | Typed::Date(_) | Typed::Timestamp { .. }) => 8,
            Some(Typed::ObjectId(_)) => 12,
            Some(Typed::Decimal(_)) => 16,
            Some(Typed::Binary { subtype: Typed::OLD_BINARY, bytes }) => 9 + bytes.len(),
            Some(Typed::Binary { bytes, .. }) => 5 + bytes.len(),
            Some(Typed::Regex { pattern, options }) => pattern.len() + options.len() + 2,
            Some(Typed::Symbol(text) | Typed::Code { code: text, scope: None }) => FRAME_BYTES + text.len(),
            Some(Typed::Code { code, scope: Some(scope) }) => {
                self.add(&scope, model);
                4 + FRAME_BYTES + code.len()
            }
            Some(Typed::DbPointer { namespace, .. }) => FRAME_BYTES + namespace.len() + 12,
            None => {
                self.is_representable &= matches!(json, b"null" | b"true" | b"false");
                usize::from(json != b"null")
            }
        };
        self.bytes += bytes;
    }
}

/// The size of a document or an array as BSON, if it exceeds `limit`. Short text is not scanned.
pub fn bson_bytes_over(json: &[u8], model: ValueModel, limit: usize) -> Option<usize> {
    if json.len() <= limit / MAX_BSON_GROWTH || max_bson_bytes(json) <= limit {
        return None;
    }
    Some(BsonSize::of(json, model).bytes).filter(|bytes| *bytes > limit)
}

/// An upper bound of the size as BSON that is far cheaper than [`BsonSize::of`].
fn max_bson_bytes(json: &[u8]) -> usize {
    json.len() + MAX_VALUE_GROWTH * Shape::bound(json).values as usize
}

/// The limits on a document that is written.
#[derive(Debug, Clone, Copy)]
pub struct DocumentLimit {
    pub model: ValueModel,
    pub feature_level: u64,
    /// The limit of the text. From [`replay::BSON_SIZES`] on, a document of a `bson` database may meet it as BSON instead.
    pub max_bytes: usize,
    /// A further limit, for a client that receives documents as BSON.
    pub max_bson_bytes: Option<usize>,
}

impl DocumentLimit {
    /// Checks a document against `max_bytes` alone.
    pub fn check_stored(&self, json: &[u8]) -> Result<()> {
        if json.len() <= self.max_bytes {
            return Ok(());
        }
        if self.model.is_json() || !replay::BSON_SIZES.is_on(self.feature_level) {
            return Err(too_large(json.len(), self.max_bytes));
        }
        if json.len() > limits::DOCUMENT_TEXT {
            return Err(too_large_as("Extended JSON", json.len(), limits::DOCUMENT_TEXT));
        }
        bson_bytes_over(json, self.model, self.max_bytes)
            .map_or(Ok(()), |bytes| Err(too_large_as("BSON", bytes, self.max_bytes)))
    }

    /// Checks a new document, or the next version of `old`. A stored document that BSON cannot hold may still be updated,
    /// so that it can be repaired in steps.
    ///
    /// # Errors
    /// `too_large`, or `bad_request` for a zero byte in a field name.
    pub fn check(&self, new: &[u8], old: Option<&[u8]>) -> Result<()> {
        if let Some(limit) = self.max_bson_bytes
            && let Some(bytes) = bson_bytes_over(new, self.model, limit)
            && old.is_none_or(|old| BsonSize::of(old, self.model).bytes < bytes)
        {
            return Err(too_large_as("BSON", bytes, limit));
        }
        if self.needs_bson_names() {
            zero_names::check_added(new, old.unwrap_or_default())?;
        }
        self.check_stored(new)
    }

    /// Whether field names must be valid in BSON.
    pub fn needs_bson_names(&self) -> bool {
        !self.model.is_json() || self.max_bson_bytes.is_some()
    }

    /// Checks, before a write, that the client can receive the document that the write returns.
    pub fn check_returned(&self, json: &[u8]) -> Result<()> {
        let Some(limit) = self.max_bson_bytes else { return Ok(()) };
        let message = |problem: &str| {
            format!("the document to return {problem}; nothing was written: return fewer fields with a projection")
        };
        match BsonSize::of(json, self.model) {
            size if size.fits(limit) => Ok(()),
            size if size.is_representable => Err(Error::too_large(message(&format!("exceeds {limit} bytes as BSON")))),
            _ => Err(Error::bad_request(message("has a field name or a number that BSON cannot represent"))),
        }
    }
}

fn too_large_as(format: &str, bytes: usize, limit: usize) -> Error {
    let start = ImpliedCause::DOCUMENT_TOO_LARGE;
    Error::too_large(format!("{start}{bytes} bytes as {format} and the limit is {limit}; split it"))
        .implying(ImpliedCause::DocumentTooLarge)
        .with("limit", limit as u64)
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn the_bound_is_at_least_the_size(
            value in r#"0|1e999|0\.5|""|\[\]|\[\[0\]\]|\{"":0\}|\{"\$numberDecimal":"0"\}|\{"\$code":"","\$scope":\{\}\}"#,
            count in 0..200_usize,
        ) {
            let json = format!("[{}]", vec![value; count].join(","));
            for model in [ValueModel::Json, ValueModel::Bson] {
                prop_assert!(BsonSize::of(json.as_bytes(), model).bytes <= max_bson_bytes(json.as_bytes()));
            }
        }
    }
}
