//! JSON Schema rules. A schema is compiled once, and its cost is estimated, because a slow validation delays other writes.

mod keywords;
mod memory;
mod metered;

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use jettra_client::wire::ErrorCode;
use jsonschema::{Draft, PatternOptions};
use serde_json::Value;

pub use self::keywords::check_keywords;
use self::metered::{Metered, MeteredJson, Prices};
use crate::document::budget::regex_cost::RegexCost;
use crate::document::budget::rule_budget::RuleBudget;
use crate::document::budget::steps::Shape;
use crate::document::filter::{ParseContext, regex};
use crate::document::json::check_for_tree;
use crate::error::{Error, Result};
use crate::feature;

/// The maximum length of a schema, in bytes.
pub const MAX_SCHEMA_BYTES: usize = 64 << 10;
/// The maximum compiled size of one regular expression in a schema, in bytes.
const MAX_PATTERN_BYTES: usize = 1 << 20;
/// A schema with alternatives gives detailed errors only below this many tests per value.
const MAX_DETAILED_TESTS: u64 = 10_000;
/// The maximum number of results that the validator may collect: the errors of alternatives for an entire document, or the
/// annotations for `unevaluatedProperties` and `unevaluatedItems`.
const MAX_COLLECTED_RESULTS: u64 = 200_000;
/// The estimated memory of those errors.
const MAX_ERROR_BYTES: u64 = 256 << 20;
/// The validator's maximum stack use per subschema that it enters for one value. References can form chains of thousands of
/// subschemas, and a chain can restart at each level of the document.
const STACK_PER_LINK: usize = if cfg!(debug_assertions) { 4 << 10 } else { 1 << 10 };
/// The maximum stack use per object or array of a schema while it is compiled or dropped.
const STACK_PER_PART: usize = 16 * STACK_PER_LINK;
/// Steps to parse one value of a document into a tree, and to drop it.
const PARSE_STEPS: u64 = 80;
/// Steps for a test that does not read the document, such as that of the schema `true`.
const TEST_STEPS: u64 = 4;

/// The keywords that apply subschemas to the same value.
const LINKS: [&str; 9] =
    ["$ref", "$dynamicRef", "allOf", "anyOf", "oneOf", "not", "if", "dependentSchemas", "dependencies"];

/// Runs `work` with at least `bytes` of stack. Unused stack pages take no physical memory.
fn with_stack<T>(bytes: usize, work: impl FnOnce() -> T) -> T {
    let bytes = bytes + 256 * STACK_PER_LINK;
    stacker::maybe_grow(bytes, bytes, work)
}

/// A validator and the stack size with which it was compiled. Dropping it recurses just as deeply.
#[derive(Debug)]
struct Compiled(Option<jsonschema::Validator<MeteredJson>>, usize);

impl Drop for Compiled {
    fn drop(&mut self) {
        with_stack(self.1, || self.0 = None);
    }
}

/// A compiled schema with the estimates of its cost.
#[derive(Debug, Clone)]
pub struct Schema {
    compiled: Arc<Compiled>,
    /// An upper bound on the number of nested subschemas that apply to one value.
    links: usize,
    /// The estimated maximum number of tests of one value.
    pub tests: u64,
    /// The tests of one value if each reference is followed every time, as it is for errors.
    expanded_tests: u64,
    /// Whether errors can be detailed. With recursive or very many alternatives, collecting them would take too long.
    tells: bool,
    has_alternatives: bool,
    /// Whether there is no known bound on the memory that a validation needs.
    is_boundless: bool,
    /// The compiled size of the largest regular expression, in bytes.
    pub pattern_bytes: u64,
    /// Bytes of all its expressions, compiled.
    pub compiled_bytes: u64,
    /// The estimated memory of the compiled schema, including its expressions.
    pub memory_bytes: u64,
    /// The estimated memory of one error, without the position in the document.
    error_bytes: u64,
    /// Whether very many paths may lead to a cycle that [`Tests`] cannot follow. The validator then caches no results.
    may_hide_cycle: bool,
    prices: Prices,
}

impl Schema {
    /// Compiles a schema. `place` accumulates the size of the regular expressions of all rules.
    ///
    /// # Errors
    /// `too_large` if it is too long; `bad_request` if it is invalid or refers to an external schema.
    pub fn parse(json: &[u8], place: &ParseContext) -> Result<Schema> {
        if json.len() > MAX_SCHEMA_BYTES {
            return Err(Error::too_large(format!("a schema has {} KiB at most", MAX_SCHEMA_BYTES >> 10)));
        }
        // With serde_json's private key, a string can hide nested JSON with up to one level for every two bytes.
        let hidden = if check_for_tree(json).is_err() { json.len() / 2 } else { 0 };
        with_stack(hidden * STACK_PER_PART, || {
            let json = serde_json::from_slice(json).map_err(|e| Error::bad_request(format!("the schema: {e}")))?;
            let stack = brackets(&json) * STACK_PER_PART;
            let schema = with_stack(stack, || Schema::compile(&json, place, stack))?;
            Ok(Schema { is_boundless: schema.is_boundless || hidden > 0, ..schema })
        })
    }

    fn compile(json: &Value, place: &ParseContext, stack: usize) -> Result<Schema> {
        let mut patterns = Patterns::default();
        patterns.add(json, place)?;
        let mut look = Tests::new(json);
        let tests = look.of(json);
        // For these keywords, the library follows a reference every time it reaches it.
        let is_boundless =
            tests > MAX_COLLECTED_RESULTS && having(json, &["unevaluatedProperties", "unevaluatedItems"]) > 0;
        let may_hide_cycle =
            tests > MAX_COLLECTED_RESULTS && having(json, &["dependencies", "$dynamicRef", "$recursiveRef"]) > 0;
        let tells = !look.has_alternatives || (!look.leads_back && tests < MAX_DETAILED_TESTS);
        let expanded_tests = tests;
        // Without a cycle, the target of a reference is tested once per value, however many references lead to it.
        let tests = if look.has_any_cycle(json, &mut HashSet::new()) { u64::MAX } else { tests.min(parts(json)) };
        // Use the regex engine with linear-time matching.
        let options = jsonschema::options_for::<MeteredJson>()
            .with_draft(Draft::Draft202012)
            .with_pattern_options(PatternOptions::regex().size_limit(MAX_PATTERN_BYTES));
        let built = options.build(json);
        let built = built.map(|schema| Arc::new(Compiled(Some(schema), stack)));
        // Allow 8 more links for the meta-schema, which a schema may refer to.
        let (links, has_alternatives) = (having(json, &LINKS) + 8, look.has_alternatives);
        let built = built.map(|compiled| Schema {
            compiled,
            links,
            tests,
            expanded_tests,
            tells,
            has_alternatives,
            is_boundless,
            pattern_bytes: patterns.largest,
            compiled_bytes: patterns.total,
            memory_bytes: memory::compiled_bytes(json, 0) + patterns.memory_bytes,
            error_bytes: memory::error_bytes(json),
            may_hide_cycle,
            prices: Prices { reference: links as u64 / 4, ..patterns.prices },
        });
        built.map_err(|e| Error::bad_request(format!("the schema is none that is taken: {e}")))
    }

    /// Validates a document.
    ///
    /// # Errors
    /// `validation_failed` with the detail `pointer`; `too_large`; `bad_request` for serde_json's private key.
    pub fn check(&self, document: &[u8], shape: Shape, work: &RuleBudget) -> Result<()> {
        if work.has(feature::FAN_OUT) {
            if self.is_boundless {
                return Err(Error::too_large(
                    "the schema of this collection could take all memory: give it fewer references beside unevaluatedProperties or \
                     unevaluatedItems, and no reserved key",
                ));
            }
            check_for_tree(document).map_err(|e| Error::bad_request(format!("a document under a schema: {e}")))?;
        }
        if self.may_hide_cycle && work.has(feature::SIZE_LIMITS) {
            return Err(Error::too_large(
                "the schema of this collection could take unlimited time: give it fewer references, or remove dependencies, \
                 $dynamicRef and $recursiveRef",
            ));
        }
        let per_value = self.tests.saturating_mul(TEST_STEPS).saturating_add(PARSE_STEPS);
        work.steps.charge(shape.values.saturating_mul(per_value).saturating_add(2 * document.len() as u64))?;
        let document = serde_json::from_slice(document).map_err(|e| Error::internal(e.to_string()))?;
        with_stack(self.links * depth(&document) * STACK_PER_LINK, || {
            metered::run(&work.steps, self.prices, || self.validate(&document, work))?
        })
    }

    fn validate(&self, document: &Value, work: &RuleBudget) -> Result<()> {
        let validator = self.compiled.0.as_ref().ok_or_else(|| Error::internal("a schema that was dropped"))?;
        // The library collects the errors of all alternatives, so omit the details if there could be too many. Messages are
        // replicated state, so each limit applies only from its feature level.
        let are_large = || {
            work.has(feature::SIZE_LIMITS)
                && self.expanded_tests.saturating_mul(memory::errors_bytes(document, self.error_bytes))
                    > MAX_ERROR_BYTES
        };
        let are_many = || {
            self.has_alternatives && (self.tests.saturating_mul(parts(document)) > MAX_COLLECTED_RESULTS || are_large())
        };
        if (work.has(feature::RULES_HOLD) && !self.tells) || (work.has(feature::FAN_OUT) && are_many()) {
            if validator.is_valid(Metered(document)) {
                return Ok(());
            }
            let message =
                "Validation Error: the document does not fit the schema, which has too many alternatives to say where";
            return Err(Error::new(ErrorCode::ValidationFailed, message).with("pointer", ""));
        }
        let Err(wrong) = validator.validate(Metered(document)) else { return Ok(()) };
        let place = work.truncate_for_error(&wrong.instance_path().to_string()).to_owned();
        let at = if place.is_empty() { "the document".to_owned() } else { place.clone() };
        let mut what: String = wrong.to_string().chars().take(500).collect();
        if what.is_empty() {
            what = "it does not fit the schema".to_owned();
        }
        Err(Error::new(ErrorCode::ValidationFailed, format!("Validation Error: {at}: {what}")).with("pointer", place))
    }
}

/// Estimates the maximum number of tests that a schema makes on one value, by adding up the subschemas that may apply to it.
struct Tests<'a> {
    /// The subschemas with an `$id`, by the full id and by its last path segment.
    resources: HashMap<String, &'a Value>,
    /// The subschemas with an `$anchor`, by resource and anchor name.
    anchors: HashMap<(*const Value, String), &'a Value>,
    /// The resource of each subschema, which is the base of its references.
    homes: HashMap<*const Value, &'a Value>,
    /// The number of tests of each subschema, or `None` while it is being counted.
    known: HashMap<*const Value, Option<u64>>,
    has_alternatives: bool,
    leads_back: bool,
}

impl<'a> Tests<'a> {
    fn new(whole: &'a Value) -> Self {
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

    fn of(&mut self, schema: &'a Value) -> u64 {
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
    fn has_any_cycle(&self, schema: &'a Value, done: &mut HashSet<*const Value>) -> bool {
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

/// The direct children of an array or object.
fn inside(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten().chain(value.as_object().into_iter().flat_map(|members| members.values()))
}

/// The number of values in a tree, including its root.
fn parts(value: &Value) -> u64 {
    1 + inside(value).map(parts).sum::<u64>()
}

/// The number of non-empty arrays and objects in a tree.
fn brackets(value: &Value) -> usize {
    usize::from(inside(value).next().is_some()) + inside(value).map(brackets).sum::<usize>()
}

/// The height of a tree. A scalar has height 1.
fn depth(value: &Value) -> usize {
    1 + inside(value).map(depth).max().unwrap_or(0)
}

/// The number of objects in a schema that have at least one of these keywords.
fn having(schema: &Value, keywords: &[&str]) -> usize {
    let within: usize = inside(schema).map(|part| having(part, keywords)).sum();
    within + usize::from(keywords.iter().any(|name| schema.get(name).is_some()))
}

/// The regular expressions of a schema.
#[derive(Default)]
struct Patterns {
    /// The compiled size of the largest one and of all, in bytes.
    largest: u64,
    total: u64,
    memory_bytes: u64,
    prices: Prices,
}

impl Patterns {
    /// Adds every expression in `schema`. Each is compiled here too, which enforces the limits on its size.
    fn add(&mut self, schema: &Value, place: &ParseContext) -> Result<()> {
        let Value::Object(members) = schema else { return inside(schema).try_for_each(|part| self.add(part, place)) };
        for (name, value) in members {
            match (name.as_str(), value) {
                ("pattern", Value::String(pattern)) => {
                    let cost = self.compile(pattern, place)?;
                    self.prices.string = self.prices.string.or(cost);
                }
                ("patternProperties", Value::Object(patterns)) => {
                    let mut all = RegexCost::default();
                    for pattern in patterns.keys() {
                        all = all.and(self.compile(pattern, place)?);
                    }
                    self.prices.name = self.prices.name.or(all);
                }
                _ => {}
            }
            self.add(value, place)?;
        }
        Ok(())
    }

    fn compile(&mut self, pattern: &str, place: &ParseContext) -> Result<RegexCost> {
        let compiled = regex(pattern, "", place)?;
        let bytes = compiled.bytes as u64;
        self.memory_bytes += compiled.memory_bytes();
        self.largest = self.largest.max(bytes);
        self.total += bytes;
        Ok(RegexCost::of(pattern, ""))
    }
}
