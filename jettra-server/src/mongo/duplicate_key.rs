//! Error 11000 in MongoDB's format, from which applications parse the index and the key.

use super::encode::Writer;
use crate::document::ValueModel;
use crate::document::extended::{Typed, is_wrapped, number_text};
use crate::document::value::{Kind, Value};
use crate::error::Error;

/// Writes the message and the key into the open document.
pub fn write(out: &mut Writer, error: &Error, namespace: &str) {
    let detail = |name| error.detail(name).and_then(|value| value.as_str());
    // The command of a pipeline names its source.
    let namespace = detail("target").unwrap_or(namespace);
    let index = detail("index").unwrap_or("_id_");
    let key = detail("keyValue").map(|json| format_value(ValueModel::Bson.value(json.as_bytes())));
    let key = key.as_deref().unwrap_or(error.message());
    out.string("errmsg", &format!("E11000 duplicate key error collection: {namespace} index: {index} dup key: {key}"));
    for (name, json) in ["keyPattern", "keyValue"].into_iter().filter_map(|name| Some((name, detail(name)?))) {
        // Only a `bson` database adds these. A key that BSON cannot represent is omitted.
        out.json(name, json.as_bytes(), ValueModel::Bson).ok();
    }
}

fn format_value(value: Value<'_>) -> String {
    let enclose = |open, parts: Vec<String>, close| match parts.is_empty() {
        true => format!("{open}{close}"),
        false => format!("{open} {} {close}", parts.join(", ")),
    };
    match value.kind() {
        Kind::Object => {
            enclose('{', value.members().map(|(name, value)| format!("{name}: {}", format_value(value))).collect(), '}')
        }
        Kind::Array => enclose('[', value.elements().map(format_value).collect(), ']'),
        Kind::String => format!("\"{}\"", value.text()),
        Kind::Number if is_wrapped(&value) => String::from_utf8_lossy(number_text(&value)).into_owned(),
        _ => match Typed::of_scalar(&value, ValueModel::Bson) {
            Some(Typed::ObjectId(id)) => format!("ObjectId('{id}')"),
            Some(Typed::Date(ms)) => format!("new Date({ms})"),
            Some(Typed::Binary { subtype, bytes }) => match uuid::Uuid::from_slice(&bytes) {
                Ok(id) if subtype == 4 => format!("UUID(\"{id}\")"),
                _ => format!("BinData({subtype}, {})", hex::encode_upper(bytes)),
            },
            _ => String::from_utf8_lossy(&value).into_owned(),
        },
    }
}
