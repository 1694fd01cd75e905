//! Find, explain, count and aggregate.

use bytes::Bytes;
use serde_json::value::RawValue;

use super::rows::{QueryResult, ReadPosition, RowFormat, convert_rows};
use super::spec::{CountSpec, FindSpec, parse_filter};
use super::view::{self, BUFFERED_BYTES, Head, QueryError, Scope, View};
use crate::document::ValueModel;
use crate::error::Result;
use crate::query::logical::{FindProjection, IndexChoice, Input, Pipeline, Plan, Scan};
use crate::query::{Cursor, exec};
use crate::service::access;
use crate::service::context::{Context, Namespace};
use crate::service::parsing::ParseCost;
use crate::service::relay::{self, Operation};
use crate::service::shared::Service;
use crate::service::stream::{Output, Sink};

/// A query with a larger offset gets the time limit of a full scan.
const LARGE_OFFSET: usize = 100_000;

/// Returns one page of the documents that match a query.
pub async fn find(
    service: &Service,
    context: &Context,
    (db, col): Namespace,
    spec: FindSpec,
    format: impl RowFormat,
) -> Result<QueryResult<Output>> {
    if let Some(owner) = relay::owner(service, context) {
        let operation = Operation::Find { db: db.to_string(), col: col.to_string(), spec };
        let rows: QueryResult<Box<RawValue>> = owner.call(service, context, operation).await?;
        return rows.try_map(|rows| convert_rows(&rows, format));
    }
    let (model, cost) = (service.model(context, &db).await, spec.cost());
    let _permit = service.parse_budget.admit(cost, context.call.left()).await?;
    let (scope, scan, fields) = cost.run(|| parse(model, (db, col), spec))?;
    view::stream(service, context, scope, move |sink, view| write_page(sink, view, scan, fields, format)).await
}

/// Runs a query and returns its plan and statistics as JSON.
pub async fn explain(
    service: &Service,
    context: &Context,
    (db, col): Namespace,
    spec: FindSpec,
) -> Result<QueryResult<Bytes>> {
    if let Some(owner) = relay::owner(service, context) {
        let operation = Operation::Explain { db: db.to_string(), col: col.to_string(), spec };
        let plan: QueryResult<Box<RawValue>> = owner.call(service, context, operation).await?;
        return Ok(plan.map(relay::bytes_of));
    }
    let (model, cost) = (service.model(context, &db).await, spec.cost());
    let _permit = service.parse_budget.admit(cost, context.call.left()).await?;
    let (scope, scan, _) = cost.run(|| parse(model, (db, col), spec))?;
    view::compute(service, context, scope, move |view, _| Ok(view.explain(&scan)?.into())).await
}

/// Counts the documents that match a filter.
pub async fn count(
    service: &Service,
    context: &Context,
    (db, col): Namespace,
    spec: CountSpec,
) -> Result<QueryResult<u64>> {
    if let Some(owner) = relay::owner(service, context) {
        let operation = Operation::Count { db: db.to_string(), col: col.to_string(), spec };
        return owner.call(service, context, operation).await;
    }
    let CountSpec { filter, hint, at } = spec;
    if filter.is_none() && hint.is_none() && at.is_none() && context.transaction.is_none() {
        access::check_read(&context.principal, &db)?;
        let position = Some(ReadPosition { index: service.wait_until_readable(context).await?, rev: None });
        return Ok(QueryResult { value: service.cluster.state()?.count(&db, &col), position, next: None });
    }
    let model = service.model(context, &db).await.unwrap_or_default();
    let cost = ParseCost::of_json(&filter);
    let _permit = service.parse_budget.admit(cost, context.call.left()).await?;
    let filter = cost.run(|| parse_filter(filter.as_deref(), model))?;
    view::compute(service, context, Scope { at, ..Scope::parsed_in(model, (db, col.clone())) }, move |view, _| {
        view.count(&Scan { hint: hint.map(IndexChoice::Name), ..Scan::new(col.as_str(), filter) })
    })
    .await
}

/// Runs an aggregation pipeline, given as a JSON array, on a collection.
pub async fn aggregate(
    service: &Service,
    context: &Context,
    (db, col): Namespace,
    json: &[u8],
    format: impl RowFormat,
) -> Result<QueryResult<Output>> {
    let model = service.model(context, &db).await.unwrap_or_default();
    let cost = ParseCost::of_json([json]);
    let permit = service.parse_budget.admit(cost, context.call.left()).await?;
    let pipeline = cost.run(|| Pipeline::parse(json, model))?;
    if let Some(owner) = relay::owner(service, context) {
        drop((pipeline, permit));
        let pipeline = String::from_utf8_lossy(json).into_owned();
        let operation = Operation::Aggregate { db: db.to_string(), col: col.to_string(), pipeline };
        let rows: QueryResult<Box<RawValue>> = owner.call(service, context, operation).await?;
        return rows.try_map(|rows| convert_rows(&rows, format));
    }
    view::stream(service, context, Scope::parsed_in(model, (db, col.clone())), move |sink, view| {
        view.write_plan(sink, format, Plan::aggregate(col.as_str(), pipeline))
    })
    .await
}

fn parse(model: Option<ValueModel>, namespace: Namespace, spec: FindSpec) -> Result<(Scope, Scan, FindProjection)> {
    let (at, model) = (spec.at, model.unwrap_or_default());
    let (scan, fields) = spec.parse(&namespace.1, model)?;
    let is_full_scan = scan.limit.is_none() || scan.offset > LARGE_OFFSET;
    Ok((Scope { at, is_full_scan, ..Scope::parsed_in(model, namespace) }, scan, fields))
}

/// Writes one page. The token for the next page precedes the rows, so the page is first read to its end.
fn write_page(
    sink: &mut Sink<Head>,
    view: &View,
    scan: Scan,
    fields: FindProjection,
    format: impl RowFormat,
) -> Result<(), QueryError> {
    let Some(limit) = scan.limit else { return view.write_plan(sink, format, Plan::find(scan, fields)) };
    // One document beyond the limit shows whether there is a next page.
    let mut results = view.executor.scan(&Scan { limit: Some(limit.saturating_add(1)), ..scan.clone() })?.fuse();
    let (mut buffered, mut bytes, mut last) = (Vec::new(), 0, None);
    for found in results.by_ref().take(limit) {
        let found = last.insert(found?);
        bytes += found.body.len() + found.id.len();
        if bytes <= BUFFERED_BYTES {
            buffered.push(found.body.clone());
        }
    }
    let next =
        results.next().transpose()?.and(last).map(|last| Cursor::of(&last, &scan.sort).token(&scan.filter, &scan.sort));
    drop(results);
    // A page that did not fit into the buffer is read again.
    let mut plan = Plan::find(scan, fields);
    if bytes <= BUFFERED_BYTES {
        plan.input = Input::Documents(buffered.into());
    }
    view.write_rows(sink, format, exec::run(plan, &view.executor)?, next)
}
