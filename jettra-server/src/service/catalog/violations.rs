//! Finds the stored documents that violate validation rules.

use std::collections::BTreeMap;

use serde::Serialize;

use crate::document::Collation;
use crate::document::budget::steps::{MAX_STEPS, StepBudget};
use crate::document::path::Path;
use crate::document::validation::rule::{Origin, Rule, RuleBudget, RuleCache, Rules};
use crate::document::value::Kind;
use crate::document::{CollectionName, DatabaseName, Filter, ValueModel};
use crate::error::{Error, Result};
use crate::query::Budget;
use crate::query::logical::Scan;
use crate::service::activity::subject::Subject;
use crate::service::context::Context;
use crate::service::query::rows::QueryResult;
use crate::service::query::view::{self, Scope, View};
use crate::service::shared::Service;
use crate::state::RULES;

/// The maximum number of violations that are reported.
const MAX_VIOLATIONS: usize = 100;

/// The result of a check.
#[derive(Serialize)]
pub struct Violations {
    violations: Vec<Violation>,
    /// Whether there are more violations than are reported.
    more: bool,
}

#[derive(Serialize)]
struct Violation {
    col: String,
    id: String,
    message: String,
}

/// Checks a database against a rules document given as JSON, or against its stored rules.
pub async fn check(
    service: &Service,
    context: &Context,
    db: DatabaseName,
    rules: Option<&[u8]>,
) -> Result<QueryResult<Violations>> {
    let given = rules.map(parse).transpose()?;
    let scope = Scope { is_full_scan: true, ..Scope::new((db, CollectionName::parse(RULES)?)) };
    view::compute(service, context, scope, Subject::Other("checkRules"), move |view, executor| {
        let budget = &executor.budget;
        let mut found = Vec::new();
        let rules = match given {
            Some(_) if view.database.model().is_bson() => return Err(super::rules::unsupported()),
            Some(rules) => vec![rules],
            None => rules_of(view, &mut found)?,
        };
        let more = !violations(view, budget, &rules, &mut found)?;
        Ok(Violations { violations: found, more })
    })
    .await
}

fn parse(json: &[u8]) -> Result<Rules> {
    let compact = crate::document::json::compact(json, ValueModel::Json);
    let compact = compact.map_err(|e| Error::bad_request(format!("the body is not JSON: {e}")))?;
    Rules::check_schemas(&compact)?;
    let budget = StepBudget::new(MAX_STEPS);
    Rules::parse_within(
        &compact,
        Origin::Written { previous: None },
        crate::feature::LEVEL,
        &budget,
        &RuleCache::default(),
    )
}

/// The stored rules. A document of `_rules` that is not a rule is reported in `broken`.
fn rules_of(view: &View, broken: &mut Vec<Violation>) -> Result<Vec<Rules>> {
    let all = Filter::all(view.database.model());
    let (mut rules, cache) = (Vec::new(), RuleCache::default());
    for found in view.executor.scan(&Scan::new(RULES, all.clone()))? {
        let found = found?;
        match Rules::load(&found.body, &cache) {
            Ok(parsed) => rules.push(parsed),
            Err(_) if broken.len() == MAX_VIOLATIONS => {}
            Err(error) => broken.push(Violation {
                col: RULES.to_owned(),
                id: found.id.to_string(),
                message: error.message().to_owned(),
            }),
        }
    }
    Ok(rules)
}

/// Adds the documents that violate `rules` to `broken`. Returns false if it stopped at the limit.
fn violations(view: &View, budget: &Budget, rules: &[Rules], broken: &mut Vec<Violation>) -> Result<bool> {
    let mut names: Vec<&str> = rules.iter().flat_map(|rules| rules.all().map(|(name, _)| name)).collect();
    names.sort_unstable();
    names.dedup();
    let all = Filter::all(view.database.model());
    for name in names {
        let of: Vec<&Rule> = rules.iter().flat_map(|rules| rules.of(name)).collect();
        let mut taken: Vec<BTreeMap<Vec<u8>, String>> = of.iter().map(|_| BTreeMap::new()).collect();
        for found in view.executor.scan(&Scan::new(name, all.clone()))? {
            let found = found?;
            for (rule, taken) in of.iter().zip(&mut taken) {
                let checked = match rule.check(&found.body, &mut RuleBudget::bounded()) {
                    Ok(()) => match rule.unique() {
                        Some(path) => repeated(budget, path, (&found.id, &found.body), taken)?,
                        None => missing(view, rule, &found.body)?,
                    },
                    Err(error) => Some(error.message().to_owned()),
                };
                let Some(message) = checked else { continue };
                if broken.len() == MAX_VIOLATIONS {
                    return Ok(false);
                }
                broken.push(Violation { col: name.to_owned(), id: found.id.to_string(), message });
            }
        }
    }
    Ok(true)
}

/// Checks a unique rule: returns a message if an earlier document has the same value at `path`.
fn repeated(
    budget: &Budget,
    path: &Path,
    (id, document): (&str, &[u8]),
    taken: &mut BTreeMap<Vec<u8>, String>,
) -> Result<Option<String>> {
    // As in a unique index, each element of an array counts as a value.
    for value in path
        .values(ValueModel::Json.value(document))
        .into_iter()
        .flat_map(|value| value.elements().chain((value.kind() != Kind::Array).then_some(value)))
    {
        let key = value.order_key();
        if let Some(other) = taken.get(&key).filter(|other| **other != id) {
            let value = String::from_utf8_lossy(value.bytes());
            return Ok(Some(format!(
                "Validation Error: Field '{}' must be unique: {other} has {value} too",
                path.text()
            )));
        }
        budget.take(key.len() + id.len() + 64, "checking a unique rule")?;
        taken.insert(key, id.to_owned());
    }
    Ok(None)
}

/// Checks a reference rule: returns a message if `document` refers to a document that does not exist.
fn missing(view: &View, rule: &Rule, document: &[u8]) -> Result<Option<String>> {
    let Some((target, path, values)) = rule.refers(document) else { return Ok(None) };
    for value in values {
        let text = format!(r#"{{"{}":{{"$eq":{}}}}}"#, path.text(), String::from_utf8_lossy(value.bytes()));
        let filter = Filter::parse_replicated(text.as_bytes(), crate::feature::LEVEL, ValueModel::Json)?;
        // Rules compare by code points in every collection.
        let scan = Scan { limit: Some(1), collation: Some(Collation::default()), ..Scan::new(target, filter) };
        if view.executor.scan(&scan)?.next().transpose()?.is_none() {
            let shown = match value.kind() {
                Kind::String => value.text(),
                _ => String::from_utf8_lossy(value.bytes()),
            };
            return Ok(Some(format!(
                "Referential Integrity Error: {target} with {}={shown} does not exist.",
                path.text()
            )));
        }
    }
    Ok(None)
}
