//! The value models for which a command was prepared.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::document::ValueModel;
use crate::error::Result;

/// The value models in which a node encoded the ids and values of a request. That node's catalog may be outdated.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Models {
    /// The model in which a missing database is read and created. It depends on the client's protocol.
    #[serde(default, skip_serializing_if = "ValueModel::is_json")]
    pub default: ValueModel,
    /// The assumed model of each database, by name.
    pub of: BTreeMap<String, ValueModel>,
}

impl Models {
    /// Compares the assumptions with a catalog, which returns `None` for a missing database.
    ///
    /// # Errors
    /// [`ValueModel::mismatch`].
    pub fn check(&self, catalog: impl Fn(&str) -> Option<ValueModel>) -> Result<()> {
        self.of.iter().try_for_each(|(db, assumed)| match catalog(db) {
            Some(actual) if actual != *assumed => Err(actual.mismatch(db)),
            None if self.default != *assumed => Err(self.default.mismatch_after_drop(db)),
            _ => Ok(()),
        })
    }
}
