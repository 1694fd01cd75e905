//! Validation rules, which a database enforces on its documents. They are stored in the collection `_rules`, for example:
//! `{"person":[{"name":{"type":"validation","value":"notnull"}},{"age":{"type":"min_value","value":18}}]}`.
//!
//! - `parse`: compiles such a document
//! - `cache`: limits the memory of the compiled forms
//! - `check`: validates a document against a rule
//! - `indexes`: the indexes that rules depend on
//!
//! Only `json` databases have rules, so every value here is read in that model.

mod cache;
mod check;
mod indexes;
mod parse;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use self::cache::Cached;
use super::schema::Schema;
use crate::document::budget::regex_cost::RegexCost;
use crate::document::filter::Pattern;
use crate::document::json::push_string;
use crate::document::path::Path;
use crate::document::value::Kind;
use crate::document::{Value, ValueModel};
use crate::feature;

pub use crate::document::budget::rule_budget::RuleBudget;
pub use cache::{MAX_RULE_BYTES, RuleCache};
pub use check::SIMPLE;
pub use indexes::Needed;
pub use parse::Origin;

/// The parsed rules of one document in `_rules`, grouped by collection.
#[derive(Debug, Clone, Default)]
pub struct Rules {
    by_collection: BTreeMap<Arc<str>, Vec<Rule>>,
    memory_bytes: u64,
    /// The memory of the parts that schemas compile repeatedly, which counts from [`feature::SCHEMA_DIALECT`] on.
    repeated_bytes: u64,
}

/// A constraint on one field of every document in a collection.
#[derive(Debug, Clone)]
pub struct Rule {
    /// The text of `path`, for messages.
    field: String,
    path: Path,
    test: Test,
}

#[derive(Debug, Clone)]
enum Test {
    NotNull,
    NotEmpty,
    NotNegative,
    /// The inclusive minimum and maximum of a number, as JSON text.
    Within(Option<Box<str>>, Option<Box<str>>),
    Matches {
        text: String,
        options: String,
        cost: RegexCost,
        pattern: Cached<Pattern>,
    },
    /// The JSON list of allowed values, and their order keys.
    OneOf(Box<[u8]>, Cached<BTreeSet<Vec<u8>>>),
    /// The schema as it was written, and compiled.
    Schema(Box<[u8]>, Cached<Schema>),
    /// A foreign key: some document in this collection must have the value at this path.
    Exists(String, Path),
    /// Enforced by a unique index.
    Unique,
}

impl Rules {
    /// The rules that apply to `collection`.
    pub fn of(&self, collection: &str) -> &[Rule] {
        self.by_collection.get(collection).map_or(&[], |rules| rules)
    }

    /// The number of collections and rules.
    pub fn size(&self) -> u64 {
        self.by_collection.values().map(|rules| 1 + rules.len() as u64).sum()
    }

    /// The estimated memory of the rules when all are compiled. This is replicated logic.
    pub fn memory_bytes(&self, level: u64) -> u64 {
        self.memory_bytes + if level >= feature::SCHEMA_DIALECT { self.repeated_bytes } else { 0 }
    }

    /// Every rule, with the name of its collection.
    pub fn all(&self) -> impl Iterator<Item = (&str, &Rule)> {
        self.by_collection.iter().flat_map(|(collection, rules)| rules.iter().map(|rule| (&**collection, rule)))
    }
}

impl Rule {
    /// For a reference rule: the target collection and path, and the values in `document` that must exist there.
    pub fn refers<'a>(&self, document: &'a [u8]) -> Option<(&str, &Path, Vec<Value<'a>>)> {
        let Test::Exists(target, path) = &self.test else { return None };
        let mut values = Vec::new();
        for value in self.path.values(ValueModel::Json.value(document)) {
            let elements = if value.kind() == Kind::Array { value.elements().collect() } else { vec![value] };
            for one in elements {
                let one = if one.kind() == Kind::Object { path.value(one) } else { Some(one) };
                values.extend(one.filter(|value| *value != b"null"));
            }
        }
        Some((target, path, values))
    }

    /// For a uniqueness rule: the path whose values must be unique.
    pub fn unique(&self) -> Option<&Path> {
        matches!(self.test, Test::Unique).then_some(&self.path)
    }

    /// For a reference rule: the target collection and path.
    pub fn target(&self) -> Option<(&str, &Path)> {
        if let Test::Exists(target, path) = &self.test { Some((target, path)) } else { None }
    }

    /// For a reference rule: the paths that can contain the reference, either directly or in an embedded object.
    pub fn sources(&self) -> Vec<String> {
        let Test::Exists(_, path) = &self.test else { return Vec::new() };
        vec![self.field.clone(), format!("{}.{}", self.field, path.text())]
    }
}

/// The order keys of the values in a list.
fn key_set(list: &[u8]) -> BTreeSet<Vec<u8>> {
    ValueModel::Json.value(list).elements().map(|value| value.order_key()).collect()
}

/// Builds a document that contains only `value` at `path`.
pub fn document_with(path: &str, value: &[u8]) -> Vec<u8> {
    let mut out = Vec::new();
    for name in path.split('.') {
        out.push(b'{');
        push_string(&mut out, name);
        out.push(b':');
    }
    out.extend_from_slice(value);
    out.extend(path.split('.').map(|_| b'}'));
    out
}
