//! The documents that a read uses, and their conflicts with footprints.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::command::{Footprint, Target, hash_id};
use crate::document::{CollectionName, DatabaseName, DocumentId};
use crate::planted::inject;
use crate::state::model::{Catalog, system};
use crate::state::pins::Pin;
use crate::storage::keys::CollectionId;

/// The documents that a read uses, according to the catalog of one revision.
///
/// For the read's database, that catalog holds up to the first conflict, because every change of a name, an option or a TTL
/// in it is a conflict.
pub struct ReadFootprint {
    catalog: Arc<Catalog>,
    db: DatabaseName,
    collections: BTreeSet<String>,
    /// The hash of the id, if only writes to that id matter.
    id: Option<u64>,
    /// The last target that was found in the catalog. A backlog mostly repeats it.
    existing: Option<(DatabaseName, CollectionName)>,
}

impl ReadFootprint {
    /// Whole collections, which must include the sources of any view among them. `None` for `_system`, which footprints
    /// do not describe.
    pub fn of_collections(at: &Pin, db: &DatabaseName, collections: BTreeSet<String>) -> Option<Self> {
        if db.is_system() {
            return None;
        }
        let catalog = Arc::clone(&at.view().core.catalog);
        Some(ReadFootprint { catalog, db: db.clone(), collections, id: None, existing: None })
    }

    /// One stored document.
    pub fn of_document(at: &Pin, db: &DatabaseName, col: &CollectionName, id: &DocumentId) -> Option<Self> {
        let mut reads = ReadFootprint::of_collections(at, db, BTreeSet::from([col.as_str().to_owned()]))?;

        // In a capped collection, an insert deletes documents that it does not name.
        let options = reads.catalog.options_of(db.as_str(), col.as_str());
        inject!(ReadPastEviction, options = None);
        if options.is_none_or(|options| options.cap.is_none()) {
            reads.id = Some(hash_id(id.as_str()));
        }
        Some(reads)
    }

    /// Whether an entry may change the result. No entry between the revision and this one may have conflicted.
    pub fn conflicts_with(&mut self, entry: &Footprint) -> bool {
        entry.touches_everything
            || entry.redefines.as_ref().is_some_and(|db| self.uses_definitions_of(db))
            || entry.builds.is_some_and(|collection| self.uses_indexes_of(collection))
            || (entry.expires && self.has_ttl())
            || entry.targets.iter().any(|target| self.overlaps(target) || (entry.may_insert && self.may_create(target)))
    }

    /// Whether the read may use one of these collections or indexes. Every read uses the catalog.
    pub fn uses_any(&self, ids: &BTreeSet<CollectionId>) -> bool {
        let is_used = |collection: CollectionId| {
            let order = self.catalog.options(collection).and_then(|options| options.order());
            ids.contains(&collection)
                || order.is_some_and(|order| ids.contains(&order))
                || self.catalog.indexes(collection).iter().any(|index| ids.contains(&index.id))
        };
        ids.contains(&system::CATALOG) || self.stored().any(is_used)
    }

    /// The error or the warning about a missing database may name the other ones.
    fn uses_definitions_of(&self, db: &DatabaseName) -> bool {
        *db == self.db || self.catalog.database(self.db.as_str()).is_none()
    }

    /// A hint or a search fails until its index is ready.
    fn uses_indexes_of(&self, collection: CollectionId) -> bool {
        inject!(ReadPastBuild => return false);
        self.id.is_none() && self.stored().any(|own| own == collection)
    }

    fn stored(&self) -> impl Iterator<Item = CollectionId> {
        self.collections.iter().filter_map(|name| self.catalog.collection(self.db.as_str(), name))
    }

    fn has_ttl(&self) -> bool {
        inject!(ReadPastExpiry => return false);
        self.stored().any(|collection| self.catalog.indexes(collection).iter().any(|index| index.due.is_some()))
    }

    fn overlaps(&self, target: &Target) -> bool {
        if target.db != self.db || !self.collections.contains(target.col.as_str()) {
            return false;
        }
        match (self.id, &target.ids) {
            (Some(id), Some(written)) => written.binary_search(&id).is_ok(),
            _ => true,
        }
    }

    /// Whether the write may create its collection, and so change definitions that the read uses.
    fn may_create(&mut self, target: &Target) -> bool {
        if self.existing.as_ref().is_some_and(|(db, col)| *db == target.db && *col == target.col) {
            return false;
        }
        if self.catalog.collection(target.db.as_str(), target.col.as_str()).is_none() {
            inject!(ReadPastCreation => return false);
            return self.uses_definitions_of(&target.db);
        }

        self.existing = Some((target.db.clone(), target.col.clone()));
        false
    }
}
