//! Parses and compiles a document of `_rules`.

use std::collections::{BTreeMap, BTreeSet};

use super::{Rule, RuleCache, Rules, Test, key_set};
use crate::document::budget::steps::{MAX_STEPS, StepBudget};
use crate::document::filter::{ParseContext, quoted, regex};
use crate::document::names::quote_truncated;
use crate::document::path::Path;
use crate::document::unicode;
use crate::document::validation::schema::{Schema, check_keywords, library_change};
use crate::document::value::{Kind, Value};
use crate::document::{CollectionName, ValueModel, json};
use crate::error::{Error, Result};
use crate::feature;
use crate::replay;

/// The maximum number of rules in one document of `_rules`.
const MAX_RULES: usize = 1_000;
/// Steps to parse one byte of a rule, to compile one byte of a schema, and to produce one byte of a compiled expression.
const RULE_BYTE_STEPS: u64 = 64;
const SCHEMA_BYTE_STEPS: u64 = 1_024;
const COMPILED_BYTE_STEPS: u64 = 32;
/// Steps to produce one byte of a compiled schema.
const EXPANDED_BYTE_STEPS: u64 = 4;
/// The estimated memory of a rule or a list of rules, and of a value or name in a rule.
const PART_BYTES: u64 = 512;
const VALUE_BYTES: u64 = 64;
/// The least memory that is assumed for a compiled list or schema.
const COMPILED_BYTES: u64 = 4 << 10;
/// The valid values of `type`.
const TYPES: [&str; 15] = [
    "validation",
    "notnull",
    "not_null",
    "notempty",
    "not_empty",
    "non_negative",
    "min_value",
    "max_value",
    "range",
    "referenced",
    "regex",
    "enum",
    "unique",
    "jsonschema",
    "schema",
];

/// The source of a document of `_rules`, which determines the checks of its schemas.
#[derive(Debug, Clone, Copy)]
pub enum Origin<'a> {
    /// It has been stored before, here or in a backup.
    Stored,
    /// It is in force here. A schema that only an earlier release could compile stays, and rejects every write.
    Loaded,
    /// It is part of a database that is being restored. It costs no more than in the release that accepted it.
    Restored,
    /// A client writes it. The schemas that it keeps from the `previous` version count as stored.
    Written { previous: Option<&'a [u8]> },
}

/// The state of compiling one document of `_rules`.
struct Compiler<'a> {
    /// Counts what the expressions of all rules take.
    place: ParseContext,
    /// Whether the prices of [`feature::SCHEMA_DIALECT`] apply.
    is_strict: bool,
    /// See [`Origin::Loaded`].
    is_loaded: bool,
    budget: &'a StepBudget,
    cache: &'a RuleCache,
    /// The schemas that are exempt from the checks of a new one. `None` if all are.
    stored_schemas: Option<BTreeSet<&'a [u8]>>,
    /// See [`Rules::repeated_bytes`].
    repeated_bytes: u64,
}

impl Compiler<'_> {
    /// Compiles a schema, whose length has been charged.
    fn schema(&mut self, json: &[u8]) -> Result<Schema> {
        // The cost is known only after the references have been followed.
        self.budget.require_blocking_thread()?;
        let is_new = self.stored_schemas.as_ref().is_some_and(|stored| !stored.contains(json));
        let schema = Schema::parse(json, &self.place, is_new, |expanded_bytes| {
            if !self.is_strict {
                return Ok(());
            }
            let charged = SCHEMA_BYTE_STEPS * json.len() as u64;
            self.budget.charge((EXPANDED_BYTE_STEPS * expanded_bytes).saturating_sub(charged))
        })?;

        // The two estimates differ by less than this factor if nothing is repeated.
        self.repeated_bytes += schema.expanded_bytes().saturating_sub(4 * schema.memory_bytes);
        match schema.compile() {
            Err(error) if !self.is_loaded => Err(error),
            _ => Ok(schema),
        }
    }
}

impl Rules {
    /// Applies stricter checks to a new rule document than [`Rules::parse`], which must still accept the stored ones. It
    /// rejects unknown values of `validation`, and bounds with surrounding whitespace, which would be misread.
    pub fn check_new(document: &[u8]) -> Result<()> {
        Rules::check_schemas(document)?;
        for (field, rule) in unparsed(ValueModel::Json.value(document)) {
            let text = |name: &str| rule.member(name).map(|value| value.text().into_owned());
            let is_bound = matches!(text("type").as_deref(), Some("min_value" | "max_value"));
            if let Some(bound) = text("value").filter(|bound| is_bound && unicode::trim(bound) != bound) {
                let message = format!(
                    "{}: {} is not a number: remove the surrounding whitespace",
                    quote_truncated(&field),
                    quote_truncated(&bound)
                );
                return Err(Error::bad_request(message));
            }
            let value = text("value").filter(|_| text("type").as_deref() == Some("validation"));
            let known = ["notnull", "not_null", "notempty", "not_empty", "non_negative"];
            if let Some(other) = value.filter(|value| !known.contains(&value.as_str())) {
                let message = format!(
                    "{}: the value of validation must be notnull, notempty or non_negative, not {}",
                    quote_truncated(&field),
                    quote_truncated(&other)
                );
                return Err(Error::bad_request(message));
            }
        }
        Ok(())
    }

    /// Rejects a schema in MongoDB's dialect or with a misspelled keyword, which would check nothing.
    pub fn check_schemas(document: &[u8]) -> Result<()> {
        schemas(document).try_for_each(check_keywords)
    }

    /// The construct in a schema of this document for which the last release can have another verdict.
    pub(crate) fn library_change(document: &[u8]) -> Option<&'static str> {
        schemas(document).find_map(|schema| library_change(schema.bytes()))
    }

    /// Parses a checked document of `_rules` that is to be restored, within the budget of one command.
    ///
    /// # Errors
    /// `bad_request` with the fault and its position. An unknown rule is an error, because it could not be enforced.
    /// `too_large` if the budget runs out.
    pub fn parse(document: &[u8]) -> Result<Rules> {
        Rules::parse_within(
            document,
            Origin::Restored,
            feature::LEVEL,
            &StepBudget::new(MAX_STEPS),
            &RuleCache::default(),
        )
    }

    /// Parses one of the documents in the store, which share `cache`. No limit on the work applies.
    pub fn load(document: &[u8], cache: &RuleCache) -> Result<Rules> {
        Rules::parse_within(document, Origin::Loaded, replay::RULES.level, &StepBudget::new(u64::MAX), cache)
    }

    /// Parses a checked document as `apply` does at a feature level, charging the compilation to `budget` and the compiled
    /// forms to `cache`.
    ///
    /// # Errors
    /// As [`Rules::parse`].
    pub fn parse_within(
        document: &[u8],
        origin: Origin<'_>,
        level: u64,
        budget: &StepBudget,
        cache: &RuleCache,
    ) -> Result<Rules> {
        let is_strict = level >= feature::SCHEMA_DIALECT && !matches!(origin, Origin::Restored);
        let stored_schemas = match origin {
            Origin::Written { previous } if is_strict => {
                Some(previous.into_iter().flat_map(schemas).map(Value::bytes).collect())
            }
            _ => None,
        };
        let place = ParseContext { has_metered_patterns: is_strict, ..ParseContext::of_rules() };
        let is_loaded = matches!(origin, Origin::Loaded);
        let mut compiler = Compiler { place, is_strict, is_loaded, budget, cache, stored_schemas, repeated_bytes: 0 };

        let mut rules = BTreeMap::new();
        let mut memory_bytes = PART_BYTES + 3 * document.len() as u64;
        let mut count = 0;
        for (collection, list) in ValueModel::Json.value(document).members().filter(|(name, _)| name != "_id") {
            let at = |text: &str| Error::bad_request(format!("the rules of {}: {text}", quote_truncated(&collection)));
            if list.kind() != Kind::Array {
                return Err(at("they are a list such as [{\"name\":{\"type\":\"notnull\"}}]"));
            }
            let mut own = Vec::new();
            for one in list.elements() {
                let mut fields = one.members();
                let (Some((field, rule)), None) = (fields.next(), fields.next()) else {
                    return Err(at(&format!("{} is no object with one field", quoted(one))));
                };
                budget.charge(rule.len() as u64 * if field == "." { SCHEMA_BYTE_STEPS } else { RULE_BYTE_STEPS })?;
                let steps_before = compiler.place.together.pattern_steps();
                let rule = Rule::parse(&field, rule, &mut compiler);
                // A pattern costs the greater of parsing it and building its matcher. Parsing counts even if it fails.
                let pattern_steps = compiler.place.together.pattern_steps() - steps_before;
                budget.charge(pattern_steps)?;
                let (rule, pattern_bytes) =
                    rule.map_err(|e| at(&format!("{}: {}", quote_truncated(&field), e.message())))?;
                budget.charge((pattern_bytes * COMPILED_BYTE_STEPS).saturating_sub(pattern_steps))?;
                memory_bytes += rule.memory_bytes();
                own.push(rule);
                count += 1;
                if count > MAX_RULES {
                    return Err(Error::too_large(format!("a document of _rules has {MAX_RULES} rules at most")));
                }
            }
            memory_bytes += PART_BYTES;
            rules.insert(collection.into(), own);
        }
        Ok(Rules { by_collection: rules, memory_bytes, repeated_bytes: compiler.repeated_bytes })
    }
}

impl Rule {
    /// Also returns the bytes of the patterns that it compiled.
    fn parse(field: &str, rule: Value<'_>, compiler: &mut Compiler<'_>) -> Result<(Rule, u64)> {
        let cache = compiler.cache;
        if rule.kind() != Kind::Object {
            return Err(Error::bad_request("a rule is an object such as {\"type\":\"notnull\"}"));
        }
        let given = |name: &str| rule.member(name).filter(|value| *value != b"null");
        let text = |name: &str| given(name).map(|value| value.text().into_owned());
        let known = ["type", "value", "collectionreferenced", "externalfield", "options", "schema"];
        if let Some((unknown, _)) = rule.members().find(|(name, _)| !known.contains(&&**name)) {
            return Err(Error::bad_request(format!("a rule has no {}", quote_truncated(&unknown))));
        }
        let kind = text("type").ok_or_else(|| Error::bad_request("type is missing"))?;
        let kind = if kind == "validation" {
            text("value").ok_or_else(|| Error::bad_request("value is missing: notnull, notempty or non_negative"))?
        } else {
            kind
        };
        let mut pattern_bytes = 0;
        let test = match kind.as_str() {
            "notnull" | "not_null" => Test::NotNull,
            "notempty" | "not_empty" => Test::NotEmpty,
            "non_negative" => Test::NotNegative,
            "min_value" => Test::Within(Some(number(given("value"))?), None),
            "max_value" => Test::Within(None, Some(number(given("value"))?)),
            "range" => {
                let range = text("value").unwrap_or_default();
                let bounds = range
                    .split_once(',')
                    .map(|(min, max)| (unicode::trim(min).to_owned(), unicode::trim(max).to_owned()));
                let (min, max) = bounds.ok_or_else(|| Error::bad_request("value is two numbers such as \"1,10\""))?;
                Test::Within(
                    Some(number(Some(ValueModel::Json.value(min.as_bytes())))?),
                    Some(number(Some(ValueModel::Json.value(max.as_bytes())))?),
                )
            }
            "referenced" => {
                let target = text("collectionreferenced");
                let target = target.ok_or_else(|| Error::bad_request("collectionreferenced is missing"))?;
                CollectionName::parse_in(&target, ValueModel::Json)?;
                Test::Exists(
                    target,
                    Path::parse(&text("externalfield").unwrap_or_else(|| "_id".to_owned()), ValueModel::Json)?,
                )
            }
            "regex" => {
                let pattern = text("value").ok_or_else(|| Error::bad_request("value is missing: an expression"))?;
                let options = text("options").unwrap_or_default();
                let compiled = regex(&pattern, &options, &compiler.place)?;
                let cost = compiled.cost();
                pattern_bytes = compiled.bytes as u64;
                Test::Matches { text: pattern, options, cost, pattern: cache.insert(compiled.memory_bytes(), compiled) }
            }
            "enum" => match given("value").filter(|value| value.kind() == Kind::Array) {
                Some(values) => {
                    let keys = key_set(&values);
                    let bytes: u64 = keys.iter().map(|key| VALUE_BYTES + key.len() as u64).sum();
                    Test::OneOf(values.into(), cache.insert(COMPILED_BYTES + bytes, keys))
                }
                None => return Err(Error::bad_request("value is a list of what may stand there")),
            },
            "unique" => Test::Unique,
            "jsonschema" | "schema" if field != "." => {
                return Err(Error::bad_request("a schema is of whole documents: write it under the field \".\""));
            }
            "jsonschema" | "schema" => {
                let json = given("schema").or_else(|| given("value"));
                let json = json.ok_or_else(|| Error::bad_request("schema is missing"))?.bytes();
                let schema = compiler.schema(json)?;
                // The validator compiles each pattern a second time.
                pattern_bytes = 2 * schema.compiled_bytes;
                Test::Schema(json.into(), cache.insert(COMPILED_BYTES + schema.memory_bytes, schema))
            }
            other => {
                let nearest = unicode::nearest(other, TYPES.into_iter());
                let nearest = nearest.map_or_else(String::new, |name| format!("; did you mean {name}?"));
                return Err(Error::bad_request(format!(
                    "there is no rule of type {}{nearest}",
                    quote_truncated(other)
                )));
            }
        };
        let is_whole = matches!(test, Test::Schema(..));
        let path = Path::parse(if is_whole { "_id" } else { field }, ValueModel::Json)?;
        Ok((Rule { field: field.to_owned(), path, test }, pattern_bytes))
    }

    /// The estimated memory of the rule, without its text.
    fn memory_bytes(&self) -> u64 {
        let of_path = |path: &Path| VALUE_BYTES * path.names().len() as u64;
        let of_test = match &self.test {
            Test::Matches { pattern, .. } => pattern.bytes,
            Test::OneOf(_, keys) => keys.bytes,
            Test::Schema(_, schema) => schema.bytes,
            Test::Exists(_, path) => of_path(path),
            _ => 0,
        };
        PART_BYTES + of_path(&self.path) + of_test
    }
}

/// The rules in a document of `_rules`, each with its field, as JSON.
fn unparsed(document: Value<'_>) -> impl Iterator<Item = (std::borrow::Cow<'_, str>, Value<'_>)> {
    document.members().flat_map(|(_, list)| list.elements()).flat_map(Value::members)
}

/// The schemas in a document of `_rules`.
fn schemas(document: &[u8]) -> impl Iterator<Item = Value<'_>> {
    let rules = unparsed(ValueModel::Json.value(document)).filter(|(field, _)| field == ".");
    rules.flat_map(|(_, rule)| ["schema", "value"].into_iter().filter_map(move |name| rule.member(name)))
}

/// Parses a numeric bound, which JettraDBVM's rules may give as a string.
fn number(value: Option<Value<'_>>) -> Result<Box<str>> {
    let text = value.map(|value| {
        if value.kind() == Kind::String {
            value.text().into_owned()
        } else {
            String::from_utf8_lossy(value.bytes()).into_owned()
        }
    });
    let text = text.unwrap_or_default();
    let is_number = json::compact(text.as_bytes(), ValueModel::Json).is_ok()
        && ValueModel::Json.value(text.as_bytes()).kind() == Kind::Number;
    if is_number {
        Ok(text.into())
    } else {
        Err(Error::bad_request(format!("value: {} is no number", quote_truncated(&text))))
    }
}
