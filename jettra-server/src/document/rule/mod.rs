//! Rules that a database keeps of its documents, as a document of `_rules` has them:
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
#[allow(clippy::unwrap_used)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use self::cache::Cached;
use super::filter::Pattern;
use super::json::push_string;
use super::path::Path;
use super::regex_cost::RegexCost;
use super::schema::Schema;
use super::value::Kind;
use crate::document::{Value, ValueModel};

pub use super::work::Work;
pub use cache::{MAX_RULE_BYTES, RuleCache};
pub use check::SIMPLE;
pub use indexes::Needed;

/// The rules of one document of `_rules`, by collection.
#[derive(Debug, Clone, Default)]
pub struct Rules {
    by_collection: BTreeMap<Arc<str>, Vec<Rule>>,
    memory_bytes: u64,
}

/// One rule: of one field of the documents of a collection.
#[derive(Debug, Clone)]
pub struct Rule {
    /// The path as it was written.
    field: String,
    path: Path,
    test: Test,
}

#[derive(Debug, Clone)]
enum Test {
    NotNull,
    NotEmpty,
    NotNegative,
    /// Bounds of numbers, as written.
    Within(Option<Box<str>>, Option<Box<str>>),
    Matches {
        text: String,
        options: String,
        cost: RegexCost,
        pattern: Cached<Pattern>,
    },
    /// The list as it was written, and what sorts as its values do.
    OneOf(Box<[u8]>, Cached<BTreeSet<Vec<u8>>>),
    /// The schema as it was written, and compiled.
    Schema(Box<[u8]>, Cached<Schema>),
    /// A document of this collection has the value there.
    Exists(String, Path),
    /// Its index sees to that.
    Unique,
}

impl Rules {
    /// The rules of a collection.
    pub fn of(&self, collection: &str) -> &[Rule] {
        self.by_collection.get(collection).map_or(&[], |rules| rules)
    }

    /// The number of collections and rules.
    pub fn size(&self) -> u64 {
        self.by_collection.values().map(|rules| 1 + rules.len() as u64).sum()
    }

    /// The estimated memory of the rules when all are compiled. This is replicated logic.
    pub fn memory_bytes(&self) -> u64 {
        self.memory_bytes
    }

    /// The collections that have rules, with them.
    pub fn all(&self) -> impl Iterator<Item = (&str, &Rule)> {
        self.by_collection.iter().flat_map(|(collection, rules)| rules.iter().map(|rule| (&**collection, rule)))
    }
}

impl Rule {
    /// The collection and the path where each of these values has to be found: those by which the document refers to others.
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

    /// The path at which no two documents may have the same value, where it says so.
    pub fn unique(&self) -> Option<&Path> {
        matches!(self.test, Test::Unique).then_some(&self.path)
    }

    /// What it refers to, where it does: a collection and a path there.
    pub fn target(&self) -> Option<(&str, &Path)> {
        if let Test::Exists(target, path) = &self.test { Some((target, path)) } else { None }
    }

    /// The paths at which documents refer to others.
    pub fn sources(&self) -> Vec<String> {
        let Test::Exists(_, path) = &self.test else { return Vec::new() };
        vec![self.field.clone(), format!("{}.{}", self.field, path.text())]
    }
}

/// The order keys of the values in a list.
fn key_set(list: &[u8]) -> BTreeSet<Vec<u8>> {
    ValueModel::Json.value(list).elements().map(|value| value.order_key()).collect()
}

/// A document that has nothing but `value` at `path`.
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
