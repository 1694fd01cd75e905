//! The record of what a restore wrote, against which its staging area is verified.

use std::collections::BTreeMap;

use crate::document::names::{STANDARD_COLLECTIONS, quote_truncated};
use crate::document::{CollectionName, IndexDefinition};
use crate::state::{Index, StagingContents, Stats};

/// What a staging area must contain.
pub(super) struct Expected {
    /// The revision at which the restore created it.
    pub created_at: u64,
    collections: BTreeMap<CollectionName, Collection>,
}

#[derive(Default)]
struct Collection {
    written: Stats,
    /// Writes that replaced an earlier document with the same id.
    replaced: u64,
    indexes: Vec<IndexDefinition>,
}

impl Expected {
    pub fn new(created_at: u64) -> Expected {
        Expected { created_at, collections: BTreeMap::new() }
    }

    pub fn add_collection(&mut self, name: &CollectionName) {
        self.collection(name);
    }

    /// Adds the collections that every new database has.
    pub fn add_standard_collections(&mut self) {
        for name in STANDARD_COLLECTIONS.into_iter().filter_map(|name| CollectionName::parse(name).ok()) {
            self.collection(&name);
        }
    }

    pub fn add_documents(&mut self, name: &CollectionName, stats: Stats) {
        // Rejected writes do not create their collection.
        if stats.count > 0 {
            let written = &mut self.collection(name).written;
            written.count += stats.count;
            written.bytes += stats.bytes;
            written.digest = written.digest.wrapping_add(stats.digest);
        }
    }

    pub fn add_replaced(&mut self, name: &CollectionName) {
        self.collection(name).replaced += 1;
    }

    pub fn add_index(&mut self, name: &CollectionName, definition: IndexDefinition) {
        self.collection(name).indexes.push(definition);
    }

    pub fn remove_index(&mut self, name: &CollectionName, index: &str) {
        self.collection(name).indexes.retain(|definition| definition.name != index);
    }

    /// The indexes created so far on a collection.
    pub fn indexes(&self, name: &CollectionName) -> &[IndexDefinition] {
        self.collections.get(name).map_or(&[], |collection| &collection.indexes)
    }

    fn collection(&mut self, name: &CollectionName) -> &mut Collection {
        self.collections.entry(name.clone()).or_default()
    }

    /// Describes the first difference from `actual`, if there is one.
    pub fn difference(&self, actual: &StagingContents) -> Option<String> {
        if let Some(extra) = actual.collections.keys().find(|name| !self.collections.contains_key(*name)) {
            return Some(format!("collection {extra} was added"));
        }
        self.collections.iter().find_map(|(name, expected)| {
            let Some((stats, indexes)) = actual.collections.get(name) else {
                return Some(format!("collection {name} is missing"));
            };
            let difference = expected.index_difference(indexes).or_else(|| expected.difference(*stats));
            difference.map(|difference| format!("in collection {name}, {difference}"))
        })
    }
}

impl Collection {
    fn index_difference(&self, actual: &[std::sync::Arc<Index>]) -> Option<String> {
        if let Some(missing) = self.indexes.iter().find(|own| actual.iter().all(|index| *index.definition != **own)) {
            return Some(format!("index {} is missing", quote_truncated(&missing.name)));
        }
        let extra = actual.iter().find(|index| !self.indexes.contains(&index.definition))?;
        Some(format!("index {} was added", quote_truncated(&extra.definition.name)))
    }

    fn difference(&self, actual: Stats) -> Option<String> {
        // The digest of the remaining documents is unknown once some were replaced.
        let written = self.written.count;
        if !(written.saturating_sub(self.replaced)..=written).contains(&actual.count) {
            return Some(format!("{written} documents were written and {} are there", actual.count));
        }
        (self.replaced == 0 && actual != self.written).then(|| "documents were modified".to_owned())
    }
}
