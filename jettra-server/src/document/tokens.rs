//! Reads a value from start to end in one pass, for conversion to BSON.

use std::borrow::Cow;

use super::extended::{Common, is_wrapped, read_double};
use super::json::{skip_value, string_end, unquote};
use super::model::ValueModel;
use super::value::Value;

/// A scalar, or the start of a container.
pub(crate) enum Token<'a> {
    Null,
    Bool(bool),
    /// [`Tokens::text`] reads it.
    String,
    /// While [`Tokens::has_next`], [`Tokens::text`] reads a name and [`Tokens::value`] its value.
    Object,
    /// While [`Tokens::has_next`], [`Tokens::value`] reads an element.
    Array,
    Common(Common),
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
        let byte = self.json.get(self.at);
        let is_end = matches!(byte, Some(b'}' | b']') | None);
        self.at += usize::from(is_end || byte == Some(&b','));
        !is_end
    }

    /// The UTF-8 of a name or a string. Borrowed text contains no control character.
    #[inline(always)]
    pub fn text(&mut self) -> Cow<'a, [u8]> {
        let start = std::mem::replace(&mut self.at, self.json.len());
        let Some((end, has_escape)) = string_end(self.json, start) else { return Cow::Borrowed(&[]) };
        self.at = end + usize::from(self.json.get(end) == Some(&b':'));
        match has_escape {
            true => Cow::Owned(unquote(&self.json[start..end]).unwrap_or_default().into_owned().into_bytes()),
            false => Cow::Borrowed(&self.json[start + 1..end - 1]),
        }
    }
}
