//! The part of BSON that the commands and their replies need. Replies are read in place.

use serde_json::Value;

const DOUBLE: u8 = 0x01;
const STRING: u8 = 0x02;
const DOCUMENT: u8 = 0x03;
const ARRAY: u8 = 0x04;
const BINARY: u8 = 0x05;
const OBJECT_ID: u8 = 0x07;
const BOOLEAN: u8 = 0x08;
const DATE: u8 = 0x09;
const NULL: u8 = 0x0a;
const INT32: u8 = 0x10;
const TIMESTAMP: u8 = 0x11;
const INT64: u8 = 0x12;
const UUID_SUBTYPE: u8 = 0x04;

/// Appends fields to a document. The fields of an array are named "0", "1" and so on.
pub struct Writer<'a>(&'a mut Vec<u8>);

/// Appends a document to `output`.
pub fn write(output: &mut Vec<u8>, fields: impl FnOnce(Writer<'_>) -> Writer<'_>) {
    let start = output.len();
    output.extend([0; 4]);
    fields(Writer(output));
    output.push(0);
    let length = (output.len() - start) as u32;
    output[start..start + 4].copy_from_slice(&length.to_le_bytes());
}

impl Writer<'_> {
    fn field(self, kind: u8, name: &str, parts: &[&[u8]]) -> Self {
        self.0.push(kind);
        self.0.extend(name.as_bytes());
        self.0.push(0);
        parts.iter().for_each(|part| self.0.extend(*part));
        self
    }

    fn nested(self, kind: u8, name: &str, fields: impl FnOnce(Writer<'_>) -> Writer<'_>) -> Self {
        let writer = self.field(kind, name, &[]);
        write(writer.0, fields);
        writer
    }

    pub fn string(self, name: &str, value: &str) -> Self {
        self.field(STRING, name, &[&(value.len() as u32 + 1).to_le_bytes(), value.as_bytes(), &[0]])
    }

    pub fn int(self, name: &str, value: i32) -> Self {
        self.field(INT32, name, &[&value.to_le_bytes()])
    }

    pub fn long(self, name: &str, value: i64) -> Self {
        self.field(INT64, name, &[&value.to_le_bytes()])
    }

    pub fn uuid(self, name: &str, value: &[u8; 16]) -> Self {
        self.field(BINARY, name, &[&16_u32.to_le_bytes(), &[UUID_SUBTYPE], value])
    }

    pub fn boolean(self, name: &str, value: bool) -> Self {
        self.field(BOOLEAN, name, &[&[value.into()]])
    }

    pub fn document(self, name: &str, fields: impl FnOnce(Writer<'_>) -> Writer<'_>) -> Self {
        self.nested(DOCUMENT, name, fields)
    }

    /// Appends an array that holds one document.
    pub fn array_of_one(self, name: &str, fields: impl FnOnce(Writer<'_>) -> Writer<'_>) -> Self {
        self.nested(ARRAY, name, |array| array.document("0", fields))
    }

    /// Appends the members of a JSON object or the items of a JSON array.
    pub fn json(self, value: &Value) -> Self {
        match value {
            Value::Object(members) => members.iter().fold(self, |writer, (name, value)| writer.json_field(name, value)),
            Value::Array(items) => {
                items.iter().enumerate().fold(self, |writer, (index, item)| writer.json_field(&index.to_string(), item))
            }
            _ => self,
        }
    }

    fn json_field(self, name: &str, value: &Value) -> Self {
        match value {
            Value::Null => self.field(NULL, name, &[]),
            Value::Bool(value) => self.boolean(name, *value),
            Value::Number(number) => match number.as_i64().and_then(|number| number.try_into().ok()) {
                Some(number) => self.int(name, number),
                None => self.field(DOUBLE, name, &[&number.as_f64().unwrap_or(f64::NAN).to_le_bytes()]),
            },
            Value::String(text) => self.string(name, text),
            Value::Array(_) => self.nested(ARRAY, name, |array| array.json(value)),
            Value::Object(_) => self.document(name, |document| document.json(value)),
        }
    }
}

/// An encoded value. Accessors return `None` for another type or for malformed bytes.
#[derive(Clone, Copy)]
pub struct Raw<'a> {
    kind: u8,
    bytes: &'a [u8],
}

impl<'a> Raw<'a> {
    pub fn document(bytes: &'a [u8]) -> Raw<'a> {
        Raw { kind: DOCUMENT, bytes }
    }

    /// The fields of a document or an array, up to the first that is malformed or of an unknown type.
    pub fn fields(self) -> impl Iterator<Item = (&'a [u8], Raw<'a>)> {
        let mut rest = self.bytes.get(4..).filter(|_| matches!(self.kind, DOCUMENT | ARRAY)).unwrap_or_default();
        std::iter::from_fn(move || {
            let (&kind, field) = rest.split_first()?;
            let name_length = memchr::memchr(0, field)?;
            let value = &field[name_length + 1..];
            let (bytes, tail) = value.split_at_checked(value_length(kind, value)?)?;
            rest = tail;
            Some((&field[..name_length], Raw { kind, bytes }))
        })
    }

    pub fn get(self, name: &str) -> Option<Raw<'a>> {
        self.fields().find(|(found, _)| *found == name.as_bytes()).map(|(_, value)| value)
    }

    pub fn number(self, name: &str) -> Option<f64> {
        self.get(name)?.as_number()
    }

    pub fn string(self, name: &str) -> Option<&'a str> {
        self.get(name)?.as_str()
    }

    pub fn is_null(self) -> bool {
        self.kind == NULL
    }

    fn as_number(self) -> Option<f64> {
        match self.kind {
            DOUBLE => Some(f64::from_le_bytes(*self.bytes.first_chunk()?)),
            INT32 => Some(i32::from_le_bytes(*self.bytes.first_chunk()?).into()),
            INT64 => Some(i64::from_le_bytes(*self.bytes.first_chunk()?) as f64),
            _ => None,
        }
    }

    fn as_str(self) -> Option<&'a str> {
        let text = self.bytes.get(4..).filter(|_| self.kind == STRING)?.strip_suffix(&[0])?;
        str::from_utf8(text).ok()
    }

    /// Types that JSON lacks become null.
    pub fn to_json(self) -> Value {
        match self.kind {
            DOCUMENT => self.fields().map(|(name, value)| (String::from_utf8_lossy(name), value.to_json())).collect(),
            ARRAY => self.fields().map(|(_, value)| value.to_json()).collect(),
            STRING => self.as_str().into(),
            BOOLEAN => (self.bytes != [0]).into(),
            _ => self.as_number().into(),
        }
    }
}

fn value_length(kind: u8, value: &[u8]) -> Option<usize> {
    let prefix = || Some(u32::from_le_bytes(*value.first_chunk()?) as usize);
    Some(match kind {
        NULL => 0,
        BOOLEAN => 1,
        INT32 => 4,
        DOUBLE | DATE | TIMESTAMP | INT64 => 8,
        OBJECT_ID => 12,
        DOCUMENT | ARRAY => prefix()?,
        STRING => prefix()? + 4,
        BINARY => prefix()? + 5,
        _ => return None,
    })
}
