//! The validator of a collection: a filter that every written document must match.
//!
//! `apply` evaluates it against the same step budget as rules, so everything here is replicated logic.

use std::sync::Arc;

use jettra_client::wire::ErrorCode;

use super::json_schema::JsonSchema;
use super::json_schema::report::Report;
use crate::document::budget::metered_pattern::MeteredPattern;
use crate::document::budget::steps::{Shape, StepBudget};
use crate::document::collation::{Collate, Collation};
use crate::document::date::Moment;
use crate::document::expression::Expression;
use crate::document::filter::{Condition, ElementTest, Filter, Test};
use crate::document::parsing::context::{ParseContext, quoted};
use crate::document::path::Path;
use crate::document::value::{Kind, Value};
use crate::document::{json, libraries};
use crate::error::{Error, Result};
use crate::replay;

/// Operators whose result does not follow from the document alone.
const FORBIDDEN: [&str; 5] = ["$rand", "$sampleRate", "$text", "$near", "$nearSphere"];

/// A parsed validator.
#[derive(Debug)]
pub struct Validator {
    root: Clause,
    /// The feature level at which it was set, and whose semantics it keeps.
    pub(in crate::document) level: u64,
    /// The estimated memory of the compiled patterns.
    pub(in crate::document) pattern_bytes: u64,
    reads_time: bool,
}

/// A document that is being validated.
struct Subject<'a> {
    document: Value<'a>,
    shape: Shape,
    /// The value of `$$NOW`, if the validator uses it.
    now: Option<Vec<u8>>,
}

/// A part of the filter, with the means to charge for it.
#[derive(Debug)]
enum Clause {
    All(Vec<Clause>),
    Any(Vec<Clause>),
    Not(Box<Clause>),
    Field { path: Path, filter: Box<Filter>, patterns: Vec<MeteredPattern> },
    Expression(Box<Expression>),
    Schema(Arc<JsonSchema>),
}

impl Validator {
    pub(in crate::document) fn parse(json: Value<'_>, collation: &Collation, level: u64) -> Result<Validator> {
        let forbidden = |name: &str| Error::bad_request(format!("a validator cannot contain {name}"));
        if let Some(name) = json::names(&json).find(|name| FORBIDDEN.contains(&&**name)) {
            return Err(forbidden(&name));
        }

        let mut at = ParseContext::at_level(json.model(), level);
        at.has_metered_regions = at.semantics.has(replay::STORED_REGIONS);
        let mut filter = Filter::parse_in_context(&json, &at)?;

        // Only a validator that reads the time pays for a variable.
        if at.together.now_ms.get().is_some() && at.semantics.has(replay::VALIDATOR_TIME) {
            at = ParseContext { defers_now: true, together: Arc::default(), ..at };
            filter = Filter::parse_in_context(&json, &at)?;
        }
        if at.together.now_ms.get().is_some() {
            return Err(forbidden(if at.defers_now { "$$CLUSTER_TIME" } else { "$$NOW" }));
        }

        filter.collate(collation);
        let pattern_bytes = at.together.regexes.load(std::sync::atomic::Ordering::Relaxed) as u64;
        Ok(Validator { root: Clause::of(&filter.test, &at)?, level, pattern_bytes, reads_time: at.defers_now })
    }

    /// The construct in the validator among `options` for which the last release can have another verdict.
    pub(crate) fn library_change(options: Value<'_>) -> Option<&'static str> {
        let json = options.member("validator")?;
        let (_, uses) = libraries::observe(|| Validator::parse(json, Collation::SIMPLE, crate::feature::OLDEST_SERVED));
        uses.change()
    }

    fn subject<'a>(&self, document: Value<'a>, now_ms: u64) -> Subject<'a> {
        let now = if self.reads_time { Moment::of_ms(now_ms as i64) } else { None };
        Subject { document, shape: Shape::of(&document), now: now.map(|now| now.to_json(document.model())) }
    }

    pub(in crate::document) fn accepts(&self, document: Value<'_>, now_ms: u64, budget: &StepBudget) -> Result<bool> {
        match self.root.holds(&self.subject(document, now_ms), budget) {
            // An expression that cannot be evaluated does not accept the document.
            Err(error) if error.code() == ErrorCode::BadRequest => Ok(false),
            result => result,
        }
    }

    /// The error for a document that is not accepted. Its detail `errInfo` is a report as JSON text.
    pub(in crate::document) fn rejection(&self, document: Value<'_>, now_ms: u64, budget: &StepBudget) -> Error {
        let details = self.root.describe(&self.subject(document, now_ms), budget).unwrap_or_else(|error| {
            Report::default().text("reason", error.message()).summarized(error.message().to_owned())
        });
        let id = document.member("_id").map_or(&b"null"[..], Value::bytes);
        let report = Report::default().value("failingDocumentId", id).nested("details", details);
        Error::new(ErrorCode::ValidationFailed, format!("Document failed validation: {}", report.summary))
            .with("errInfo", String::from_utf8_lossy(&report.to_json()))
    }
}

impl Clause {
    fn of(test: &Test, at: &ParseContext) -> Result<Clause> {
        let each = |tests: &[Test]| tests.iter().map(|test| Clause::of(test, at)).collect::<Result<_>>();
        Ok(match test {
            Test::All(tests) => Clause::All(each(tests)?),
            Test::Any(tests) => Clause::Any(each(tests)?),
            Test::Not(test) => Clause::Not(Box::new(Clause::of(test, at)?)),
            Test::Expression(expression) => Clause::Expression(Expression::clone(expression).into()),
            Test::Schema(schema) => Clause::Schema(schema.clone()),
            Test::At(path, _) if !test.has_expression() => {
                let filter = Box::new(Filter::new(test.clone(), at.model));
                Clause::Field { path: path.clone(), filter, patterns: test_patterns(test) }
            }
            _ => return Err(at.error(format!("a validator cannot contain {}", quoted(test.to_json())))),
        })
    }

    fn holds(&self, subject: &Subject<'_>, budget: &StepBudget) -> Result<bool> {
        let document = subject.document;
        let holds = |clause: &Clause| clause.holds(subject, budget);
        match self {
            Clause::All(clauses) => clauses.iter().try_fold(true, |all, clause| Ok(all && holds(clause)?)),
            Clause::Any(clauses) => clauses.iter().try_fold(false, |any, clause| Ok(any || holds(clause)?)),
            Clause::Not(clause) => Ok(!holds(clause)?),
            Clause::Field { path, filter, patterns } => {
                filter.charge(budget, &document, subject.shape)?;
                for pattern in patterns {
                    path.values(document).into_iter().try_for_each(|value| charge_strings(pattern, value, budget))?;
                }
                filter.matches(&document)
            }
            Clause::Expression(expression) => expression.is_true_at(&document, subject.now.as_deref(), budget),
            Clause::Schema(schema) => schema.matches_within(document, budget),
        }
    }

    /// The report for a clause that does not hold.
    fn describe(&self, subject: &Subject<'_>, budget: &StepBudget) -> Result<Report> {
        let document = subject.document;
        let failed = |name, clauses: &[Clause]| {
            let mut reports = Vec::new();
            for (n, clause) in clauses.iter().enumerate() {
                if !clause.holds(subject, budget)? {
                    let details = clause.describe(subject, budget)?;
                    reports.push(Report::default().number("index", n).nested("details", details));
                }
            }
            Ok(Report::of_operator(name).list("clausesNotSatisfied", &reports))
        };
        match self {
            Clause::All(clauses) => failed("$and", clauses),
            Clause::Any(clauses) => failed("$or", clauses),
            Clause::Not(_) => Ok(Report::of_operator("$nor").summarized("it matches a clause of $nor".to_owned())),
            Clause::Field { path, filter, .. } => Ok(describe_field(path, filter, document)),
            Clause::Expression(expression) => Ok(Report::of_operator("$expr")
                .nested("specifiedAs", Report::default().value("$expr", expression.json()))
                .text("reason", "expression did not match")
                .summarized(format!("{} is not true", quoted(expression.json())))),
            Clause::Schema(schema) => {
                Ok(Report::of_operator("$jsonSchema")
                    .list("schemaRulesNotSatisfied", &schema.failures(document, budget)?))
            }
        }
    }
}

fn describe_field(path: &Path, filter: &Filter, document: Value<'_>) -> Report {
    let json = filter.to_json();
    let operator = filter.model().value(&json).members().find_map(|(_, condition)| condition.members().next());
    let report = Report::of_operator(operator.as_ref().map_or("$eq", |(name, _)| name)).value("specifiedAs", &json);
    let report = match path.values(document).first() {
        Some(value) => report.text("reason", "comparison failed").value("consideredValue", value),
        None => report.text("reason", "field was missing"),
    };
    report.summarized(format!("it does not match {}", quoted(&json)))
}

/// Charges for matching a pattern against every string in a value.
fn charge_strings(pattern: &MeteredPattern, value: Value<'_>, budget: &StepBudget) -> Result<()> {
    budget.charge(value.len() as u64)?;
    if value.kind() == Kind::String {
        return pattern.charge(&value.text(), budget);
    }
    let mut parts = value.elements().chain(value.members().map(|(_, member)| member));
    parts.try_for_each(|part| charge_strings(pattern, part, budget))
}

fn test_patterns(test: &Test) -> Vec<MeteredPattern> {
    match test {
        Test::All(tests) | Test::Any(tests) => tests.iter().flat_map(test_patterns).collect(),
        Test::Not(test) => test_patterns(test),
        Test::At(_, condition) => condition_patterns(condition),
        _ => Vec::new(),
    }
}

fn condition_patterns(condition: &Condition) -> Vec<MeteredPattern> {
    match condition {
        Condition::Regex(pattern) => vec![MeteredPattern::new(pattern.clone())],
        Condition::All(parts) | Condition::Any(parts) => parts.iter().flat_map(condition_patterns).collect(),
        Condition::Not(negated) => condition_patterns(negated),
        Condition::Element(element) => match &**element {
            ElementTest::Value(condition) => condition_patterns(condition),
            ElementTest::Object(test) => test_patterns(test),
        },
        _ => Vec::new(),
    }
}
