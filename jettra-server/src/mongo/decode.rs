//! From BSON to the JSON of a value model.

use bson::oid::ObjectId;
use bson::raw::cstr;
use bson::{RawBsonRef, RawDocument, RawDocumentBuf};

use super::failure::{Cause, fail};
use crate::document::ValueModel;
use crate::document::date::Moment;
use crate::document::extended::{BsonType, Typed, check_name, nan};
use crate::document::json::{MAX_DEPTH, push_string};
use crate::error::{Error, Result};

/// JSON can be several times as long as its BSON.
const MAX_JSON_BYTES: usize = crate::limits::DOCUMENT_TEXT;
/// The levels of JSON that a wrapped value may take.
const WRAPPER_DEPTH: usize = 3;

/// The JSON that a value becomes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Target {
    /// Extended JSON, for a `bson` database.
    Bson,
    /// Data for a `json` database: ObjectIds and dates become strings.
    JsonData,
    /// A filter or a pipeline for a `json` database, which also has literals for dates and regular expressions.
    JsonQuery,
}

impl Target {
    pub fn data(model: ValueModel) -> Target {
        if model.is_json() { Target::JsonData } else { Target::Bson }
    }

    pub fn query(model: ValueModel) -> Target {
        if model.is_json() { Target::JsonQuery } else { Target::Bson }
    }

    fn model(self) -> ValueModel {
        if self == Target::Bson { ValueModel::Bson } else { ValueModel::Json }
    }
}

pub fn invalid(error: impl std::fmt::Display) -> Error {
    fail(Cause::INVALID_BSON, format!("invalid BSON: {}", crate::document::parsing::context::cut(&error.to_string())))
}

/// Converts a value to compact JSON. Duplicate field names are left for the parser of the result to reject.
///
/// # Errors
/// `bad_request` for invalid BSON, a type that the model lacks, a reserved field name, or too much nesting.
pub fn to_json(value: RawBsonRef<'_>, target: Target) -> Result<Vec<u8>> {
    let bytes = match value {
        RawBsonRef::Document(document) => document.as_bytes().len(),
        RawBsonRef::Array(array) => array.as_bytes().len(),
        _ => 0,
    };
    // Typed values are longer as text.
    let mut out = Vec::with_capacity(bytes + (bytes / 2).min(1 << 10) + 32);
    write(value, target, 0, &mut out)?;
    check_length(&out)?;
    Ok(out)
}

fn check_length(json: &[u8]) -> Result<()> {
    if json.len() > MAX_JSON_BYTES {
        return Err(Error::too_large(format!("a document exceeds {} MiB as JSON", MAX_JSON_BYTES >> 20)));
    }
    Ok(())
}

fn write(value: RawBsonRef<'_>, target: Target, depth: usize, out: &mut Vec<u8>) -> Result<()> {
    check_length(out)?;
    if depth + WRAPPER_DEPTH > MAX_DEPTH {
        return Err(fail(
            Cause::OVERFLOW,
            format!("a document is nested deeper than {} levels", MAX_DEPTH - WRAPPER_DEPTH),
        ));
    }
    match value {
        RawBsonRef::String(text) => push_string(out, text),
        RawBsonRef::Boolean(value) => out.extend_from_slice(if value { b"true" } else { b"false" }),
        RawBsonRef::Null => out.extend_from_slice(b"null"),
        RawBsonRef::Document(document) => write_document(document, target, depth, out)?,
        RawBsonRef::Array(array) => {
            out.push(b'[');
            for (n, element) in array.into_iter().enumerate() {
                out.extend((n > 0).then_some(b','));
                write(element.map_err(invalid)?, target, depth + 1, out)?;
            }
            out.push(b']');
        }
        RawBsonRef::Decimal128(value)
            if target == Target::Bson
                && let Some(form) = nan::special_form(value) =>
        {
            out.extend_from_slice(form)
        }
        value if target == Target::Bson => typed(value, depth)?.write(out),
        value => write_plain(typed(value, depth)?, target, out)?,
    }
    Ok(())
}

fn write_document(document: &RawDocument, target: Target, depth: usize, out: &mut Vec<u8>) -> Result<()> {
    out.push(b'{');
    for (n, field) in document.iter().enumerate() {
        let (name, value) = field.map_err(invalid)?;
        check_name(name.as_str(), target.model())?;
        out.extend((n > 0).then_some(b','));
        push_string(out, name.as_str());
        out.push(b':');
        write(value, target, depth + 1, out)?;
    }
    out.push(b'}');
    Ok(())
}

fn typed(value: RawBsonRef<'_>, depth: usize) -> Result<Typed<'_>> {
    Ok(match value {
        RawBsonRef::Int32(value) => Typed::Int(value),
        RawBsonRef::Int64(value) => Typed::Long(value),
        RawBsonRef::Double(value) => Typed::Double(value),
        RawBsonRef::Decimal128(value) => Typed::Decimal(value),
        RawBsonRef::ObjectId(id) => Typed::ObjectId(id),
        RawBsonRef::DateTime(time) => Typed::Date(time.timestamp_millis()),
        RawBsonRef::Binary(binary) => Typed::Binary { subtype: binary.subtype.into(), bytes: binary.bytes.into() },
        RawBsonRef::Timestamp(time) => Typed::Timestamp { seconds: time.time, increment: time.increment },
        RawBsonRef::RegularExpression(regex) => {
            Typed::Regex { pattern: regex.pattern.as_str().into(), options: regex.options.as_str().into() }
        }
        RawBsonRef::Symbol(text) => Typed::Symbol(text.into()),
        RawBsonRef::JavaScriptCode(code) => Typed::Code { code: code.into(), scope: None },
        RawBsonRef::JavaScriptCodeWithScope(value) => {
            let mut scope = Vec::new();
            write(RawBsonRef::Document(value.scope), Target::Bson, depth + 1, &mut scope)?;
            Typed::Code { code: value.code.into(), scope: Some(scope.into()) }
        }
        RawBsonRef::DbPointer(_) => db_pointer(value).ok_or_else(|| invalid("a malformed DBPointer"))?,
        RawBsonRef::MinKey => Typed::MinKey,
        RawBsonRef::MaxKey => Typed::MaxKey,
        _ => Typed::Undefined,
    })
}

/// The `bson` crate keeps the parts of a DBPointer private, so they are read from its encoding.
fn db_pointer(value: RawBsonRef<'_>) -> Option<Typed<'static>> {
    let mut document = RawDocumentBuf::new();
    document.append(cstr!(""), value);
    // The document's length, the type, the empty name and the string's length precede the string.
    let (namespace, id) = document.as_bytes().get(10..)?.strip_suffix(&[0])?.split_last_chunk::<12>()?;
    let namespace = String::from_utf8(namespace.strip_suffix(&[0])?.to_vec()).ok()?;
    Some(Typed::DbPointer { namespace: namespace.into(), id: ObjectId::from_bytes(*id) })
}

fn write_plain(value: Typed<'_>, target: Target, out: &mut Vec<u8>) -> Result<()> {
    match value {
        Typed::Int(_) => value.write(out),
        Typed::Double(double) if double.is_finite() => value.write(out),
        Typed::Long(value) => out.extend(value.to_string().bytes()),
        Typed::ObjectId(id) => push_string(out, &id.to_hex()),
        Typed::Date(ms) if let Some(moment) = Moment::of_ms(ms) => match target {
            Target::JsonQuery => out.extend(format!(r#"{{"$date":"{moment}"}}"#).bytes()),
            _ => out.extend(moment.to_json(ValueModel::Json)),
        },
        Typed::Regex { pattern, options } if target == Target::JsonQuery => {
            out.extend_from_slice(br#"{"$regex":"#);
            push_string(out, &pattern);
            out.extend_from_slice(br#","$options":"#);
            push_string(out, &options.replace('u', ""));
            out.push(b'}');
        }
        other => {
            let name = BsonType::name_of(ValueModel::Bson.value(&other.to_json()));
            return Err(Error::bad_request(format!(
                "this {name} value cannot be stored in a json database: use a database that was created with the bson model"
            )));
        }
    }
    Ok(())
}
