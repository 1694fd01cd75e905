//! The staging area of a restore: a database or collection that has a temporary name until it is complete.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::document::{CollectionName, DatabaseName};
use crate::state::model::{Catalog, Index, Stats, created_revision};
use crate::storage::keys::CollectionId;

/// The prefix of staging names.
pub const RESTORING: &str = "restoring.";

/// Splits a staging name, `restoring.<Raft id>.<16 characters>`, into the restoring node and the suffix.
pub fn staging_name(name: &str) -> Option<(u64, &str)> {
    let (node, suffix) = name.strip_prefix(RESTORING)?.split_once('.')?;
    (suffix.len() == 16).then_some((node.parse().ok()?, suffix))
}

/// Where a restore writes, and the name that the result gets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Staging {
    /// A database, which replaces the database `to`.
    Database {
        /// The staging name.
        from: DatabaseName,
        /// The final name.
        to: DatabaseName,
    },
    /// One collection of a live database.
    Collection {
        /// The live database.
        db: DatabaseName,
        /// The staging name.
        from: CollectionName,
        /// The final name.
        to: CollectionName,
    },
}

type Indexes = Arc<[Arc<Index>]>;

/// The contents of a staging area at one revision.
#[derive(Debug, Clone)]
pub struct StagingContents {
    /// The revision that created the staging database or collection.
    pub created_at: u64,
    /// Each collection's statistics and indexes.
    pub collections: BTreeMap<CollectionName, (Stats, Indexes)>,
}

impl Staging {
    /// The database that the restore writes to.
    pub fn db(&self) -> &DatabaseName {
        match self {
            Staging::Database { from: db, .. } | Staging::Collection { db, .. } => db,
        }
    }

    /// The staging collection, if only one collection is restored.
    pub fn collection(&self) -> Option<&CollectionName> {
        match self {
            Staging::Database { .. } => None,
            Staging::Collection { from, .. } => Some(from),
        }
    }

    /// The current contents, or `None` if nothing has the staging name.
    pub(in crate::state) fn contents(
        &self,
        catalog: &Catalog,
        stats: impl Fn(CollectionId) -> Stats,
    ) -> Option<StagingContents> {
        let database = catalog.database(self.db().as_str())?;
        let id = match self.collection() {
            Some(name) => database.collections.get(name)?.0,
            None => database.id,
        };
        let staged = database.collections.iter().filter(|(name, _)| self.collection().is_none_or(|only| only == *name));
        let collections = staged.map(|(name, id)| (name.clone(), (stats(*id), catalog.indexes(*id))));
        Some(StagingContents { created_at: created_revision(id), collections: collections.collect() })
    }

    /// The error for a restore whose staging area was changed by another client.
    pub fn changed(&self, how: &str) -> crate::error::Error {
        let (kind, staging, target) = match self {
            Staging::Database { from, to } => ("database", from.as_str(), to),
            Staging::Collection { db, from, .. } => ("collection", from.as_str(), db),
        };
        crate::error::Error::conflict(format!(
            "the staging {kind} {staging} was changed during the restore ({how}); nothing was restored into {target}: \
             run the restore again"
        ))
    }
}

impl StagingContents {
    /// A hash that changes with any document, collection or index, but not with the progress of an index build.
    pub fn fingerprint(&self) -> String {
        let mut hasher = blake3::Hasher::new();
        hasher.update(&self.created_at.to_be_bytes());
        for (name, (stats, indexes)) in &self.collections {
            hasher.update(&(name.as_str().len() as u64).to_be_bytes());
            hasher.update(name.as_str().as_bytes());
            hasher.update(&stats.encode());
            hasher.update(&(indexes.len() as u64).to_be_bytes());
            for index in indexes.iter() {
                hasher.update(&index.id.0.to_be_bytes());
            }
        }
        hasher.finalize().to_hex().to_string()
    }
}
