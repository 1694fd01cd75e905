//! Documents as unparsed JSON.

use std::borrow::Cow;
use std::fmt;
use std::sync::OnceLock;

use bytes::Bytes;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::value::RawValue;

use crate::bare_id::is_bare_id;
use crate::codec::Codec;
use crate::error::{Error, Result};
use crate::json::{self, JsonText};

/// A document as unparsed JSON text, exactly as the node returned it.
///
/// It preserves numbers of any length, the order of fields, and whitespace. Use [`parse`](Document::parse) to deserialize
/// it.
///
/// ```
/// use jettra_client::Document;
///
/// let document: Document = r#"{"_id":"a","n":123456789012345678901234567890.10}"#.parse()?;
/// assert_eq!(document.id(), Some("a"));
/// assert!(document.as_str().ends_with("123456789012345678901234567890.10}"));
/// # Ok::<(), jettra_client::Error>(())
/// ```
#[derive(Clone)]
pub struct Document {
    json: JsonText,
    /// Parsed on first use, which most rows of a long result never need.
    id: OnceLock<Option<String>>,
    rev: Option<u64>,
    /// The result of `as_raw` if a `RawValue` cannot hold `json`.
    quoted: OnceLock<Box<RawValue>>,
}

/// Deserializes only the `_id` of a document.
#[derive(Deserialize)]
struct Head<'a> {
    #[serde(rename = "_id", borrow, default)]
    id: Option<Cow<'a, str>>,
}

impl Document {
    pub(crate) fn from_raw(json: JsonText, rev: Option<u64>) -> Document {
        Document { json, id: OnceLock::new(), rev, quoted: OnceLock::new() }
    }

    /// The document's `_id`, if it is a string and the query's `fields` included it.
    pub fn id(&self) -> Option<&str> {
        let parse = || serde_json::from_str::<Head<'_>>(self.json.get()).ok()?.id.map(Cow::into_owned);
        self.id.get_or_init(parse).as_deref()
    }

    /// The text that identifies the document in a `bson` database, for calls that take an id. It is the JSON of `_id`,
    /// except that a string has no quotes unless it would be JSON without them.
    ///
    /// ```
    /// use jettra_client::Document;
    ///
    /// for (json, id) in [(r#"{"_id":"ada"}"#, "ada"), (r#"{"_id":5}"#, "5"), (r#"{"_id":"5"}"#, r#""5""#)] {
    ///     assert_eq!(json.parse::<Document>()?.bson_id(), Some(id));
    /// }
    /// # Ok::<(), jettra_client::Error>(())
    /// ```
    pub fn bson_id(&self) -> Option<&str> {
        self.id().filter(|id| is_bare_id(id)).or_else(|| {
            let fields = json::members(self.json.get()).ok()?;
            fields.into_iter().find(|(name, _)| name == "_id").map(|(_, id)| id)
        })
    }

    /// The revision of this version: the log index of the write that created it. It is present if the document was read by
    /// its id or is the new version in a watched change, and `None` in the results of queries.
    pub fn rev(&self) -> Option<u64> {
        self.rev
    }

    /// The JSON text.
    pub fn as_str(&self) -> &str {
        self.json.get()
    }

    /// The JSON text as a [`RawValue`], which `serde_json` serializes unchanged. So does the document itself.
    ///
    /// A `RawValue` cannot hold an object that begins with the reserved key `$serde_json::private::RawValue`. For such a
    /// document, the result is a JSON string that contains its text.
    pub fn as_raw(&self) -> &RawValue {
        let quoted = || &**self.quoted.get_or_init(|| json::raw_or_quoted(self.as_str()));
        serde_json::from_str(self.as_str()).unwrap_or_else(|_| quoted())
    }

    /// The document as a tree. Unlike [`parse`](Document::parse), this also reads the keys that `serde_json` reserves.
    ///
    /// # Errors
    /// [`Error::InvalidInput`] if a `Value` cannot hold the document, as with the number `1e999`.
    pub fn to_value(&self) -> Result<serde_json::Value> {
        json::to_value(self.as_str()).map_err(|error| Error::invalid(format!("cannot convert the document: {error}")))
    }

    /// Deserializes the document into a `T`.
    ///
    /// # Errors
    /// [`Error::InvalidInput`] if the document does not match `T`; the message locates the mismatch. Also if `T` would
    /// read a key that `serde_json` reserves, which [`to_value`](Document::to_value) can.
    pub fn parse<T: DeserializeOwned>(&self) -> Result<T> {
        self.decode(Codec::Json)
    }

    /// Converts a document of a `bson` database to a type with BSON fields.
    ///
    /// # Errors
    /// [`Error::InvalidInput`] if the document does not match `T`.
    #[cfg(feature = "bson")]
    pub fn parse_bson<T: DeserializeOwned>(&self) -> Result<T> {
        self.decode(Codec::Bson)
    }

    pub(crate) fn decode<T: DeserializeOwned>(&self, codec: Codec) -> Result<T> {
        codec.decode(self.json.get().as_bytes()).map_err(|error| {
            Error::invalid(format!(
                "document {:?} does not match the requested type: {error}",
                self.id().or_else(|| self.bson_id()).unwrap_or_default()
            ))
        })
    }
}

impl std::str::FromStr for Document {
    type Err = Error;

    fn from_str(text: &str) -> Result<Document> {
        let json: JsonText =
            serde_json::from_str(text).map_err(|error| Error::invalid(format!("the document is not JSON: {error}")))?;
        Ok(Document::from_raw(json, None))
    }
}

impl fmt::Display for Document {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.json.get())
    }
}

impl fmt::Debug for Document {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Document").field("rev", &self.rev).field("json", &self.json.get()).finish_non_exhaustive()
    }
}

impl Serialize for Document {
    fn serialize<S: Serializer>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error> {
        self.json.serialize(serializer)
    }
}

/// Like [`RawValue`], a document can be deserialized only by `serde_json`.
impl<'de> Deserialize<'de> for Document {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> std::result::Result<Document, D::Error> {
        Ok(Document::from_raw(JsonText::deserialize(deserializer)?, None))
    }
}

/// The JSON text of a document to write. The client sends it unchanged, without validating it.
///
/// Convert it from a `&str`, a `String`, or a reference to a [`Document`] or a `serde_json::Value`. For any other
/// serializable type, use [`of`](DocumentBody::of).
///
/// ```
/// use jettra_client::DocumentBody;
///
/// #[derive(serde::Serialize)]
/// struct User<'a> { _id: &'a str, born: u16 }
///
/// let typed = DocumentBody::of(&User { _id: "ada", born: 1815 })?;
/// let text = DocumentBody::from(r#"{"_id":"ada","born":1815}"#);
/// assert_eq!(typed.as_bytes(), text.as_bytes());
/// # Ok::<(), jettra_client::Error>(())
/// ```
#[derive(Debug, Clone)]
pub struct DocumentBody(Bytes);

impl DocumentBody {
    /// Serializes a value as JSON.
    ///
    /// # Errors
    /// [`Error::InvalidInput`] if serialization fails, as it does for a map whose keys are structs or tuples.
    pub fn of<T: Serialize + ?Sized>(value: &T) -> Result<DocumentBody> {
        let json = serde_json::to_vec(value)
            .map_err(|error| Error::invalid(format!("cannot serialize the value as JSON: {error}")))?;
        Ok(DocumentBody(json.into()))
    }

    /// Returns the UTF-8 bytes of the JSON text.
    pub fn as_bytes(&self) -> &[u8] {
        &self.0
    }

    pub(crate) fn into_bytes(self) -> Bytes {
        self.0
    }
}

impl From<&str> for DocumentBody {
    fn from(json: &str) -> Self {
        DocumentBody(Bytes::copy_from_slice(json.as_bytes()))
    }
}

impl From<String> for DocumentBody {
    fn from(json: String) -> Self {
        DocumentBody(json.into())
    }
}

impl From<&String> for DocumentBody {
    fn from(json: &String) -> Self {
        json.as_str().into()
    }
}

impl From<&Document> for DocumentBody {
    fn from(document: &Document) -> Self {
        document.as_str().into()
    }
}

impl From<&RawValue> for DocumentBody {
    fn from(json: &RawValue) -> Self {
        json.get().into()
    }
}

impl From<&serde_json::Value> for DocumentBody {
    fn from(value: &serde_json::Value) -> Self {
        DocumentBody(value.to_string().into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_document_keeps_its_bytes() {
        let text = r#"{"z":1.0, "a":18446744073709551616,"_id":"é\u0041"}"#;
        let document: Document = text.parse().unwrap();
        assert_eq!(document.as_str(), text);
        assert_eq!(document.id(), Some("éA"));
        assert_eq!(serde_json::to_string(&[document]).unwrap(), format!("[{text}]"));
    }

    #[test]
    fn a_document_without_id_is_a_document() {
        let document: Document = r#"{"name":"x"}"#.parse().unwrap();
        assert_eq!(document.id(), None);
    }

    #[test]
    fn parse_says_where_the_shape_differs() {
        #[derive(Debug, Deserialize)]
        struct User {
            #[serde(rename = "born")]
            _born: u16,
        }
        let document: Document = r#"{"_id":"a","born":"1815"}"#.parse().unwrap();
        let message = document.parse::<User>().unwrap_err().to_string();
        assert!(message.contains(r#"document "a""#) && message.contains("u16"), "{message}");
    }
}
