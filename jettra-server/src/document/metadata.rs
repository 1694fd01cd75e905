//! The score or distance of a search result, which `$meta` reads.
//!
//! It travels through a plan as the first member of its document, so sorts, spills and `$unwind` carry it like any
//! field. The member's name contains an unescaped control character, which no checked document can contain.

use std::borrow::Cow;

use bytes::Bytes;

use super::index_fault::IndexFault;
use super::model::ValueModel;
use super::path::Path;
use super::place::quoted;
use super::sort::SortPart;
use super::value::Value;
use crate::error::{Error, Result};

/// The name of the member.
pub const FIELD: &str = "\u{1}meta";
const OPENING: &[u8] = b"{\"\x01meta\":";

/// An operand of `$meta`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Meta {
    TextScore,
    Distance,
    Point,
    VectorScore,
}

impl Meta {
    const ALL: [Meta; 4] = [Meta::TextScore, Meta::VectorScore, Meta::Distance, Meta::Point];

    pub fn parse(operand: Value<'_>) -> Result<Meta> {
        Meta::ALL.into_iter().find(|meta| meta.name() == operand.text()).ok_or_else(|| {
            Error::bad_request(format!(
                "$meta takes textScore, vectorSearchScore, geoNearDistance or geoNearPoint, not {}",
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
        }
    }

    /// The sort key that puts the best score or the least distance first.
    pub fn sort_part(self, model: ValueModel) -> Result<SortPart> {
        Ok(SortPart {
            path: Path::parse(&format!("{FIELD}.{}", self.name()), model)?,
            is_descending: matches!(self, Meta::TextScore | Meta::VectorScore),
        })
    }

    /// The inverse of [`Meta::sort_part`].
    pub fn of_sort(part: &SortPart) -> Option<Meta> {
        let name = part.path.text().strip_prefix(FIELD)?.strip_prefix('.')?;
        Meta::ALL.into_iter().find(|meta| meta.name() == name)
    }

    /// The value for a document; `None` if it matched only another branch of an `$or`.
    ///
    /// # Errors
    /// `bad_request` if the document does not come from such a search.
    pub fn of(self, document: Value<'_>) -> Result<Option<Value<'_>>> {
        let value = of(document.bytes()).and_then(|all| document.model().value(all).member(self.name()));
        Ok(Some(value.ok_or_else(|| self.unavailable())?).filter(|value| !value.is_null()))
    }

    pub fn unavailable(self) -> Error {
        let search = match self {
            Meta::TextScore => "$text",
            Meta::VectorScore => "$vectorSearch",
            Meta::Distance | Meta::Point => "$near or $geoNear",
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
