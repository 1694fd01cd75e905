//! Evaluates a schema within a step budget.

use std::borrow::Cow;
use std::collections::BTreeSet;

use super::node::{Check, Keyword, Node, value_key};
use super::report::Report;
use crate::document::budget::metered_pattern::MeteredPattern;
use crate::document::budget::steps::{Shape, StepBudget, VALUE_STEPS};
use crate::document::date::Moment;
use crate::document::extended::BsonType;
use crate::document::number::Number;
use crate::document::number::numeric::Numeric;
use crate::document::parsing::context::{cut, quoted};
use crate::document::value::compose::check_count;
use crate::document::value::{Kind, Value};
use crate::error::Result;

/// The members, elements or subschemas that a report lists for one keyword.
const MAX_REPORTED: usize = 32;
/// Steps for one byte of a value whose order key is computed.
const KEY_BYTE_STEPS: u64 = 32;

/// A member, an element or the value itself, which a subschema does not accept. Without a schema, it must not exist.
struct Offender<'a> {
    name: Cow<'a, str>,
    /// The position of the element, of the subschema, or of the pattern that matches the name.
    position: usize,
    value: Value<'a>,
    schema: Option<&'a Node>,
}

type Offenders<'a> = Box<dyn Iterator<Item = Result<Offender<'a>>> + 'a>;

#[derive(Clone, Copy)]
pub(super) struct Checker<'a> {
    pub budget: &'a StepBudget,
}

impl<'a> Checker<'a> {
    pub fn accepts(self, node: &'a Node, value: Value<'a>) -> Result<bool> {
        self.budget.charge(VALUE_STEPS)?;
        for keyword in &node.keywords {
            if !self.holds(keyword, value)? {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn holds(self, keyword: &'a Keyword, value: Value<'a>) -> Result<bool> {
        if keyword.applies_to.is_some_and(|kind| kind != value.kind()) {
            return Ok(true);
        }
        let scans = match &keyword.check {
            Check::Required(names) => names.len() as u64,
            Check::Properties(members) | Check::Dependencies(members) => members.len() as u64,
            Check::Enum(_) | Check::UniqueItems => KEY_BYTE_STEPS * (1 + Shape::of(&value).depth),
            _ => 1,
        };
        self.budget.charge(VALUE_STEPS + scans * value.len() as u64)?;
        Ok(match &keyword.check {
            Check::Type(names) => names.iter().any(|name| has_type(value, name)),
            Check::Enum(keys) => keys.contains(&value_key(value)),
            Check::Bound { limit, side, is_exclusive } => {
                let order = value.compare(value.model().value(limit));
                Number::of(&value).is_nan() == Number::of(limit).is_nan()
                    && (order == *side || (order.is_eq() && !is_exclusive))
            }
            Check::MultipleOf(divisor) => is_multiple(value, value.model().value(divisor)).unwrap_or(false),
            Check::Length { limit, side } => length(value).cmp(limit) != side.reverse(),
            Check::Pattern(pattern) => pattern.finds(&value.text(), self.budget)?,
            Check::UniqueItems => {
                check_count(length(value))?;
                first_duplicate(value).is_none()
            }
            Check::Required(names) => names.iter().all(|name| property(value, name).is_some()),
            Check::AnyOf(schemas) => self.count_accepting(schemas, value)? > 0,
            Check::OneOf(schemas) => self.count_accepting(schemas, value)? == 1,
            Check::Not(schema) => !self.accepts(schema, value)?,
            check => self.offenders(check, value).next().transpose()?.is_none(),
        })
    }

    fn count_accepting(self, schemas: &'a [Node], value: Value<'a>) -> Result<usize> {
        schemas.iter().map(|schema| self.accepts(schema, value).map(usize::from)).sum()
    }

    fn finds_any(self, patterns: &[MeteredPattern], name: &str) -> Result<bool> {
        patterns.iter().try_fold(false, |found, pattern| Ok(found || pattern.finds(name, self.budget)?))
    }

    /// The parts of a value that fail the subschemas of a keyword.
    fn offenders(self, check: &'a Check, value: Value<'a>) -> Offenders<'a> {
        let named = |name, value, schema| Ok(Offender { name, position: 0, value, schema });
        let numbered = |position, value, schema| Ok(Offender { name: Cow::default(), position, value, schema });
        let candidates: Offenders<'a> = match check {
            Check::Items { from, schema } => Box::new(
                value.elements().enumerate().skip(*from).map(move |(n, item)| numbered(n, item, schema.as_ref())),
            ),
            Check::Tuple(schemas) => Box::new(
                value
                    .elements()
                    .zip(schemas)
                    .enumerate()
                    .map(move |(n, (item, schema))| numbered(n, item, Some(schema))),
            ),
            Check::AllOf(schemas) | Check::AnyOf(schemas) | Check::OneOf(schemas) => {
                Box::new(schemas.iter().enumerate().map(move |(n, schema)| numbered(n, value, Some(schema))))
            }
            Check::Properties(members) => Box::new(members.iter().filter_map(move |(name, schema)| {
                property(value, name).map(|member| named(name.into(), member, Some(schema)))
            })),
            Check::Dependencies(members) => Box::new(members.iter().filter_map(move |(name, schema)| {
                property(value, name).map(|_| named(name.into(), value, Some(schema)))
            })),
            Check::PatternProperties(patterns) => Box::new(value.members().flat_map(move |(name, member)| {
                patterns.iter().enumerate().filter_map(move |(position, (pattern, schema))| {
                    match pattern.finds(&name, self.budget) {
                        Ok(applies) => applies.then(|| {
                            Ok(Offender { name: name.clone(), position, value: member, schema: Some(schema) })
                        }),
                        Err(error) => Some(Err(error)),
                    }
                })
            })),
            Check::AdditionalProperties { names, patterns, schema } => {
                let unlisted = value.members().filter(move |(name, _)| !names.contains(&**name));
                Box::new(unlisted.filter_map(move |(name, member)| match self.finds_any(patterns, &name) {
                    Ok(is_listed) => (!is_listed).then(|| named(name, member, schema.as_ref())),
                    Err(error) => Some(Err(error)),
                }))
            }
            _ => Box::new(std::iter::empty()),
        };
        let unless_accepted = move |part: Offender<'a>| {
            let is_accepted = part.schema.map_or(Ok(false), |schema| self.accepts(schema, part.value))?;
            Ok((!is_accepted).then_some(part))
        };
        Box::new(candidates.filter_map(move |part| part.and_then(unless_accepted).transpose()))
    }

    pub fn failures(self, node: &'a Node, value: Value<'a>) -> Result<Vec<Report>> {
        let mut reports = Vec::new();
        for keyword in &node.keywords {
            if !self.holds(keyword, value)? {
                reports.push(self.describe(keyword, value)?);
            }
        }
        Ok(reports)
    }

    fn describe(self, keyword: &'a Keyword, value: Value<'a>) -> Result<Report> {
        let offenders = self.offenders(&keyword.check, value).take(MAX_REPORTED).collect::<Result<Vec<_>>>()?;
        let Some(first) = offenders.first() else { return Ok(describe_value(keyword, value)) };
        let details = |report: Report, part: &Offender<'a>| -> Result<Report> {
            let Some(schema) = part.schema else { return Ok(report) };
            let report = schema.annotations.iter().fold(report, |report, (name, text)| report.text(name, text));
            Ok(report.list("details", &self.failures(schema, part.value)?))
        };
        let item = |report: Report, part: &Offender<'a>| -> Result<Report> {
            Ok(details(report.number("itemIndex", part.position), part)?.below(&part.position.to_string()))
        };
        let by_name = |label| {
            let one = |part: &Offender<'a>| {
                Ok(details(Report::default().text(label, &part.name), part)?.below(&cut(&part.name)))
            };
            offenders.iter().map(one).collect::<Result<Vec<_>>>()
        };
        let report = Report::of_operator(keyword.name);
        Ok(match &keyword.check {
            Check::AdditionalProperties { schema: None, .. } => specified(keyword)
                .names(keyword.name, &Vec::from_iter(offenders.iter().map(|part| &part.name)))
                .summarized(format!("the field {} is not allowed", cut(&first.name))),
            Check::Items { schema: None, .. } => describe_value(keyword, value),
            Check::Items { .. } => {
                let noun = if keyword.name == "items" { "item" } else { "additional item" };
                item(report.text("reason", &format!("At least one {noun} did not match the sub-schema")), first)?
            }
            Check::Tuple(_) => {
                let each = offenders.iter().map(|part| item(Report::default(), part));
                report.list("details", &each.collect::<Result<Vec<_>>>()?)
            }
            Check::PatternProperties(patterns) => {
                let each = patterns.iter().enumerate().filter_map(|(position, (pattern, _))| {
                    let part = offenders.iter().find(|part| part.position == position)?;
                    let report =
                        Report::default().text("propertyName", &part.name).text("regexMatched", pattern.source());
                    Some(details(report, part).map(|report| report.below(&cut(&part.name))))
                });
                report.list("details", &each.collect::<Result<Vec<_>>>()?)
            }
            Check::OneOf(schemas) if self.count_accepting(schemas, value)? > 1 => describe_value(keyword, value),
            Check::AllOf(_) | Check::AnyOf(_) | Check::OneOf(_) => {
                let each = offenders.iter().map(|part| details(Report::default().number("index", part.position), part));
                report.list("schemasNotSatisfied", &each.collect::<Result<Vec<_>>>()?)
            }
            Check::Properties(_) => report.list("propertiesNotSatisfied", &by_name("propertyName")?),
            Check::Dependencies(_) => report.list("failingDependencies", &by_name("conditionalProperty")?),
            _ => report.list("details", &by_name("propertyName")?),
        })
    }
}

fn specified(keyword: &Keyword) -> Report {
    let operand = keyword.operand.iter().fold(Report::default(), |report, json| report.value(keyword.name, json));
    Report::of_operator(keyword.name).nested("specifiedAs", operand)
}

/// The report for a keyword that the value fails as a whole.
fn describe_value(keyword: &Keyword, value: Value<'_>) -> Report {
    let reason = match (&keyword.check, value.kind()) {
        (Check::Required(names), _) => {
            let missing: Vec<_> = names.iter().filter(|name| property(value, name).is_none()).collect();
            let summary =
                format!("the field {} is required", missing.first().map(|name| cut(name)).unwrap_or_default());
            return specified(keyword).names("missingProperties", &missing).summarized(summary);
        }
        (Check::Type(_), _) => "type did not match",
        (Check::Enum(_), _) => "value was not found in enum",
        (Check::MultipleOf(_), _) => "considered value is not a multiple of the specified value",
        (Check::Length { .. }, Kind::String) => "specified string length was not satisfied",
        (Check::Length { .. }, Kind::Array) => "array did not match specified length",
        (Check::Length { .. }, _) => "specified number of properties was not satisfied",
        (Check::Pattern(_), _) => "regular expression did not match",
        (Check::UniqueItems, _) => "found a duplicate item",
        (Check::Items { .. }, _) => "found additional items",
        (Check::OneOf(_), _) => "more than one subschema matched",
        (Check::Not(_), _) => "child expression matched",
        _ => "comparison failed",
    };
    let mut report = specified(keyword).text("reason", reason);
    report = match &keyword.check {
        Check::Items { from, .. } => report.values("additionalItems", value.elements().skip(*from)),
        _ => report.value("consideredValue", &value),
    };
    if matches!(keyword.check, Check::UniqueItems)
        && let Some(duplicate) = first_duplicate(value)
    {
        report = report.value("duplicatedValue", &duplicate);
    }
    if matches!(keyword.check, Check::Type(_)) {
        report = report.text("consideredType", BsonType::name_of(value));
    }
    let operand = keyword.operand.as_ref().map(|json| format!(" {}", quoted(json))).unwrap_or_default();
    report.summarized(format!("{} does not satisfy {}{operand}", quoted(value), keyword.name))
}

fn first_duplicate(array: Value<'_>) -> Option<Value<'_>> {
    let mut seen = BTreeSet::new();
    array.elements().find(|element| !seen.insert(value_key(*element)))
}

/// As in MongoDB, a dot in the name of a property leads into an embedded document.
fn property<'a>(object: Value<'a>, name: &str) -> Option<Value<'a>> {
    name.split('.').try_fold(object, |value, name| value.member(name))
}

/// JSON has one type of number and stores dates as text, so there the value decides.
fn has_type(value: Value<'_>, name: &str) -> bool {
    match (value.kind(), name) {
        (kind, "number") => kind == Kind::Number,
        _ if value.model().is_bson() => BsonType::name_of(value) == name,
        (Kind::Number, "int" | "long") => Number::of(&value).is_whole(),
        (Kind::Number, name) => matches!(name, "double" | "decimal"),
        (Kind::String, "date") => Moment::parse(&value.text()).is_some(),
        (Kind::Object, name) => name == "object",
        _ => BsonType::name_of(value) == name,
    }
}

fn length(value: Value<'_>) -> usize {
    match value.kind() {
        Kind::String => value.text().chars().count(),
        Kind::Array => value.elements().count(),
        _ => value.members().count(),
    }
}

/// The division is decimal, so that 0.3 is a multiple of 0.1.
fn is_multiple(value: Value<'_>, divisor: Value<'_>) -> Option<bool> {
    let decimal = |number: Value<'_>| match number.model().is_bson() {
        true => Numeric::of(number).ok().map(|number| Numeric::Decimal(number.to_decimal())),
        false => Numeric::of(number).ok(),
    };
    Some(Number::of(&decimal(value)?.remainder(decimal(divisor)?).ok()??.to_json()).is_zero())
}
