//! The commands that control the retention of history.

use jettra_client::wire::Retention;
use serde::{Deserialize, Serialize};

use super::erasure::ErasureStep;
use crate::state::model::CleanupProgress;

/// The action of a `history` command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum HistoryOp {
    /// Advances cluster time, and releases the dropped collections that have left the recovery window.
    Advance,
    /// Gives up at least the older half of the recovery window.
    Shorten,
    /// A step of the erasure of single documents.
    Erase(ErasureStep),
    /// Replaces the retention of a collection.
    SetRetention {
        db: String,
        col: String,
        /// The new limits.
        retention: Retention,
    },
    /// Erases previous versions, tombstones and dropped collections.
    Purge {
        /// The database; all if absent.
        db: Option<String>,
        /// The collection; all if absent.
        col: Option<String>,
    },
    /// Requests that every member removes the data of earlier purges from its files.
    Clean,
    /// A member reports how far it has cleaned its files.
    ReportCleanup {
        raft_id: u64,
        progress: CleanupProgress,
        /// The revision of the member's state.
        seen: u64,
    },
}
