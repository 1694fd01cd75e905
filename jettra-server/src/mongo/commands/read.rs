//! Queries and their cursors.

use bytes::{Bytes, BytesMut};
use futures_util::StreamExt;

use super::arguments::admit;
use super::hint::hinted_index;
use super::{activity, change_stream, report_stages, search_indexes, tailable};
use crate::dialect::Operation;
use crate::dialect::command::{
    Hint, Parser, collation, is_joined_report, parse_aggregate, parse_count, parse_distinct, parse_find, pipeline_json,
};
use crate::document::extended::Typed;
use crate::document::names::STANDARD_COLLECTIONS;
use crate::document::value::size::bson_bytes_over;
use crate::document::{CollectionName, ValueModel};
use crate::error::{Error, Result};
use crate::limits;
use crate::mongo::batch::Batch;
use crate::mongo::failure::{Cause, fail, unsupported};
use crate::mongo::fields::{self, Fields, missing};
use crate::mongo::request::{Reply, Request};
use crate::query::logical::ReportKind;
use crate::service::Namespace;
use crate::service::cursors::{self, FirstBatch};
use crate::service::execute::{Delivery, Outcome, execute};
use crate::service::query::QueryResult;
use crate::service::stream::{Chunk, Output};

/// MongoDB's default.
pub const FIRST_BATCH: usize = 101;
/// The first stages that the port runs instead of the query engine.
const PORT_STAGES: [&str; 7] = [
    "$changeStream",
    "$currentOp",
    "$indexStats",
    "$collStats",
    "$listSearchIndexes",
    "$listLocalSessions",
    "$listSessions",
];

pub async fn find(request: &Request<'_>) -> Result<Reply> {
    let (namespace, fields) = (request.namespace()?, request.fields);
    let parser = request.parser(request.model(&namespace.0).await, fields).await?;
    let hint = hinted_index(request, &namespace, fields).await?;
    let (cost, _permit) = admit(request).await?;
    let operation = cost.run(|| parse_find(&parser, &namespace.1, fields, hint))?;
    let (is_single_batch, limit) =
        (fields.is_set("singleBatch")?, fields.coerced_count("limit")?.filter(|limit| *limit > 0));
    let size = fields.coerced_count("batchSize")?.or(limit.filter(|_| is_single_batch)).unwrap_or(FIRST_BATCH);
    match operation {
        Operation::Find(find) if tailable::is_requested(fields)? => {
            Box::pin(tailable::open(request, namespace, *find, size)).await
        }
        operation => open(request, namespace, parser.model, operation, size, is_single_batch).await,
    }
}

async fn open(
    request: &Request<'_>,
    (db, collection): Namespace,
    model: ValueModel,
    operation: Operation<'_>,
    size: usize,
    is_single_batch: bool,
) -> Result<Reply> {
    let has_no_collection = request.fields.get("aggregate").is_some_and(|target| target.as_str().is_none());
    let name = [db.as_str(), if has_no_collection { "$cmd.aggregate" } else { collection.as_str() }].join(".");
    let mut batch = Batch::first(request.server);
    let sink = &mut |row: &[u8], model| batch.add(row, model);
    let delivery = Delivery::Cursor(FirstBatch { size, is_single_batch, sink });
    let target = match &operation {
        Operation::Aggregate { pipeline, .. } => pipeline.target.as_ref(),
        _ => None,
    };
    let target = target.map(|target| (target.db.as_ref().unwrap_or(&db).clone(), target.collection.clone()));

    let outcome = execute(request.service, &request.context, (db, model), operation, delivery).await?;
    if let Some(target) = target {
        super::type_loss::record(request, &target, model, request.fields.get("pipeline"));
        let reply = batch.finish(&name, None, b"{}")?;
        return Ok(outcome.effect().iter().fold(reply, |reply, effect| reply.with_effect(request, effect)));
    }
    let Outcome::Cursor(cursor) = outcome else { return Err(Outcome::unexpected()) };
    Ok(Reply { index: unapplied_index(request, &cursor), ..batch.finish(&name, cursor.value, b"{}")? })
}

/// The log index of a result if this node has not applied it yet, and otherwise 0. A reply with the time of the applied
/// index could precede a write that its session has seen.
fn unapplied_index<T>(request: &Request<'_>, result: &QueryResult<T>) -> u64 {
    let applied = request.service.cluster.running().map_or(0, |consensus| consensus.applied_index());
    result.position.map(|position| position.index).filter(|index| *index > applied).unwrap_or(0)
}

pub async fn aggregate(request: &Request<'_>) -> Result<Reply> {
    let (db, fields) = (request.database()?, request.fields);
    let size = fields.nested("cursor")?.coerced_count("batchSize")?.unwrap_or(FIRST_BATCH);
    let stages = fields.array("pipeline", 1_000)?.ok_or_else(|| missing("pipeline"))?;
    let first = stages.first().and_then(|stage| stage.as_document()).map(Fields::of).transpose()?;
    // Change events have BSON types in either value model.
    let is_stream = first.as_ref().and_then(Fields::first).is_some_and(|(name, _)| name == "$changeStream");
    let model = if is_stream { ValueModel::Bson } else { request.model(&db).await };
    let parser = request.parser(model, fields).await?;
    let (cost, _permit) = admit(request).await?;
    let json = cost.run(|| pipeline_json(&parser, fields))?;
    match first.as_ref().and_then(|stage| Some((stage.first()?.0, stage))) {
        _ if is_joined_report(model.value(&json)) => {}
        Some((name, _))
            if PORT_STAGES.contains(&name) && collation(fields)?.is_some_and(|collation| !collation.is_simple()) =>
        {
            return Err(unsupported(format!("a collation for {name}")));
        }
        Some((name @ "$changeStream", stage)) => {
            return change_stream::open(request, &stage.nested(name)?, &json, size).await;
        }
        Some((name @ "$currentOp", stage)) => {
            return activity::current_op_stage(request, &stage.nested(name)?, &json).await;
        }
        Some((name @ ("$listLocalSessions" | "$listSessions"), stage)) => {
            return super::sessions::list(request, name, &stage.nested(name)?, &json).await;
        }
        Some((name @ "$indexStats", stage)) => {
            return report_stages::run(request, ReportKind::Indexes, &stage.nested(name)?, &json).await;
        }
        Some((name @ "$listSearchIndexes", stage)) => {
            return search_indexes::list(request, &stage.nested(name)?, &json).await;
        }
        Some((name @ "$collStats", stage)) => {
            return report_stages::run(request, ReportKind::Collection, &stage.nested(name)?, &json).await;
        }
        Some(("$documents", _)) if request.namespace().is_ok() => {
            return Err(fail(Cause::INVALID_NAMESPACE, "$documents needs {aggregate: 1}, not a collection"));
        }
        Some(("$documents", _)) => {
            // A cursor needs a namespace, even if it reads no collection.
            let collection = CollectionName::parse(STANDARD_COLLECTIONS[0])?;
            let operation = cost.run(|| parse_aggregate(&parser, &collection, &json, fields, Hint::default()))?;
            return open(request, (db, collection), parser.model, operation, size, false).await;
        }
        _ if fields.first().is_some_and(|(_, target)| target.as_str().is_none()) => {
            return Err(unsupported("this first stage without a collection"));
        }
        _ => {}
    }
    let namespace = request.namespace()?;
    let hint = hinted_index(request, &namespace, fields).await?;
    let operation = cost.run(|| parse_aggregate(&parser, &namespace.1, &json, fields, hint))?;
    open(request, namespace, parser.model, operation, size, false).await
}

pub async fn get_more(request: &Request<'_>) -> Result<Reply> {
    let id = request
        .fields
        .first()
        .and_then(|(_, id)| id.as_i64())
        .ok_or_else(|| fail(Cause::TYPE_MISMATCH, "getMore must be an int64"))?;
    let size = request.fields.coerced_count("batchSize")?.filter(|size| *size > 0).unwrap_or(usize::MAX);
    if let Some(stream) = request.server.streams.get(&request.context.principal, id) {
        return change_stream::more(request, (id, &stream), size).await;
    }
    if let Some(cursor) = request.server.tails.get(&request.context.principal, id) {
        return Box::pin(tailable::more(request, (id, &cursor), size)).await;
    }
    if let Some(listing) = request.server.listings.get(&request.context.principal, id) {
        return super::listing::more(request, id, &listing, size);
    }
    let name =
        format!("{}.{}", request.database()?, request.fields.text("collection")?.ok_or_else(|| missing("collection"))?);
    let mut batch = Batch::next(request.server);
    let cursor =
        cursors::more(request.service, &request.context, id, size, &mut |row, model| batch.add(row, model)).await?;
    batch.finish(&name, cursor, b"{}")
}

pub async fn kill_cursors(request: &Request<'_>) -> Result<Reply> {
    let ids = request.fields.array("cursors", limits::CURSORS)?.ok_or_else(|| missing("cursors"))?;
    let ids = ids
        .into_iter()
        .filter(|id| id.as_null().is_none())
        .map(fields::integer)
        .collect::<Option<Vec<_>>>()
        .ok_or_else(|| fail(Cause::TYPE_MISMATCH, "cursors must contain only integers"))?;
    let close = |id: &i64| request.server.close_cursor(&request.context, *id);
    let (killed, unknown): (Vec<_>, Vec<_>) = ids.into_iter().partition(close);
    let mut reply = Reply::empty();
    for (name, ids) in
        [("cursorsKilled", killed), ("cursorsNotFound", unknown), ("cursorsAlive", vec![]), ("cursorsUnknown", vec![])]
    {
        reply.body.array(name);
        ids.into_iter().enumerate().for_each(|(n, id)| reply.body.scalar(n, Typed::Long(id)));
        reply.body.end();
    }
    Ok(reply)
}

/// The namespace of `count` or `distinct`, a parser for it, and the hinted index.
async fn prepare(request: &Request<'_>) -> Result<(Namespace, Parser, Hint)> {
    let namespace = request.namespace()?;
    let hint = hinted_index(request, &namespace, request.fields).await?;
    let parser = request.parser(request.model(&namespace.0).await, request.fields).await?;
    Ok((namespace, parser, hint))
}

pub async fn count(request: &Request<'_>) -> Result<Reply> {
    let ((db, collection), parser, hint) = prepare(request).await?;
    let (cost, _permit) = admit(request).await?;
    let operation = cost.run(|| parse_count(&parser, &collection, request.fields, hint))?;
    let counted = request.execute(db, parser.model, operation).await?.into_count()?;
    let mut reply = Reply { index: unapplied_index(request, &counted), ..Reply::empty() };
    reply.body.count("n", counted.value);
    Ok(reply)
}

pub async fn distinct(request: &Request<'_>) -> Result<Reply> {
    let ((db, collection), parser, hint) = prepare(request).await?;
    let (cost, _permit) = admit(request).await?;
    let operation = cost.run(|| parse_distinct(&parser, &collection, request.fields, hint))?;
    let rows = request.execute(db, parser.model, operation).await?.into_output()?;
    let mut reply = Reply { index: unapplied_index(request, &rows), ..Reply::empty() };
    let values = collect(request, parser.model, Outcome::Rows(rows)).await?;
    reply.body.json("values", &values, parser.model)?;
    Ok(reply)
}

/// The JSON of a result that must fit into one reply.
pub async fn collect(request: &Request<'_>, model: ValueModel, result: Outcome) -> Result<Bytes> {
    let too_large =
        || Error::too_large("the result does not fit into one reply: use aggregate, which returns a cursor");
    let checked = |json: Bytes| match bson_bytes_over(&json, model, request.server.max_result_bytes()) {
        Some(_) => Err(too_large()),
        None => Ok(json),
    };
    let (mut chunks, mut json) = match result.into_output()?.value {
        Output::Complete(json) => return checked(json),
        Output::Stream(chunks) => (chunks, BytesMut::new()),
    };
    while json.len() <= limits::DOCUMENT_TEXT {
        match chunks.next().await {
            Some(Chunk::Bytes(bytes)) => json.extend_from_slice(&bytes),
            Some(Chunk::End) => return checked(json.freeze()),
            Some(Chunk::Aborted(_)) | None => return Err(Error::internal("the query was aborted")),
        }
    }
    Err(too_large())
}
