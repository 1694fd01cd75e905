//! Rules that a database keeps of its documents, as a document of `_rules` has them:
//! `{"person":[{"name":{"type":"validation","value":"notnull"}},{"age":{"type":"min_value","value":18}}]}`.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use jettra_client::wire::ErrorCode;

use super::IndexDefinition;
use super::filter::{Pattern, Place, quoted, regex};
use super::json::push_string;
use super::names::shown;
use super::number::Number;
use super::order_key;
use super::path::Path;
use super::regex_cost::RegexCost;
use super::schema::{Schema, check_keywords};
use super::steps::{Shape, StepBudget, VALUE_STEPS, charge_path};
use super::value::{self, Kind};
pub use super::work::Work;
use crate::error::{Error, Result};
use crate::feature;

/// Rules of one document, at most.
const MOST: usize = 1_000;
/// The cost of a byte for a simple rule. That of a regular expression is its own length once it is compiled, up to a bound: most
/// take far less than they could.
pub const SIMPLE: u64 = 64;
const EXPRESSION: u64 = 128 << 10;
/// The same for one test of a schema.
const TEST: u64 = 256;
/// Steps to parse one byte of a rule, to compile one byte of a schema, and to produce one byte of a compiled expression.
const RULE_BYTE_STEPS: u64 = 64;
const SCHEMA_BYTE_STEPS: u64 = 1_024;
const COMPILED_BYTE_STEPS: u64 = 32;
/// What `type` may be.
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

/// The rules of one document of `_rules`, by collection.
#[derive(Debug, Clone, Default)]
pub struct Rules(BTreeMap<String, Vec<Rule>>);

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
    Matches(Pattern, RegexCost),
    /// The list as it was written, and what sorts as its values do.
    OneOf(Box<[u8]>, Arc<BTreeSet<Vec<u8>>>),
    Schema(Schema),
    /// A document of this collection has the value there.
    Exists(String, Path),
    /// Its index sees to that.
    Unique,
}

/// An index that a rule needs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Needed {
    /// The collection's name.
    pub collection: String,
    field: String,
    is_unique: bool,
}

impl Rules {
    /// Refuses what was taken before, and no document is to say any more: `validation` with the value of another type, and a
    /// bound with blanks around it, which counts as another number.
    ///
    /// # Errors
    /// `bad_request`.
    pub fn check_new(document: &[u8]) -> Result<()> {
        Rules::check_schemas(document)?;
        for (field, rule) in unparsed(document) {
            let text = |name: &str| value::member(rule, name).map(|value| value::text(value).into_owned());
            let is_bound = matches!(text("type").as_deref(), Some("min_value" | "max_value"));
            if let Some(bound) = text("value").filter(|bound| is_bound && bound.trim() != bound) {
                let message = format!("{}: {} is no number: leave the blanks out", shown(&field), shown(&bound));
                return Err(Error::bad_request(message));
            }
            let value = text("value").filter(|_| text("type").as_deref() == Some("validation"));
            let known = ["notnull", "not_null", "notempty", "not_empty", "non_negative"];
            if let Some(other) = value.filter(|value| !known.contains(&value.as_str())) {
                let message = format!(
                    "{}: validation is notnull, notempty or non_negative, and not {}",
                    shown(&field),
                    shown(&other)
                );
                return Err(Error::bad_request(message));
            }
        }
        Ok(())
    }

    /// Rejects a schema in MongoDB's dialect or with a misspelled keyword, which would check nothing.
    ///
    /// # Errors
    /// `bad_request`.
    pub fn check_schemas(document: &[u8]) -> Result<()> {
        unparsed(document).filter(|(field, _)| field == ".").try_for_each(|(_, rule)| {
            ["schema", "value"].into_iter().filter_map(|name| value::member(rule, name)).try_for_each(check_keywords)
        })
    }

    /// Reads a checked document of `_rules`.
    ///
    /// # Errors
    /// `bad_request` with what is wrong and where: a rule that is not understood is none that is kept.
    pub fn parse(document: &[u8]) -> Result<Rules> {
        Rules::parse_within(document, &StepBudget::new(u64::MAX))
    }

    /// [`Rules::parse`], charging the compilation to `budget`.
    ///
    /// # Errors
    /// As [`Rules::parse`]; `too_large` if the budget runs out.
    pub fn parse_within(document: &[u8], budget: &StepBudget) -> Result<Rules> {
        let mut rules = BTreeMap::new();
        let (mut count, place) = (0, Place::default());
        for (collection, list) in value::members(document).filter(|(name, _)| name != "_id") {
            let at = |text: &str| Error::bad_request(format!("the rules of {}: {text}", shown(&collection)));
            if value::kind(list) != Kind::Array {
                return Err(at("they are a list such as [{\"name\":{\"type\":\"notnull\"}}]"));
            }
            let mut own = Vec::new();
            for one in value::elements(list) {
                let mut fields = value::members(one);
                let (Some((field, rule)), None) = (fields.next(), fields.next()) else {
                    return Err(at(&format!("{} is no object with one field", quoted(one))));
                };
                budget.charge(rule.len() as u64 * if field == "." { SCHEMA_BYTE_STEPS } else { RULE_BYTE_STEPS })?;
                let rule = Rule::parse(&field, rule, &place);
                let rule = rule.map_err(|e| at(&format!("{}: {}", shown(&field), e.message())))?;
                budget.charge(rule.compiled_bytes() * COMPILED_BYTE_STEPS)?;
                own.push(rule);
                count += 1;
                if count > MOST {
                    return Err(Error::too_large(format!("a document of _rules has {MOST} rules at most")));
                }
            }
            rules.insert(collection.into_owned(), own);
        }
        Ok(Rules(rules))
    }

    /// The rules of a collection.
    pub fn of(&self, collection: &str) -> &[Rule] {
        self.0.get(collection).map_or(&[], |rules| rules)
    }

    /// The number of collections and rules.
    pub fn size(&self) -> u64 {
        self.0.values().map(|rules| 1 + rules.len() as u64).sum()
    }

    /// The collections that have rules, with them.
    pub fn all(&self) -> impl Iterator<Item = (&str, &Rule)> {
        self.0.iter().flat_map(|(collection, rules)| rules.iter().map(|rule| (collection.as_str(), rule)))
    }

    /// The indexes without which they cannot be kept.
    pub fn needed(&self) -> Vec<Needed> {
        let mut needed = Vec::new();
        for (collection, rule) in self.all() {
            let index = |collection: &str, field: String, is_unique| Needed {
                collection: collection.to_owned(),
                field,
                is_unique,
            };
            match &rule.test {
                Test::Exists(target, path) => {
                    needed.push(index(collection, rule.field.clone(), false));
                    needed.push(index(collection, format!("{}.{}", rule.field, path.text()), false));
                    needed.push(index(target, path.text().to_owned(), false));
                }
                Test::Unique => needed.push(index(collection, rule.field.clone(), true)),
                _ => {}
            }
        }
        needed.retain(|index| index.field != "_id");
        needed
    }
}

impl Rules {
    /// All needed indexes, the unique ones first: those serve for others on their paths, too.
    pub fn needed_in_turn(&self) -> Vec<Needed> {
        let mut needed = self.needed();
        needed.sort_by_key(|index| !index.is_unique);
        needed
    }

    /// The fewest indexes that a collection needs: a unique one serves for all on its path.
    pub fn needed_by(&self, collection: &str) -> Vec<Needed> {
        let mut needed = self.needed();
        needed.retain(|index| index.collection == collection);
        needed.sort_by(|a, b| a.field.cmp(&b.field).then(b.is_unique.cmp(&a.is_unique)));
        needed.dedup_by(|a, b| a.field == b.field);
        needed
    }
}

impl Needed {
    /// The same index as [`Needed::definition`], by another name where one of the `others` has that and is another index.
    ///
    /// # Errors
    /// The same.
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

    /// The index as it is made where there is none that serves.
    ///
    /// # Errors
    /// `bad_request` where there can be none on this path.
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

    /// Whether the index has to be unique.
    pub fn is_unique(&self) -> bool {
        self.is_unique
    }

    /// Whether an index can be asked for it: it has every value at the path.
    pub fn is_served_by(&self, index: &IndexDefinition) -> bool {
        let is_on_path = matches!(&index.keys[..], [part] if part.path.text() == self.field);
        is_on_path && index.filter.is_none() && (!self.is_unique || index.unique)
    }
}

impl Rule {
    /// `place` counts what the expressions of all rules take.
    fn parse(field: &str, rule: &[u8], place: &Place) -> Result<Rule> {
        if value::kind(rule) != Kind::Object {
            return Err(Error::bad_request("a rule is an object such as {\"type\":\"notnull\"}"));
        }
        let given = |name: &str| value::member(rule, name).filter(|value| *value != b"null");
        let text = |name: &str| given(name).map(|value| value::text(value).into_owned());
        let known = ["type", "value", "collectionreferenced", "externalfield", "options", "schema"];
        if let Some((unknown, _)) = value::members(rule).find(|(name, _)| !known.contains(&&**name)) {
            return Err(Error::bad_request(format!("a rule has no {}", shown(&unknown))));
        }
        let kind = text("type").ok_or_else(|| Error::bad_request("type is missing"))?;
        let kind = if kind == "validation" {
            text("value").ok_or_else(|| Error::bad_request("value is missing: notnull, notempty or non_negative"))?
        } else {
            kind
        };
        let test = match kind.as_str() {
            "notnull" | "not_null" => Test::NotNull,
            "notempty" | "not_empty" => Test::NotEmpty,
            "non_negative" => Test::NotNegative,
            "min_value" => Test::Within(Some(number(given("value"))?), None),
            "max_value" => Test::Within(None, Some(number(given("value"))?)),
            "range" => {
                let range = text("value").unwrap_or_default();
                let bounds = range.split_once(',').map(|(min, max)| (min.trim().to_owned(), max.trim().to_owned()));
                let (min, max) = bounds.ok_or_else(|| Error::bad_request("value is two numbers such as \"1,10\""))?;
                Test::Within(Some(number(Some(min.as_bytes()))?), Some(number(Some(max.as_bytes()))?))
            }
            "referenced" => {
                let target = text("collectionreferenced");
                let target = target.ok_or_else(|| Error::bad_request("collectionreferenced is missing"))?;
                super::CollectionName::parse(&target)?;
                Test::Exists(target, Path::parse(&text("externalfield").unwrap_or_else(|| "_id".to_owned()))?)
            }
            "regex" => {
                let pattern = text("value").ok_or_else(|| Error::bad_request("value is missing: an expression"))?;
                let options = text("options").unwrap_or_default();
                Test::Matches(regex(&pattern, &options, place)?, RegexCost::of(&pattern, &options))
            }
            "enum" => match given("value").filter(|value| value::kind(value) == Kind::Array) {
                Some(values) => {
                    Test::OneOf(values.into(), Arc::new(value::elements(values).map(order_key::of).collect()))
                }
                None => return Err(Error::bad_request("value is a list of what may stand there")),
            },
            "unique" => Test::Unique,
            "jsonschema" | "schema" if field != "." => {
                return Err(Error::bad_request("a schema is of whole documents: write it under the field \".\""));
            }
            "jsonschema" | "schema" => {
                let json = given("schema").or_else(|| given("value"));
                Test::Schema(Schema::parse(json.ok_or_else(|| Error::bad_request("schema is missing"))?, place)?)
            }
            other => {
                let nearest = jettra_client::nearest(other, TYPES.into_iter());
                let nearest = nearest.map_or_else(String::new, |name| format!("; did you mean {name}?"));
                return Err(Error::bad_request(format!("there is no rule of type {}{nearest}", shown(other))));
            }
        };
        let is_whole = matches!(test, Test::Schema(_));
        let path = Path::parse(if is_whole { "_id" } else { field })?;
        Ok(Rule { field: field.to_owned(), path, test })
    }

    /// The size of its compiled regular expressions, in bytes.
    fn compiled_bytes(&self) -> u64 {
        match &self.test {
            Test::Matches(pattern, _) => pattern.bytes as u64,
            // The validator compiles each a second time.
            Test::Schema(schema) => 2 * schema.compiled_bytes,
            _ => 0,
        }
    }

    /// Charges for reading the values that the rule is about.
    fn charge(&self, document: &[u8], shape: Shape, budget: &StepBudget) -> Result<()> {
        let per_value = match &self.test {
            Test::Schema(_) | Test::Unique => return Ok(()),
            Test::NotNull | Test::NotEmpty => return budget.charge(2 * shape.walk(&self.path)),
            Test::Within(min, max) => VALUE_STEPS + min.iter().chain(max).map(|bound| bound.len() as u64).sum::<u64>(),
            _ => VALUE_STEPS,
        };
        charge_path(budget, &self.path, (document, shape), per_value)
    }

    /// Looks at a document alone (checked, compact JSON).
    ///
    /// # Errors
    /// `validation_failed` with the sentence of the old product; `too_large` where that would take too much `work`.
    pub fn check(&self, document: &[u8], work: &mut Work) -> Result<()> {
        self.check_measured(document, Shape::of(document), work)
    }

    /// [`Rule::check`] for a document whose shape is known.
    ///
    /// # Errors
    /// As [`Rule::check`].
    pub fn check_measured(&self, document: &[u8], shape: Shape, work: &mut Work) -> Result<()> {
        work.take(document.len(), SIMPLE)?;
        self.charge(document, shape, &work.steps)?;
        let wrong = |what: String| {
            let message = format!("Validation Error: Field '{}' {what}", self.field);
            Err(Error::new(ErrorCode::ValidationFailed, message).with("field", self.field.clone()))
        };
        let values = || self.path.values(document).into_iter().filter(|value| *value != b"null");
        let numbers = || values().filter(|value| value::kind(value) == Kind::Number);
        match &self.test {
            Test::NotNull => {
                let found = self.path.values(document);
                // Of several places each counts.
                let lacks_one = work.has(feature::RULES_HOLD) && self.path.is_missing_somewhere(document);
                if lacks_one || found.is_empty() || found.iter().any(|value| *value == b"null") {
                    return wrong("cannot be null".to_owned());
                }
            }
            Test::NotEmpty => {
                for value in values() {
                    match value::kind(value) {
                        Kind::String if value::text(value).is_empty() => return wrong("cannot be empty".to_owned()),
                        Kind::Array if value::elements(value).next().is_none() => {
                            return wrong("cannot be empty list".to_owned());
                        }
                        Kind::Object if value::members(value).next().is_none() => {
                            return wrong("cannot be empty map".to_owned());
                        }
                        _ => {}
                    }
                }
            }
            Test::NotNegative => {
                if numbers().any(|number| Number::of(number).is_negative()) {
                    return wrong("cannot be negative".to_owned());
                }
            }
            Test::Within(min, max) => {
                let digits: usize = min.iter().chain(max).map(|bound| bound.len()).sum();
                work.take_too(document.len(), digits as u64 * SIMPLE)?;
                let is_outside = |number: &[u8]| {
                    min.as_ref().is_some_and(|min| value::compare(number, min.as_bytes()).is_lt())
                        || max.as_ref().is_some_and(|max| value::compare(number, max.as_bytes()).is_gt())
                };
                if numbers().any(is_outside) {
                    return wrong(match (min, max) {
                        (Some(min), Some(max)) => format!("must be between {min} and {max}"),
                        (Some(min), None) => format!("must be >= {min}"),
                        (None, max) => format!("must be <= {}", max.as_deref().unwrap_or_default()),
                    });
                }
            }
            Test::Matches(pattern, cost) => {
                for value in values() {
                    work.steps.charge(cost.steps(value.len()))?;
                    work.take(value.len(), (pattern.bytes as u64).min(EXPRESSION))?;
                    if value::kind(value) != Kind::String || !pattern.finds(&value::text(value))? {
                        return wrong(format!("must be a text that fits {}", shown(&pattern.text)));
                    }
                }
            }
            Test::OneOf(list, sorted) => {
                if let Some(other) = values().find(|value| !sorted.contains(&order_key::of(value))) {
                    return wrong(format!("must be one of {} and is {}", quoted(list), quoted(other)));
                }
            }
            Test::Schema(schema) => {
                work.take(document.len(), schema.tests.saturating_mul(TEST))?;
                // Less than for a rule of its own: few bytes of a document are looked through, and the largest one is to pass.
                work.take_too(document.len(), schema.pattern_bytes.min(EXPRESSION / 4))?;
                return schema.check(document, shape, work);
            }
            Test::Exists(..) | Test::Unique => {}
        }
        Ok(())
    }

    /// The collection and the path where each of these values has to be found: those by which the document refers to others.
    pub fn refers<'a>(&self, document: &'a [u8]) -> Option<(&str, &Path, Vec<&'a [u8]>)> {
        let Test::Exists(target, path) = &self.test else { return None };
        let mut values = Vec::new();
        for value in self.path.values(document) {
            let elements =
                if value::kind(value) == Kind::Array { value::elements(value).collect() } else { vec![value] };
            for one in elements {
                let one = if value::kind(one) == Kind::Object { path.value(one) } else { Some(one) };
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

/// The rules in a document of `_rules`, each with its field, as JSON.
fn unparsed(document: &[u8]) -> impl Iterator<Item = (std::borrow::Cow<'_, str>, &[u8])> {
    value::members(document).flat_map(|(_, list)| value::elements(list)).flat_map(value::members)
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

/// A number; old rules have some as text.
fn number(value: Option<&[u8]>) -> Result<Box<str>> {
    let text = value.map(|value| {
        if value::kind(value) == Kind::String {
            value::text(value).into_owned()
        } else {
            String::from_utf8_lossy(value).into_owned()
        }
    });
    let text = text.unwrap_or_default();
    let is_number = super::json::compact(text.as_bytes()).is_ok() && value::kind(text.as_bytes()) == Kind::Number;
    if is_number { Ok(text.into()) } else { Err(Error::bad_request(format!("value: {} is no number", shown(&text)))) }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn what_a_rule_takes_is_bounded() {
        let many = |count: usize| (0..count).map(|n| n.to_string()).collect::<Vec<_>>().join(",");
        let check = |rule: &str, values: &str| {
            let rules = Rules::parse(format!(r#"{{"c":[{rule}]}}"#).as_bytes()).unwrap();
            rules.of("c")[0].check(format!(r#"{{"a":[{values}]}}"#).as_bytes(), &mut Work::bounded())
        };
        // Each value alone would otherwise go through the whole list.
        let listed = format!(r#"{{"a.x":{{"type":"enum","value":[{}]}}}}"#, many(200_000));
        check(&listed, &many(200_000).split(',').map(|n| format!(r#"{{"x":{n}}}"#)).collect::<Vec<_>>().join(","))
            .unwrap();
        let schema = |values: &str| {
            let schema = format!(
                r##"{{"$defs":{{"v":{{"enum":[{values}]}}}},"properties":{{"a":{{"items":{{"$ref":"#/$defs/v"}}}}}}}}"##
            );
            format!(r#"{{".":{{"type":"schema","schema":{schema}}}}}"#)
        };
        check(&schema("1"), "1,".repeat(100_000).trim_end_matches(',')).unwrap();
        let refused = check(&schema(&many(10_000)), "1,".repeat(400_000).trim_end_matches(',')).unwrap_err();
        assert_eq!(refused.code(), ErrorCode::TooLarge);
    }

    /// Replicas must count alike. If this fails after a dependency update, the new count needs a new feature level.
    #[test]
    fn the_steps_of_a_validation_are_pinned() {
        let rules =
            br##"{"c":[{".":{"type":"schema","schema":{"$defs":{"n":{"anyOf":[{"type":"integer"},{"enum":["a",[1]]},
            {"properties":{"k":{"items":{"$ref":"#/$defs/n"},"uniqueItems":true}},"required":["k"]}]}},
            "properties":{"t":{"$ref":"#/$defs/n"},"s":{"pattern":"^a+$","maxLength":9}},
            "patternProperties":{"^x":{"type":"null"}},"unevaluatedProperties":false}}}]}"##;
        let rules = Rules::parse(&super::super::json::compact(rules).unwrap()).unwrap();
        let steps = |document: &str| {
            let mut work = Work::bounded();
            (rules.of("c")[0].check(document.as_bytes(), &mut work).is_ok(), work.steps.used())
        };
        let valid = steps(r#"{"t":{"k":[1,"a",{"k":[[1]]}]},"s":"aa","x1":null}"#);
        assert_eq!(
            [valid, steps(r#"{"t":{"k":[1,1.0]}}"#), steps(r#"{"other":1}"#)],
            [(true, 4_556), (false, 1_642), (false, 568)]
        );
    }

    #[test]
    fn schemas_of_trees_are_no_great_work() {
        let kinds: Vec<String> = (0..40).map(|n| format!(r##"{{"$ref":"#/$defs/k{n}"}}"##)).collect();
        let any = format!(r#"{{"anyOf":[{}]}}"#, kinds.join(","));
        let kind = |n| format!(r#""k{n}":{{"properties":{{"type":{{"const":"k{n}"}},"content":{{"items":{any}}}}}}}"#);
        let defs = (0..40).map(kind).collect::<Vec<_>>().join(",");
        let schema = format!(r##"{{"$defs":{{{defs}}},"properties":{{"root":{any}}}}}"##);
        let rules = format!(r#"{{"c":[{{".":{{"type":"schema","schema":{schema}}}}}]}}"#);
        let rules = Rules::parse(rules.as_bytes()).unwrap();
        let check = |leaf: &str| {
            let (open, close) = (r#"{"type":"k7","content":["#.repeat(20), "]}".repeat(20));
            let document = format!(r#"{{"root":{open}{{"type":"{leaf}"}}{close}}}"#);
            rules.of("c")[0].check(document.as_bytes(), &mut Work::bounded())
        };
        check("k39").unwrap();
        assert_eq!(check("none").unwrap_err().code(), ErrorCode::ValidationFailed);
        // References of every kind, and data that look like one.
        let bundled = r##"{"c":[{".":{"type":"schema","schema":{"$id":"https://a.example/s/order","$defs":{
            "p":{"$id":"/s/part","$defs":{"n":{"type":"integer"}},"properties":{"n":{"$ref":"#/$defs/n"}}},
            "t":{"$anchor":"tree","properties":{"all":{"items":{"$ref":"#tree"}}}}},
            "examples":[{"$ref":"nowhere"}],"properties":{"a":{"$ref":"part"},"b":{"$ref":"https://a.example/s/part#/$defs/n"},
            "t":{"$ref":"#tree"}}}}}]}"##;
        let rules = Rules::parse(bundled.as_bytes()).unwrap();
        rules.of("c")[0].check(br#"{"a":{"n":1},"b":2,"t":{"all":[{}]}}"#, &mut Work::bounded()).unwrap();
        // Each reference is meant from the part with an `$id` that it stands in, whatever else has such a place.
        let heavy = vec!["{}"; 15_000].join(",");
        let two = format!(
            r##"{{"$ref":"http://x/a","$defs":{{"a":{{"$id":"http://x/a","$ref":"#/$defs/t","$defs":{{"t":{{"type":"object"}}}}}},
            "b":{{"$id":"http://x/b","$defs":{{"t":{{"anyOf":[{heavy}]}}}}}}}}}}"##
        );
        for _ in 0..20 {
            let schema = super::super::schema::Schema::parse(two.as_bytes(), &Place::of("")).unwrap();
            assert!(schema.tests < 10, "{}", schema.tests);
        }
        // Nobody knows how often this one tests a value.
        let endless = r##"{"c":[{".":{"type":"schema","schema":{"allOf":[{"$ref":"#"}]}}}]}"##;
        let refused =
            Rules::parse(endless.as_bytes()).unwrap().of("c")[0].check(b"{}", &mut Work::bounded()).unwrap_err();
        assert_eq!(refused.code(), ErrorCode::TooLarge);
    }

    #[test]
    fn documents_are_held_to_the_rules_in_the_words_of_the_old_product() {
        for (rule, good, bad, message) in [
            (r#"{"type":"validation","value":"notnull"}"#, r#"{"f":0}"#, r#"{"f":null}"#, "cannot be null"),
            (r#"{"type":"not_null"}"#, r#"{"f":""}"#, "{}", "cannot be null"),
            (r#"{"type":"validation","value":"not_empty"}"#, r#"{"f":null}"#, r#"{"f":""}"#, "cannot be empty"),
            (r#"{"type":"not_empty"}"#, r#"{"f":[0]}"#, r#"{"f":[]}"#, "cannot be empty list"),
            (r#"{"type":"not_empty"}"#, "{}", r#"{"f":{}}"#, "cannot be empty map"),
            (r#"{"type":"non_negative"}"#, r#"{"f":-0.0}"#, r#"{"f":-0.1}"#, "cannot be negative"),
            (r#"{"type":"min_value","value":18}"#, r#"{"f":18.0}"#, r#"{"f":17.999}"#, "must be >= 18"),
            (r#"{"type":"max_value","value":"2.50"}"#, r#"{"f":"9"}"#, r#"{"f":2.51}"#, "must be <= 2.50"),
            (r#"{"type":"range","value":"1, 3"}"#, r#"{"f":3}"#, r#"{"f":4}"#, "must be between 1 and 3"),
            (r#"{"type":"regex","value":"^a"}"#, r#"{"f":"ab"}"#, r#"{"f":"b"}"#, "must be a text that fits \"^a\""),
            (r#"{"type":"enum","value":[1,"x"]}"#, r#"{"f":1.0}"#, r#"{"f":2}"#, "must be one of [1,\"x\"] and is 2"),
        ] {
            let rules = Rules::parse(format!(r#"{{"_id":"r","c":[{{"f":{rule}}}]}}"#).as_bytes()).unwrap();
            let check = |document: &str| {
                rules.of("c").iter().try_for_each(|rule| rule.check(document.as_bytes(), &mut Work::bounded()))
            };
            check(good).unwrap();
            let error = check(bad).unwrap_err();
            let wanted = format!("Validation Error: Field 'f' {message}");
            assert_eq!((error.code(), error.message()), (ErrorCode::ValidationFailed, &*wanted), "{rule} {bad}");
        }
    }

    #[test]
    fn a_schema_says_where_a_document_does_not_fit() {
        let schema =
            r#"{"c":[{".":{"type":"jsonschema","schema":{"properties":{"a":{"items":{"type":"integer"}}}}}}]}"#;
        let rules = Rules::parse(schema.as_bytes()).unwrap();
        rules.of("c")[0].check(br#"{"a":[1,2]}"#, &mut Work::bounded()).unwrap();
        let error = rules.of("c")[0].check(br#"{"a":[1,"x"]}"#, &mut Work::bounded()).unwrap_err();
        assert_eq!(error.detail("pointer").unwrap(), "/a/1", "{error}");
        for wrong in [
            r#"{"c":[{".":{"type":"jsonschema","schema":{"$ref":"http://example.org/x"}}}]}"#,
            r#"{"c":[{".":{"type":"jsonschema","schema":{"pattern":"(?=x)"}}}]}"#,
            r#"{"c":[{"f":{"type":"jsonschema","schema":{}}}]}"#,
        ] {
            assert_eq!(Rules::parse(wrong.as_bytes()).unwrap_err().code(), ErrorCode::BadRequest, "{wrong}");
        }
        // Each is taken alone, and all together would take too much.
        let many = |n: usize| {
            let patterns: Vec<String> = (0..n).map(|n| format!(r#"{{"pattern":"\\p{{L}}{{20}}{n}"}}"#)).collect();
            format!(r#"{{"c":[{{".":{{"type":"jsonschema","schema":{{"allOf":[{}]}}}}}}]}}"#, patterns.join(","))
        };
        assert!(Rules::parse(many(1).as_bytes()).is_ok());
        let error = Rules::parse(many(1_000).as_bytes()).unwrap_err();
        assert!(error.message().contains("MiB together"), "{error}");
    }

    #[test]
    fn a_rule_that_is_not_understood_is_refused() {
        for (rules, told) in [
            (r#"{"c":{}}"#, "a list"),
            (r#"{"c":[{"f":{"type":"notnul"}}]}"#, "did you mean notnull?"),
            (r#"{"c":[{"f":{"type":"min_value","value":"x"}}]}"#, "is no number"),
            (r#"{"c":[{"f":{"type":"min_value"}}]}"#, "is no number"),
            (r#"{"c":[{"f":{"type":"referenced"}}]}"#, "collectionreferenced is missing"),
            (r#"{"c":[{"f":{"type":"notnull","valy":1}}]}"#, "no \"valy\""),
            (r#"{"c":[{"f":{},"g":{}}]}"#, "one field"),
        ] {
            let error = Rules::parse(rules.as_bytes()).unwrap_err();
            assert!(error.message().contains(told), "{rules}: {error}");
        }
    }
}
