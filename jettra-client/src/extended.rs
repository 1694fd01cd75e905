//! BSON values as Extended JSON, for the methods that take or return text.
//!
//! ```
//! use jettra_client::bson::{Bson, doc, oid::ObjectId};
//! use jettra_client::extended;
//!
//! assert_eq!(extended::json(doc! {"views": 5_i64}).to_string(), r#"{"views":{"$numberLong":"5"}}"#);
//! let id = ObjectId::new();
//! assert_eq!(extended::parse_id(&extended::id(id))?, Bson::ObjectId(id));
//! # Ok::<(), jettra_client::Error>(())
//! ```

use bson::Bson;
use serde::de::{DeserializeOwned, Error as _};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::bare_id::is_bare_id;
use crate::error::{Error, Result};
use crate::json::private_keys;

/// Converts a filter, a patch or any other value to Extended JSON that preserves its types.
///
/// Use this instead of `to_string` on a `bson::Document`, whose output is not JSON.
pub fn json(value: impl Into<Bson>) -> Value {
    match value.into() {
        Bson::Document(fields) => Value::Object(fields.into_iter().map(|(name, value)| (name, json(value))).collect()),
        Bson::Array(elements) => Value::Array(elements.into_iter().map(json).collect()),
        number @ (Bson::Int32(_) | Bson::Double(_)) => number.into_relaxed_extjson(),
        other => other.into_canonical_extjson(),
    }
}

/// Converts an `_id` to the text that identifies its document, as [`BatchOperation`](crate::BatchOperation) takes it.
pub fn id(value: impl Into<Bson>) -> String {
    match value.into() {
        Bson::String(text) if is_bare_id(&text) => text,
        other => json(other).to_string(),
    }
}

/// Converts the text of an id, as in [`Saved::id`](crate::wire::Saved::id), to the `_id`.
///
/// # Errors
/// [`Error::InvalidInput`] if the text is malformed Extended JSON.
pub fn parse_id(text: &str) -> Result<Bson> {
    if is_bare_id(text) {
        return Ok(text.into());
    }
    parse(text.as_bytes()).map_err(|error| Error::invalid(format!("the id {text:?} is not Extended JSON: {error}")))
}

// Both directions pass through binary BSON, as MongoDB's driver does. Types such as `uuid::Uuid` have another
// representation in a human-readable format.
pub(crate) fn encode<T: Serialize>(document: &T) -> bson::error::Result<Value> {
    Ok(json(bson::Document::try_from(bson::serialize_to_raw_document_buf(document)?)?))
}

pub(crate) fn decode<T: DeserializeOwned>(json: &[u8]) -> bson::error::Result<T> {
    /// Binary BSON has only documents at its top level.
    #[derive(Deserialize)]
    struct Envelope<T> {
        value: T,
    }
    let mut envelope = bson::Document::new();
    envelope.insert("value", parse(json)?);
    Ok(bson::deserialize_from_slice::<Envelope<T>>(&envelope.to_vec()?)?.value)
}

fn parse(json: &[u8]) -> bson::error::Result<Bson> {
    // The bson crate also passes parts of the tree through serde, and the caller's type may contain a `Value`.
    if let Some(key) = private_keys(json).next() {
        return Err(serde_json::Error::custom(key.unreadable()).into());
    }
    serde_json::from_slice::<Value>(json)?.try_into()
}

#[cfg(test)]
mod tests {
    use bson::{DateTime, doc};

    use super::*;

    #[test]
    fn a_round_trip_keeps_types_and_bits() {
        let document = doc! {
            "integers": [5, 5_i64, i64::MIN],
            "doubles": [2.0, -0.0, 0.1 + 0.2, 5e-324, 1e300, f64::INFINITY, f64::NAN],
            "dates": [DateTime::MIN, DateTime::MAX, DateTime::from_millis(-1)],
            "text": ["1.5 \" 2e3 \\", "é"],
        };
        let decoded: bson::Document = decode(encode(&document).unwrap().to_string().as_bytes()).unwrap();
        assert_eq!(decoded.to_vec().unwrap(), document.to_vec().unwrap());
    }

    #[test]
    fn a_string_id_is_never_taken_for_another_type() {
        let strings = ["ada", "5", "", "null", "{", "\"a\""].map(Bson::from);
        for value in strings.into_iter().chain([5.into(), 5_i64.into(), doc! {"a": 1.5}.into()]) {
            assert_eq!(parse_id(&id(&value)).unwrap(), value);
        }
    }
}
