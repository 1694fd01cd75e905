//! The indexes that unique and reference rules depend on.

use std::sync::Arc;

use super::{Rules, Test};
use crate::document::IndexDefinition;
use crate::document::json::push_string;
use crate::error::Result;

/// An index that a uniqueness or reference rule requires.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Needed {
    /// The collection's name. It is shared, because it is not validated yet and may be long.
    pub collection: Arc<str>,
    field: String,
    is_unique: bool,
}

impl Rules {
    /// The indexes that are required to enforce the rules. The `_id` index is omitted.
    pub fn needed(&self) -> Vec<Needed> {
        let mut needed = Vec::new();
        let all = self.by_collection.iter().flat_map(|(name, rules)| rules.iter().map(move |rule| (name, rule)));
        for (collection, rule) in all {
            let index = |collection: &Arc<str>, field: String, is_unique| Needed {
                collection: Arc::clone(collection),
                field,
                is_unique,
            };
            match &rule.test {
                Test::Exists(target, path) => {
                    needed.push(index(collection, rule.field.clone(), false));
                    needed.push(index(collection, format!("{}.{}", rule.field, path.text()), false));
                    needed.push(index(&target.as_str().into(), path.text().to_owned(), false));
                }
                Test::Unique => needed.push(index(collection, rule.field.clone(), true)),
                _ => {}
            }
        }
        needed.retain(|index| index.field != "_id");
        needed
    }

    /// All required indexes, with the unique ones first, since they also satisfy the other requirements on their path.
    pub fn needed_in_turn(&self) -> Vec<Needed> {
        let mut needed = self.needed();
        needed.sort_by_key(|index| !index.is_unique);
        needed
    }

    /// The minimal set of indexes that a collection requires. A unique index satisfies every requirement on its path.
    pub fn needed_by(&self, collection: &str) -> Vec<Needed> {
        let mut needed = self.needed();
        needed.retain(|index| &*index.collection == collection);
        needed.sort_by(|a, b| a.field.cmp(&b.field).then(b.is_unique.cmp(&a.is_unique)));
        needed.dedup_by(|a, b| a.field == b.field);
        needed
    }
}

impl Needed {
    /// Like [`Needed::definition`], but named `rule_<n>` if a different index among `others` has the default name.
    pub fn definition_beside<'a>(
        &self,
        others: impl Iterator<Item = &'a IndexDefinition> + Clone,
    ) -> Result<IndexDefinition> {
        let mut definition = self.definition()?;
        let mut number = 0;
        while others.clone().any(|other| other.name == definition.name && *other != definition) {
            number += 1;
            definition.name = format!("rule_{number}");
        }
        Ok(definition)
    }

    /// The definition of the index to create if no existing one is suitable.
    ///
    /// # Errors
    /// `bad_request` if the path cannot be indexed.
    pub fn definition(&self) -> Result<IndexDefinition> {
        let mut json = b"{\"keys\":[[".to_vec();
        push_string(&mut json, &self.field);
        json.extend_from_slice(b",1]]");
        json.extend_from_slice(if self.is_unique { b",\"unique\":true,\"sparse\":true}" } else { b"}" });
        IndexDefinition::parse(&json)
    }

    /// The indexed path.
    pub fn field(&self) -> &str {
        &self.field
    }

    pub fn is_unique(&self) -> bool {
        self.is_unique
    }

    /// Whether `index` is suitable: it must contain every value at the path, and be unique if the rule requires that.
    pub fn is_served_by(&self, index: &IndexDefinition) -> bool {
        let is_on_path = matches!(&index.keys[..], [part] if part.path.text() == self.field);
        is_on_path
            && index.special.is_none()
            && index.filter.is_none()
            && index.collation().is_simple()
            && (!self.is_unique || index.unique)
    }
}
