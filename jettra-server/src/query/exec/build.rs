//! Turns a plan into a tree of operators.

use std::sync::Arc;

use bytes::Bytes;

use super::context::{Executor, Sources};
use super::row::{self, Row, Rows};
use super::{
    auto_buckets, computed, densify, distinct, documents, facet, graph, group, join, lookup, lookup_unwind, redact,
    set_operation, sort, subquery, unwind, window,
};
use crate::document::projection::metadata::{self, Meta};
use crate::document::value::compose::ObjectWriter;
use crate::document::{Collate, ValueModel};
use crate::error::Result;
use crate::query::logical::{Demand, Input, Operator, Pipeline, Plan, Scan, Stage};
use crate::query::memory::{Budget, RowMemory, ShapeMemory};
use crate::query::optimize::{optimize, window_order};
use crate::query::source::{Items, MemoryCollection, Source};

/// Operators call each other, so the stack is checked after this many of them.
const STAGES_PER_STACK_CHECK: usize = 16;

/// Starts a plan. Its result ends after the first error.
///
/// # Errors
/// `bad_request` if a value cannot be computed, `too_large` if a single group or document exceeds the memory limit,
/// `storage_full` if there is no room to spill, and the error of the budget's cancellation check.
pub fn run(plan: Plan, executor: &Executor) -> Result<Items<Bytes>> {
    results(plan, executor, false)
}

/// Like [`run`]. With `has_metadata`, the results of a search keep their [`metadata`] for an enclosing plan.
pub(in crate::query) fn results(plan: Plan, executor: &Executor, has_metadata: bool) -> Result<Items<Bytes>> {
    Ok(documents_of(start(plan, executor)?, has_metadata))
}

/// Like [`run`], for a plan and an executor from [`prepare`].
pub(super) fn run_prepared(plan: Plan, executor: &Executor) -> Result<Items<Bytes>> {
    Ok(documents_of(build(plan, executor)?, false))
}

fn documents_of(rows: Rows, has_metadata: bool) -> Items<Bytes> {
    let mut rows = Some(rows);
    Box::new(std::iter::from_fn(move || {
        let next = rows.as_mut()?.next();
        if !matches!(next, Some(Ok(_))) {
            rows = None;
        }
        Some(next?.map(|row| if has_metadata { row.into_document() } else { metadata::detach(row.into_document()) }))
    }))
}

/// Runs a pipeline on documents that are not stored, such as events. All collections appear empty.
pub fn run_on_documents(pipeline: &Pipeline, documents: &[Bytes], budget: Budget) -> Result<Vec<Bytes>> {
    let model = pipeline.model;
    let collections =
        Arc::new(Sources(move |_: &str| Ok(Arc::new(MemoryCollection::new([], model)) as Arc<dyn Source>)));
    let plan = Plan { input: Input::Documents(documents.into()), pipeline: pipeline.clone() };
    run(plan, &Executor::new(collections, budget))?.collect()
}

fn start(mut plan: Plan, executor: &Executor) -> Result<Rows> {
    let executor = prepare(&mut plan, executor);
    build(plan, &executor)
}

/// Rewrites a plan into the form that runs, and returns the executor for it.
pub(in crate::query) fn prepare(plan: &mut Plan, executor: &Executor) -> Executor {
    if let Input::Scan(Scan { time: Some(time), .. }) = &plan.input {
        executor.collections.fix_time(*time);
    }

    let collation = match &mut plan.input {
        Input::Scan(scan) => scan.collation.get_or_insert_with(|| executor.default_collation(&scan.collection)).clone(),
        Input::Documents(_) => executor.collation().clone(),
        Input::Computed(_, collation) => collation.clone(),
    };
    if !collation.is_simple() {
        plan.pipeline.collate(&collation);
    }
    optimize(plan);

    let has_stable_sorts = has_stable_sorts(plan, executor);
    let executor = Executor { collation: Some(collation), has_stable_sorts, ..executor.clone() };
    window_order::rewrite(plan, |scan, sort| {
        executor.access(&scan.collection, &scan.filter, sort).is_ok_and(|access| access.is_ordered)
    });
    executor
}

/// A sort must break ties as the scan would if the sort were pushed into it.
fn has_stable_sorts(plan: &Plan, executor: &Executor) -> bool {
    match &plan.input {
        _ if plan.pipeline.stages.is_empty() => false,
        Input::Scan(scan) => executor.collections.keeps_insertion_order(&scan.collection),
        // These may be the buffered input of `$facet`.
        Input::Documents(_) | Input::Computed(..) => executor.has_stable_sorts,
    }
}

/// Runs a plan without rewriting it.
#[cfg(test)]
pub fn run_as_written(plan: Plan, executor: &Executor) -> Result<Vec<Bytes>> {
    let executor = Executor { has_stable_sorts: has_stable_sorts(&plan, executor), ..executor.clone() };
    build(plan, &executor)?.map(|row| row.map(|row| metadata::detach(row.into_document()))).collect()
}

fn build(mut plan: Plan, executor: &Executor) -> Result<Rows> {
    // `$facet` may read its input several times, so it starts the stages before it by itself.
    let last_facet = plan.pipeline.stages.iter().rposition(|stage| matches!(stage.operator, Operator::Facet(_)));
    let (stages, model) = (plan.pipeline.stages.split_off(last_facet.unwrap_or(0)), plan.pipeline.model);
    let is_source = |stage: &Stage| matches!(stage.operator, Operator::Facet(_) | Operator::Documents(_));
    let mut rows: Rows = match &mut plan.input {
        _ if stages.first().is_some_and(is_source) => Box::new(std::iter::empty()),
        Input::Scan(scan) if let Some(Stage { operator: Operator::Report(report), label }) = stages.first() => {
            documents::report(report, scan, executor, executor.budget.reservation(label.clone()))?
        }
        Input::Scan(scan) => {
            // These operators have no `$meta`, and would take the metadata of a view's search for a field.
            scan.has_metadata = !stages.iter().any(|stage| {
                matches!(stage.operator, Operator::Output(..) | Operator::Join(_) | Operator::Distinct(_))
            });
            scan.has_index_keys |= plan.pipeline.metadata.has(Meta::IndexKey);
            if scan.has_index_keys {
                scan.demand = Demand::Documents;
            }
            if executor.collections.is_observed(&scan.collection) {
                scan.reads = Stage::reads(&stages);
            }
            Box::new(executor.scan(scan)?.map(|found| Ok(Row::Document(found?.body))))
        }
        Input::Documents(documents) => computed::constant(documents.clone()),
        Input::Computed(rows, _) => computed::run(rows, executor, start_nested)?,
    };

    let mut stages = stages.into_iter().peekable();
    for n in 1_usize.. {
        let Some(stage) = stages.next() else { break };
        rows = if let Operator::Lookup(spec) = &stage.operator
            && let Some(Stage { operator: Operator::Unwind(unwind), label, .. }) = stages
                .next_if(|next| matches!(&next.operator, Operator::Unwind(unwind) if unwind.path == spec.operands.path))
        {
            let memory = executor.budget.reservation(stage.label.clone());
            let foreign = lookup::Foreign::new(spec.clone(), executor.clone(), start_nested, memory);
            lookup_unwind::run(foreign, unwind, rows, executor.budget.reservation(label))
        } else {
            operator(stage, rows, &plan, model, executor)?
        };
        if n.is_multiple_of(STAGES_PER_STACK_CHECK) {
            rows = Box::new(StackCheck(Some(rows)));
        }
    }
    Ok(rows)
}

fn start_nested(plan: Plan, executor: &Executor) -> Result<Rows> {
    with_stack(|| Ok(Box::new(StackCheck(Some(start(plan, executor)?))) as Rows))
}

fn operator(stage: Stage, mut input: Rows, facet_input: &Plan, model: ValueModel, executor: &Executor) -> Result<Rows> {
    let memory = executor.budget.reservation(stage.label.clone());
    Ok(match stage.operator {
        Operator::Match(filter) => {
            let shapes = ShapeMemory::of(&filter, &executor.budget)?;
            row::filter(input, move |row| {
                if let Some(shapes) = &shapes {
                    shapes.cover(row.document())?;
                }
                filter.matches(row.document())
            })
        }
        Operator::Where(condition) => row::filter(input, move |row| condition.holds_for_row(row.columns())),
        Operator::Shape(_) | Operator::Replace(_) | Operator::Project(..) => {
            transform(stage, input, executor.budget.clone())
        }
        Operator::Output(output, order) => {
            let held = RowMemory::new(&executor.budget);
            Box::new(input.map(move |row| {
                let row = row?;
                let key = sort::sql_key(&order, &row, model)?;
                let document = held.produce(|| output.write(row.columns()), Bytes::len)?;
                Ok(if order.is_empty() { Row::Document(document) } else { Row::Columns(vec![document, key.into()]) })
            }))
        }
        Operator::Values(path) => unwind::values(path, input, model, memory),
        Operator::Group(spec) => group::run(spec, input, memory)?,
        Operator::Window(spec) => window::run(spec, input, model, executor, memory)?,
        Operator::AutoBuckets(spec, division) => auto_buckets::run(spec, division, input, model, memory)?,
        Operator::Densify(spec) => densify::run(spec, input, executor.collation().clone(), memory)?,
        Operator::Documents(expression) => documents::run(&expression, memory)?,
        // It has replaced the scan.
        Operator::Report(_) => input,
        Operator::Distinct(key) => distinct::run(input, key, model, executor.collation().clone(), memory),
        Operator::Sort { key, limit } => {
            sort::run(key, limit, input, model, executor, memory, facet_input.pipeline.metadata)?
        }
        Operator::SortNullRuns { keys, limit } => sort::null_runs(keys, limit, input, model, memory),
        Operator::Skip(count) => {
            Box::new(input.enumerate().filter_map(move |(n, row)| (n >= count || row.is_err()).then_some(row)))
        }
        Operator::Limit(count) => Box::new(input.take(count)),
        Operator::Unwind(spec) => unwind::run(spec, input, memory),
        Operator::Join(spec) => join::run(spec, input, executor, start_nested, memory)?,
        Operator::Extend(spec) => {
            subquery::extend(spec, input, subquery::Evaluator::new(executor, start_nested, memory))
        }
        Operator::Narrow(fields) => Box::new(input.map(move |row| Ok(row?.narrowed(&fields)))),
        Operator::SetOperation(spec) => set_operation::run(spec, input, executor, start_nested, memory)?,
        Operator::Lookup(spec) => {
            lookup::run(lookup::Foreign::new(spec, executor.clone(), start_nested, memory), input)
        }
        Operator::GraphLookup(spec) => graph::run(spec, input, executor.clone(), memory),
        Operator::Redact(expression) => redact::run(expression, input, memory),
        Operator::Count(name) => {
            let count = input.try_fold(0u64, |count, row| row.map(|_| count + 1))?;
            let mut out = Vec::new();
            let mut object = ObjectWriter::new(&mut out);
            object.key(&name).extend_from_slice(count.to_string().as_bytes());
            object.end();
            // As in MongoDB, an empty input has no count.
            Box::new((count > 0).then(|| Ok(Row::Document(out.into()))).into_iter())
        }
        Operator::Facet(facets) => facet::run(&facets, facet_input, executor, start_nested, memory)?,
        Operator::Union(other) => {
            // The other plan starts only after the input has ended, so a limit can avoid it.
            let executor = executor.clone();
            let later = std::iter::once_with(move || row::or_error(start_nested(Plan::clone(&other), &executor)));
            Box::new(input.chain(later.flatten()))
        }
    })
}

/// A stage that computes one document from another.
fn transform(stage: Stage, input: Rows, budget: Budget) -> Rows {
    let held = RowMemory::new(&budget);
    let can_expand = can_expand(&stage);

    Box::new(input.map(move |row| {
        let document = row?.into_document();
        let compute = || stage.transform(document.clone());
        held.produce(|| if can_expand { budget.expand(compute) } else { compute() }, Bytes::len).map(Row::Document)
    }))
}

/// Whether a stage that transforms documents may need much more memory than its input.
pub(super) fn can_expand(stage: &Stage) -> bool {
    match &stage.operator {
        Operator::Shape(shape) => shape.can_expand(),
        Operator::Replace(root) => root.can_expand(),
        Operator::Project(projection, _) => projection.is_computed(),
        _ => false,
    }
}

/// Runs one level of a recursion, on a new stack if the current one is nearly full.
pub fn with_stack<T>(work: impl FnOnce() -> T) -> T {
    stacker::maybe_grow(1 << 20, 4 << 20, work)
}

/// Extends the stack, if necessary, to run or drop the operators inside it.
struct StackCheck(Option<Rows>);

impl Iterator for StackCheck {
    type Item = Result<Row>;

    fn next(&mut self) -> Option<Self::Item> {
        with_stack(|| self.0.as_mut()?.next())
    }
}

impl Drop for StackCheck {
    fn drop(&mut self) {
        with_stack(|| self.0 = None);
    }
}
