//! A name that differs from a column alias only in case. It means the alias if no document has such a field.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::evidence::is_stored;
use super::proofs::Proofs;
use crate::document::CollectionName;
use crate::document::path::Path;
use crate::error::Result;
use crate::query::{Budget, Database};

/// Whether each candidate means the alias.
pub type AliasDecisions = BTreeMap<AliasCandidate, bool>;

/// A name whose meaning must be decided before its statement can be bound.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct AliasCandidate {
    pub(in crate::dialect) name: Path,
    /// The sources of its `SELECT`.
    pub(in crate::dialect) collections: Vec<CollectionName>,
}

impl AliasCandidate {
    /// Searches the collections for the field, without adding to a transaction's reads. Blocks.
    pub fn means_alias(&self, database: &Arc<Database>, budget: &Budget, proofs: &Proofs) -> Result<bool> {
        Ok(!is_stored(&self.name, &self.collections, database, budget, proofs)?)
    }
}
