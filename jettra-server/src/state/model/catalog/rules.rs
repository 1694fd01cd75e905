//! Where validation rules are stored, and their compiled form in memory.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::document::validation::rule::Rules;
use crate::storage::keys::CollectionId;

/// The name of the collection that holds a database's validation rules.
pub const RULES: &str = "_rules";

/// The rules of all databases, by the id of their `_rules` collection and by document id.
pub type AllRules = BTreeMap<CollectionId, BTreeMap<String, Arc<Rules>>>;
