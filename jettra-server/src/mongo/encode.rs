//! From JSON in either value model to BSON.

use bson::spec::ElementType;

use super::transcode::{Stop, Transcoder};
use crate::document::ValueModel;
use crate::document::extended::{Common, StoredBinary, Typed};
use crate::document::json::{skip_string, skip_value, string_end, unquote};
use crate::document::parsing::context::quoted;
use crate::document::value::Value;
use crate::document::value::zero_names;
use crate::error::{Error, Result};

/// The name of a field, or the position of an element.
pub trait Name {
    fn write(self, out: &mut Vec<u8>);
}

impl<T: AsRef<str> + ?Sized> Name for &T {
    fn write(self, out: &mut Vec<u8>) {
        out.extend_from_slice(self.as_ref().as_bytes());
    }
}

impl Name for usize {
    fn write(self, out: &mut Vec<u8>) {
        if self >= 10 {
            (self / 10).write(out);
        }
        out.push(b'0' + (self % 10) as u8);
    }
}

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

    fn name(&mut self, element_type: ElementType, name: impl Name) {
        self.out.push(element_type as u8);
        name.write(&mut self.out);
        self.out.push(0);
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
    pub fn document(&mut self, name: impl Name) {
        self.name(ElementType::EmbeddedDocument, name);
        self.begin();
    }

    /// Starts an array, whose elements are named by their positions.
    pub fn array(&mut self, name: impl Name) {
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

    pub fn string(&mut self, name: impl Name, text: &str) {
        self.name(ElementType::String, name);
        self.text(text.as_bytes());
    }

    /// Writes a count, as an int32 if it fits.
    pub fn count(&mut self, name: &str, count: u64) {
        self.scalar(name, i32::try_from(count).map_or(Typed::Long(count as i64), Typed::Int));
    }

    /// Writes the fields of a JSON object into the open document.
    pub fn members(&mut self, object: &[u8], model: ValueModel) -> Result<()> {
        if model.value(object).is_object() { self.contents(model.value(object)) } else { Ok(()) }
    }

    /// Writes a JSON value.
    ///
    /// # Errors
    /// `bad_request` for a name or a number that BSON cannot represent. Nothing is written then.
    pub fn json(&mut self, name: impl Name, json: &[u8], model: ValueModel) -> Result<()> {
        let (bytes, depth) = (self.out.len(), self.open.len());
        self.name(ElementType::Null, name);
        self.value(bytes, model.value(json)).inspect_err(|_| {
            self.out.truncate(bytes);
            self.open.truncate(depth);
        })
    }

    /// Writes the members of an object or an array.
    fn contents(&mut self, container: Value<'_>) -> Result<()> {
        if container.len() <= "{}".len() {
            return Ok(());
        }

        let model = container.model();
        let mut transcoder = Transcoder::new(container.starts_with(b"["), model);
        let mut rest = container.bytes();
        loop {
            let stop = transcoder.run(&mut rest, &mut self.out);
            let start = self.out.len();
            match stop {
                Stop::End => return Ok(()),
                Stop::Field => rest = self.field_name(rest)?,
                Stop::Element(position) => self.name(ElementType::Null, position as usize),
            }

            let (value, after) = rest.split_at(skip_value(rest, 0).unwrap_or(rest.len()));
            self.value(start, model.value(value))?;
            rest = after;
        }
    }

    /// Begins the field at the start of `json`, and returns the text from its value on.
    fn field_name<'a>(&mut self, json: &'a [u8]) -> Result<&'a [u8]> {
        let end = skip_string(json, 0).unwrap_or(json.len());
        let name = unquote(&json[..end]).unwrap_or_default();
        if name.contains('\0') {
            return Err(zero_names::error(&name));
        }

        self.out.push(ElementType::Null as u8);
        self.out.extend_from_slice(name.as_bytes());
        self.out.push(0);
        Ok(json.get(end + ":".len()..).unwrap_or_default())
    }

    /// Completes the element that begins at `start`. Recursion is limited by the depth of checked JSON.
    fn value(&mut self, start: usize, json: Value<'_>) -> Result<()> {
        let element_type = match json.bytes() {
            [] | [b'n', ..] => ElementType::Null,
            [first @ (b't' | b'f'), ..] => {
                self.out.push(u8::from(*first == b't'));
                ElementType::Boolean
            }
            [b'"', text @ .., b'"'] => {
                match string_end(&json, 0) {
                    Some((_, false)) => self.text(text),
                    _ => self.text(unquote(&json).unwrap_or_default().as_bytes()),
                }
                ElementType::String
            }
            [first, ..] if *first == b'[' || json.is_object() => {
                self.begin();
                self.contents(json)?;
                self.end();
                if *first == b'[' { ElementType::Array } else { ElementType::EmbeddedDocument }
            }
            bytes if let Some(value) = Common::of(bytes) => self.typed(value.into()),
            bytes if let Some((value, _)) = StoredBinary::read(bytes) => {
                self.binary(value.subtype, value.bytes(), |out| value.decode(out))
            }
            _ => self.other(json)?,
        };
        self.out[start] = element_type as u8;
        Ok(())
    }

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
    pub fn scalar(&mut self, name: impl Name, value: Typed<'_>) {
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
            Typed::Int(value) => put(ElementType::Int32, &[&value.to_le_bytes()]),
            Typed::Long(value) => put(ElementType::Int64, &[&value.to_le_bytes()]),
            Typed::Double(value) => put(ElementType::Double, &[&value.to_le_bytes()]),
            Typed::Decimal(value) => put(ElementType::Decimal128, &[&value.bytes()]),
            Typed::ObjectId(id) => put(ElementType::ObjectId, &[&id.bytes()]),
            Typed::Date(ms) => put(ElementType::DateTime, &[&ms.to_le_bytes()]),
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
