//! Views: a scan of one becomes its pipeline, followed by the filter, the sort and the page of the scan. The optimizer
//! then moves those towards the indexes of the source.

use std::collections::{HashMap, HashSet};
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use parking_lot::Mutex;

use super::exec::{self, Access, Collections, Executor};
use super::logical::{CommandTime, Dependencies, Input, Operator, Pipeline, Plan, Report, Scan, SortKey, Variables};
use super::memory::Budget;
use super::optimize::optimize;
use super::source::{Found, Items, Source};
use crate::document::index::fault::IndexFault;
use crate::document::options::{CollectionOptions, ViewDefinition};
use crate::document::path::Path;
use crate::document::path::set::PathSet;
use crate::document::vector::{Scoring, VectorField};
use crate::document::{Collation, Filter, Sort, ValueModel};
use crate::error::{CollectionFault, Error, Result, ValueFault};

/// The number of views that may be defined on each other.
pub const MAX_VIEW_DEPTH: usize = 20;

/// Finds the options of a collection by name.
pub type OptionsOf = dyn Fn(&str) -> Option<Arc<CollectionOptions>> + Send + Sync;

/// Computes the statistics on a collection. It may block.
pub type Reporter = dyn Fn(&str, &Report) -> Result<Vec<Bytes>> + Send + Sync;

/// Stored collections, and the views on them.
#[derive(Clone)]
pub(super) struct WithViews {
    stored: Arc<dyn Collections>,
    options_of: Arc<OptionsOf>,
    /// A join scans a view many times.
    parsed: Arc<Mutex<HashMap<Arc<str>, Pipeline>>>,
    reporter: Option<Arc<Reporter>>,
    scoring: Scoring,
    time: OnceLock<CommandTime>,
    depth: usize,
}

impl WithViews {
    pub fn new(
        stored: Arc<dyn Collections>,
        options_of: Arc<OptionsOf>,
        reporter: Option<Arc<Reporter>>,
        scoring: Scoring,
    ) -> Self {
        WithViews { stored, options_of, parsed: Arc::default(), reporter, scoring, time: OnceLock::new(), depth: 0 }
    }

    fn is_view(&self, name: &str) -> bool {
        (self.options_of)(name).is_some_and(|options| options.view.is_some())
    }

    fn pipeline(&self, scan: &Scan, view: &ViewDefinition, budget: &Budget) -> Result<Pipeline> {
        let mut parsed = self.parsed.lock();
        if let Some(known) = parsed.get(&scan.collection) {
            return Ok(known.clone());
        }

        let model = scan.filter.model();
        let time = *self.time.get_or_init(|| scan.time.unwrap_or_else(CommandTime::now));
        let json = Variables::built_in(time, model).bind_pipeline(view.pipeline.to_vec())?;
        let pipeline = Pipeline::parse_view(&json, model, view.semantics)?;
        budget.take(Plan::aggregate(view.source.as_str(), pipeline.clone()).memory(), "the definition of a view")?;
        parsed.insert(scan.collection.clone(), pipeline.clone());
        Ok(pipeline)
    }
}

impl Collections for WithViews {
    fn scan(&self, scan: &Scan, budget: &Budget) -> Result<Items<Found>> {
        let options = (self.options_of)(&scan.collection);
        let Some(view) = options.as_ref().and_then(|options| options.view.as_ref()) else {
            if scan.scoring != self.scoring && scan.filter.vector_query().is_some() {
                return self.stored.scan(&Scan { scoring: self.scoring, ..scan.clone() }, budget);
            }
            return self.stored.scan(scan, budget);
        };
        if self.depth == MAX_VIEW_DEPTH {
            return Err(too_deep(&scan.collection));
        }
        if scan.bounds.is_some() {
            return Err(CollectionFault::IsView.error(format!("min and max need an index: query {}", view.source)));
        }
        // The stages of a view may have long steps.
        budget.require_thread()?;
        budget.step()?;
        let collation = self.collation(&scan.collection);
        if scan.collation.as_ref().is_some_and(|own| *own != collation) {
            let message = format!("a query cannot override the collation of the view {}", scan.collection);
            return Err(Error::bad_request(message).with_fault_id(ValueFault::ViewCollation.id()));
        }
        let scan = &Scan { collation: Some(collation), ..scan.clone() };
        let plan = expand(scan, view, self.pipeline(scan, view, budget)?)?;
        let collections = Arc::new(WithViews { depth: self.depth + 1, ..self.clone() });
        let rows =
            exec::with_stack(|| exec::results(plan, &Executor::new(collections, budget.clone()), scan.has_metadata))?;
        Ok(Box::new(rows.map(|row| row.map(|body| Found { id: String::new(), body }))))
    }

    fn access(&self, collection: &str, filter: &Filter, sort: &Sort) -> Result<Access> {
        let options = (self.options_of)(collection);
        let Some(view) = options.as_ref().and_then(|options| options.view.as_ref()) else {
            return self.stored.access(collection, filter, sort);
        };
        if self.depth == MAX_VIEW_DEPTH {
            return Err(too_deep(collection));
        }

        // The view's own conditions narrow every search alike, so only the part of `filter` that reaches the source counts.
        let mut pipeline = Pipeline::parse_view(&view.pipeline, filter.model(), view.semantics)?;
        pipeline.stages.retain(|stage| !matches!(stage.operator, Operator::Match(_)));
        let mut plan = expand(&Scan::new(collection, filter.clone()), view, pipeline)?;
        optimize(&mut plan);

        let below = WithViews { depth: self.depth + 1, ..self.clone() };
        let is_narrowed = match &plan.input {
            Input::Scan(source) if !source.filter.has_search() => {
                below.access(&source.collection, &source.filter, &Sort::by_id(filter.model()))?.is_narrowed
            }
            _ => false,
        };
        Ok(Access { is_narrowed, is_ordered: false })
    }

    fn report(&self, collection: &str, report: &Report) -> Result<Vec<Bytes>> {
        match &self.reporter {
            Some(reporter) => reporter(collection, report),
            None => self.stored.report(collection, report),
        }
    }

    fn fix_time(&self, time: CommandTime) {
        self.time.get_or_init(|| time);
    }

    fn collation(&self, collection: &str) -> Collation {
        self.stored.collation(collection)
    }

    fn keeps_insertion_order(&self, collection: &str) -> bool {
        let mut name = collection.to_owned();
        for _ in 0..MAX_VIEW_DEPTH {
            let Some(options) = (self.options_of)(&name) else { break };
            let Some(view) = &options.view else { break };
            name = view.source.to_string();
        }
        self.stored.keeps_insertion_order(&name)
    }

    fn is_scalar(&self, collection: &str, path: &Path) -> bool {
        !self.is_view(collection) && self.stored.is_scalar(collection, path)
    }

    fn vector_fields(&self, collection: &str) -> Vec<(String, VectorField)> {
        self.stored.vector_fields(collection)
    }

    fn for_estimates(&self, collection: &str) -> Option<Arc<dyn Source>> {
        self.stored.for_estimates(collection).filter(|_| !self.is_view(collection))
    }

    fn is_observed(&self, collection: &str) -> bool {
        self.stored.is_observed(collection)
    }

    fn is_random(&self, collection: &str) -> bool {
        let mut pending = vec![collection.to_owned()];
        let mut visited = HashSet::new();
        while let Some(name) = pending.pop() {
            let Some(options) = (self.options_of)(&name) else { continue };
            let Some(view) = &options.view else { continue };
            if !visited.insert(name) {
                continue;
            }

            let dependencies = dependencies(view, options.model);
            if dependencies.is_random {
                return true;
            }
            pending.extend(dependencies.collections);
        }
        false
    }
}

fn expand(scan: &Scan, view: &ViewDefinition, pipeline: Pipeline) -> Result<Plan> {
    // A search reaches the index of the source only through filters.
    if scan.filter.has_search() && !pipeline.stages.iter().all(|stage| matches!(stage.operator, Operator::Match(_))) {
        let fault = if scan.filter.has_near() { IndexFault::NearInPipeline } else { IndexFault::IndexRequired };
        return Err(fault.error(format!(
            "$vectorSearch, $text and $near work on a view only if all of its stages are $match: search {}",
            view.source
        )));
    }
    let passed = scan.after.as_ref().map_or(Some(0), |after| after.position()?.try_into().ok());
    let passed: usize =
        passed.ok_or_else(|| Error::bad_request("after: a view is not ordered by _id: use X-Jettra-Next"))?;
    let source = Scan {
        collection: view.source.as_str().into(),
        filter: Arc::new(Filter::all(pipeline.model)),
        sort: if scan.sort.is_natural() { scan.sort.clone() } else { Sort::by_id(pipeline.model) },
        offset: 0,
        limit: None,
        after: None,
        goal: None,
        reads: PathSet::All,
        ..scan.clone()
    };
    let (is_sorted, offset) =
        (!scan.sort.is_natural() && !scan.sort.parts.is_empty(), scan.offset.saturating_add(passed));
    let stages = [
        (!scan.filter.is_all()).then(|| Operator::Match(scan.filter.clone())),
        is_sorted.then(|| Operator::Sort { key: SortKey::Paths(scan.sort.clone()), limit: None }),
        (offset > 0).then_some(Operator::Skip(offset)),
        scan.limit.map(Operator::Limit),
    ];
    let mut plan = Plan { input: Input::Scan(source), pipeline };
    stages.into_iter().flatten().for_each(|operator| plan.push("the query on a view", operator));
    Ok(plan)
}

fn too_deep(name: &str) -> Error {
    CollectionFault::ViewDepth.error(format!("the view {name} is part of a chain of more than {MAX_VIEW_DEPTH} views"))
}

/// Checks a definition for the view `name`: its stages, that it does not depend on itself, and that the views that it
/// reads have its collation. The options of a collection always pass.
pub fn check_view(name: &str, options: &CollectionOptions, options_of: &OptionsOf) -> Result<()> {
    let (Some(view), model) = (&options.view, options.model) else { return Ok(()) };
    Pipeline::parse_view(&view.pipeline, model, view.semantics)?;
    let mut level = dependencies(view, model).collections;
    let conflicts = |other: Arc<CollectionOptions>| other.view.is_some() && other.collation != options.collation;
    if let Some(other) = level.iter().find(|source| options_of(source).is_some_and(conflicts)) {
        let message = format!("the view {name} must have the collation of the view {other}, which it reads");
        return Err(Error::bad_request(message).with_fault_id(ValueFault::ViewCollation.id()));
    }
    for _ in 0..MAX_VIEW_DEPTH {
        level.sort_unstable();
        level.dedup();
        if level.iter().any(|source| source == name) {
            return Err(CollectionFault::ViewCycle.error(format!("the view {name} would depend on itself")));
        }
        let next = level.iter().filter_map(|source| Some(dependencies(options_of(source)?.view.as_ref()?, model)));
        level = next.flat_map(|view| view.collections).collect();
    }
    if level.is_empty() { Ok(()) } else { Err(too_deep(name)) }
}

fn dependencies(view: &ViewDefinition, model: ValueModel) -> Dependencies {
    Dependencies::of(view.source.as_str(), model.value(&view.pipeline))
}
