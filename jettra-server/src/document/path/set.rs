//! The parts of a document on which a transaction depends, and their digest.
//!
//! `apply` compares digests, so [`PathSet::digest`] and [`PathSet::covers`] are replicated logic.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use smol_str::SmolStr;

use super::Path;
use super::field_set::FieldSet;
use crate::document::expression::Expression;
use crate::document::filter::Test;
use crate::document::json::Fields;
use crate::document::value::Value;

/// A longer path stands for its ancestor at this depth.
pub(in crate::document) const MAX_DEPTH: usize = 8;
const DIGEST_BYTES: usize = 16;
/// The approximate size of a member in the log, without its name.
const MEMBER_BYTES: usize = 16;

type Members = BTreeMap<SmolStr, PathSet>;

/// A selection from a value. It distinguishes only the members of objects: a path that reaches an array or a scalar
/// selects all of it.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PathSet {
    /// Not even the existence of the value.
    #[default]
    Nothing,
    All,
    /// These parts of the named members, and no other members.
    Only(Members),
    /// These parts of the named members, and all other members.
    Except(Members),
}

impl PathSet {
    /// The fields that a merge patch assigns or removes.
    pub fn of_patch(patch: Value<'_>) -> PathSet {
        fn below(patch: Value<'_>, depth: usize) -> PathSet {
            if depth == MAX_DEPTH || !patch.is_object() {
                return PathSet::All;
            }
            PathSet::Only(patch.members().map(|(name, part)| (SmolStr::new(name), below(part, depth + 1))).collect())
        }
        below(patch, 0)
    }

    pub fn is_all(&self) -> bool {
        *self == PathSet::All
    }

    /// Adds the value at a path, given as its names.
    pub fn add_names<'a>(&mut self, names: impl IntoIterator<Item = &'a str>) {
        self.add_below(&mut names.into_iter().take(MAX_DEPTH));
    }

    fn add_below<'a>(&mut self, names: &mut impl Iterator<Item = &'a str>) {
        if let PathSet::Except(_) = self {
            let mut path = PathSet::Nothing;
            path.add_below(names);
            return self.add(&path);
        }
        let Some(name) = names.next() else {
            *self = PathSet::All;
            return;
        };

        if let PathSet::Nothing = self {
            *self = PathSet::Only(Members::new());
        }
        if let PathSet::Only(members) = self {
            members.entry(name.into()).or_default().add_below(names);
        }
    }

    pub fn add_path(&mut self, path: &Path) {
        self.add_names(path.names());
    }

    /// Adds the paths that a filter reads.
    pub(crate) fn add_test(&mut self, test: &Test) {
        match test {
            Test::All(tests) | Test::Any(tests) => tests.iter().for_each(|test| self.add_test(test)),
            Test::Not(test) => self.add_test(test),
            Test::At(path, _) => self.add_path(path),
            Test::Expression(expression) => self.add_expression(expression),
            Test::Schema(_) | Test::Search(_) => *self = PathSet::All,
        }
    }

    /// Adds the top-level fields that an expression reads.
    pub fn add_expression(&mut self, expression: &Expression) {
        let mut fields = FieldSet::EMPTY;
        expression.add_inputs(&mut fields);
        self.add(&fields.into());
    }

    /// Makes this set the union of both.
    pub fn add(&mut self, other: &PathSet) {
        match (&mut *self, other) {
            (PathSet::All, _) | (_, PathSet::Nothing) => {}
            (PathSet::Nothing, _) | (_, PathSet::All) => *self = other.clone(),
            (PathSet::Only(own), PathSet::Only(others)) => {
                others.iter().for_each(|(name, part)| own.entry(name.clone()).or_default().add(part));
            }
            (PathSet::Only(_), PathSet::Except(_)) => {
                let own = std::mem::replace(self, other.clone());
                self.add(&own);
            }
            (PathSet::Except(own), _) => {
                own.retain(|name, part| {
                    part.add(other.member(name));
                    !part.is_all()
                });
                if own.is_empty() {
                    *self = PathSet::All;
                }
            }
        }
    }

    /// Whether two values that agree on this set also agree on `other`.
    pub fn covers(&self, other: &PathSet) -> bool {
        match (self, other) {
            (PathSet::All, _) | (_, PathSet::Nothing) => true,
            (PathSet::Nothing, _) | (_, PathSet::All) | (PathSet::Only(_), PathSet::Except(_)) => false,
            (_, PathSet::Only(others)) => others.iter().all(|(name, part)| self.member(name).covers(part)),
            (PathSet::Except(own), PathSet::Except(_)) => {
                own.iter().all(|(name, part)| part.covers(other.member(name)))
            }
        }
    }

    fn member(&self, name: &str) -> &PathSet {
        match self {
            PathSet::Nothing | PathSet::All => self,
            PathSet::Only(members) => members.get(name).unwrap_or(&PathSet::Nothing),
            PathSet::Except(members) => members.get(name).unwrap_or(&PathSet::All),
        }
    }

    /// The top-level fields of which it selects a part.
    pub fn top_level(&self) -> FieldSet {
        let mut fields = FieldSet::EMPTY;
        match self {
            PathSet::Nothing => {}
            PathSet::Only(members) => members.keys().for_each(|name| fields.add(name)),
            PathSet::All | PathSet::Except(_) => return FieldSet::ALL,
        }
        fields
    }

    /// Its approximate size in the log.
    pub fn bytes(&self) -> usize {
        let (PathSet::Only(members) | PathSet::Except(members)) = self else { return 0 };
        members.iter().map(|(name, part)| MEMBER_BYTES + name.len() + part.bytes()).sum()
    }

    /// A hexadecimal hash of the selected parts of a document, with their spelling and order.
    pub fn digest(&self, document: Value<'_>) -> String {
        let mut hasher = blake3::Hasher::new();
        self.hash(document, &mut hasher);
        hex::encode(&hasher.finalize().as_bytes()[..DIGEST_BYTES])
    }

    fn hash(&self, value: Value<'_>, hasher: &mut blake3::Hasher) {
        if self.is_all() || !value.is_object() {
            hasher.update(value.bytes());
            return;
        }

        // No JSON value begins with a parenthesis, so a selection never equals a whole value.
        hasher.update(b"(");
        for field in Fields::of_object(value.bytes()).into_iter().flatten().map_while(Result::ok) {
            let part = self.member(&field.key());
            if *part != PathSet::Nothing {
                hasher.update(b"\"").update(field.raw_key().as_bytes()).update(b"\"\0");
                part.hash(value.model().value(field.value), hasher);
                hasher.update(b"\0");
            }
        }
        hasher.update(b")");
    }
}

impl From<FieldSet> for PathSet {
    fn from(fields: FieldSet) -> PathSet {
        let Some(names) = fields.names() else { return PathSet::All };
        PathSet::Only(names.iter().map(|name| (SmolStr::new(name), PathSet::All)).collect())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::document::ValueModel;

    const DOCUMENTS: [&str; 10] = [
        "{}",
        r#"{"a":1}"#,
        r#"{"a":1,"b":1}"#,
        r#"{"b":1,"a":1}"#,
        r#"{"a":1,"c":1}"#,
        r#"{"a":{}}"#,
        r#"{"a":{"a":1}}"#,
        r#"{"a":{"a":1,"b":2}}"#,
        r#"{"a":{"a":1,"c":2}}"#,
        r#"{"a":[{"a":1,"b":2}]}"#,
    ];

    fn digest(paths: &PathSet, document: &str) -> String {
        paths.digest(ValueModel::Json.value(document.as_bytes()))
    }

    fn path_set() -> impl Strategy<Value = PathSet> {
        prop_oneof![Just(PathSet::Nothing), Just(PathSet::All)].prop_recursive(2, 8, 2, |part| {
            let members = prop::collection::btree_map("[ab]".prop_map(SmolStr::new), part, 0..3);
            prop_oneof![members.clone().prop_map(PathSet::Only), members.prop_map(PathSet::Except)]
        })
    }

    #[test]
    fn the_digest_keeps_its_encoding() {
        let mut paths = PathSet::Nothing;
        paths.add_names(["a", "x"]);
        paths.add_names(["b", "x"]);

        let expected = blake3::hash(b"(\"b\"\0[{\"y\":1}]\0\"a\"\0(\"x\"\x001.0\0)\0)").to_hex();
        assert_eq!(digest(&paths, r#"{"b":[{"y":1}],"c":2,"a":{"y":3,"x":1.0}}"#), expected[..32]);
    }

    proptest! {
        #[test]
        fn adding_a_path_is_a_union(mut set in path_set(), names in prop::collection::vec("[ab]", 0..3)) {
            let mut union = set.clone();
            union.add(&names.iter().rfold(PathSet::All, |part, name| PathSet::Only([(name.into(), part)].into())));
            set.add_names(names.iter().map(String::as_str));
            prop_assert_eq!(set, union);
        }

        #[test]
        fn a_set_detects_every_change_that_a_covered_set_detects(first in path_set(), second in path_set()) {
            let mut union = first.clone();
            union.add(&second);
            prop_assert!(union.covers(&first) && union.covers(&second));

            let wider = if first.covers(&second) { first } else { union };
            for (a, b) in DOCUMENTS.iter().flat_map(|a| DOCUMENTS.map(|b| (a, b))) {
                prop_assert!(digest(&wider, a) != digest(&wider, b) || digest(&second, a) == digest(&second, b));
            }
        }
    }
}
