//! The collation of an index.

use super::collation::{Collation, VERSION};
use super::index::IndexDefinition;
use super::model::ValueModel;
use super::place::quoted;
use super::special_index::Layout;
use super::value::Value;
use crate::error::{Error, Result};

/// The member of a stored definition that has the [`VERSION`] of its sort keys.
pub(super) const VERSION_MEMBER: &str = "collationVersion";
/// The name of the index that keeps ids unique under the default collation of their collection.
const COLLATED_IDS: &str = "_id_";

/// Reads the collation of a definition.
pub(super) fn parse(definition: Value<'_>) -> Result<Option<Collation>> {
    if let Some(other) = definition.member(VERSION_MEMBER).filter(|version| version.text() != VERSION) {
        return Err(Error::bad_request(format!(
            "the index has the collation data {}, but this version has {VERSION}",
            quoted(other)
        )));
    }
    definition.member("collation").map_or(Ok(None), Collation::parse)
}

impl IndexDefinition {
    /// The collation of its keys. Those of a special index compare by code points.
    pub fn collation(&self) -> &Collation {
        self.declared_collation.as_ref().filter(|_| self.special.is_none()).unwrap_or(Collation::SIMPLE)
    }

    /// The collation of its filter.
    pub fn filter_collation(&self) -> &Collation {
        self.declared_collation.as_ref().unwrap_or(Collation::SIMPLE)
    }

    /// The definition as it is stored in a collection with this default.
    ///
    /// # Errors
    /// As [`IndexDefinition::settled`].
    pub fn with_default_collation(&self, default: Collation) -> Result<IndexDefinition> {
        // MongoDB rejects a text or `2d` index that has a collation.
        let inherits = match self.layout() {
            Some(Layout::Text(_) | Layout::Vector(_)) => false,
            Some(Layout::Geo(layout)) => layout.is_spherical,
            _ => true,
        };
        let collation = self.declared_collation.clone().or(inherits.then_some(default));
        IndexDefinition { declared_collation: collation.filter(|collation| !collation.is_simple()), ..self.clone() }
            .settled()
    }

    /// The index that finds ids, and keeps them unique, in a collection with a default collation.
    pub(crate) fn of_collated_ids(collation: &Collation, model: ValueModel) -> Result<IndexDefinition> {
        let (collation, model) = (collation.json(), model.as_str());
        let json = format!(
            r#"{{"name":"{COLLATED_IDS}","field":"_id","unique":true,"collation":{collation},"model":"{model}"}}"#
        );
        IndexDefinition::parse(json.as_bytes())
    }

    /// Whether it is that of [`Self::of_collated_ids`], which users see as a part of the index `_id`.
    pub(crate) fn is_built_in(&self) -> bool {
        self.name == COLLATED_IDS
            && !self.collation().is_simple()
            && matches!(&self.keys[..], [part] if part.path.is_id())
    }
}
