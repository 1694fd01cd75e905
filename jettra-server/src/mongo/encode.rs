//! From JSON in either value model to BSON.

use std::io::Write;

use bson::spec::ElementType;

use crate::document::extended::{Common, Typed};
use crate::document::place::quoted;
use crate::document::tokens::{Token, Tokens};
use crate::document::value::Value;
use crate::document::{ValueModel, zero_names};
use crate::error::{Error, Result};

/// Writes a BSON document field by field. Names that the server chooses contain no zero byte.
pub struct Writer {
    out: Vec<u8>,
    /// Where the lengths of the open documents go.
    open: Vec<usize>,
}

impl Writer {
    pub fn new() -> Writer {
        let mut writer = Writer { out: Vec::with_capacity(256), open: Vec::new() };
        writer.begin();
        writer
    }

    pub fn finish(mut self) -> Vec<u8> {
        self.end();
        self.out
    }

    /// The bytes written so far.
    pub fn bytes(&self) -> usize {
        self.out.len()
    }

    /// Makes room for a document of `bytes` in total.
    pub fn reserve(&mut self, bytes: usize) {
        self.out.reserve(bytes.saturating_sub(self.out.len()));
    }

    fn name(&mut self, element_type: ElementType, name: impl std::fmt::Display) {
        self.out.push(element_type as u8);
        // Writing to a vector cannot fail.
        write!(self.out, "{name}\0").ok();
    }

    fn begin(&mut self) {
        self.open.push(self.out.len());
        self.out.extend([0; 4]);
    }

    fn set_length(&mut self) {
        let start = self.open.pop().unwrap_or_default();
        let length = (self.out.len() - start) as i32;
        self.out[start..start + 4].copy_from_slice(&length.to_le_bytes());
    }

    /// Starts an embedded document.
    pub fn document(&mut self, name: impl std::fmt::Display) {
        self.name(ElementType::EmbeddedDocument, name);
        self.begin();
    }

    /// Starts an array, whose elements are named by their positions.
    pub fn array(&mut self, name: impl std::fmt::Display) {
        self.name(ElementType::Array, name);
        self.begin();
    }

    /// Ends the innermost document or array.
    pub fn end(&mut self) {
        self.out.push(0);
        self.set_length();
    }

    #[inline]
    fn text(&mut self, text: &[u8]) {
        self.out.extend_from_slice(&(text.len() as i32 + 1).to_le_bytes());
        self.out.extend_from_slice(text);
        self.out.push(0);
    }

    pub fn string(&mut self, name: impl std::fmt::Display, text: &str) {
        self.name(ElementType::String, name);
        self.text(text.as_bytes());
    }

    /// Writes a count, as an int32 if it fits.
    pub fn count(&mut self, name: &str, count: u64) {
        self.scalar(name, i32::try_from(count).map_or(Typed::Long(count as i64), Typed::Int));
    }

    /// Writes the fields of a JSON object into the open document.
    pub fn members(&mut self, object: &[u8], model: ValueModel) -> Result<()> {
        let mut tokens = Tokens::of(model.value(object));
        if matches!(tokens.value(), Token::Object) { self.fields(&mut tokens) } else { Ok(()) }
    }

    /// Writes a JSON value.
    ///
    /// # Errors
    /// `bad_request` for a name or a number that BSON cannot represent. Nothing is written then.
    pub fn json(&mut self, name: impl std::fmt::Display, json: &[u8], model: ValueModel) -> Result<()> {
        let (bytes, depth) = (self.out.len(), self.open.len());
        self.name(ElementType::Null, name);
        self.value(bytes, &mut Tokens::of(model.value(json))).inspect_err(|_| {
            self.out.truncate(bytes);
            self.open.truncate(depth);
        })
    }

    fn fields(&mut self, tokens: &mut Tokens<'_>) -> Result<()> {
        while tokens.has_next() {
            let start = self.out.len();
            self.out.push(0);
            if tokens.name(&mut self.out) && self.out[start + 1..].contains(&0) {
                return Err(zero_names::error(&String::from_utf8_lossy(&self.out[start + 1..])));
            }
            self.out.push(0);
            self.value(start, tokens)?;
        }
        Ok(())
    }

    fn elements(&mut self, tokens: &mut Tokens<'_>) -> Result<()> {
        // The type, the digits of the position, and zeros.
        let (mut head, mut digits) = ([0; 16], 1);
        head[1] = b'0';
        while tokens.has_next() {
            let start = self.out.len();
            self.out.extend_from_slice(&head);
            self.out.truncate(start + digits + 2);
            let mut last = digits;
            while head[last] == b'9' {
                head[last] = b'0';
                last -= 1;
            }
            if last == 0 {
                (last, digits) = (1, digits + 1);
                head[digits] = b'0';
            }
            head[last] += 1;
            self.value(start, tokens)?;
        }
        Ok(())
    }

    /// Completes the element that begins at `start`. Recursion is limited by the depth of checked JSON.
    #[inline(always)]
    fn value(&mut self, start: usize, tokens: &mut Tokens<'_>) -> Result<()> {
        let element_type = match tokens.value() {
            Token::Null => ElementType::Null,
            Token::Bool(value) => self.fixed(ElementType::Boolean, [value.into()]),
            Token::String => {
                self.out.extend_from_slice(&[0; 4]);
                let text = self.out.len();
                tokens.text(&mut self.out);
                self.out.push(0);
                let length = (self.out.len() - text) as i32;
                self.out[text - 4..text].copy_from_slice(&length.to_le_bytes());
                ElementType::String
            }
            Token::Object => {
                self.begin();
                self.fields(tokens)?;
                self.end();
                ElementType::EmbeddedDocument
            }
            Token::Array => {
                self.begin();
                self.elements(tokens)?;
                self.end();
                ElementType::Array
            }
            Token::Common(value) => self.common(value),
            Token::Binary(value) => self.binary(value.subtype, value.bytes(), |out| value.decode(out)),
            Token::Other(json) => self.other(json)?,
        };
        self.out[start] = element_type as u8;
        Ok(())
    }

    fn fixed<const N: usize>(&mut self, element_type: ElementType, bytes: [u8; N]) -> ElementType {
        self.out.extend_from_slice(&bytes);
        element_type
    }

    #[inline(always)]
    fn common(&mut self, value: Common) -> ElementType {
        match value {
            Common::Int(value) => self.fixed(ElementType::Int32, value.to_le_bytes()),
            Common::Long(value) => self.fixed(ElementType::Int64, value.to_le_bytes()),
            Common::Double(value) => self.fixed(ElementType::Double, value.to_le_bytes()),
            Common::Decimal(value) => self.fixed(ElementType::Decimal128, value.bytes()),
            Common::ObjectId(id) => self.fixed(ElementType::ObjectId, id.bytes()),
            Common::Date(ms) => self.fixed(ElementType::DateTime, ms.to_le_bytes()),
        }
    }

    #[inline(never)]
    fn binary(&mut self, subtype: u8, bytes: usize, write_data: impl FnOnce(&mut Vec<u8>)) -> ElementType {
        let length = (bytes as i32).to_le_bytes();
        let repeated: &[u8] = if subtype == Typed::OLD_BINARY { &length } else { &[] };

        self.out.extend_from_slice(&((bytes + repeated.len()) as i32).to_le_bytes());
        self.out.push(subtype);
        self.out.extend_from_slice(repeated);
        write_data(&mut self.out);
        ElementType::Binary
    }

    fn other(&mut self, json: Value<'_>) -> Result<ElementType> {
        match Typed::of_scalar(json.bytes(), json.model()) {
            Some(Typed::Code { code, scope: Some(scope) }) => {
                self.begin();
                self.text(code.as_bytes());
                self.begin();
                self.members(&scope, json.model())?;
                self.end();
                self.set_length();
                Ok(ElementType::JavaScriptCodeWithScope)
            }
            Some(typed) => Ok(self.typed(typed)),
            None => Err(Error::bad_request(format!("BSON cannot represent {}", quoted(json)))),
        }
    }

    /// Writes a value that contains no document.
    pub fn scalar(&mut self, name: impl std::fmt::Display, value: Typed<'_>) {
        let at = self.out.len();
        self.name(ElementType::Null, name);
        self.out[at] = self.typed(value) as u8;
    }

    fn typed(&mut self, value: Typed<'_>) -> ElementType {
        let mut put = |element_type, parts: &[&[u8]]| {
            parts.iter().for_each(|part| self.out.extend_from_slice(part));
            element_type
        };
        let length = |bytes: usize| (bytes as i32).to_le_bytes();
        match value {
            Typed::Int(value) => self.common(Common::Int(value)),
            Typed::Long(value) => self.common(Common::Long(value)),
            Typed::Double(value) => self.common(Common::Double(value)),
            Typed::Decimal(value) => self.common(Common::Decimal(value)),
            Typed::ObjectId(value) => self.common(Common::ObjectId(value)),
            Typed::Date(value) => self.common(Common::Date(value)),
            Typed::Binary { subtype, bytes } => self.binary(subtype, bytes.len(), |out| out.extend_from_slice(&bytes)),
            Typed::Timestamp { seconds, increment } => {
                put(ElementType::Timestamp, &[&increment.to_le_bytes(), &seconds.to_le_bytes()])
            }
            Typed::Regex { pattern, options } => {
                put(ElementType::RegularExpression, &[pattern.as_bytes(), &[0], options.as_bytes(), &[0]])
            }
            Typed::Symbol(text) => put(ElementType::Symbol, &[&length(text.len() + 1), text.as_bytes(), &[0]]),
            Typed::Code { code, .. } => {
                put(ElementType::JavaScriptCode, &[&length(code.len() + 1), code.as_bytes(), &[0]])
            }
            Typed::DbPointer { namespace, id } => {
                put(ElementType::DbPointer, &[&length(namespace.len() + 1), namespace.as_bytes(), &[0], &id.bytes()])
            }
            Typed::MinKey => ElementType::MinKey,
            Typed::MaxKey => ElementType::MaxKey,
            Typed::Undefined => ElementType::Undefined,
        }
    }
}
