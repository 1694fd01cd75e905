//! A document that a transaction has written.

use bytes::Bytes;

use crate::state::InsertPosition;

/// An uncommitted version of a document.
#[derive(Debug, Clone)]
pub(super) struct OwnDocument {
    pub body: Bytes,
    /// Set if the collection keeps insertion order.
    pub position: Option<InsertPosition>,
}
