//! Incoming documents: they are validated once, given an id, and from then on handled as raw JSON.

use std::borrow::Cow;
use std::ops::Range;

use bytes::Bytes;

use super::extended;
use super::json::{Fields, push_string, unquote};
use super::model::ValueModel;
use super::names::{quote_for_model, quote_truncated};
use super::parsing::context::quoted;
use super::parsing::semantics::Semantics;
use super::update::reject_operator;
use super::value::compose::ObjectWriter;
use super::value::{private_keys, zero_names};
use super::{DocumentId, json};
use crate::error::{Error, ImpliedCause, Result};

/// A checked, compact JSON object that may not have an `_id` yet.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Document {
    json: Bytes,
    /// The byte range of the value of `_id` in `json`.
    id_value: Option<Range<usize>>,
    /// The byte range of the value of `id`, which is the fallback for a missing `_id` in a `json` database.
    plain_id_value: Option<Range<usize>>,
    model: ValueModel,
    /// Selects the wording of errors, which `apply` stores.
    semantics: Semantics,
    has_private_key: bool,
    /// Whether the name of a top-level field starts with `$`.
    has_dollar_field: bool,
}

/// A checked document together with its id, which corresponds to its field `_id`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct IdentifiedDocument {
    pub id: DocumentId,
    /// Compact JSON that includes the field `_id`.
    pub json: Bytes,
}

impl Document {
    /// Validates `body` as a single JSON object and removes its whitespace.
    ///
    /// # Errors
    /// `bad_request` if it is not a JSON object or has a private key; a syntax error has the byte offset. `too_large` if it
    /// exceeds `max_bytes`.
    pub fn parse(body: &Bytes, max_bytes: usize, model: ValueModel) -> Result<Document> {
        if body.len() > max_bytes {
            return Err(too_large(body.len(), max_bytes));
        }
        let document = Document::parse_unlimited(body, model)?;
        if model.is_bson() {
            zero_names::check_added(&document.json, b"")?;
        }
        Ok(document)
    }

    /// Like [`Document::parse`], for a caller that checks the size and zero bytes in names itself.
    pub fn parse_unlimited(body: &Bytes, model: ValueModel) -> Result<Document> {
        let document = Document::parse_stored(body, model)?;
        document.check_private_keys(b"")?;
        Ok(document)
    }

    /// Like [`Document::parse_unlimited`] for a document that comes from stored data, and so may have private keys.
    pub fn parse_stored(body: &Bytes, model: ValueModel) -> Result<Document> {
        Document::parse_with(body, model, Semantics::Latest)
    }

    /// Rejects private keys beyond those of `old`, which is the previous version or empty.
    pub fn check_private_keys(&self, old: &[u8]) -> Result<()> {
        if self.has_private_key { private_keys::check_added(&self.json, old) } else { Ok(()) }
    }

    /// Like [`Document::parse_stored`] inside `apply`.
    pub(crate) fn parse_at_level(body: &Bytes, model: ValueModel, level: u64) -> Result<Document> {
        Document::parse_with(body, model, Semantics::Level(level))
    }

    fn parse_with(body: &Bytes, model: ValueModel, semantics: Semantics) -> Result<Document> {
        let CheckedObject { json, has_private_key } = checked_object(body, "the document", model, semantics)?;
        let mut document = Document {
            json,
            id_value: None,
            plain_id_value: None,
            model,
            semantics,
            has_private_key,
            has_dollar_field: false,
        };
        for field in Fields::of_object(&document.json).map_err(not_json)? {
            let field = field.map_err(not_json)?;
            let value = field.offset..field.offset + field.value.len();
            match &*field.key() {
                "_id" => document.id_value = Some(value),
                "id" => document.plain_id_value = Some(value),
                name => document.has_dollar_field |= name.starts_with('$'),
            }
        }
        Ok(document)
    }

    /// Rejects a top-level update operator, for a document that a client sends to replace another.
    pub fn check_replacement(self) -> Result<Document> {
        if self.has_dollar_field {
            self.model.value(&self.json).members().try_for_each(|(name, _)| reject_operator(&name, "the document"))?;
        }
        Ok(self)
    }

    /// Identifies the document by its `_id`, or else by `fresh(model)`. A `json` database first tries the field `id`,
    /// if that is a string of 1 to 512 bytes.
    ///
    /// # Errors
    /// `bad_request` for an invalid `_id`. In a `json` database, null and `""` count as absent.
    pub fn with_own_id(self, fresh: impl FnOnce(ValueModel) -> Result<DocumentId>) -> Result<IdentifiedDocument> {
        if let Some(id) = self.own_id()? {
            return Ok(self.identified(id));
        }
        if self.model.is_bson() {
            let id = fresh(self.model)?;
            return self.with_id(id);
        }
        let plain = self.text(&self.plain_id_value).and_then(|id| DocumentId::of_string(&id).ok());
        let id = plain.map_or_else(|| fresh(self.model), Ok)?;
        Ok(self.stored_as(id))
    }

    /// Applies the lower limit on `_id` that a `bson` database has below [`crate::replay::LONG_IDS`].
    pub(crate) fn check_id_at(&self, level: u64) -> Result<()> {
        let id = self.id_value.clone().filter(|_| self.model.is_bson() && !crate::replay::LONG_IDS.is_on(level));
        id.map_or(Ok(()), |id| DocumentId::of_value_at(&self.json[id], level).map(drop))
    }

    /// Whether its `_id` is a number.
    pub fn has_numeric_id(&self) -> bool {
        self.model.is_json()
            && self.id_value.as_ref().is_some_and(|value| matches!(self.json[value.start], b'-' | b'0'..=b'9'))
    }

    /// As [`Document::with_own_id`], for a document of a file. Other databases have numbers as ids: they become text, as they are written.
    pub fn with_imported_id(self, fresh: impl FnOnce(ValueModel) -> Result<DocumentId>) -> Result<IdentifiedDocument> {
        match self.id_value.clone().map(|place| &self.json[place]) {
            Some(number @ [b'-' | b'0'..=b'9', ..]) if self.model.is_json() => {
                let id = DocumentId::of_string(&String::from_utf8_lossy(number))?;
                Ok(self.stored_as(id))
            }
            _ => self.with_own_id(fresh),
        }
    }

    /// Identifies the document by `id`. Fails with `bad_request` if it has a different `_id`.
    pub fn with_id(self, id: DocumentId) -> Result<IdentifiedDocument> {
        match self.own_id()? {
            Some(own) if own == id => Ok(self.identified(id)),
            Some(own) => Err(Error::bad_request(format!(
                "the document's _id is {}, but the request specifies {}; omit one of them",
                quote_for_model(own.as_str(), self.model),
                quote_for_model(id.as_str(), self.model)
            ))),
            None if self.model.is_bson() => {
                let missing = || Error::bad_request("an id of this type must be repeated in the document's _id");
                let value = extended::id::value_of(id.as_str()).ok_or_else(missing)?;
                Ok(IdentifiedDocument { id, json: with_id_first(&value, &self.json).into() })
            }
            None => Ok(self.stored_as(id)),
        }
    }

    /// Under the id that a client names by `text`. In a `bson` database, a missing `_id` gets the exact type of the text.
    pub(crate) fn with_client_id(self, text: &str) -> Result<IdentifiedDocument> {
        let id = DocumentId::of_text(text, self.model)?;
        if self.model.is_bson() && self.id_value.is_none() {
            return Ok(IdentifiedDocument { id, json: with_id_first(&extended::id::parse(text)?, &self.json).into() });
        }
        self.with_id(id)
    }

    /// The document under its own id. A `bson` database stores `_id` first.
    fn identified(self, id: DocumentId) -> IdentifiedDocument {
        match self.id_value.filter(|_| self.model.is_bson() && !self.json.starts_with(br#"{"_id":"#)) {
            Some(value) => IdentifiedDocument { id, json: with_id_first(&self.json[value], &self.json).into() },
            None => IdentifiedDocument { id, json: self.json },
        }
    }

    /// The id in the field `_id`, or `None` if the document does not specify one.
    fn own_id(&self) -> Result<Option<DocumentId>> {
        let Some(place) = &self.id_value else { return Ok(None) };
        let value = &self.json[place.clone()];
        if self.model.is_bson() {
            return DocumentId::of_value(value).map(Some);
        }
        match unquote(value) {
            Some(text) if text.is_empty() => Ok(None),
            Some(text) => DocumentId::of_string(&text).map(Some),
            None if value == b"null" => Ok(None),
            None => Err(Error::bad_request(format!(
                "the document's _id is {}, but an id must be a string: quote it, or omit it to have one generated{}",
                if self.semantics.has(crate::replay::ID_TYPE_ERRORS) {
                    quoted(value)
                } else {
                    quote_truncated(&String::from_utf8_lossy(value))
                },
                super::value::type_loss::ID_HINT
            ))),
        }
    }

    fn text(&self, value: &Option<Range<usize>>) -> Option<Cow<'_, str>> {
        unquote(&self.json[value.clone()?])
    }

    /// Writes `id` as the value of `_id`. If the field is absent, it is added as the first one.
    fn stored_as(self, id: DocumentId) -> IdentifiedDocument {
        let mut json = Vec::with_capacity(self.json.len() + id.as_str().len() + 16);
        match &self.id_value {
            Some(value) => {
                json.extend_from_slice(&self.json[..value.start]);
                push_string(&mut json, id.as_str());
                json.extend_from_slice(&self.json[value.end..]);
            }
            None => {
                json.extend_from_slice(b"{\"_id\":");
                push_string(&mut json, id.as_str());
                if self.json.len() > 2 {
                    json.push(b',');
                }
                json.extend_from_slice(&self.json[1..]);
            }
        }
        IdentifiedDocument { id, json: json.into() }
    }
}

/// The object with this `_id` as its first field.
pub(super) fn with_id_first(id: &[u8], object: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(object.len() + id.len() + 8);
    let mut writer = ObjectWriter::new(&mut out);
    writer.key("_id").extend_from_slice(id);
    for field in
        Fields::of_object(object).into_iter().flatten().map_while(Result::ok).filter(|field| !field.is_called("_id"))
    {
        writer.raw_key(field.raw_key()).extend_from_slice(field.value);
    }
    writer.end();
    out
}

pub(super) struct CheckedObject {
    pub json: Bytes,
    pub has_private_key: bool,
}

/// Validates `body` as a single JSON object and returns it in compact form. Compact input is not copied.
pub(super) fn checked_object(
    body: &Bytes,
    what: &str,
    model: ValueModel,
    semantics: Semantics,
) -> Result<CheckedObject> {
    let scanned = json::scan_data(body, model, semantics)
        .map_err(|error| Error::bad_request(format!("{what} is not JSON: {error}")))?;
    if !model.value(&scanned.json).is_object() {
        return Err(Error::bad_request(format!("{what} is not a JSON object; enclose its fields in braces")));
    }
    let json = match scanned.json {
        Cow::Borrowed(_) => body.clone(),
        Cow::Owned(compact) => compact.into(),
    };
    Ok(CheckedObject { json, has_private_key: scanned.has_private_key })
}

/// The error for a document that exceeds the size limit.
pub fn too_large(bytes: usize, max_bytes: usize) -> Error {
    let message = format!("{}{bytes} bytes and the limit is {max_bytes}; split it", ImpliedCause::DOCUMENT_TOO_LARGE);
    Error::too_large(message).implying(ImpliedCause::DocumentTooLarge).with("limit", max_bytes as u64)
}

fn not_json(error: json::JsonError) -> Error {
    Error::bad_request(format!("the document is not JSON: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Document {
        Document::parse(&Bytes::copy_from_slice(text.as_bytes()), 1000, ValueModel::Json).unwrap()
    }

    fn posted(text: &str) -> (String, String) {
        let stored = parse(text).with_own_id(|_| DocumentId::parse("fresh")).unwrap();
        (stored.id.to_string(), String::from_utf8(stored.json.to_vec()).unwrap())
    }

    fn put(text: &str, id: &str) -> Result<String> {
        let stored = parse(text).with_id(DocumentId::parse(id).unwrap())?;
        Ok(String::from_utf8(stored.json.to_vec()).unwrap())
    }

    #[test]
    fn a_posted_document_is_stored_under_its_own_id_or_a_fresh_one() {
        for (text, id, want) in [
            (r#"{"a":1,"_id":"x"}"#, "x", r#"{"a":1,"_id":"x"}"#),
            (r#"{"a":1,"\u005fid":"\u0078"}"#, "x", r#"{"a":1,"\u005fid":"\u0078"}"#),
            (r#"{"a":1,"_id":null,"id":"y"}"#, "y", r#"{"a":1,"_id":"y","id":"y"}"#),
            (r#"{"_id":"","id":7}"#, "fresh", r#"{"_id":"fresh","id":7}"#),
            (r#"{"a":1,"id":"y\""}"#, "y\"", r#"{"_id":"y\"","a":1,"id":"y\""}"#),
            (r#"{"a":1,"_id":"","id":null}"#, "fresh", r#"{"a":1,"_id":"fresh","id":null}"#),
            (" { } ", "fresh", r#"{"_id":"fresh"}"#),
        ] {
            assert_eq!(posted(text), (id.to_owned(), want.to_owned()), "{text}");
        }
    }

    #[test]
    fn an_id_that_can_be_none_is_refused_and_never_changed() {
        let id = || DocumentId::parse("x").unwrap();
        let long = format!("\"{}\"", "x".repeat(513));
        for value in ["7", "7.0", "true", "[]", r#"{"$oid":"507f1f77bcf86cd799439011"}"#, &long] {
            let document = || parse(&format!(r#"{{"_id":{value},"id":"y"}}"#));
            let posted = document().with_own_id(|_| Ok(id())).unwrap_err();
            assert!(posted.message().contains("id"), "{posted}");
            assert_eq!(posted.code(), jettra_client::wire::ErrorCode::BadRequest);
            document().with_id(id()).unwrap_err();
        }
    }

    #[test]
    fn a_put_document_takes_the_id_of_the_request() {
        assert_eq!(put(r#"{"a":1}"#, "x").unwrap(), r#"{"_id":"x","a":1}"#);
        assert_eq!(put(r#"{"a":1,"_id":null}"#, "x").unwrap(), r#"{"a":1,"_id":"x"}"#);
        assert_eq!(put(r#"{"a":1,"_id":"x"}"#, "x").unwrap(), r#"{"a":1,"_id":"x"}"#);
        assert!(put(r#"{"_id":"y"}"#, "x").unwrap_err().message().contains("\"y\""));
    }

    #[test]
    fn what_is_no_object_or_too_large_is_refused() {
        for text in ["[]", "1", "{", "\"x\"", ""] {
            assert!(
                Document::parse(&Bytes::copy_from_slice(text.as_bytes()), 1000, ValueModel::Json).is_err(),
                "{text}"
            );
        }
        let error = Document::parse(&Bytes::from(vec![b' '; 1001]), 1000, ValueModel::Json).unwrap_err();
        assert_eq!(error.code(), jettra_client::wire::ErrorCode::TooLarge);
    }
}
