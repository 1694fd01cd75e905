//! Keyset pagination: the next page starts after the sort position of the previous page's last document.

use std::cmp::Ordering;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;
use bytes::Bytes;
use jettra_client::wire::ErrorCode;

use super::source::{Found, Source};
use crate::document::DocumentId;
use crate::document::filter::Filter;
use crate::document::names::{quote_for_model, quote_truncated};
use crate::document::sort::{NaturalOrder, Sort};
use crate::error::{Error, Result};
use crate::state::InsertPosition;

/// The length of each hash in a token. One binds the token to its filter and sort; another distinguishes it from an `_id`.
const HASH_BYTES: usize = 8;
/// The maximum bytes of sort values in a token, which must fit into an HTTP header. Longer values are hashed.
const MAX_VALUE_BYTES: usize = 2 << 10;
/// Set in the kind of a token whose values follow an [`InsertPosition`].
const HAS_POSITION: u8 = 0x80;

/// A position in a sort order, identified by the last document that was returned.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cursor {
    values: Values,
    /// The id of the document.
    pub(super) id: String,
    /// Its position, if the collection has the option `insertionOrder`.
    inserted: Option<InsertPosition>,
}

/// The sort key of a cursor's document.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Values {
    /// Its `Sort::values`.
    Whole(Vec<u8>),
    /// The hash of values that are too long for a token. They are recomputed from the stored document.
    Hashed([u8; HASH_BYTES]),
    /// Its position in a capped collection, or in the result of a view.
    Position([u8; 8]),
}

/// The last document of the previous page.
#[derive(Clone)]
pub struct Boundary {
    /// Its `Sort::values`.
    pub values: Vec<u8>,
    /// Set if insertion order breaks ties.
    pub position: Option<InsertPosition>,
    /// Empty if only the position is known.
    pub id: String,
}

impl Boundary {
    /// Compares the tiebreaker of a document with its own.
    pub fn compare_tiebreaker(&self, position: Option<InsertPosition>, id: &str) -> Ordering {
        match self.position {
            None => id.cmp(self.id.as_str()),
            Some(_) if self.id.is_empty() => position.cmp(&self.position),
            Some(_) => (position, id).cmp(&(self.position, self.id.as_str())),
        }
    }
}

impl Cursor {
    /// The position after `found` in the order `sort`.
    pub fn of(found: &Found, sort: &Sort) -> Cursor {
        let values = sort.values(&found.body);
        let values =
            if values.len() <= MAX_VALUE_BYTES { Values::Whole(values) } else { Values::Hashed(hash(&[&values])) };
        Cursor { values, id: found.id.clone(), inserted: None }
    }

    /// Like [`Cursor::of`], but it also stays valid in insertion order after the document is deleted.
    pub fn in_source(source: &dyn Source, found: &Found, sort: &Sort) -> Result<Cursor> {
        let has_position = source.natural_order() == NaturalOrder::ByInsertion;
        let inserted = if has_position { source.position(&found.id)? } else { None };
        Ok(Cursor { inserted, ..Cursor::of(found, sort) })
    }

    /// The place after a position in a capped collection, or after that many results of a view.
    pub fn at(position: u64) -> Cursor {
        Cursor { values: Values::Position(position.to_be_bytes()), id: String::new(), inserted: None }
    }

    /// The place after an id, for a scan without a sort.
    pub(super) fn after_id(id: String) -> Cursor {
        Cursor { values: Values::Whole(Vec::new()), id, inserted: None }
    }

    /// The id of its document.
    pub fn id(&self) -> &str {
        &self.id
    }

    pub(super) fn position(&self) -> Option<u64> {
        if let Values::Position(bytes) = self.values { Some(u64::from_be_bytes(bytes)) } else { None }
    }

    /// Encodes the cursor as a token for `after=`, which is valid only with this filter and sort.
    pub fn token(&self, filter: &Filter, sort: &Sort) -> String {
        let (kind, values): (u8, _) = match &self.values {
            Values::Whole(values) => (0, &values[..]),
            Values::Hashed(hash) => (1, &hash[..]),
            Values::Position(position) => (2, &position[..]),
        };
        let head = match self.inserted {
            Some(position) => [&[kind | HAS_POSITION][..], &position.to_bytes()].concat(),
            None => vec![kind],
        };

        // The length of an id fits into 16 bits.
        let place = [&(self.id.len() as u16).to_be_bytes()[..], self.id.as_bytes(), &head, values].concat();
        let query = hash(&[&filter.to_json(), &sort.to_json(), &place]);
        BASE64.encode([&query[..], &hash(&[&place]), &place].concat())
    }

    /// Parses a [`Cursor::token`] of the same filter and sort. For an unsorted query, `text` may also be an `_id`.
    ///
    /// # Errors
    /// `bad_request` if `text` is not a token, or is the token of another query.
    pub fn parse(text: &str, filter: &Filter, sort: &Sort) -> Result<Cursor> {
        let token = BASE64.decode(text).unwrap_or_default();
        let (query, rest) = token.split_at_checked(HASH_BYTES).unwrap_or_default();
        let (mark, place) = rest.split_at_checked(HASH_BYTES).unwrap_or_default();
        // An `_id` is very unlikely to contain a valid checksum by accident.
        let is_token = mark == hash(&[place]);
        if is_token
            && query == hash(&[&filter.to_json(), &sort.to_json(), place])
            && let Some((length, rest)) = place.split_first_chunk()
            && let Some((id, rest)) = rest.split_at_checked(usize::from(u16::from_be_bytes(*length)))
            && let Some((kind, values)) = rest.split_first()
        {
            let positioned = InsertPosition::split_first(values).filter(|_| kind & HAS_POSITION != 0);
            let inserted = positioned.map(|(position, _)| position);
            let values = positioned.map_or(values, |(_, rest)| rest);
            let values = match (kind & !HAS_POSITION, values.try_into()) {
                (1, Ok(hash)) => Values::Hashed(hash),
                (2, Ok(position)) => Values::Position(position),
                _ => Values::Whole(values.to_vec()),
            };
            return Ok(Cursor { values, id: String::from_utf8_lossy(id).into_owned(), inserted });
        }
        if sort.parts.is_empty() && !is_token {
            let id = if filter.model().is_bson() {
                DocumentId::of_text(text, filter.model())?.into()
            } else {
                text.to_owned()
            };
            return Ok(Cursor::after_id(id));
        }
        Err(Error::bad_request(format!(
            "after: {} does not belong to this filter and sort: use X-Jettra-Next from a response to the same query",
            quote_truncated(text)
        )))
    }

    /// Its place in the order of a resolved sort.
    ///
    /// # Errors
    /// If that depends on a document that has changed or is gone.
    pub(super) fn resolve(&self, source: &dyn Source, sort: &Sort) -> Result<Boundary> {
        let id = self.id.clone();
        if let Some(number) = self.position()
            && sort.uses_insertion
            && source.natural_order() == NaturalOrder::Capped
        {
            return Ok(Boundary { values: Vec::new(), position: Some(InsertPosition::in_capped(number)), id });
        }

        let values = self.values(sort, |id| source.document(id))?;
        let position = match self.inserted {
            _ if !sort.uses_insertion => None,
            Some(known) => Some(known),
            None => Some(source.last_position(&id)?.ok_or_else(|| {
                let id = quote_for_model(&id, sort.model());
                Error::bad_request(format!(
                    "after: the collection is in insertion order and has no document {id}: use X-Jettra-Next"
                ))
            })?),
        };
        Ok(Boundary { values, position, id })
    }

    /// Returns the sort values. If the cursor has only their hash, it recomputes them from the current `document`.
    ///
    /// # Errors
    /// `compacted` if that document was deleted or its sort values have changed.
    fn values(&self, sort: &Sort, document: impl FnOnce(&str) -> Result<Option<Bytes>>) -> Result<Vec<u8>> {
        let known = match &self.values {
            Values::Whole(values) => return Ok(values.clone()),
            Values::Hashed(known) => known,
            Values::Position(_) => {
                return Err(Error::bad_request("after: the token is from a view or a capped collection"));
            }
        };
        let values = document(&self.id)?.map(|document| sort.values(&document));
        values.filter(|values| hash(&[values]) == *known).ok_or_else(|| {
            let id = quote_for_model(&self.id, sort.model());
            let message =
                format!("document {id}, which ended the previous page, has changed: restart from the first page");
            Error::new(ErrorCode::Compacted, message)
        })
    }
}

fn hash(parts: &[&[u8]]) -> [u8; HASH_BYTES] {
    let mut hasher = blake3::Hasher::new();
    for part in parts {
        hasher.update(&(part.len() as u64).to_be_bytes());
        hasher.update(part);
    }
    let mut first = [0; HASH_BYTES];
    hasher.finalize_xof().fill(&mut first);
    first
}
