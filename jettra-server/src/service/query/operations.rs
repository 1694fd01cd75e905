//! Find, explain, count and aggregate.

use std::rc::Rc;
use std::time::Instant;

use bytes::{Bytes, BytesMut};
use serde_json::value::RawValue;

use super::rows::{QueryResult, ReadPosition, RowFormat, convert_rows};
use super::spec::{CountSpec, FindSpec, ParsedFind, parse_filter};
use super::view::{self, BUFFERED_BYTES, Head, QueryError, Scope, View};
use crate::document::ValueModel;
use crate::error::Result;
use crate::query::aggregate::Pipeline;
use crate::query::source::Found;
use crate::query::{self as engine, Cursor, Find};
use crate::service::access;
use crate::service::context::{Context, Namespace};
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
    let (scope, query) = parse(service.model(context, &db).await, (db, col.clone()), spec)?;
    view::stream(service, context, scope, move |sink, view| write_page(sink, view, col.as_str(), &query, format)).await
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
    let (scope, query) = parse(service.model(context, &db).await, (db, col.clone()), spec)?;
    view::compute(service, context, scope, move |view, budget| {
        let (query, started) = (query.as_find(), Instant::now());
        let results = engine::find(view.database.source(col.as_str()), &query, budget)?;
        Ok(engine::explain(results, &query, view.pin.rev(), || started.elapsed())?.into())
    })
    .await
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
    let filter = parse_filter(filter.as_deref(), model)?;
    view::compute(service, context, Scope { at, ..Scope::parsed_in(model, (db, col.clone())) }, move |view, budget| {
        engine::count(view.database.source(col.as_str()), &filter, hint.as_deref(), budget)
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
    let pipeline = Pipeline::parse(json, model)?;
    if let Some(owner) = relay::owner(service, context) {
        let pipeline = String::from_utf8_lossy(json).into_owned();
        let operation = Operation::Aggregate { db: db.to_string(), col: col.to_string(), pipeline };
        let rows: QueryResult<Box<RawValue>> = owner.call(service, context, operation).await?;
        return rows.try_map(|rows| convert_rows(&rows, format));
    }
    view::stream(service, context, Scope::parsed_in(model, (db, col.clone())), move |sink, view| {
        let budget = view.budget(sink);
        view.write_rows(sink, format, pipeline.run(col.as_str(), &view.database, &budget)?)
    })
    .await
}

fn parse(model: Option<ValueModel>, namespace: Namespace, spec: FindSpec) -> Result<(Scope, ParsedFind)> {
    let (at, model) = (spec.at, model.unwrap_or_default());
    let query = ParsedFind::parse_with_arrays(spec, model)?;
    let is_full_scan = query.limit.is_none() || query.offset > LARGE_OFFSET;
    Ok((Scope { at, is_full_scan, ..Scope::parsed_in(model, namespace) }, query))
}

fn write_page(
    sink: &mut Sink<Head>,
    view: &View,
    collection: &str,
    query: &ParsedFind,
    mut format: impl RowFormat,
) -> Result<(), QueryError> {
    let (budget, source) = (view.budget(sink), view.database.source(collection));
    // One document beyond the limit shows whether there is a next page.
    let find = Find { limit: query.limit.map(|limit| limit.saturating_add(1)), ..query.as_find() };
    let mut results = engine::find(Rc::clone(&source), &find, &budget)?;
    let page = Page::read(&mut results, query.limit)?;
    let next =
        page.last_before_more.as_ref().map(|last| Cursor::of(last, &query.sort).token(&query.filter, &query.sort));
    let head = Ok((view.pin.index(), next));
    if page.is_complete {
        let mut out =
            BytesMut::with_capacity(page.buffered.iter().map(|found| found.body.len() + 1).sum::<usize>() + 2);
        format.start(&mut out);
        for found in page.buffered {
            let body = query.arrays.narrow(found.body, &query.filter)?;
            format.row(&mut out, |out| query.fields.write(&body, out));
        }
        format.finish(&mut out);
        return Ok(sink.complete(head, out)?);
    }
    sink.start(head);
    sink.write(|out| format.start(out))?;
    let mut write = |found: Result<Found>| {
        let body = query.arrays.narrow(found?.body, &query.filter)?;
        Ok::<_, QueryError>(sink.write(|out| format.row(out, |out| query.fields.write(&body, out)))?)
    };
    let buffered = page.buffered.len();
    page.buffered.into_iter().map(Ok).try_for_each(&mut write)?;
    if query.limit.is_none() {
        results.try_for_each(&mut write)?;
    } else if page.unbuffered > 0 {
        // The rest of the page did not fit into the buffer, so it is read again.
        let rest = Find { offset: query.offset + buffered, limit: Some(page.unbuffered), ..find };
        engine::find(source, &rest, &budget)?.try_for_each(&mut write)?;
    }
    Ok(sink.write(|out| format.finish(out))?)
}

/// The first pass over a page. The cursor of the next page precedes the rows, so the page must be read to its end first.
struct Page {
    buffered: Vec<Found>,
    /// The number of documents of the page that did not fit into the buffer.
    unbuffered: usize,
    /// The page's last document, if more documents follow it.
    last_before_more: Option<Found>,
    /// Whether `buffered` is the whole result.
    is_complete: bool,
}

impl Page {
    /// Reads a page to its end and buffers its beginning. Without a limit, stops when the buffer is full.
    fn read(results: &mut impl Iterator<Item = Result<Found>>, limit: Option<usize>) -> Result<Page> {
        let mut page = Page { buffered: Vec::new(), unbuffered: 0, last_before_more: None, is_complete: true };
        let (mut bytes, mut last) = (0, None);
        for found in results {
            let found = found?;
            if limit.is_some_and(|limit| page.buffered.len() + page.unbuffered == limit) {
                page.last_before_more = last.or_else(|| page.buffered.last().cloned());
                break;
            }
            bytes += found.body.len() + found.id.len();
            if bytes <= BUFFERED_BYTES {
                page.buffered.push(found);
                continue;
            }
            page.is_complete = false;
            if limit.is_none() {
                page.buffered.push(found);
                break;
            }
            page.unbuffered += 1;
            last = Some(found);
        }
        Ok(page)
    }
}
