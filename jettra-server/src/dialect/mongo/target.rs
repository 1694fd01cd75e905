//! The collection of a method call.

use super::options::Options;
use crate::dialect::action::Catalog;
use crate::dialect::command::{Arguments, Hint};
use crate::document::CollectionName;
use crate::error::Result;

pub(super) struct Target<'a> {
    pub collection: CollectionName,
    pub catalog: Catalog<'a>,
    /// Whether a hint was left out because the catalog has no indexes.
    pub needs_indexes: bool,
}

impl<'a> Target<'a> {
    pub fn new(collection: CollectionName, catalog: Catalog<'a>) -> Self {
        Target { collection, catalog, needs_indexes: false }
    }

    /// Resolves the option `hint`.
    pub fn hint(&mut self, options: &mut Options) -> Result<Hint> {
        // `getIndexes()` lists the built-in index as `_id`.
        if let Some((place, json)) = options.remove("hint") {
            options.set("hint", (place, if json == br#""_id""# { br#""_id_""#.to_vec() } else { json }));
        }
        if let Some(hint) = Hint::built_in(options)? {
            return Ok(hint);
        }

        let Some(indexes) = self.catalog.indexes else {
            self.needs_indexes = true;
            return Ok(Hint::default());
        };
        Hint::secondary(options, indexes).map_err(|error| options.locate("hint", error))
    }
}
