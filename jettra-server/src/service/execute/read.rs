//! Operations that only read.

use bytes::{Bytes, BytesMut};
use futures_util::FutureExt as _;

use super::outcome::Outcome;
use super::{csv, explain};
use crate::dialect::Operation;
use crate::document::json::push_string;
use crate::document::projection::metadata;
use crate::document::value::compose::ObjectWriter;
use crate::document::{Collate, CollectionName, DatabaseName, ValueModel};
use crate::error::Result;
use crate::query::exec;
use crate::query::logical::{FindProjection, Input, Operator, Pipeline, Plan, Scan};
use crate::query::source::{Index, Items};
use crate::service::activity::subject::Subject;
use crate::service::catalog::options;
use crate::service::context::Context;
use crate::service::cursors::{self, FirstBatch, Planner, batches};
use crate::service::query::rows::QueryResult;
use crate::service::query::sources;
use crate::service::query::view::{self, Admitted, BUFFERED_BYTES, Producer, Scope, View};
use crate::service::shared::Service;
use crate::service::stream::Output;
use crate::state::CLUSTERNODES;

/// A page with a larger offset gets the time limit of a full scan.
const LARGE_OFFSET: usize = 100_000;

/// How the rows of a query reach the client.
pub enum Delivery<'a> {
    /// All in one response.
    Whole,
    /// A find also returns the token of its next page. `at` is the revision to read; the newest by default.
    Page { at: Option<u64> },
    /// A find or a pipeline returns a first batch and a cursor.
    Cursor(FirstBatch<'a>),
    /// Up to `size` rows as JSON, and the token of a cursor for the others. `at` is as in `Page`.
    Batches { size: usize, at: Option<u64> },
    /// All rows of a `SELECT` or of `RETURNING` as CSV. `is_raw` leaves formulas unescaped.
    Csv { is_raw: bool },
}

impl Delivery<'_> {
    /// Batches if the client chose a size, and otherwise one response.
    pub fn of_batch_size(size: Option<usize>) -> Self {
        size.map_or(Delivery::Whole, |size| Delivery::Batches { size, at: None })
    }
}

pub(super) async fn execute(
    service: &Service,
    context: &Context,
    (db, model): (DatabaseName, ValueModel),
    operation: Operation<'_>,
    delivery: Delivery<'_>,
) -> Result<Outcome> {
    let _timer = service.cluster.samples.traffic.time_read();
    let query = if let Operation::Explain(explained) = &operation { explained } else { &operation };
    let collection = match query {
        Operation::Find(find) => &*find.scan.collection,
        Operation::Count(scan) => &scan.collection,
        // Other operations may read any collection, and this is the only one with an overlay.
        _ => CLUSTERNODES,
    };
    let mut scope = Scope::parsed_in(model, (db, CollectionName::parse(collection)?));
    scope.sources = sources::named_by(&operation);
    if let Delivery::Page { at } = delivery {
        scope.at = at;
        scope.is_full_scan =
            matches!(query, Operation::Find(find) if find.scan.limit.is_none() || find.scan.offset > LARGE_OFFSET);
    }
    if let Delivery::Batches { at, .. } = delivery {
        scope.at = at;
        scope.is_full_scan = true;
    }

    let subject = Subject::of_read(&operation);
    let (outcome, produce) = match (operation, delivery) {
        (Operation::Count(scan), _) => {
            return count(view::admit(service, context, scope, subject).await?, scan).await.map(Outcome::Count);
        }
        (Operation::ListCollectionNames, _) => {
            let (collections, _) = options::list(service, context, &scope.namespace.0).await?;
            let names: serde_json::Value = collections.iter().map(|collection| collection.name.as_str()).collect();
            value(move |_| Ok(names.to_string()))
        }
        (Operation::ListCollections(filter), _) => {
            let (collections, _) = options::list(service, context, &scope.namespace.0).await?;
            let input = Input::Documents(collections.iter().map(|collection| collection.to_json().into()).collect());
            let mut plan = Plan { input, pipeline: Pipeline::empty(model) };
            plan.push("the filter", Operator::Match(filter.into()));
            rows(|_| Ok(plan))
        }
        (Operation::Select(select), Delivery::Csv { is_raw }) => {
            let write: Producer = Box::new(move |sink, view| csv::write_query(&select, is_raw, sink, view));
            (Outcome::Rows as fn(_) -> _, write)
        }
        (operation, Delivery::Cursor(batch)) => {
            return cursors::open(service, context, scope, operation.into_plan()?, subject, batch)
                .await
                .map(Outcome::Cursor);
        }
        (operation, Delivery::Batches { size, .. }) if has_rows(&operation) => {
            let batch = batches::first(service, context, scope, subject, planner(operation)?, size);
            return batch.boxed().await.map(Outcome::Rows);
        }
        (operation, delivery) => {
            let is_paged = matches!(delivery, Delivery::Page { .. });
            return respond(view::admit(service, context, scope, subject).await?, operation, is_paged).await;
        }
    };
    view::stream(service, context, scope, subject, produce).await.map(outcome)
}

async fn count(query: Admitted<'_>, scan: Scan) -> Result<QueryResult<u64>> {
    let has_short_steps = scan.has_short_steps();
    let count = move |view: &View| view.count(&scan).inspect(|count| view.operation.add_returned(*count));
    if has_short_steps && let Some(result) = query.try_inline(&count) {
        return result;
    }
    query.compute(count).await
}

/// Returns the result of an operation in one response.
async fn respond(query: Admitted<'_>, operation: Operation<'_>, is_paged: bool) -> Result<Outcome> {
    if let Some(result) = try_rows_inline(&query, &operation, is_paged) {
        return result.map(Outcome::Rows);
    }
    let (outcome, produce) = producer(operation, is_paged)?;
    query.stream(produce).await.map(outcome)
}

fn try_rows_inline(
    query: &Admitted<'_>,
    operation: &Operation<'_>,
    is_paged: bool,
) -> Option<Result<QueryResult<Output>>> {
    let run = |view: &View, plan: Plan| view.collect_rows(exec::run(plan, &view.executor)?);
    let mut next = None;
    let result = match operation {
        Operation::Find(find) if !find.is_one && find.fields.is_plain() && find.scan.has_short_steps() => query
            .try_inline(|view| {
                if !is_paged {
                    return run(view, Plan::find(find.scan.clone(), find.fields.clone()));
                }
                let page = read_page(view, find.scan.clone(), find.fields.clone())?;
                next = page.next;
                view.collect_rows(page.rows)
            }),
        Operation::Distinct { scan, path } if scan.has_short_steps() => {
            query.try_inline(|view| run(view, Plan::distinct(scan.clone(), path.clone())))
        }
        Operation::Aggregate { scan, pipeline } if scan.has_short_steps() && pipeline.has_short_steps() => {
            query.try_inline(|view| run(view, Plan { input: Input::Scan(scan.clone()), pipeline: pipeline.clone() }))
        }
        _ => None,
    };
    Some(result?.map(|result| QueryResult { next, ..result.map(Output::Complete) }))
}

/// A producer, and the kind of its result.
type Response = (fn(QueryResult<Output>) -> Outcome, Producer);

fn producer(operation: Operation<'_>, is_paged: bool) -> Result<Response> {
    Ok(match operation {
        Operation::Explain(statement) => value(move |view| explain::report(view, *statement)),
        Operation::Find(find) if find.is_one => value(move |view| {
            exec::run(Plan::find(find.scan, find.fields), &view.executor)?
                .next()
                .inspect(|row| view.operation.add_returned(row.is_ok().into()))
                .unwrap_or(Ok(Bytes::from_static(b"null")))
        }),
        Operation::Find(find) if is_paged => {
            let write: Producer = Box::new(move |sink, view| {
                let page = read_page(view, find.scan, find.fields)?;
                view.write_rows(sink, page.rows, page.next)
            });
            (Outcome::Rows, write)
        }
        Operation::ListIndexes { collection } => rows(move |view| {
            let source = view.database.source(collection.as_str());
            let primary = Bytes::from_static(br#"{"name":"_id","key":{"_id":1}}"#);
            let indexes = std::iter::once(primary)
                .chain(source.indexes().iter().filter(|index| !index.definition.is_built_in()).map(describe));
            Ok(Plan { input: Input::Documents(indexes.collect()), pipeline: Pipeline::empty(source.model()) })
        }),
        operation => {
            let planner = planner(operation)?;
            rows(|view| planner.into_plan(view))
        }
    })
}

/// Whether the operation is a query that may return any number of rows.
fn has_rows(operation: &Operation<'_>) -> bool {
    match operation {
        Operation::Find(find) => !find.is_one,
        Operation::Select(_) | Operation::Distinct { .. } | Operation::Aggregate { .. } => true,
        _ => false,
    }
}

fn planner(operation: Operation<'_>) -> Result<Planner> {
    if let Operation::Select(select) = operation {
        return Ok(Planner::Deferred(Box::new(move |view| select.plan(&view.executor))));
    }
    Ok(Planner::Ready(Box::new(operation.into_plan()?)))
}

fn rows(plan: impl FnOnce(&View) -> Result<Plan> + Send + 'static) -> Response {
    (Outcome::Rows, Box::new(|sink, view| view.write_plan(sink, plan(view)?)))
}

fn value<T: AsRef<[u8]>>(json: impl FnOnce(&View) -> Result<T> + Send + 'static) -> Response {
    (Outcome::Value, Box::new(|sink, view| Ok(sink.complete(view.head(), BytesMut::from(json(view)?.as_ref()))?)))
}

struct Page {
    rows: Items<Bytes>,
    /// The token of the next page.
    next: Option<String>,
}

/// Starts one page. The token for the next page precedes the rows, so the page is first read to its end.
fn read_page(view: &View, mut scan: Scan, fields: FindProjection) -> Result<Page> {
    let Some(limit) = scan.limit else {
        return Ok(Page { rows: exec::run(Plan::find(scan, fields), &view.executor)?, next: None });
    };
    let collation = scan.collation.clone().unwrap_or_else(|| view.executor.default_collation(&scan.collection));
    if view.executor.collections.is_observed(&scan.collection) {
        scan.reads = fields.reads();
    }

    // One document beyond the limit shows whether there is a next page.
    let mut results =
        view.executor.scan(&Scan { limit: Some(limit.saturating_add(1)), has_metadata: true, ..scan.clone() })?.fuse();
    let (mut buffered, mut bytes, mut last) = (Vec::new(), 0, None);
    for found in results.by_ref().take(limit) {
        let found = last.insert(found?);
        bytes += found.body.len() + found.id.len();
        if bytes <= BUFFERED_BYTES {
            buffered.push(found.body.clone());
        }
    }
    let next = results
        .next()
        .transpose()?
        .and(last)
        .map(|last| view.database.cursor_after(&scan.collated(&collation), limit, &last));
    let next = next.transpose()?.map(|cursor| cursor.token(&scan.filter, &scan.sort));
    drop(results);
    if bytes <= BUFFERED_BYTES && fields.is_whole() {
        return Ok(Page { rows: Box::new(buffered.into_iter().map(|body| Ok(metadata::detach(body)))), next });
    }

    // A page that did not fit into the buffer is read again.
    let mut plan = Plan::find(scan, fields);
    if bytes <= BUFFERED_BYTES {
        plan.pipeline.collate(&collation);
        plan.input = Input::Documents(buffered.into());
    }
    Ok(Page { rows: exec::run(plan, &view.executor)?, next })
}

/// An index as a row of `getIndexes()`, with the option names of `createIndex()`.
fn describe(Index { definition, is_ready, .. }: &Index) -> Bytes {
    let mut out = Vec::new();
    let mut object = ObjectWriter::new(&mut out);
    push_string(object.key("name"), &definition.name);
    object.key("key").extend(definition.pattern().to_json());
    definition.write_options(&mut object);
    if !is_ready {
        object.key("ready").extend(b"false");
    }
    object.end();
    out.into()
}
