//! Operations that only read.

use bytes::{Bytes, BytesMut};
use futures_util::FutureExt as _;

use super::explain;
use super::outcome::Outcome;
use crate::dialect::Operation;
use crate::document::compose::ObjectWriter;
use crate::document::json::push_string;
use crate::document::{Collate, CollectionName, DatabaseName, ValueModel};
use crate::error::Result;
use crate::query::exec;
use crate::query::logical::{FindProjection, Input, Operator, Pipeline, Plan, Scan};
use crate::query::source::Index;
use crate::service::activity::subject::Subject;
use crate::service::context::Context;
use crate::service::cursors::{self, FirstBatch, Planner, batches};
use crate::service::options;
use crate::service::query::rows::QueryResult;
use crate::service::query::sources;
use crate::service::query::view::{self, BUFFERED_BYTES, Head, QueryError, Scope, View};
use crate::service::shared::Service;
use crate::service::stream::{Output, Sink};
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
}

impl Delivery<'_> {
    /// Batches if the client chose a size, and otherwise one response.
    pub fn of_batch_size(size: Option<usize>) -> Self {
        size.map_or(Delivery::Whole, |size| Delivery::Batches { size, at: None })
    }
}

/// Writes a result on a query thread.
type Producer = Box<dyn FnOnce(&mut Sink<Head>, &View) -> Result<(), QueryError> + Send>;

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
            let count = view::compute(service, context, scope, subject, move |view, _| {
                view.count(&scan).inspect(|count| view.operation.add_returned(*count))
            });
            return count.await.map(Outcome::Count);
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
        (operation, Delivery::Cursor(batch)) => {
            return cursors::open(service, context, scope, operation.into_plan()?, subject, batch)
                .await
                .map(Outcome::Cursor);
        }
        (operation, Delivery::Batches { size, .. }) if has_rows(&operation) => {
            let batch = batches::first(service, context, scope, subject, planner(operation)?, size);
            return batch.boxed().await.map(Outcome::Rows);
        }
        (operation, delivery) => producer(operation, matches!(delivery, Delivery::Page { .. }))?,
    };
    view::stream(service, context, scope, subject, produce).await.map(outcome)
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
            (Outcome::Rows, Box::new(move |sink, view| write_page(sink, view, find.scan, find.fields)))
        }
        Operation::ListIndexes { collection } => rows(move |view| {
            let source = view.database.source(collection.as_str());
            let primary = Bytes::from_static(br#"{"name":"_id","key":{"_id":1}}"#);
            let indexes = std::iter::once(primary)
                .chain(source.indexes().iter().filter(|index| !index.definition.is_built_in()).map(describe));
            Ok(Plan { input: Input::Documents(indexes.collect()), pipeline: Pipeline::empty(source.model()) })
        }),
        operation => rows(planner(operation)?),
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
        return Ok(Box::new(move |view| select.plan(&view.executor)));
    }
    let plan = operation.into_plan()?;
    Ok(Box::new(|_| Ok(plan)))
}

fn rows(plan: impl FnOnce(&View) -> Result<Plan> + Send + 'static) -> Response {
    (Outcome::Rows, Box::new(|sink, view| view.write_plan(sink, plan(view)?)))
}

fn value<T: AsRef<[u8]>>(json: impl FnOnce(&View) -> Result<T> + Send + 'static) -> Response {
    (Outcome::Value, Box::new(|sink, view| Ok(sink.complete(view.head(), BytesMut::from(json(view)?.as_ref()))?)))
}

/// Writes one page. The token for the next page precedes the rows, so the page is first read to its end.
fn write_page(sink: &mut Sink<Head>, view: &View, mut scan: Scan, fields: FindProjection) -> Result<(), QueryError> {
    let Some(limit) = scan.limit else { return view.write_plan(sink, Plan::find(scan, fields)) };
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
    // A page that did not fit into the buffer is read again.
    let mut plan = Plan::find(scan, fields);
    if bytes <= BUFFERED_BYTES {
        plan.pipeline.collate(&collation);
        plan.input = Input::Documents(buffered.into());
    }
    view.write_rows(sink, exec::run(plan, &view.executor)?, next)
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
