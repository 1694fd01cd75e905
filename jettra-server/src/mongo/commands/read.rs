//! Queries and their cursors.

use bson::RawBsonRef;
use bytes::{Bytes, BytesMut};
use futures_util::StreamExt;

use super::arguments::{Parser, admit, check_hint};
use super::{activity, change_stream, statistics};
use crate::dialect::{Find, Operation};
use crate::document::extended::Typed;
use crate::document::path::Path;
use crate::document::size::bson_bytes_over;
use crate::document::{CollectionName, ValueModel};
use crate::error::{Error, Result};
use crate::limits;
use crate::mongo::batch::Batch;
use crate::mongo::decode::Target;
use crate::mongo::failure::{Cause, fail, unsupported};
use crate::mongo::fields::{self, Fields, missing};
use crate::mongo::request::{self, Reply, Request};
use crate::mongo::sessions::session_id;
use crate::query::logical::{FindProjection, Pipeline, Scan};
use crate::service::Namespace;
use crate::service::cursors::{self, FirstBatch};
use crate::service::execute::{Delivery, Outcome, execute};
use crate::service::stream::{Chunk, Output};

/// MongoDB's default.
pub const FIRST_BATCH: usize = 101;

pub async fn find(request: &Request<'_>) -> Result<Reply> {
    let (namespace, fields) = (request.namespace()?, request.fields);
    let parser = Parser::new(request.model(&namespace.0).await, fields)?;
    check_hint(request, &namespace, fields).await?;
    let (cost, _permit) = admit(request).await?;
    let operation = cost.run(|| {
        let projection = parser.variables.bind_projection(fields.object("projection", Target::query(parser.model))?)?;
        parse_find(&parser, &namespace.1, fields, ("filter", &projection)).map(Operation::Find)
    })?;
    let (is_single_batch, limit) = (fields.is_set("singleBatch")?, fields.count("limit")?.filter(|limit| *limit > 0));
    let size = fields.count("batchSize")?.or(limit.filter(|_| is_single_batch)).unwrap_or(FIRST_BATCH);
    open(request, namespace, parser.model, operation, size, is_single_batch).await
}

fn parse_find(
    parser: &Parser,
    collection: &CollectionName,
    fields: &Fields<'_>,
    (filter, projection): (&str, &[u8]),
) -> Result<Box<Find>> {
    let filter = parser.filter(fields, filter)?;
    let projection = FindProjection::of_json(parser.model.value(projection))?;
    let scan = Scan {
        sort: parser.sort(fields)?,
        offset: fields.count("skip")?.unwrap_or(0),
        limit: fields.count("limit")?.filter(|limit| *limit > 0),
        ..Scan::new(collection.as_str(), filter)
    };
    Ok(Box::new(Find { scan, fields: projection, is_one: false, is_explained: false }))
}

async fn open(
    request: &Request<'_>,
    (db, collection): Namespace,
    model: ValueModel,
    operation: Operation<'_>,
    size: usize,
    is_single_batch: bool,
) -> Result<Reply> {
    let (name, session) = (format!("{db}.{collection}"), request.fields.document("lsid")?.map(session_id));
    let mut batch = Batch::first(request.server);
    let sink = &mut |row: &[u8], model| batch.add(row, model);
    let delivery = Delivery::Cursor(FirstBatch { size, is_single_batch, session, sink });
    let Outcome::Cursor(cursor) = execute(request.service, &request.context, (db, model), operation, delivery).await?
    else {
        return Err(Outcome::unexpected());
    };
    batch.finish(&name, cursor, b"{}")
}

pub async fn aggregate(request: &Request<'_>) -> Result<Reply> {
    let (db, fields) = (request.database()?, request.fields);
    let size = fields.nested("cursor")?.count("batchSize")?.unwrap_or(FIRST_BATCH);
    let stages = fields.array("pipeline", 1_000)?.ok_or_else(|| missing("pipeline"))?;
    let parser = Parser::new(request.model(&db).await, fields)?;
    let (cost, _permit) = admit(request).await?;
    let json = cost.run(|| {
        parser.variables.bind_pipeline(fields.json("pipeline", Target::query(parser.model))?.unwrap_or_default())
    })?;
    let first = stages.first().and_then(|stage| stage.as_document()).map(Fields::of).transpose()?;
    match first.as_ref().and_then(|stage| Some((stage.first()?.0, stage))) {
        Some((name @ "$changeStream", stage)) => {
            return change_stream::open(request, &stage.nested(name)?, &json, size).await;
        }
        Some((name @ "$currentOp", stage)) => {
            return activity::current_op_stage(request, &stage.nested(name)?, &json).await;
        }
        Some((name @ "$indexStats", stage)) => {
            return activity::index_stats(request, &stage.nested(name)?, &json).await;
        }
        Some(("$collStats", _)) => return statistics::stage(request, &json).await,
        _ if fields.first().is_some_and(|(_, target)| target.as_str().is_none()) => {
            return Err(unsupported("aggregate without a collection, other than for $changeStream and $currentOp,"));
        }
        _ => {}
    }
    let namespace = request.namespace()?;
    check_hint(request, &namespace, fields).await?;
    let operation = Operation::Aggregate {
        collection: namespace.1.clone(),
        pipeline: cost.run(|| Pipeline::parse(&json, parser.model))?,
    };
    open(request, namespace, parser.model, operation, size, false).await
}

pub async fn get_more(request: &Request<'_>) -> Result<Reply> {
    let id = request
        .fields
        .first()
        .and_then(|(_, id)| id.as_i64())
        .ok_or_else(|| fail(Cause::TYPE_MISMATCH, "getMore must be an int64"))?;
    let size = request.fields.count("batchSize")?.filter(|size| *size > 0).unwrap_or(usize::MAX);
    if let Some(stream) = request.server.streams.get(&request.context.principal, id) {
        return change_stream::more(request, (id, &stream), size).await;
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
        .map(fields::integer)
        .collect::<Option<Vec<_>>>()
        .ok_or_else(|| fail(Cause::TYPE_MISMATCH, "cursors must contain only integers"))?;
    let close = |id: &i64| {
        cursors::close(request.service, &request.context, *id)
            || request.server.streams.remove(&request.context.principal, *id)
    };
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

/// The namespace of `count` or `distinct`, and a parser for it.
async fn prepare(request: &Request<'_>) -> Result<(Namespace, Parser)> {
    let namespace = request.namespace()?;
    check_hint(request, &namespace, request.fields).await?;
    let parser = Parser::new(request.model(&namespace.0).await, request.fields)?;
    Ok((namespace, parser))
}

pub async fn count(request: &Request<'_>) -> Result<Reply> {
    let (((db, collection), parser), fields) = (prepare(request).await?, request.fields);
    let (skip, limit) = (fields.count("skip")?.unwrap_or(0), fields.integer("limit")?.filter(|limit| *limit != 0));
    let (cost, _permit) = admit(request).await?;
    let operation = Operation::Count(Scan::new(collection.as_str(), cost.run(|| parser.filter(fields, "query"))?));
    let counted = request.execute(db, parser.model, operation).await?.into_count()?;
    let mut reply = Reply::empty();
    reply.body.count("n", counted.value.saturating_sub(skip as u64).min(limit.map_or(u64::MAX, i64::unsigned_abs)));
    Ok(reply)
}

pub async fn distinct(request: &Request<'_>) -> Result<Reply> {
    let (((db, collection), parser), fields) = (prepare(request).await?, request.fields);
    let key = fields.text("key")?.ok_or_else(|| missing("key"))?;
    let (cost, _permit) = admit(request).await?;
    let operation = Operation::Distinct {
        collection,
        path: Path::parse(key, parser.model)?,
        filter: cost.run(|| parser.filter(fields, "query"))?,
    };
    let values = collect(request, parser.model, request.execute(db, parser.model, operation).await?).await?;
    let mut reply = Reply::empty();
    reply.body.json("values", &values, parser.model)?;
    Ok(reply)
}

pub async fn explain(request: &Request<'_>) -> Result<Reply> {
    let explained = request.fields.first().and_then(|(_, command)| RawBsonRef::as_document(command));
    let (db, fields) = (
        request.database()?,
        Fields::of(explained.ok_or_else(|| fail(Cause::TYPE_MISMATCH, "explain takes a command"))?)?,
    );
    let filter = match fields.first() {
        Some(("find", _)) => "filter",
        Some(("count", _)) => "query",
        _ => return Err(unsupported("explain for a command other than find and count")),
    };
    let (collection, parser) = (request::collection(&fields)?, Parser::new(request.model(&db).await, &fields)?);
    let mut reply = Reply::empty();
    reply.body.document("queryPlanner");
    reply.body.string("namespace", &format!("{db}.{collection}"));
    let (cost, _permit) = admit(request).await?;
    let mut find = cost.run(|| parse_find(&parser, &collection, &fields, (filter, b"{}")))?;
    find.is_explained = true;
    let plan = collect(request, parser.model, request.execute(db, parser.model, Operation::Find(find)).await?).await?;
    reply.body.json("winningPlan", &plan, parser.model)?;
    reply.body.end();
    Ok(reply)
}

/// The JSON of a result that must fit into one reply.
async fn collect(request: &Request<'_>, model: ValueModel, result: Outcome) -> Result<Bytes> {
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
