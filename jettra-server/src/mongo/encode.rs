//! From JSON in either value model to BSON.

use std::io::Write;

use bson::spec::ElementType;

use crate::document::extended::Typed;
use crate::document::place::quoted;
use crate::document::value::{Kind, Value};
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

    fn text(&mut self, text: &str) {
        self.out.extend((text.len() as i32 + 1).to_le_bytes());
        self.out.extend_from_slice(text.as_bytes());
        self.out.push(0);
    }

    pub fn string(&mut self, name: impl std::fmt::Display, text: &str) {
        self.name(ElementType::String, name);
        self.text(text);
    }

    /// Writes a count, as an int32 if it fits.
    pub fn count(&mut self, name: &str, count: u64) {
        self.scalar(name, i32::try_from(count).map_or(Typed::Long(count as i64), Typed::Int));
    }

    /// Writes the fields of a JSON object into the open document.
    pub fn members(&mut self, object: &[u8], model: ValueModel) -> Result<()> {
        self.fields(model.value(object))
    }

    /// Writes a JSON value.
    ///
    /// # Errors
    /// `bad_request` for a name or a number that BSON cannot represent. Nothing is written then.
    pub fn json(&mut self, name: impl std::fmt::Display, json: &[u8], model: ValueModel) -> Result<()> {
        let (bytes, depth) = (self.out.len(), self.open.len());
        self.value(&name, model.value(json)).inspect_err(|_| {
            self.out.truncate(bytes);
            self.open.truncate(depth);
        })
    }

    fn fields(&mut self, object: Value<'_>) -> Result<()> {
        object.members().try_for_each(|(name, json)| match name.contains('\0') {
            true => Err(zero_names::error(&name)),
            false => self.value(&name, json),
        })
    }

    /// Recursion is limited by the depth of checked JSON.
    fn value(&mut self, name: &dyn std::fmt::Display, json: Value<'_>) -> Result<()> {
        match json.kind() {
            Kind::String if json.starts_with(b"\"") => self.string(name, &json.text()),
            Kind::Null => self.name(ElementType::Null, name),
            Kind::False | Kind::True => {
                self.name(ElementType::Boolean, name);
                self.out.push((json == b"true").into());
            }
            Kind::Object => {
                self.document(name);
                self.fields(json)?;
                self.end();
            }
            Kind::Array => {
                self.array(name);
                json.elements().enumerate().try_for_each(|(n, element)| self.value(&n, element))?;
                self.end();
            }
            _ => match Typed::of_scalar(json.bytes(), json.model())
                .ok_or_else(|| Error::bad_request(format!("BSON cannot represent {}", quoted(json))))?
            {
                Typed::Code { code, scope: Some(scope) } => {
                    self.name(ElementType::JavaScriptCodeWithScope, name);
                    self.begin();
                    self.text(&code);
                    self.begin();
                    self.fields(json.model().value(&scope))?;
                    self.end();
                    self.set_length();
                }
                typed => self.scalar(name, typed),
            },
        }
        Ok(())
    }

    /// Writes a value that contains no document.
    pub fn scalar(&mut self, name: impl std::fmt::Display, value: Typed<'_>) {
        let at = self.out.len();
        self.name(ElementType::Null, name);
        let mut put = |element_type, parts: &[&[u8]]| {
            parts.iter().for_each(|part| self.out.extend_from_slice(part));
            element_type
        };
        let length = |bytes: usize| (bytes as i32).to_le_bytes();
        let element_type = match value {
            Typed::Int(value) => put(ElementType::Int32, &[&value.to_le_bytes()]),
            Typed::Long(value) => put(ElementType::Int64, &[&value.to_le_bytes()]),
            Typed::Double(value) => put(ElementType::Double, &[&value.to_le_bytes()]),
            Typed::Decimal(value) => put(ElementType::Decimal128, &[&value.bytes()]),
            Typed::ObjectId(id) => put(ElementType::ObjectId, &[&id.bytes()]),
            Typed::Date(ms) => put(ElementType::DateTime, &[&ms.to_le_bytes()]),
            Typed::Binary { subtype: Typed::OLD_BINARY, bytes } => put(
                ElementType::Binary,
                &[&length(bytes.len() + 4), &[Typed::OLD_BINARY], &length(bytes.len()), &bytes],
            ),
            Typed::Binary { subtype, bytes } => put(ElementType::Binary, &[&length(bytes.len()), &[subtype], &bytes]),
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
        };
        self.out[at] = element_type as u8;
    }
}
