//! The conversion between an application's types and the JSON on the wire.

use std::fmt;

use serde::de::{DeserializeOwned, MapAccess, Visitor};
use serde::{Deserializer as _, Serialize};
use serde_json::value::{RawValue, to_raw_value};

use crate::error::{Error, Result};

/// A handle chooses its codec explicitly, so enabling a feature changes no existing program.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Codec {
    Json,
    #[cfg(feature = "bson")]
    Bson,
}

impl Codec {
    pub(crate) fn encode<T: Serialize>(self, document: &T) -> Result<Box<RawValue>> {
        match self {
            Codec::Json => to_raw_value(document)
                .map_err(|error| Error::invalid(format!("cannot serialize the document as JSON: {error}"))),
            #[cfg(feature = "bson")]
            Codec::Bson => match crate::extended::encode(document) {
                Ok(json) => Codec::Json.encode(&json),
                Err(error) => Err(Error::invalid(format!("cannot serialize the document as BSON: {error}"))),
            },
        }
    }

    /// Decodes a document or a list of documents. The server adds `_id` to a saved value, so a type that rejects this
    /// field, such as an enum, is decoded without it.
    pub(crate) fn decode<T: DeserializeOwned>(self, json: &[u8]) -> std::result::Result<T, String> {
        self.decode_exactly(json).or_else(|error| {
            let Some(stripped) = without_ids(json) else { return Err(error) };
            self.decode_exactly(stripped.as_bytes())
                .map_err(|other| if error.contains("`_id`") { other } else { error })
        })
    }

    fn decode_exactly<T: DeserializeOwned>(self, json: &[u8]) -> std::result::Result<T, String> {
        match self {
            Codec::Json => serde_json::from_slice(json).map_err(|error| error.to_string()),
            #[cfg(feature = "bson")]
            Codec::Bson => crate::extended::decode(json).map_err(|error| error.to_string()),
        }
    }

    /// Decodes the response to `call`. `written` is whether the call was a write.
    pub(crate) fn decode_response<T: DeserializeOwned>(self, call: &str, written: bool, body: &[u8]) -> Result<T> {
        self.decode(body).map_err(|message| Error::Decode { call: call.to_owned(), message, written })
    }
}

/// An object, or an array of objects, without the top-level `_id`s. The other values keep their text.
fn without_ids(json: &[u8]) -> Option<String> {
    let strip = |json: &[u8]| serde_json::Deserializer::from_slice(json).deserialize_map(WithoutId).ok();
    let Ok(documents) = serde_json::from_slice::<Vec<&RawValue>>(json) else { return strip(json) };

    let stripped: Option<Vec<String>> = documents.iter().map(|document| strip(document.get().as_bytes())).collect();
    Some(format!("[{}]", stripped?.join(",")))
}

struct WithoutId;

impl<'de> Visitor<'de> for WithoutId {
    type Value = String;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a document")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> std::result::Result<String, A::Error> {
        let mut members = Vec::new();
        while let Some((name, value)) = map.next_entry::<&RawValue, &RawValue>()? {
            if name.get() != r#""_id""# {
                members.push(format!("{name}:{value}"));
            }
        }
        Ok(format!("{{{}}}", members.join(",")))
    }
}
