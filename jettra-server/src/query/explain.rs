//! A report on the scans of a query: their access paths, the alternatives, and the work.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Instant;

use jettra_client::json::JsonText;
use parking_lot::Mutex;
use serde::Serialize;
use serde_json::{Map, Value, json};

use super::advice::{Advice, is_wasteful};
use super::exec::scan::{self, Choice, Work};
use super::exec::{self, Collections, Executor, is_indexed, is_search_indexed};
use super::logical::{Foreign, Input, Join, JoinKind, Operator, Plan, Scan};
use super::memory::Budget;
use super::optimize::access::{Access, IndexAccess, Sortedness, tiebreaker_order};
use super::optimize::candidates::Planner;
use super::optimize::range::Range;
use super::outline::{self, FirstScan, Steps};
use super::source::{Found, Items, Source};
use super::view::Database;
use crate::document::index::PRIMARY;
use crate::document::path::Path;
use crate::document::vector::VectorField;
use crate::document::{Collation, Filter, Sort};
use crate::error::{Error, Result};
use crate::storage::Order;

/// The collections that are reported, and the ranges of one path.
const MAX_SCANS: usize = 32;
const MAX_RANGES: usize = 20;

/// The work that was done while a `SELECT` was planned.
#[derive(Default)]
pub struct Preparation {
    /// Whether the statement consists of more than one `SELECT` or source.
    pub is_composite: bool,
    /// The unqualified fields that the documents have decided, each with the name of its source.
    pub fields: BTreeSet<(String, String)>,
    /// The subqueries that have run, each with the number of documents that it read.
    pub subqueries: Vec<(Plan, u64)>,
}

#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
struct Report {
    plan: JsonText,
    candidates: Vec<Value>,
    keys_examined: u64,
    documents_examined: u64,
    returned: u64,
    sort_in_memory: bool,
    ms: f64,
    revision: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    advice: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    rejected_plans: Vec<RejectedPlan>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    scans: Vec<OtherScan>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    joins: Vec<Value>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    steps: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    subqueries: Vec<Value>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    fields: Vec<Value>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    operators: Steps,
    #[serde(skip)]
    first_scans: Vec<FirstScan>,
}

impl Report {
    fn to_json(&self) -> Result<Vec<u8>> {
        if self.candidates.is_empty() && self.steps.is_empty() {
            return Err(Error::bad_request("there is nothing to explain: the statement reads no collection"));
        }
        serde_json::to_vec(self).map_err(|error| Error::internal(error.to_string()))
    }
}

/// The counts are those of the plan's trials.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct RejectedPlan {
    plan: JsonText,
    keys_examined: u64,
    documents_examined: u64,
    sort_in_memory: bool,
}

#[derive(Serialize)]
struct OtherScan {
    collection: String,
    plan: JsonText,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct VectorStage<'a> {
    stage: &'static str,
    index: &'a str,
    path: &'a str,
    limit: Option<usize>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cached_vectors_examined: Option<u64>,
    /// The plan of the filter.
    #[serde(skip_serializing_if = "Option::is_none")]
    input: Option<JsonText>,
}

/// Collections that record their scans.
struct Recorder {
    database: Arc<Database>,
    plain: Arc<dyn Collections>,
    /// The first scan of each collection.
    scans: Mutex<Vec<(Scan, Choice)>>,
    /// The work of the scans that may still run, and the keys and documents of the others.
    work: Mutex<(Vec<Arc<Work>>, Examined)>,
}

/// Numbers of keys and of documents.
type Examined = (u64, u64);

fn plus(sum: Examined, work: Arc<Work>) -> Examined {
    (sum.0 + work.examined().0, sum.1 + work.examined().1)
}

impl Collections for Recorder {
    fn scan(&self, scan: &Scan, budget: &Budget) -> Result<Items<Found>> {
        let (found, choice) = scan::start(&self.database.source(&scan.collection), scan, budget)?;
        let ((running, ended), scans) = (&mut *self.work.lock(), &mut *self.scans.lock());
        *ended = running.extract_if(.., |work| Arc::strong_count(work) == 1).fold(*ended, plus);
        running.push(choice.work.clone());
        if scans.len() < MAX_SCANS && scans.iter().all(|(known, _)| known.collection != scan.collection) {
            scans.push((scan::resolved(&*self.database.source(&scan.collection), scan)?.into_owned(), choice));
        }
        Ok(found)
    }

    fn access(&self, collection: &str, filter: &Filter, sort: &Sort) -> Result<exec::Access> {
        self.plain.access(collection, filter, sort)
    }

    fn collation(&self, collection: &str) -> Collation {
        self.plain.collation(collection)
    }

    fn keeps_insertion_order(&self, collection: &str) -> bool {
        self.plain.keeps_insertion_order(collection)
    }

    fn vector_fields(&self, collection: &str) -> Vec<(String, VectorField)> {
        self.plain.vector_fields(collection)
    }

    fn for_estimates(&self, collection: &str) -> Option<Arc<dyn Source>> {
        self.plain.for_estimates(collection)
    }

    fn is_scalar(&self, collection: &str, path: &Path) -> bool {
        self.plain.is_scalar(collection, path)
    }
}

/// Runs a query, which returns the number of its rows, and describes its first scan as a JSON object. The counts are
/// those of all scans, without the trials of rejected plans.
///
/// # Errors
/// Those of the query; `bad_request` if it reads no collection.
pub fn explain(
    database: &Arc<Database>,
    budget: &Budget,
    revision: u64,
    run: impl FnOnce(&Executor) -> Result<u64>,
) -> Result<Vec<u8>> {
    record(database, budget, revision, run)?.to_json()
}

fn record(
    database: &Arc<Database>,
    budget: &Budget,
    revision: u64,
    run: impl FnOnce(&Executor) -> Result<u64>,
) -> Result<Report> {
    let (plain, started) = (database.executor(budget.clone()).collections, Instant::now());
    let recorder =
        Arc::new(Recorder { database: database.clone(), plain, scans: Mutex::default(), work: Mutex::default() });
    let returned = run(&database.executor_on(recorder.clone(), budget.clone()))?;
    let ms = started.elapsed().as_micros() as f64 / 1_000.0;
    let ((running, ended), scans) = (&mut *recorder.work.lock(), recorder.scans.lock());
    let (keys_examined, documents_examined) = running.drain(..).fold(*ended, plus);
    let Some(((scan, choice), others)) = scans.split_first() else {
        let plan = JsonText::of(&json!({ "stage": "computed" })).map_err(|error| Error::internal(error.to_string()))?;
        return Ok(Report { plan, returned, ms, revision, ..Report::default() });
    };
    let winner = chosen_plan(choice, scan)?;
    // The alternatives of a vector search are those of its filter.
    let vector_query = scan.filter.vector_query();
    let prefilter = vector_query.map(|query| scan::prefilter(scan, query));
    let scan = prefilter.as_ref().unwrap_or(scan);

    let source = database.source(&scan.collection);
    let planner = Planner::new(&*source, scan);
    let (paths, sorts) =
        (planner.candidates(), |path: &Access| !path.is_ordered() && tiebreaker_order(&scan.sort).is_none());
    let tried: Vec<_> = choice.losers.iter().map(|(path, _)| path).chain([&choice.path]).map(input).collect();
    let is_alternative = |path: &&Access| scan.hint.is_none() && (path.is_narrowed() || path.as_index().is_some());
    let untried = paths
        .iter()
        .filter(is_alternative)
        .filter(|path| !tried.contains(&input(path)))
        .map(|path| (path.clone(), (0, 0)));
    let rejected = choice.losers.iter().cloned().chain(untried).map(|(path, (keys_examined, documents_examined))| {
        Ok(RejectedPlan { plan: plan(&path, scan)?, keys_examined, documents_examined, sort_in_memory: sorts(&path) })
    });
    let first_scans = scans.iter().map(|(scan, choice)| {
        Ok(FirstScan {
            collection: scan.collection.to_string(),
            plan: chosen_plan(choice, scan)?,
            sort_in_memory: !choice.path.is_ordered() && tiebreaker_order(&scan.sort).is_none(),
        })
    });
    let others = others.iter().map(|(scan, choice)| {
        Ok(OtherScan { collection: scan.collection.to_string(), plan: chosen_plan(choice, scan)? })
    });

    let mut candidates = candidates(&*source, scan, choice, &paths);
    if let Some(query) = vector_query {
        candidates.retain(|candidate| candidate["index"] != query.index);
        candidates.insert(0, json!({ "index": query.index, "taken": true, "why": "ranks the vectors" }));
    }
    Ok(Report {
        plan: winner,
        candidates,
        keys_examined,
        documents_examined,
        returned,
        sort_in_memory: sorts(&choice.path) || budget.has_sorted_window(),
        ms,
        revision,
        advice: advice(&*source, scan, choice.work.examined().1, choice.work.returned()),
        rejected_plans: rejected.collect::<Result<_>>()?,
        scans: others.collect::<Result<_>>()?,
        first_scans: first_scans.collect::<Result<_>>()?,
        ..Report::default()
    })
}

/// Like [`explain`] for a plan, with its operators.
pub fn explain_plan(database: &Arc<Database>, budget: &Budget, revision: u64, plan: Plan) -> Result<Vec<u8>> {
    record_plan(database, budget, revision, plan)?.to_json()
}

fn record_plan(database: &Arc<Database>, budget: &Budget, revision: u64, mut plan: Plan) -> Result<Report> {
    let run = |executor: &Executor| exec::run(plan.clone(), executor)?.try_fold(0, |rows, row| row.map(|_| rows + 1));
    let mut report = record(database, budget, revision, run)?;

    // The access path alone describes a plain query.
    exec::prepare(&mut plan, &database.executor(budget.clone()));
    let is_projection =
        |operator: &Operator| matches!(operator, Operator::Project(..) | Operator::Output(..) | Operator::Narrow(_));
    let is_plain = plan.pipeline.stages.iter().all(|stage| is_projection(&stage.operator));
    if !is_plain || !matches!(plan.input, Input::Scan(_)) {
        report.operators = outline::tree(&plan, std::mem::take(&mut report.first_scans));
    }
    Ok(report)
}

/// Like [`explain_plan`] for the plan of a `SELECT`, which joins and sorts after its scan. `sorted` is the scan that would
/// satisfy `ORDER BY`, given an index. `obstacles` are the reasons against vector indexes, by name.
pub fn explain_select(
    database: &Arc<Database>,
    budget: &Budget,
    revision: u64,
    plan: Plan,
    preparation: &Preparation,
    sorted: Option<Scan>,
    obstacles: &[(String, &str)],
) -> Result<Vec<u8>> {
    let steps = if preparation.is_composite { outline::lines(&plan) } else { Vec::new() };
    let stages = plan.pipeline.stages.clone();
    let mut report = record_plan(database, budget, revision, plan)?;
    for candidate in report.candidates.iter_mut().filter(|candidate| candidate["why"] == "no_condition") {
        if let Some((_, reason)) = obstacles.iter().find(|(index, _)| candidate["index"] == *index) {
            candidate["why"] = (*reason).into();
        }
    }

    for stage in stages {
        match stage.operator {
            Operator::Join(join) => report.joins.extend(join_access(&join, &database.executor(budget.clone()))?),
            Operator::Densify(densify) => report.sort_in_memory |= densify.has_text_dates(),
            Operator::Sort { .. } => report.sort_in_memory = true,
            _ => {}
        }
    }
    if let Some(scan) = sorted.filter(|scan| !scan.sort.parts.is_empty() && report.joins.is_empty()) {
        let source = database.source(&scan.collection);
        report.advice = advice(&*source, &scan, report.documents_examined, report.returned).or(report.advice);
    }

    report.steps = steps;
    for (plan, documents) in &preparation.subqueries {
        report.subqueries.push(json!({ "steps": outline::lines(plan), "documentsExamined": documents }));
    }
    report.fields =
        preparation.fields.iter().map(|(field, source)| json!({ "field": field, "source": source })).collect();
    report.to_json()
}

/// How a join finds its documents: by an `index`, or by one `scan` of the collection.
fn join_access(join: &Join<Plan>, executor: &Executor) -> Result<Option<Value>> {
    let Foreign::Collection(collection) = &join.foreign else { return Ok(None) };
    let has_index = match join.searches.is_empty() {
        true => is_indexed(collection, &join.keys, executor)?,
        false => is_search_indexed(collection, &join.searches, executor)?,
    };
    let access = if join.kind != JoinKind::Full && has_index { "index" } else { "scan" };
    let field = join.fields().into_iter().flatten().next().map_or("", Path::text);
    Ok(Some(json!({ "collection": collection.name.as_str(), "field": field, "access": access })))
}

fn chosen_plan(choice: &Choice, scan: &Scan) -> Result<JsonText> {
    let Some(query) = scan.filter.vector_query() else { return plan(&choice.path, scan) };
    let prefilter = scan::prefilter(scan, query);
    let stage = VectorStage {
        stage: "vectorSearch",
        index: &query.index,
        path: query.path.text(),
        limit: scan.end(),
        cached_vectors_examined: Some(choice.work.vectors()).filter(|count| *count > 0),
        input: if prefilter.filter.is_all() { None } else { Some(plan(&choice.path, &prefilter)?) },
    };
    JsonText::of(&stage).map_err(|error| Error::internal(error.to_string()))
}

fn plan(path: &Access, scan: &Scan) -> Result<JsonText> {
    let mut input = input(path);
    if path.natural_direction(&scan.sort).is_some() {
        input["index"] = "$natural".into();
    }
    with_filter(&input, path, scan)
}

/// The filter stays text, so that its numbers keep their digits.
fn with_filter(input: &Value, path: &Access, scan: &Scan) -> Result<JsonText> {
    let (filter, mut json) = (path.as_index().map_or(&*scan.filter, |access| &access.residual), input.to_string());
    if !filter.is_all() {
        json = format!(r#"{{"stage":"fetch","filter":{},"input":{json}}}"#, String::from_utf8_lossy(&filter.to_json()));
    }
    serde_json::from_str(&json).map_err(|error| Error::internal(error.to_string()))
}

fn input(path: &Access) -> Value {
    match path {
        Access::Documents { order, .. } => {
            let stage = if path.is_narrowed() { "index" } else { "scan" };
            json!({ "stage": stage, "index": PRIMARY, "direction": direction(order.unwrap_or(Order::Ascending)) })
        }
        Access::Index(access) => index(access, path.streams()),
        Access::Union(branches) => json!({ "stage": "union", "inputs": branches.iter().map(input).collect::<Value>() }),
    }
}

fn index(access: &IndexAccess, streams: usize) -> Value {
    let mut stage =
        json!({ "stage": "index", "index": access.index.definition.name, "direction": direction(access.direction()) });
    let shown = |ranges: &Vec<Range>| ranges.iter().take(MAX_RANGES).map(|range| json!(range.shown)).collect();
    match &access.bounds[..] {
        [] => {}
        [ranges] if ranges.len() == 1 => stage["range"] = json!(ranges[0].shown),
        bounds => {
            let paths = access.keys().iter().map(|key| key.path.to_string());
            stage["ranges"] = paths.zip(bounds.iter().map(shown)).collect::<Map<_, _>>().into();
        }
    }
    if !access.key_filters.is_empty() {
        stage["keyFilter"] =
            access.key_filters.iter().map(|filter| access.keys()[filter.position].path.text()).collect();
    }
    if let Some(special) = &access.index.definition.special {
        stage["type"] = special.type_name().into();
    }
    if access.is_special() && access.order.is_some() {
        stage["nearest"] = true.into();
    }
    if streams > 1 {
        stage["merged"] = streams.into();
    }
    stage
}

fn direction(order: Order) -> &'static str {
    match order {
        Order::Ascending => "forward",
        Order::Descending => "backward",
    }
}

/// Each index with the reason that it was taken or not; those that were taken come first.
fn candidates(
    source: &dyn Source,
    scan: &Scan,
    Choice { path: best, losers, .. }: &Choice,
    paths: &[Access],
) -> Vec<Value> {
    let planner = Planner::new(source, scan);
    let is_hinted = planner.hint().is_ok_and(|hint| hint == Some(best.name()));
    let reasons = advantages(best, scan, is_hinted);
    let indexes = source.indexes().iter().map(|index| (index.definition.name.as_str(), planner.why_unusable(index)));
    let describe = |(name, unusable): (&str, &'static str)| {
        let is_used = best.branches().iter().any(|branch| branch.name() == name);
        let is_own = |path: &&Access| path.name() == name && path.branches().len() == 1;
        let is_taken = is_used && !reasons.is_empty();
        let why = match paths.iter().find(is_own) {
            _ if is_taken => &reasons,
            _ if is_hinted => "hint_names_other",
            Some(path) if !path.is_narrowed() && scan.sort.parts.is_empty() => unusable,
            Some(_) if losers.iter().any(|(path, _)| is_own(&path)) => "higher_cost",
            Some(path) if path.equalities() >= best.equalities() && path.sortedness() < best.sortedness() => {
                "does_not_sort"
            }
            Some(_) => "fewer_equalities",
            None => unusable,
        };
        (!is_used, json!({ "index": name, "taken": is_taken, "why": why }))
    };
    let mut all: Vec<_> = indexes.chain([(PRIMARY, "no_condition")]).map(describe).collect();
    all.sort_by_key(|(is_unused, _)| *is_unused);
    all.into_iter().map(|(_, candidate)| candidate).collect()
}

/// For example `range on total, gives the sort`. It is empty for a plain scan.
fn advantages(path: &Access, scan: &Scan, is_hinted: bool) -> String {
    let bounded: Vec<_> = match path {
        Access::Union(_) => return "serves a branch of $or".to_owned(),
        Access::Index(access) => access.keys()[..access.bounds.len()].iter().map(|key| key.path.text()).collect(),
        Access::Documents { .. } => path.is_narrowed().then_some(PRIMARY).into_iter().collect(),
    };
    let (equal, ranges) = bounded.split_at(path.equalities());
    let on = |kind: &str, paths: &[&str]| (!paths.is_empty()).then(|| format!("{kind} on {}", paths.join(", ")));
    let other = match path.sortedness() {
        Sortedness::Sorted if !scan.sort.parts.is_empty() => Some("gives the sort"),
        Sortedness::Prefix => Some("gives a prefix of the sort"),
        _ => (bounded.is_empty() && path.as_index().is_some()).then_some("holds the values"),
    };
    let all =
        [is_hinted.then(|| "hint".to_owned()), on("equality", equal), on("range", ranges), other.map(str::to_owned)];
    all.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

fn advice(source: &dyn Source, scan: &Scan, documents: u64, returned: u64) -> Option<String> {
    let advised = Advice::for_scan(scan).filter(|_| is_wasteful(documents, returned))?;
    let default = source.collation();
    if source.indexes().iter().any(|index| advised.is_covered_by(&index.definition, &default)) {
        return None;
    }
    let name = |(path, _): (String, i8)| if path.contains('.') { format!("{path:?}") } else { path };
    let collation = match advised.named_collation(&default) {
        Some(collation) if collation.is_simple() => " with the simple collation",
        Some(_) => " with the collation of the query",
        None => "",
    };
    let paths = advised.index.keys.into_iter().map(name).collect::<Vec<_>>().join(", ");
    Some(format!("an index on ({paths}){collation} would examine {returned} documents instead of {documents}"))
}
