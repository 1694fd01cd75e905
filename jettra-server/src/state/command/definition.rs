//! The parts of a collection's definition that a transaction can depend on.

use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::document::options::CollectionOptions;
use crate::state::model::Index;

/// A part of the definition of a collection.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Definition {
    /// The options that decide the results of reads: a view, a cap and the default collation.
    Reading,
    /// The options that can reject a write: a validator, a view and a cap.
    Writing,
    /// The indexes that can reject a statement.
    EnforcedIndexes,
    /// All indexes, for a query that names one or searches in one.
    Indexes,
}

impl Definition {
    /// A digest of this part, which `apply` computes again. It is empty for a plain collection and for a missing one,
    /// so that the implicit creation of a collection is not a conflict.
    pub fn digest(self, options: Option<&Arc<CollectionOptions>>, indexes: &[Arc<Index>]) -> String {
        let mut hasher = blake3::Hasher::new();
        match (self, options) {
            (Self::Reading | Self::Writing, Some(options)) if options.view.is_some() || options.cap.is_some() => {
                hasher.update(options.json().as_bytes());
            }
            (Self::Reading, Some(options)) if !options.collation.is_simple() => {
                hasher.update(options.collation.json().as_bytes());
            }
            (Self::Writing, Some(options)) if options.validator.is_some() => {
                hasher.update(options.json().as_bytes());
                hasher.update(&options.stored_level().unwrap_or(0).to_be_bytes());
            }
            (Self::Reading | Self::Writing, _) => {}
            (Self::EnforcedIndexes | Self::Indexes, _) => {
                let ready = indexes.iter().filter(|index| index.is_ready());
                for index in ready.filter(|index| self == Self::Indexes || index.definition.is_enforced()) {
                    hasher.update(&index.definition.to_json());
                }
            }
        }
        if hasher.count() == 0 { String::new() } else { hex::encode(&hasher.finalize().as_bytes()[..16]) }
    }
}
