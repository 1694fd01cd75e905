//! JSON Schema rules. A schema is compiled once, and its cost is estimated, because a slow validation delays other writes.
//!
//! - `keywords`, `dialect`: the checks of a new schema
//! - `graph`, `patterns`, `memory`: the cost of compiling; `estimate`: the expected cost of validating
//! - `compiled`: the library's validator; `metered`: the actual cost of validating
//! - `assertions`: formats and content in the older drafts of stored schemas
//! - `changes`: what the last release evaluates differently

mod assertions;
mod changes;
mod compiled;
mod dialect;
mod estimate;
mod graph;
mod keywords;
mod memory;
mod metered;
mod patterns;
#[cfg(test)]
mod tests;

use std::collections::HashSet;
use std::sync::Arc;

use jettra_client::json::{private_keys, to_value};
use jettra_client::wire::ErrorCode;
use serde_json::Value;

use self::compiled::{Compiled, MAX_PATTERN_BYTES, STACK_PER_LINK, STACK_PER_PART, call_library};
use self::estimate::Tests;
use self::graph::{Footprint, Graph, MAX_CYCLE_LINKS, UNEVALUATED};
pub use self::keywords::check_keywords;
use self::metered::{ErrorMemory, Metered, Prices};
use self::patterns::Patterns;
use crate::document::budget::rule_budget::RuleBudget;
use crate::document::budget::steps::Shape;
use crate::document::filter::ParseContext;
use crate::document::json::check_for_tree;
use crate::document::libraries;
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};
use crate::feature;
use crate::replay;

/// The maximum length of a schema, in bytes.
pub const MAX_SCHEMA_BYTES: usize = 64 << 10;
/// A schema with alternatives gives detailed errors only below this many tests per value.
const MAX_DETAILED_TESTS: u64 = 10_000;
/// The maximum number of results that the validator may collect: the errors of alternatives for an entire document, or the
/// annotations for `unevaluatedProperties` and `unevaluatedItems`.
const MAX_COLLECTED_RESULTS: u64 = 200_000;
/// The estimated memory of those errors.
const MAX_ERROR_BYTES: u64 = 256 << 20;
/// The memory of an error without its pointers and the values that it quotes.
const ERROR_BYTES: u64 = 256;
/// Steps to parse one value of a document into a tree, and to drop it.
const PARSE_STEPS: u64 = 80;
/// Steps for one byte in each pass over a document that has serde_json's private keys.
const EXACT_PARSE_BYTE_STEPS: u64 = 16;
/// Steps for a test that does not read the document, such as that of the schema `true`.
const TEST_STEPS: u64 = 4;

/// The keywords that apply subschemas to the same value.
const LINKS: [&str; 9] =
    ["$ref", "$dynamicRef", "allOf", "anyOf", "oneOf", "not", "if", "dependentSchemas", "dependencies"];

const TOO_COMPLEX: &str = "is too complex to compile: give it fewer references between subschemas that have an $id, and \
                           fewer next to unevaluatedProperties or unevaluatedItems";

/// A compiled schema with the estimates of its cost.
#[derive(Debug, Clone, Default)]
pub struct Schema {
    /// `None` for a schema with serde_json's private key, which cannot be given to the library.
    compiled: Option<Arc<Compiled>>,
    footprint: Footprint,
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
    /// The prices from [`feature::SCHEMA_DIALECT`] on, and before.
    prices: Prices,
    earlier_prices: Prices,
    /// A part that the last release evaluates differently.
    change: Option<&'static str>,
}

impl Schema {
    /// Parses a schema and estimates its cost. `place` accumulates the cost of the regular expressions of all rules.
    /// `charge` gets the [`Self::expanded_bytes`] that the estimate has followed, even if the schema is then rejected.
    ///
    /// # Errors
    /// `too_large` if it is too long; `bad_request` for an invalid regular expression, or if it `is_new` and could not be
    /// enforced as it is written.
    pub fn parse(
        json: &[u8],
        place: &ParseContext,
        is_new: bool,
        charge: impl FnOnce(u64) -> Result<()>,
    ) -> Result<Schema> {
        if json.len() > MAX_SCHEMA_BYTES {
            return Err(Error::too_large(format!("a schema has {} KiB at most", MAX_SCHEMA_BYTES >> 10)));
        }
        match check_for_tree(json) {
            Ok(()) => {}
            Err(error) if is_new => return Err(Error::bad_request(format!("the schema: {error}"))),
            Err(_) => return Ok(Schema { is_boundless: true, ..Schema::default() }),
        }

        // The estimates follow references recursively, and a reference takes at least eight bytes.
        call_library(json.len() / 8 * STACK_PER_PART, || {
            let json = serde_json::from_slice(json).map_err(|e| Error::bad_request(format!("the schema: {e}")))?;
            let mut patterns = Patterns::default();
            patterns.add(&json, place)?;

            let schema = graph::with_graph(&json, |graph| {
                let schema = Schema::estimate(&json, &patterns, graph);
                libraries::note_schema_change(schema.change);
                charge(schema.expanded_bytes())?;
                if is_new {
                    schema.check_new(&json, graph)?;
                }
                Ok::<_, Error>(schema)
            })?;
            let parts = brackets(&json).max((schema.footprint.copies as usize).min(MAX_SCHEMA_BYTES / 2));
            Ok(Schema { compiled: Some(Arc::new(Compiled::new(json, parts * STACK_PER_PART))), ..schema })
        })
    }

    fn estimate(json: &Value, patterns: &Patterns, graph: &Graph<'_>) -> Schema {
        let mut look = Tests::new(json);
        let expanded_tests = look.of(json);
        let has_many_paths = expanded_tests > MAX_COLLECTED_RESULTS;
        // Without a cycle, the target of a reference is tested once per value, however many references lead to it.
        let has_cycle = look.has_any_cycle(json, &mut HashSet::new());
        let tests = if has_cycle { u64::MAX } else { expanded_tests.min(parts(json)) };

        let mut footprint = graph.footprint;
        footprint.bytes += patterns.reread * MAX_PATTERN_BYTES as u64;
        // Allow 8 more links for the meta-schema, which a schema may refer to.
        let written_links = having(json, &LINKS) as u64 + 8;
        let links = written_links + footprint.cycle_links.min(MAX_CYCLE_LINKS);
        let prices = Prices {
            // The price of a name has a margin for a few sets of patterns.
            name: patterns.reread_prices.name.times(1 + footprint.merged_patterns / 8),
            // On a cycle, the library also compares the chain with those of up to eight earlier results.
            reference: links / 4 + 2 * footprint.cycle_links.min(MAX_CYCLE_LINKS),
            asserts_strings: dialect::may_assert_strings(json, graph),
            ..patterns.reread_prices
        };

        Schema {
            compiled: None,
            footprint,
            links: links as usize,
            tests,
            expanded_tests,
            tells: !look.has_alternatives || (!look.leads_back && expanded_tests < MAX_DETAILED_TESTS),
            has_alternatives: look.has_alternatives,
            // For these keywords, the library follows a reference every time it reaches it.
            is_boundless: has_many_paths && having(json, &UNEVALUATED) > 0,
            pattern_bytes: patterns.largest,
            compiled_bytes: patterns.total,
            memory_bytes: memory::compiled_bytes(json, 0) + patterns.memory_bytes,
            error_bytes: memory::error_bytes(json),
            may_hide_cycle: has_many_paths && having(json, &["dependencies", "$dynamicRef", "$recursiveRef"]) > 0,
            prices,
            earlier_prices: Prices { reference: written_links / 4, ..patterns.prices },
            change: changes::find(json, graph),
        }
    }

    fn check_new(&self, json: &Value, graph: &Graph<'_>) -> Result<()> {
        dialect::check(json, graph)?;
        if let Some(document) = &graph.missing {
            return Err(Error::bad_request(format!(
                "the schema refers to {}, which is not part of it: copy that schema into $defs",
                quote_truncated(document)
            )));
        }
        if !self.footprint.is_within_limits() {
            return Err(Error::bad_request(format!("the schema {TOO_COMPLEX}")));
        }
        Ok(())
    }

    /// The memory that compiling may take, including the repeated parts that [`Self::memory_bytes`] omits.
    pub fn expanded_bytes(&self) -> u64 {
        self.footprint.bytes.min(graph::MAX_BYTES)
    }

    /// Compiles the schema. A stored one beyond the limits waits for its first use, which only earlier feature levels allow.
    ///
    /// # Errors
    /// `bad_request` if it is invalid or refers to an external schema.
    pub fn compile(&self) -> Result<()> {
        match &self.compiled {
            Some(compiled) if self.footprint.is_within_limits() => compiled.validator().map(drop),
            _ => Ok(()),
        }
    }

    /// Validates a document.
    ///
    /// # Errors
    /// `validation_failed` with the detail `pointer`; `too_large`; below [`feature::PRIVATE_KEYS`], `bad_request` for
    /// serde_json's private key.
    pub fn check(&self, document: &[u8], shape: Shape, work: &RuleBudget) -> Result<()> {
        libraries::note_schema_change(self.change);
        let has_memory_limit = work.has(replay::FAN_OUT);
        let Some(compiled) = self.compiled.as_deref().filter(|_| !(self.is_boundless && has_memory_limit)) else {
            return Err(Error::too_large(
                "the schema of this collection could take all memory: give it fewer references beside unevaluatedProperties or \
                 unevaluatedItems, and no reserved key",
            ));
        };
        if has_memory_limit && !work.has(feature::PRIVATE_KEYS) {
            check_for_tree(document).map_err(|e| Error::bad_request(format!("a document under a schema: {e}")))?;
        }
        if self.may_hide_cycle && work.has(replay::SIZE_LIMITS) {
            return Err(Error::too_large(
                "the schema of this collection could take unlimited time: give it fewer references, or remove dependencies, \
                 $dynamicRef and $recursiveRef",
            ));
        }
        if !self.footprint.is_within_limits() {
            if work.has(feature::SCHEMA_DIALECT) {
                return Err(Error::too_large(format!("the schema of this collection {TOO_COMPLEX}")));
            }
            work.steps.require_blocking_thread()?;
        }

        let per_value = self.tests.saturating_mul(TEST_STEPS).saturating_add(PARSE_STEPS);
        work.steps.charge(shape.values.saturating_mul(per_value).saturating_add(2 * document.len() as u64))?;
        let document = tree(document, shape, work)?;
        let validator = compiled.validator()?;
        let prices = if work.has(feature::SCHEMA_DIALECT) { self.prices } else { self.earlier_prices };
        call_library(self.links * depth(&document) * STACK_PER_LINK, || {
            metered::run(&work.steps, prices, || self.validate(validator, &document, work))?
        })
    }

    fn validate(&self, validator: &compiled::Validator, document: &Value, work: &RuleBudget) -> Result<()> {
        // The library collects the errors of all alternatives, so omit the details if there could be too many. Messages are
        // replicated state, so each limit applies only from its feature level.
        let are_large = || {
            work.has(replay::SIZE_LIMITS)
                && self.expanded_tests.saturating_mul(memory::errors_bytes(document, self.error_bytes))
                    > MAX_ERROR_BYTES
        };
        let are_many = || {
            self.has_alternatives && (self.tests.saturating_mul(parts(document)) > MAX_COLLECTED_RESULTS || are_large())
        };
        let without_details = || {
            let message =
                "Validation Error: the document does not fit the schema, which has too many alternatives to say where";
            Err(Error::new(ErrorCode::ValidationFailed, message).with("pointer", ""))
        };
        if (work.has(replay::RULES_HOLD) && !self.tells) || (work.has(replay::FAN_OUT) && are_many()) {
            return if validator.is_valid(Metered(document)) { Ok(()) } else { without_details() };
        }

        // The estimates can be too low, so the errors are also measured while they are built.
        let limit = work.has(feature::SCHEMA_DIALECT).then(|| ErrorMemory {
            available: MAX_ERROR_BYTES,
            per_error: ERROR_BYTES + self.error_bytes + memory::longest_pointer(document),
        });
        let wrong = match metered::collect_errors(limit, || validator.validate(Metered(document))) {
            Some(Ok(())) => return Ok(()),
            Some(Err(wrong)) => wrong,
            None => return without_details(),
        };
        let place = work.truncate_for_error(&wrong.instance_path().to_string()).to_owned();
        let at = if place.is_empty() { "the document".to_owned() } else { place.clone() };
        let what =
            if work.has(feature::LIBRARY_UPDATES) { wrong.to_string() } else { changes::earlier_message(&wrong) };
        let mut what: String = what.chars().take(500).collect();
        if what.is_empty() {
            what = "it does not fit the schema".to_owned();
        }
        Err(Error::new(ErrorCode::ValidationFailed, format!("Validation Error: {at}: {what}")).with("pointer", place))
    }
}

/// The part of a schema for which the last release can have another verdict, if there is one.
pub fn library_change(json: &[u8]) -> Option<&'static str> {
    let (_, uses) = libraries::observe(|| Schema::parse(json, &ParseContext::of_rules(), false, |_| Ok(()))?.compile());
    uses.change()
}

/// Parses a document. A stored one may have serde_json's private keys, which takes a pass for each level of nesting.
fn tree(document: &[u8], shape: Shape, work: &RuleBudget) -> Result<Value> {
    let parsed = if work.has(feature::PRIVATE_KEYS) && private_keys(document).next().is_some() {
        work.steps.charge(EXACT_PARSE_BYTE_STEPS * shape.depth * document.len() as u64)?;
        to_value(&String::from_utf8_lossy(document))
    } else {
        serde_json::from_slice(document)
    };
    parsed.map_err(|e| Error::internal(e.to_string()))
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
