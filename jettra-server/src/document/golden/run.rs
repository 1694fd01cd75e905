//! Evaluates a case through the functions that `apply` calls.

use super::file::Case;
use crate::document::budget::rule_budget::RuleBudget;
use crate::document::budget::steps::StepBudget;
use crate::document::expression::Expression;
use crate::document::filter::MeteredFilter;
use crate::document::options::CollectionOptions;
use crate::document::parsing::context::ParseContext;
use crate::document::update::{Update, UpdatePipeline, UpdateTime};
use crate::document::validation::rule::Rules;
use crate::document::{Environment, Filter, Value, ValueModel, json};
use crate::error::{Error, Result};
use crate::replay;

const PLACEHOLDER: &str = r#""?""#;

/// A parsed source, as a function of a document.
type Program = Box<dyn Fn(&[u8], &StepBudget) -> Result<String>>;

/// The steps and the result or error for each document.
pub fn outcomes(case: &Case, documents: &[Vec<u8>], model: ValueModel, level: u64) -> Vec<String> {
    if !case.source.contains(PLACEHOLDER) {
        let program = parse(&case.kind, &case.source, model, level);
        return documents.iter().map(|document| outcome(&program, document, level)).collect();
    }

    let with_operand = |document: &Vec<u8>| {
        let operand = model.value(document).member("x").map_or_else(|| "null".to_owned(), |operand| text(&operand));
        outcome(&parse(&case.kind, &case.source.replace(PLACEHOLDER, &operand), model, level), document, level)
    };
    documents.iter().map(with_operand).collect()
}

fn outcome(program: &Result<Program>, document: &[u8], level: u64) -> String {
    let budget = StepBudget::at_level(level);

    match program.as_ref().map(|program| program(document, &budget)) {
        Ok(Ok(result)) => format!("{} steps: {result}", budget.used()),
        Ok(Err(error)) => format!("{} steps, error: {}", budget.used(), serde_json::to_string(&error).unwrap()),
        Err(error) => format!("invalid: {}", serde_json::to_string(error).unwrap()),
    }
}

/// The result in an outcome, without its steps; `None` if the evaluation did not succeed.
pub fn result(outcome: &str) -> Option<&str> {
    let result = outcome.trim_start_matches(|c: char| c.is_ascii_digit()).strip_prefix(" steps: ")?;
    (!matches!(result, "declined" | "failed" | "not applicable")).then_some(result)
}

fn text(json: &[u8]) -> String {
    String::from_utf8(json.to_vec()).unwrap()
}

fn parse(kind: &str, source: &str, model: ValueModel, level: u64) -> Result<Program> {
    let source = json::compact(source.as_bytes(), model).map_err(|error| Error::bad_request(error.to_string()))?;
    let source = model.value(&source);

    match kind {
        "expression" => expression(source, level),
        "options" => options(source, level),
        "filter" => filter(source, level),
        "update" => update(source, level),
        "sql" => Ok(modification(Update::decode_computed(&source, model)?.at_level(level), Filter::all(model), level)),
        "statement" => statement(source, level),
        "rule" => rule(source, level),
        _ => panic!("unknown kind of case: {kind}"),
    }
}

fn expression(source: Value<'_>, level: u64) -> Result<Program> {
    let expression = Expression::parse(source, &ParseContext::at_level(source.model(), level))?;

    Ok(Box::new(move |document, budget| {
        Ok(expression.evaluate_within(document, budget)?.map_or_else(|| "missing".to_owned(), |value| text(&value)))
    }))
}

fn options(source: Value<'_>, level: u64) -> Result<Program> {
    let options = CollectionOptions::parse(source, level)?;

    Ok(Box::new(move |document, budget| {
        options.validate(None, document, 1_700_000_000_123, budget)?;
        Ok(format!("accepted, with {} bytes of options", options.memory_bytes()))
    }))
}

fn filter(source: Value<'_>, level: u64) -> Result<Program> {
    let filter = Filter::parse_replicated(&source, level, source.model())?;

    Ok(Box::new(move |document, budget| {
        if filter.has_local_condition() {
            return Ok("declined".to_owned());
        }
        Ok(MeteredFilter::basic(filter.clone()).matches(document, budget)?.to_string())
    }))
}

/// The source is `[update, filter?, array filters?]`.
fn update(source: Value<'_>, level: u64) -> Result<Program> {
    let model = source.model();
    let part = |n: usize, default: &'static str| source.elements().nth(n).map_or(default.as_bytes(), Value::bytes);

    let filter = Filter::parse_replicated(part(1, "{}"), level, model)?;
    let update = Update::parse_replicated(part(0, "{}"), part(2, "[]"), level, model)?;
    Ok(modification(update, filter, level))
}

/// Updates a document that matches the filter, and otherwise upserts.
fn modification(update: Update, filter: Filter, level: u64) -> Program {
    let time = UpdateTime::at(1_700_000_000_123, 7, level);

    Box::new(move |document, budget| {
        if !update.is_replicable() {
            return Ok("declined".to_owned());
        }
        if !filter.matches(document)? {
            return Ok(text(&update.upserted(&filter, time)?));
        }
        Ok(text(&update.apply_within(document, &filter, time, budget)?))
    })
}

/// The source is `[filter, pipeline or operators, collation?]`. It upserts if the document does not match.
fn statement(source: Value<'_>, level: u64) -> Result<Program> {
    if level < replay::EXTENDED_MODIFY.level {
        return Ok(Box::new(|_, _| Ok("not applicable".to_owned())));
    }
    let model = source.model();
    let parts: Vec<String> = source.elements().map(|part| text(&part)).collect();
    let environment = Environment { collation: parts.get(2).cloned(), now_ms: Some(1_600_000_000_456), seed: Some(5) };
    let time = UpdateTime::at(1_700_000_000_123, 7, level);

    let run = move |document: &[u8], budget: &StepBudget| {
        let filter = MeteredFilter::parse(parts[0].as_bytes(), &environment, level, model, budget)?;
        let change = parts[1].as_bytes();
        let update = environment.parse(change.len(), level, model, budget, |at| match change {
            [b'[', ..] => Ok(Update::pipeline(UpdatePipeline::parse(change, at)?, model).at_level(level)),
            _ => Update::parse_replicated(change, b"[]", level, model),
        })?;

        if filter.matches(document, budget)? {
            update.apply_within(document, filter.filter(), time, budget)
        } else {
            update.upserted_within(filter.filter(), time, budget)
        }
    };
    // `apply` does not store the errors of a pipeline or a filter.
    Ok(Box::new(move |document, budget| {
        Ok(run(document, budget).map_or_else(|_| "failed".to_owned(), |new| text(&new)))
    }))
}

/// The source is `{path: rule}`.
fn rule(source: Value<'_>, level: u64) -> Result<Program> {
    if source.model().is_bson() {
        return Ok(Box::new(|_, _| Ok("not applicable".to_owned())));
    }
    let rules = Rules::parse(format!(r#"{{"c":[{}]}}"#, text(&source)).as_bytes())?;

    Ok(Box::new(move |document, budget| {
        let mut work = RuleBudget::within(level, budget.clone());
        rules.of("c").iter().try_for_each(|rule| rule.check(document, &mut work))?;
        Ok("accepted".to_owned())
    }))
}
