//! The score, distance, index key or random rank of a result, which `$meta` reads.
//!
//! It travels through a plan as the first member of its document, so sorts, spills and `$unwind` carry it like any
//! field. The member's name contains an unescaped control character, which no checked document can contain.

use std::borrow::Cow;

use bytes::Bytes;

pub use super::meta_kind::{Meta, MetaSet};
use crate::document::index::fault::IndexFault;
use crate::document::model::ValueModel;
use crate::document::parsing::context::quoted;
use crate::document::value::Value;
use crate::document::value::compose::ObjectWriter;
use crate::error::{Error, Result};

/// The name of the member.
pub const FIELD: &str = "\u{1}meta";
const OPENING: &[u8] = b"{\"\x01meta\":";

impl Meta {
    pub(in crate::document) const ALL: [Meta; 6] =
        [Meta::TextScore, Meta::VectorScore, Meta::Distance, Meta::Point, Meta::IndexKey, Meta::Random];

    pub fn parse(operand: Value<'_>) -> Result<Meta> {
        Meta::ALL.into_iter().find(|meta| meta.name() == operand.text()).ok_or_else(|| {
            Error::bad_request(format!(
                "$meta takes textScore, vectorSearchScore, geoNearDistance, geoNearPoint, indexKey or randVal, not {}",
                quoted(operand)
            ))
        })
    }

    pub fn name(self) -> &'static str {
        match self {
            Meta::TextScore => "textScore",
            Meta::Distance => "geoNearDistance",
            Meta::Point => "geoNearPoint",
            Meta::VectorScore => "vectorSearchScore",
            Meta::IndexKey => "indexKey",
            Meta::Random => "randVal",
        }
    }

    /// Whether it is missing, instead of an error, for a document that does not have it.
    pub fn is_optional(self) -> bool {
        matches!(self, Meta::IndexKey | Meta::Random)
    }

    /// The value for a document; `None` if it matched only another branch of an `$or`.
    ///
    /// # Errors
    /// `bad_request` if the document does not come from such a search.
    pub fn of(self, document: Value<'_>) -> Result<Option<Value<'_>>> {
        let value = of(document.bytes()).and_then(|all| document.model().value(all).member(self.name()));
        if self.is_optional() {
            return Ok(value);
        }
        Ok(Some(value.ok_or_else(|| self.unavailable())?).filter(|value| !value.is_null()))
    }

    pub fn unavailable(self) -> Error {
        let search = match self {
            Meta::TextScore => "$text",
            Meta::VectorScore => "$vectorSearch",
            Meta::Distance | Meta::Point => "$near or $geoNear",
            Meta::IndexKey => "an index",
            Meta::Random => "$sample",
        };
        IndexFault::NoMetadata.error(format!("{} is not available: it needs a query with {search}", self.name()))
    }
}

/// The metadata of a document, as a JSON object.
pub fn of(document: &[u8]) -> Option<&[u8]> {
    document.starts_with(OPENING).then(|| ValueModel::Json.value(document).member(FIELD))?.map(Value::bytes)
}

/// A document with metadata, unless it has some already.
pub fn attach(document: Bytes, metadata: &[u8]) -> Bytes {
    match &document[..] {
        _ if document.starts_with(OPENING) => document,
        b"{}" => [OPENING, metadata, b"}"].concat().into(),
        [b'{', members @ ..] => [OPENING, metadata, b",", members].concat().into(),
        _ => document,
    }
}

/// Adds one value to the metadata of a document, or replaces it.
pub fn set(document: Bytes, meta: Meta, value: &[u8]) -> Bytes {
    let mut json = Vec::new();
    let mut object = ObjectWriter::new(&mut json);
    let known = ValueModel::Json.value(of(&document).unwrap_or(b"{}"));
    for (name, other) in known.members().filter(|(name, _)| name != meta.name()) {
        object.key(&name).extend_from_slice(&other);
    }
    object.key(meta.name()).extend_from_slice(value);
    object.end();

    attach(detach(document), &json)
}

/// A document as users see it.
pub fn without(document: &[u8]) -> Cow<'_, [u8]> {
    let Some(metadata) = of(document) else { return Cow::Borrowed(document) };
    let rest = &document[OPENING.len() + metadata.len()..];
    Cow::Owned([b"{", rest.strip_prefix(b",").unwrap_or(rest)].concat())
}

/// [`without`] for shared bytes.
#[inline]
pub fn detach(document: Bytes) -> Bytes {
    if document.starts_with(OPENING) { without(&document).into_owned().into() } else { document }
}
