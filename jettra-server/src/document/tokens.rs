//! Reads a value from start to end in one pass, for conversion to BSON.

use super::extended::{Common, StoredBinary, is_wrapped, read_double};
use super::json::{skip_value, string_end, unquote};
use super::model::ValueModel;
use super::value::Value;

/// A scalar, or the start of a container.
pub(crate) enum Token<'a> {
    Null,
    Bool(bool),
    /// [`Tokens::text`] reads it.
    String,
    /// While [`Tokens::has_next`], [`Tokens::name`] reads a name and [`Tokens::value`] its value.
    Object,
    /// While [`Tokens::has_next`], [`Tokens::value`] reads an element.
    Array,
    Common(Common),
    Binary(StoredBinary<'a>),
    /// Any other number or BSON value.
    Other(Value<'a>),
}

/// A position inside a value.
pub(crate) struct Tokens<'a> {
    json: &'a [u8],
    at: usize,
    model: ValueModel,
}

impl<'a> Tokens<'a> {
    pub fn of(value: Value<'a>) -> Self {
        Tokens { json: value.bytes(), at: 0, model: value.model() }
    }

    #[inline(always)]
    pub fn value(&mut self) -> Token<'a> {
        let rest = self.json.get(self.at..).unwrap_or_default();
        let (token, length) = match rest.first() {
            Some(b'"') => (Token::String, 0),
            Some(b'n') | None => (Token::Null, "null".len()),
            Some(b't') => (Token::Bool(true), "true".len()),
            Some(b'f') => (Token::Bool(false), "false".len()),
            Some(b'[') => (Token::Array, 1),
            Some(b'{') if self.model.is_json() => (Token::Object, 1),
            Some(b'{') if let Some((value, length)) = Common::of_wrapper(rest) => (Token::Common(value), length),
            Some(b'{') if !is_wrapped(rest) => (Token::Object, 1),
            Some(b'{') if let Some((value, length)) = StoredBinary::read(rest) => (Token::Binary(value), length),
            Some(_)
                if self.model.is_bson()
                    && let Some((value, length)) = read_double(rest) =>
            {
                (Token::Common(Common::Double(value)), length)
            }
            Some(_) => {
                let json = &rest[..skip_value(rest, 0).unwrap_or(rest.len())];
                (Common::of_number(json).map_or(Token::Other(self.model.value(json)), Token::Common), json.len())
            }
        };
        self.at += length;
        token
    }

    /// Whether the innermost container has another member or element. If not, the container is left.
    #[inline(always)]
    pub fn has_next(&mut self) -> bool {
        match self.json.get(self.at) {
            Some(b',') => {
                self.at += 1;
                true
            }
            Some(b'}' | b']') => {
                self.at += 1;
                false
            }
            first => first.is_some(),
        }
    }

    /// Appends the UTF-8 of a string. Returns whether it may contain a control character.
    #[inline(always)]
    pub fn text(&mut self, out: &mut Vec<u8>) -> bool {
        let start = std::mem::replace(&mut self.at, self.json.len());
        let Some((end, has_escape)) = string_end(self.json, start) else { return false };
        self.at = end;
        match (self.json[start + 1..].first_chunk::<16>(), end - start - 2) {
            _ if has_escape => out.extend_from_slice(unquote(&self.json[start..end]).unwrap_or_default().as_bytes()),
            // A copy of a fixed size needs no call of `memcpy`.
            (Some(block), length @ ..=16) => {
                out.extend_from_slice(block);
                out.truncate(out.len() - block.len() + length);
            }
            _ => out.extend_from_slice(&self.json[start + 1..end - 1]),
        }
        has_escape
    }

    /// Like [`Self::text`], for the name of a member.
    #[inline(always)]
    pub fn name(&mut self, out: &mut Vec<u8>) -> bool {
        let has_escape = self.text(out);
        self.at += ":".len();
        has_escape
    }
}
