//! The commands that control the retention of history.

use jettra_client::wire::Retention;
use serde::{Deserialize, Serialize};

/// The action of a `history` command.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(tag = "kind", rename_all = "snake_case")]
pub enum HistoryOp {
    /// Advances cluster time, and releases the dropped collections that have left the recovery window.
    Advance,
    /// Gives up at least the older half of the recovery window.
    Shorten,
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
}
