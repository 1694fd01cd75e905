//! The collation of an index.

use super::IndexDefinition;
use super::special::Layout;
use crate::document::collation::Collation;
use crate::document::model::ValueModel;
use crate::error::Result;

/// The name of the index that keeps ids unique under the default collation of their collection.
const COLLATED_IDS: &str = "_id_";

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

    /// Takes the text of an equal collation from the index of the same name, so that the two definitions compare equal.
    pub fn adopt_collation(&mut self, existing: &IndexDefinition) {
        if self.name == existing.name && self.declared_collation == existing.declared_collation {
            self.declared_collation.clone_from(&existing.declared_collation);
        }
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
