//! Rules: the indexes that they need, and which documents would break them.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use serde_json::{Value, json};
use tokio::runtime::{Handle, RuntimeFlavor};

use super::answer::Answer;
use super::indexes::make_index;
use super::queries::{Failed, Read, run};
use super::request::Request;
use super::{Access, App, Route, route};
use crate::auth::Role;
use crate::cluster::Call;
use crate::document::path::Path;
use crate::document::rule::{Needed, Rule, Rules, Work};
use crate::document::steps::StepBudget;
use crate::document::value::{self, Kind};
use crate::document::{CollectionName, Filter, Sort, order_key};
use crate::error::{Error, Result};
use crate::query::{Budget, Find, find};
use crate::state::{Action, RULES, Write};

pub(super) const ROUTES: &[Route] = &[
    route!(POST "/api/rules/check", Access::Role(Role::Reader), Read, ["db"], "the documents that break these rules, or without a body those of the database; changes nothing", check),
];

/// Documents that are named.
const NAMED: usize = 100;

/// The document of rules that a write makes, if it does.
fn rules_in(app: &App, write: &Write) -> Result<Option<Bytes>> {
    match &write.action {
        _ if write.col.as_str() != RULES => Ok(None),
        Action::Save(document) => Ok(Some(document.json.clone())),
        Action::Update { id, patch } => {
            let known = app.cluster.state()?.get(&write.db, &write.col, id);
            let Some(known) = known.map_err(|e| Error::internal(e.to_string()))? else { return Ok(None) };
            Ok(Some(patch.merged_into(&known.body).map_err(|e| Error::bad_request(e.to_string()))?.into()))
        }
        _ => Ok(None),
    }
}

/// Refuses rules that somebody writes now and that cannot be kept. What comes from elsewhere is not asked so much: it may have what
/// the old product took, and did nothing with.
pub(super) fn check_anew(app: &App, writes: &[Write]) -> Result<()> {
    compile(app, writes, Rules::check_new).map(drop)
}

/// Checks and compiles the rules that `writes` make, within the budget of `apply`. Returns the indexes that each needs.
fn compile<'a>(
    app: &App,
    writes: &'a [Write],
    check: fn(&[u8]) -> Result<()>,
) -> Result<Vec<(&'a Write, Vec<Needed>)>> {
    if writes.iter().all(|write| write.col.as_str() != RULES) {
        return Ok(Vec::new());
    }
    let compile_all = || {
        let (budget, mut compiled) = (StepBudget::at_level(app.cluster.state()?.feature_level()), Vec::new());
        for write in writes {
            let Some(json) = rules_in(app, write)? else { continue };
            check(&json)?;
            compiled.push((write, Rules::parse_within(&json, &budget)?.needed_in_turn()));
        }
        Ok(compiled)
    };
    // This can take seconds, and the worker's other tasks may include Raft's heartbeats.
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(compile_all),
        _ => compile_all(),
    }
}

/// [`check_anew`], then [`make_indexes`].
pub(super) async fn make_indexes_anew(app: &Arc<App>, call: &Call, writes: &[Write]) -> Result<Vec<String>> {
    check_anew(app, writes)?;
    make_indexes(app, call, writes).await
}

/// Makes the indexes that new rules need and that are not there yet; gives their places. Rules are refused where they are not
/// ready.
pub(super) async fn make_indexes(app: &Arc<App>, call: &Call, writes: &[Write]) -> Result<Vec<String>> {
    let mut made = Vec::new();
    // A restore brings rules back as they were stored.
    let check: fn(&[u8]) -> Result<()> = if call.is_step { |_| Ok(()) } else { Rules::check_schemas };
    for (write, all_needed) in compile(app, writes, check)? {
        for needed in all_needed {
            let col = CollectionName::parse(&needed.collection)?;
            let known = app.cluster.state()?.indexes(&write.db, &col);
            if known.iter().any(|(index, _)| index.is_ready() && needed.is_served_by(&index.definition)) {
                continue;
            }
            let definition = needed.definition_beside(known.iter().map(|(index, _)| &*index.definition))?;
            let place = format!("{col}.{}", definition.field());
            let (status, _) = Box::pin(make_index(app, call, None, (write.db.clone(), col), definition)).await?;
            if status != "created" {
                let message =
                    format!("the index on {place} is still being built, and these rules need it: try again later");
                return Err(Error::busy(message));
            }
            made.push(place);
        }
    }
    Ok(made)
}

async fn check(app: &Arc<App>, request: Request) -> Result<Answer> {
    let db = request.query.database()?;
    let given = if request.body.is_empty() {
        None
    } else {
        let compact = crate::document::json::compact(&request.body);
        let compact = compact.map_err(|e| Error::bad_request(format!("the body is not JSON: {e}")))?;
        Rules::check_schemas(&compact)?;
        Some(Rules::parse(&compact)?)
    };
    run(app, &request, (db, CollectionName::parse(RULES)?), true, move |out, read| {
        let budget = Budget::new(read.watch(out));
        let mut broken = Vec::new();
        let rules = match given {
            Some(rules) => vec![rules],
            None => rules_of(read, &budget, &mut broken)?,
        };
        let is_all = violations(read, &budget, &rules, &mut broken)?;
        let told = json!({ "violations": broken, "more": !is_all }).to_string();
        Ok(out.whole(Ok((read.pin.index(), None)), BytesMut::from(told.as_bytes()))?)
    })
    .await
}

/// The stored rules. A document of `_rules` that is not a rule is reported in `broken`.
fn rules_of(read: &Read, budget: &Budget<'_>, broken: &mut Vec<Value>) -> Result<Vec<Rules>, Failed> {
    let (all, sort) = (Filter::all(), Sort::default());
    let mut rules = Vec::new();
    for found in find(read.database.source(RULES), &Find::of(&all, &sort), budget)? {
        let found = found?;
        match Rules::parse(&found.body) {
            Ok(parsed) => rules.push(parsed),
            Err(_) if broken.len() == NAMED => {}
            Err(error) => broken.push(json!({ "col": RULES, "id": found.id, "message": error.message() })),
        }
    }
    Ok(rules)
}

/// Notes the documents that break rules; says whether that was all of them.
fn violations(read: &Read, budget: &Budget<'_>, rules: &[Rules], broken: &mut Vec<Value>) -> Result<bool, Failed> {
    let mut names: Vec<&str> = rules.iter().flat_map(|rules| rules.all().map(|(name, _)| name)).collect();
    names.sort_unstable();
    names.dedup();
    let (all, sort) = (Filter::all(), Sort::default());
    for name in names {
        let of: Vec<&Rule> = rules.iter().flat_map(|rules| rules.of(name)).collect();
        let mut taken: Vec<BTreeMap<Vec<u8>, String>> = of.iter().map(|_| BTreeMap::new()).collect();
        for found in find(read.database.source(name), &Find::of(&all, &sort), budget)? {
            let found = found?;
            for (rule, taken) in of.iter().zip(&mut taken) {
                let checked = match rule.check(&found.body, &mut Work::bounded()) {
                    Ok(()) => match rule.unique() {
                        Some(path) => repeated(budget, path, (&found.id, &found.body), taken)?,
                        None => missing(read, budget, rule, &found.body)?,
                    },
                    Err(error) => Some(error.message().to_owned()),
                };
                let Some(message) = checked else { continue };
                if broken.len() == NAMED {
                    return Ok(false);
                }
                broken.push(json!({ "col": name, "id": found.id, "message": message }));
            }
        }
    }
    Ok(true)
}

/// The document before this one that has the same value at a path where each has its own.
fn repeated(
    budget: &Budget<'_>,
    path: &Path,
    (id, document): (&str, &[u8]),
    taken: &mut BTreeMap<Vec<u8>, String>,
) -> Result<Option<String>, Failed> {
    let each = |value| if value::kind(value) == Kind::Array { value::elements(value).collect() } else { vec![value] };
    // As an index has it: each element of an array is a value.
    for value in path.values(document).into_iter().flat_map(each) {
        let key = order_key::of(value);
        if let Some(other) = taken.get(&key).filter(|other| **other != id) {
            let value = String::from_utf8_lossy(value);
            return Ok(Some(format!(
                "Validation Error: Field '{}' must be unique: {other} has {value} too",
                path.text()
            )));
        }
        budget.take(key.len() + id.len() + 64, || "checking a unique rule".to_owned())?;
        taken.insert(key, id.to_owned());
    }
    Ok(None)
}

/// What a document refers to that is not there.
fn missing(read: &Read, budget: &Budget<'_>, rule: &Rule, document: &[u8]) -> Result<Option<String>, Failed> {
    let Some((target, path, values)) = rule.refers(document) else { return Ok(None) };
    for value in values {
        let text = format!(r#"{{"{}":{{"$eq":{}}}}}"#, path.text(), String::from_utf8_lossy(value));
        let (filter, sort) = (Filter::parse_replicated(text.as_bytes(), crate::feature::LEVEL)?, Sort::default());
        let query = Find { limit: Some(1), ..Find::of(&filter, &sort) };
        let source = read.database.source(target);
        if find(Rc::clone(&source), &query, budget)?.next().transpose()?.is_none() {
            let shown = match value::kind(value) {
                Kind::String => value::text(value),
                _ => String::from_utf8_lossy(value),
            };
            return Ok(Some(format!(
                "Referential Integrity Error: {target} with {}={shown} does not exist.",
                path.text()
            )));
        }
    }
    Ok(None)
}
