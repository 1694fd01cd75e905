//! The conversion between an application's types and the JSON on the wire.

use std::fmt;

use serde::de::{DeserializeOwned, IgnoredAny, MapAccess, Visitor};
use serde::{Deserializer as _, Serialize};

use crate::error::{Error, Result, TYPE_MISMATCH};
use crate::json::{self, JsonSlice, JsonText};

const ID: &str = "_id";
/// A name that no type has. It is as long as [`ID`], so positions in error messages stay the same.
const OTHER_NAME: &str = "_~~";

/// A handle chooses its codec explicitly, so enabling a feature changes no existing program.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Codec {
    Json,
    #[cfg(feature = "bson")]
    Bson,
}

impl Codec {
    pub(crate) fn encode<T: Serialize>(self, document: &T) -> Result<JsonText> {
        match self {
            Codec::Json => JsonText::of(document)
                .map_err(|error| Error::invalid(format!("cannot serialize the document as JSON: {error}"))),
            #[cfg(feature = "bson")]
            Codec::Bson => match crate::extended::encode(document) {
                Ok(json) => Codec::Json.encode(&json),
                Err(error) => Err(Error::invalid(format!("cannot serialize the document as BSON: {error}"))),
            },
        }
    }

    /// Decodes a document or a list of documents. The server adds `_id` to a saved value, so a type without room for a
    /// further field, such as an enum, is decoded without it.
    pub(crate) fn decode<T: DeserializeOwned>(self, json: &[u8]) -> std::result::Result<T, String> {
        let error = match self.decode_exactly(json) {
            Ok(value) => return Ok(value),
            Err(error) => error,
        };

        // If the type has its own `_id`, an id of the wrong type must stay an error. Only then does the name matter.
        let renamed = rename_ids(json, Some(OTHER_NAME));
        let other_error = renamed.and_then(|renamed| self.decode_exactly::<T>(renamed.as_bytes()).err());
        let is_name_irrelevant = other_error.is_some_and(|other| other.replace(OTHER_NAME, ID) == error);

        match rename_ids(json, None).filter(|_| is_name_irrelevant) {
            Some(stripped) => self.decode_exactly(stripped.as_bytes()),
            None => Err(error),
        }
    }

    fn decode_exactly<T: DeserializeOwned>(self, json: &[u8]) -> std::result::Result<T, String> {
        match self {
            Codec::Json => json::from_slice(json).map_err(|error| error.to_string()),
            #[cfg(feature = "bson")]
            Codec::Bson => crate::extended::decode(json).map_err(|error| error.to_string()),
        }
    }

    /// Decodes the response to `call`. `written` is whether the call was a write.
    pub(crate) fn decode_response<T: DeserializeOwned>(self, call: &str, written: bool, body: &[u8]) -> Result<T> {
        self.decode(body).map_err(|message| Error::Decode { call: call.to_owned(), message, written })
    }

    /// Like [`decode_response`](Self::decode_response), for a type that the application has chosen.
    pub(crate) fn decode_result<T: DeserializeOwned>(self, call: &str, written: bool, body: &[u8]) -> Result<T> {
        self.decode(body).map_err(|cause| {
            let is_json = serde_json::from_slice::<IgnoredAny>(body).is_ok();
            let message = if is_json { format!("{TYPE_MISMATCH}: {cause}") } else { cause };
            Error::Decode { call: call.to_owned(), message, written }
        })
    }
}

/// An object, or an array of objects, in which each top-level `_id` has another name or is removed.
fn rename_ids(json: &[u8], name: Option<&str>) -> Option<String> {
    let rename = |json: &[u8]| serde_json::Deserializer::from_slice(json).deserialize_map(RenameId(name)).ok();
    let Ok(documents) = serde_json::from_slice::<Vec<JsonSlice<'_>>>(json) else { return rename(json) };

    let renamed: Option<Vec<String>> = documents.iter().map(|document| rename(document.get().as_bytes())).collect();
    Some(format!("[{}]", renamed?.join(",")))
}

struct RenameId<'a>(Option<&'a str>);

impl<'de> Visitor<'de> for RenameId<'_> {
    type Value = String;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a document")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> std::result::Result<String, A::Error> {
        let mut members = Vec::new();
        while let Some((name, value)) = map.next_entry::<JsonSlice<'_>, JsonSlice<'_>>()? {
            if name.get().trim_matches('"') != ID {
                members.push(format!("{name}:{value}"));
            } else if let Some(other) = self.0 {
                members.push(format!("\"{other}\":{value}"));
            }
        }
        Ok(format!("{{{}}}", members.join(",")))
    }
}
