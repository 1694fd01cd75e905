//! The databases, collections and indexes that a migration covers.

use std::collections::BTreeSet;
use std::fmt;

use serde::{Deserialize, Serialize};

/// The database of the target that stores the progress of migrations.
pub const JOURNAL_DATABASE: &str = "jettra_migration";
pub const INTERNAL_DATABASES: [&str; 4] = ["admin", "config", "local", JOURNAL_DATABASE];
/// MongoDB's own collections, and the unfinished results of `$out` and `mapReduce`.
const INTERNAL_PREFIXES: [&str; 5] = ["system.views", "system.profile", "system.buckets.", "tmp.agg_out.", "tmp.mr."];

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Namespace {
    pub db: String,
    pub name: String,
}

impl Namespace {
    pub fn new(db: &str, name: &str) -> Namespace {
        Namespace { db: db.to_owned(), name: name.to_owned() }
    }
}

impl fmt::Display for Namespace {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.db, self.name)
    }
}

#[derive(Default)]
pub struct Scope {
    /// Empty for all databases, including those that are created during the migration.
    pub databases: BTreeSet<String>,
    /// Databases and `database.collection`.
    pub excluded: Vec<String>,
    /// `database.collection.index`.
    pub excluded_indexes: Vec<String>,
}

impl Scope {
    pub fn has_database(&self, db: &str) -> bool {
        let is_selected = self.databases.is_empty() || self.databases.contains(db);
        is_selected
            && !is_staging(db)
            && !INTERNAL_DATABASES.contains(&db)
            && !self.excluded.iter().any(|name| name == db)
    }

    pub fn has(&self, namespace: &Namespace) -> bool {
        self.has_database(&namespace.db)
            && !is_staging(&namespace.name)
            && !INTERNAL_PREFIXES.iter().any(|prefix| namespace.name.starts_with(prefix))
            && !self.excluded.contains(&namespace.to_string())
    }

    pub fn has_index(&self, namespace: &Namespace, index: &str) -> bool {
        !self.excluded_indexes.contains(&format!("{namespace}.{index}"))
    }
}

/// Whether a name is that of an unfinished restore or `$out` in JettraDB: `restoring.<node>.<16 characters>`.
fn is_staging(name: &str) -> bool {
    let parts = name.strip_prefix("restoring.").and_then(|rest| rest.split_once('.'));
    parts.is_some_and(|(node, suffix)| node.parse::<u64>().is_ok() && suffix.len() == 16)
}
