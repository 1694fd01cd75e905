//! The number of tests that a schema makes on one value, which prices a validation in advance. This is replicated logic.
//!
//! An unusual schema can make more tests than this, so no limit on time or memory may rest on the estimate alone.

use std::collections::{HashMap, HashSet};

use serde_json::Value;

/// Estimates the maximum number of tests that a schema makes on one value, by adding up the subschemas that may apply to it.
pub(super) struct Tests<'a> {
    /// The subschemas with an `$id`, by the full id and by its last path segment.
    resources: HashMap<String, &'a Value>,
    /// The subschemas with an `$anchor`, by resource and anchor name.
    anchors: HashMap<(*const Value, String), &'a Value>,
    /// The resource of each subschema, which is the base of its references.
    homes: HashMap<*const Value, &'a Value>,
    /// The number of tests of each subschema, or `None` while it is being counted.
    known: HashMap<*const Value, Option<u64>>,
    pub has_alternatives: bool,
    pub leads_back: bool,
}

impl<'a> Tests<'a> {
    pub fn new(whole: &'a Value) -> Self {
        let mut tests = Tests {
            resources: HashMap::new(),
            anchors: HashMap::new(),
            homes: HashMap::new(),
            known: HashMap::new(),
            has_alternatives: false,
            leads_back: false,
        };
        tests.name(whole, whole);
        tests
    }

    /// Records the ids, anchors and resources of a subschema and its descendants.
    fn name(&mut self, schema: &'a Value, mut home: &'a Value) {
        match schema {
            Value::Array(parts) => parts.iter().for_each(|part| self.name(part, home)),
            Value::Object(members) => {
                if let Some(id) = members.get("$id").and_then(Value::as_str) {
                    home = schema;
                    let last = id.trim_end_matches('#').rsplit('/').next().unwrap_or_default();
                    self.resources.extend([(id.to_owned(), schema), (last.to_owned(), schema)]);
                }
                self.homes.insert(schema, home);
                for name in ["$anchor", "$dynamicAnchor"] {
                    if let Some(anchor) = members.get(name).and_then(Value::as_str) {
                        self.anchors.insert((home, anchor.to_owned()), schema);
                    }
                }
                members.values().for_each(|part| self.name(part, home));
            }
            _ => {}
        }
    }

    /// Resolves a reference in the subschema `within`, if its target is in this schema. The result must not depend on the
    /// iteration order of a `HashMap`: that order differs between replicas, which must all reject the same documents.
    fn target(&self, within: &'a Value, reference: &str) -> Option<&'a Value> {
        let resource = |name: &str| self.resources.get(name).copied();
        let (base, place) = reference.split_once('#').unwrap_or((reference, ""));
        let home = match base {
            "" => self.homes.get(&std::ptr::from_ref(within)).copied()?,
            base => resource(base).or_else(|| resource(base.rsplit('/').next()?))?,
        };
        if place.is_empty() || place.starts_with('/') {
            return home.pointer(place);
        }
        self.anchors.get(&(std::ptr::from_ref(home), place.to_owned())).copied()
    }

    pub fn of(&mut self, schema: &'a Value) -> u64 {
        let Value::Object(members) = schema else { return 1 };
        match self.known.get(&std::ptr::from_ref(schema)) {
            Some(Some(known)) => return *known,
            // Assume that a recursive reference applies to a nested value. `has_cycle` detects the other case.
            Some(None) => {
                self.leads_back = true;
                return 1;
            }
            None => {}
        }
        self.known.insert(schema, None);
        let count = members.iter().map(|(name, value)| match (name.as_str(), value) {
            ("$defs" | "definitions" | "default" | "examples" | "const", _) => 1,
            ("enum", Value::Array(values)) => values.len() as u64,
            ("properties", Value::Object(all)) => all.values().map(|one| self.of(one)).max().unwrap_or(0),
            ("$ref" | "$dynamicRef", Value::String(reference)) => {
                self.target(schema, reference).map_or(1, |found| self.of(found))
            }
            (name, Value::Array(parts)) => {
                self.has_alternatives |= matches!(name, "anyOf" | "oneOf");
                parts.iter().map(|part| self.of(part)).fold(0, u64::saturating_add)
            }
            (_, part) => self.of(part),
        });
        let count = count.fold(1, u64::saturating_add);
        self.known.insert(schema, Some(count));
        count
    }

    /// Whether a subschema may lead back to itself for the same value, which leaves the number of tests unbounded.
    fn has_cycle(&self, schema: &'a Value, open: &mut Vec<*const Value>, done: &mut HashSet<*const Value>) -> bool {
        let Value::Object(members) = schema else { return false };
        let this = std::ptr::from_ref(schema);
        if open.contains(&this) {
            return true;
        }
        if !done.insert(this) {
            return false;
        }
        open.push(this);
        let has_cycle = members.iter().any(|(name, value)| match (name.as_str(), value) {
            ("$ref" | "$dynamicRef", Value::String(reference)) => match self.target(schema, reference) {
                Some(found) => self.has_cycle(found, open, done),
                None => !reference.starts_with("https://json-schema.org/"),
            },
            ("allOf" | "anyOf" | "oneOf", Value::Array(parts)) => {
                parts.iter().any(|part| self.has_cycle(part, open, done))
            }
            ("not" | "if" | "then" | "else", part) => self.has_cycle(part, open, done),
            ("dependentSchemas", Value::Object(parts)) => parts.values().any(|part| self.has_cycle(part, open, done)),
            _ => false,
        });
        open.pop();
        has_cycle
    }

    /// Whether [`Self::has_cycle`] holds for any subschema, at any depth.
    pub fn has_any_cycle(&self, schema: &'a Value, done: &mut HashSet<*const Value>) -> bool {
        self.has_cycle(schema, &mut Vec::new(), done)
            || match schema {
                Value::Array(parts) => parts.iter().any(|part| self.has_any_cycle(part, done)),
                // These keywords contain data, even if it looks like a schema.
                Value::Object(members) => members
                    .iter()
                    .filter(|(name, _)| !matches!(name.as_str(), "const" | "enum" | "default" | "examples"))
                    .any(|(_, part)| self.has_any_cycle(part, done)),
                _ => false,
            }
    }
}
