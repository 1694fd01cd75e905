//! What a query reads: the documents and indexes of one collection, at one revision.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;

use crate::document::ValueModel;
use crate::document::index::IndexDefinition;
use crate::error::Result;
use crate::storage::Order;

/// An index as a query finds it.
#[derive(Debug, Clone)]
pub struct Index {
    /// Its number, under which its entries stand.
    pub id: u64,
    /// What it is.
    pub definition: Arc<IndexDefinition>,
    /// Whether it has all documents.
    pub is_ready: bool,
    /// Whether a document may have several keys in it.
    pub is_multikey: bool,
}

/// A document: checked, compact JSON.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Found {
    /// Its id.
    pub id: String,
    /// The JSON, with its `_id`.
    pub body: Bytes,
}

/// An entry of an index.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Entry {
    /// The key, as `index_key` makes it.
    pub key: Bytes,
    /// Whose it is.
    pub id: String,
}

/// What comes one after the other; it ends after an error.
pub type Items<'a, T> = Box<dyn Iterator<Item = Result<T>> + 'a>;

/// A collection at one revision.
pub trait Source {
    /// The value model of the documents.
    fn model(&self) -> ValueModel;

    /// Its indexes, beside that by `_id`.
    fn indexes(&self) -> &[Index];

    /// How many documents there are.
    fn count(&self) -> u64;

    /// About how many there are, for choosing a way.
    fn about(&self) -> u64 {
        self.count()
    }

    /// So many documents are about to be asked for, in the order of their ids: they may be read together.
    fn announce(&self, _documents: usize) {}

    /// Whether reads are validated later, so that [`Source::assume_single_key`] matters.
    fn tracks_reads(&self) -> bool {
        false
    }

    /// A plan relies on no document having several keys in `index`. Without that assumption it would read `otherwise`.
    fn assume_single_key(&self, _index: u64, _otherwise: &[(Vec<u8>, Option<Vec<u8>>)]) {}

    /// A document.
    fn document(&self, id: &str) -> Result<Option<Bytes>>;

    /// The documents whose ids lie between the bounds.
    fn documents(&self, from: Bound<&str>, to: Bound<&str>, order: Order) -> Items<'static, Found>;

    /// The entries of an index from the key `from` on and before `to`, by key and then by id: those that there
    /// were at the revision.
    fn entries(&self, index: u64, from: &[u8], to: Option<&[u8]>, order: Order) -> Items<'static, Entry>;
}
