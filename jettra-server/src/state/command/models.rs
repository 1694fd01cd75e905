//! The value models for which a command was prepared.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use smallvec::SmallVec;
use smol_str::SmolStr;

use crate::document::ValueModel;
use crate::error::Result;

/// The value models in which a node encoded the ids and values of a request. That node's catalog may be outdated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Models {
    /// The model in which a missing database is read and created. It depends on the client's protocol.
    #[serde(default = "ValueModel::when_omitted", skip_serializing_if = "ValueModel::is_json")]
    pub default: ValueModel,
    /// The assumed model of each database, by name.
    pub of: ModelMap,
}

/// The models of a command that carries none.
impl Default for Models {
    fn default() -> Self {
        Models { default: ValueModel::when_omitted(), of: ModelMap::default() }
    }
}

/// Value models, sorted by the name of their database. Most requests have one, which needs no allocation.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(from = "BTreeMap<String, ValueModel>")]
pub struct ModelMap(SmallVec<(SmolStr, ValueModel), 1>);

impl ModelMap {
    /// Adds a database, unless it is present.
    pub fn add(&mut self, db: &str, model: ValueModel) {
        if let Err(position) = self.0.binary_search_by_key(&db, |(known, _)| known.as_str()) {
            self.0.insert(position, (db.into(), model));
        }
    }

    pub fn iter(&self) -> impl Iterator<Item = (&str, ValueModel)> {
        self.0.iter().map(|(db, model)| (db.as_str(), *model))
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn clear(&mut self) {
        self.0.clear();
    }
}

impl From<BTreeMap<String, ValueModel>> for ModelMap {
    fn from(models: BTreeMap<String, ValueModel>) -> Self {
        ModelMap(models.into_iter().map(|(db, model)| (db.into(), model)).collect())
    }
}

impl Serialize for ModelMap {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_map(self.iter())
    }
}

impl Models {
    /// Compares the assumptions with a catalog, which returns `None` for a missing database.
    ///
    /// # Errors
    /// [`ValueModel::mismatch`].
    pub fn check(&self, catalog: impl Fn(&str) -> Option<ValueModel>) -> Result<()> {
        self.of.iter().try_for_each(|(db, assumed)| match catalog(db) {
            Some(actual) if actual != assumed => Err(actual.mismatch(db)),
            None if self.default != assumed => Err(self.default.mismatch_after_drop(db)),
            _ => Ok(()),
        })
    }
}
