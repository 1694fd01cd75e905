//! Records of dropped collections, by which a point-in-time restore knows that a collection is missing.

use serde::{Deserialize, Serialize};

/// The records that are retained. The oldest are deleted first.
pub const MAX_DROPS: u64 = 100_000;

/// A dropped collection. The record's own revision and time are those of the drop.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct DropDoc {
    /// The id of its database.
    pub database: u64,
    /// Its last name.
    pub name: String,
    /// The revision that created it.
    pub created_rev: u64,
    /// The revision that created or last renamed it.
    pub named_rev: u64,
    /// Cluster time at `named_rev`.
    pub named_ms: u64,
}
