//! The documents that a waiting write may touch, as hashes. A collision only orders two writes that need no order.

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::document::{CollectionName, DocumentId};

pub struct Footprint {
    /// Stands for every write to the collection.
    collection: u64,
    /// `None` if it may touch any document.
    ids: Option<Vec<u64>>,
}

impl Footprint {
    /// `ids` is `None` for a write that may touch any document of the collection.
    pub fn new<'a>(col: &CollectionName, ids: Option<impl Iterator<Item = &'a DocumentId>>) -> Self {
        let collection = xxh3_64(col.as_str().as_bytes());
        let hash = |id: &DocumentId| xxh3_64_with_seed(id.as_str().as_bytes(), collection);
        Footprint { collection, ids: ids.map(|ids| ids.map(hash).collect()) }
    }

    /// The keys under which later writes find this one.
    pub(super) fn stored_keys(&self) -> impl Iterator<Item = u64> {
        let wildcard = self.ids.is_none().then(|| self.wildcard());
        self.ids.iter().flatten().copied().chain(wildcard).chain([self.collection])
    }

    /// The keys of the writes that this one may not pass.
    pub(super) fn conflicting_keys(&self) -> impl Iterator<Item = u64> {
        let others = if self.ids.is_some() { self.wildcard() } else { self.collection };
        self.ids.iter().flatten().copied().chain([others])
    }

    fn wildcard(&self) -> u64 {
        !self.collection
    }
}
