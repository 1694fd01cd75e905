//! The commands that erase single documents.
//!
//! A node searches its own state for the records of the documents, and names them in steps of a limited size. `apply`
//! therefore searches nothing. Every step can be repeated, and none but the last has a stored outcome.

use serde::{Deserialize, Serialize};

use crate::state::model::ErasureCounts;
use crate::storage::keys::CollectionId;

/// One step of an erasure, in the order of use. All `ids` are texts as clients write them.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "step", rename_all = "snake_case")]
pub enum ErasureStep {
    /// Changes no data. Its audit entry records an erasure that may not finish.
    Begin { db: String, col: String, count: u64 },
    /// Removes the ids and their values from the change records with these keys.
    Changes { ids: Vec<String>, records: Vec<(u64, u32)> },
    /// Removes them from these documents of `_requests` or `_sessions`.
    Results { ids: Vec<String>, collection: CollectionId, records: Vec<String> },
    /// Removes all ids and documents from the outcomes of the revisions `revs` in such documents. It follows a purge.
    PurgedResults { revs: Vec<u64>, collection: CollectionId, records: Vec<String> },
    /// Erases all versions of deleted documents, and of the documents of a dropped collection.
    Versions {
        ids: Vec<String>,
        collection: CollectionId,
        /// A document that was written after this revision is skipped, because it has further change records.
        since: u64,
    },
    /// Gives up the versions of an index's catalog document that precede the revision `oldest`.
    IndexHistory { index: CollectionId, oldest: u64 },
    /// Removes the ids from the failure of an index build, and gives up the previous versions of its catalog document.
    IndexFailure { collection: CollectionId, index: CollectionId },
    /// Records the erasure in the policies of `collections`, and requests the cleanup of the members' files.
    Finish { db: String, col: String, collections: Vec<CollectionId>, counts: ErasureCounts },
}
