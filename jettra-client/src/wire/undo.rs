//! Undo: a copy of a collection or database as it was at a time in the recovery window.

use serde::{Deserialize, Serialize};

use super::backup::Restored;

/// A point in the past.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(untagged, expecting = "at: expected a revision, or a string with a time or an age")]
pub enum PastPoint {
    /// The state after this revision.
    Revision(u64),
    /// An RFC 3339 time, or an age such as `10m`.
    Time(String),
}

impl From<u64> for PastPoint {
    fn from(rev: u64) -> Self {
        PastPoint::Revision(rev)
    }
}

impl From<&str> for PastPoint {
    fn from(time: &str) -> Self {
        PastPoint::Time(time.to_owned())
    }
}

impl From<std::time::Duration> for PastPoint {
    fn from(age: std::time::Duration) -> Self {
        PastPoint::Time(format!("{}ms", age.as_millis()))
    }
}

/// A collection or database to restore from the recovery window.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "UndoRequest"))]
#[serde(deny_unknown_fields)]
#[non_exhaustive]
pub struct Undo {
    /// The database.
    #[serde(alias = "database")]
    pub db: String,
    /// The collection, by its name at that point. By default the whole database is restored.
    #[serde(alias = "collection", skip_serializing_if = "Option::is_none")]
    pub col: Option<String>,
    /// A revision, an RFC 3339 time, or an age such as `10m`.
    pub at: PastPoint,
    /// The name of the new collection or database, which must not exist.
    #[serde(rename = "as")]
    pub name: String,
    /// The database that receives the collection. The default is `db`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub into: Option<String>,
    /// If `false`, omit TTL indexes, so that documents that have expired since are kept.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub ttl: Option<bool>,
}

impl Undo {
    /// Restores the database `db` as the new database `name`.
    pub fn database(db: &str, at: impl Into<PastPoint>, name: &str) -> Undo {
        Undo { db: db.to_owned(), col: None, at: at.into(), name: name.to_owned(), into: None, ttl: None }
    }

    /// Restores the collection `col` of `db` as the new collection `name`.
    pub fn collection(db: &str, col: &str, at: impl Into<PastPoint>, name: &str) -> Undo {
        Undo { col: Some(col.to_owned()), ..Undo::database(db, at, name) }
    }
}

/// The outcome of a restore or undo, with its warnings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct RestoreReport {
    /// The counts and errors.
    #[serde(flatten)]
    pub restored: Restored,
    /// Present if the result may differ from the restore point, or if users need their access again.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
    /// The TTL indexes that were omitted or restored without their expiry, as `collection.index`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub ttl_left_out: Vec<String>,
    /// The users who lost their access when the source database was dropped, and cannot access the result.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub users_without_access: Vec<String>,
}
