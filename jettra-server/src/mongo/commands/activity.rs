//! Running operations, the profiler's settings and index usage.

use bytes::Bytes;
use jettra_client::wire::RunningOperation;
use serde_json::{Value, json};

use super::arguments::admit;
use super::report_rows::{document, run_later_stages};
use super::{idle, indexes};
use crate::document::ValueModel;
use crate::document::index::PRIMARY;
use crate::document::value::compose::{ArrayWriter, ObjectWriter};
use crate::error::{Error, Result};
use crate::mongo::decode::Target;
use crate::mongo::failure::{Cause, fail};
use crate::mongo::fields::{self, Fields, GENERIC, missing};
use crate::mongo::request::{Reply, Request, long};
use crate::query::Budget;
use crate::query::exec::run_on_documents;
use crate::query::logical::Pipeline;
use crate::service::access::MONITOR;
use crate::service::activity::reports;
use crate::service::{Context, Namespace, Service};

const SLOW_LOG: &str =
    "read the slow-query log with `show slow queries` in jettra-shell or on the web UI's Activity page";

fn describe(operation: &RunningOperation) -> Result<Bytes> {
    let query = &operation.query;
    let mut row = json!({
        "type": "op",
        "opid": operation.id,
        "host": operation.node,
        "active": true,
        "op": match query.kind.as_str() {
            "find" => "query",
            "getMore" => "getmore",
            "update" => "update",
            "delete" => "remove",
            _ => "command",
        },
        "ns": format!("{}.{}", query.database, query.collection),
        "command": { &query.kind: query.collection, "shape": query.shape },
        "secs_running": long(operation.elapsed_ms / 1000),
        "microsecs_running": long(operation.elapsed_ms * 1000),
        "keysExamined": long(operation.keys_examined),
        "docsExamined": long(operation.documents_examined),
        "state": operation.state,
        "killPending": operation.state == "killing",
        "inTransaction": operation.in_transaction,
    });
    if let Some(user) = &operation.user {
        row["effectiveUsers"] = json!([{ "user": user, "db": "admin" }]);
    }
    if let Some(client) = &operation.client {
        row["client"] = client.as_str().into();
    }
    document(&row)
}

/// The operations as documents, and the members that are not included.
async fn operations(request: &Request<'_>, is_own: bool, is_local: bool) -> Result<(Vec<Bytes>, Vec<String>)> {
    let list = reports::operations(request.service, &request.context, None).await?;
    let (user, node) = (&request.context.principal.name, request.service.cluster.name());
    let is_wanted = |operation: &&RunningOperation| {
        (!is_own || operation.user.as_ref() == Some(user)) && (!is_local || operation.node == node)
    };
    Ok((list.operations.iter().filter(is_wanted).map(describe).collect::<Result<_>>()?, list.missing_nodes))
}

/// The connections to this node's port that run no command, as far as the user may see them.
fn idle_connections(request: &Request<'_>, is_own: bool) -> Result<Vec<Bytes>> {
    let principal = &request.context.principal;
    let sees_all = !is_own && principal.has(MONITOR);
    let connections = request.server.counters.connections.lock().clone();

    let mut rows = Vec::new();
    for (id, connection) in connections {
        let user = connection.user();
        if connection.is_asking() || !(sees_all || user.as_ref() == Some(&principal.name)) {
            continue;
        }

        let mut row = json!({
            "type": "op",
            "host": request.service.cluster.name(),
            "desc": format!("conn{id}"),
            "connectionId": id,
            "client": connection.peer.to_string(),
            "active": false,
        });
        if let Some(user) = user {
            row["effectiveUsers"] = json!([{ "user": user, "db": "admin" }]);
        }
        rows.push(document(&row)?);
    }
    Ok(rows)
}

/// A pipeline that matches the fields of `currentOp` that are not options.
fn filter_stage(fields: &Fields<'_>) -> Result<Pipeline> {
    let mut filter = Vec::new();
    let mut object = ObjectWriter::new(&mut filter);
    for name in fields.names().skip(1).filter(|name| !GENERIC.contains(name) && !matches!(*name, "$all" | "$ownOps")) {
        object
            .key(name)
            .extend(fields.json(name, Target::query(ValueModel::Bson))?.unwrap_or_else(|| b"null".to_vec()));
    }
    object.end();
    Pipeline::parse(&[br#"[{"$match":"#, &filter[..], b"}]"].concat(), ValueModel::Bson)
}

pub async fn current_op(request: &Request<'_>) -> Result<Reply> {
    let (cost, _permit) = admit(request).await?;
    let filter = cost.run(|| filter_stage(request.fields))?;

    let is_own = request.fields.is_set("$ownOps")?;
    let (mut rows, missing_nodes) = operations(request, is_own, false).await?;
    if request.fields.is_set("$all")? {
        rows.extend(idle_connections(request, is_own)?);
    }

    let select = |budget: &Budget| run_on_documents(&filter, &rows, budget.clone());
    let rows = request.service.evaluate(request.context.call.deadline, select).await?;
    let mut list = Vec::new();
    let mut array = ArrayWriter::new(&mut list);
    rows.iter().for_each(|row| array.push(row));
    array.end();
    let mut reply = Reply::of(&json!({ "missingNodes": missing_nodes }))?;
    reply.body.json("inprog", &list, ValueModel::Bson)?;
    Ok(reply)
}

/// A pipeline that begins with `$currentOp`.
pub async fn current_op_stage(request: &Request<'_>, options: &Fields<'_>, stages: &[u8]) -> Result<Reply> {
    options.check_known("$currentOp", |name| match name {
        "idleCursors" | "idleSessions" => true,
        "backtrace" => options.flag(name) == Ok(Some(false)),
        name => matches!(name, "allUsers" | "idleConnections" | "localOps" | "truncateOps"),
    })?;

    let is_own = !options.is_set("allUsers")?;
    let (mut rows, _) = operations(request, is_own, options.is_set("localOps")?).await?;
    if options.is_set("idleConnections")? {
        rows.extend(idle_connections(request, is_own)?);
    }
    let cursors = options.is_set("idleCursors")?.then(|| idle::cursors(request, is_own));
    let sessions = options.is_set("idleSessions")?.then(|| idle::sessions(request, is_own));
    for row in cursors.iter().chain(&sessions).flatten() {
        rows.push(document(row)?);
    }

    run_later_stages(request, &format!("{}.$cmd.aggregate", request.database()?), &rows, stages).await
}

pub async fn kill_op(request: &Request<'_>) -> Result<Reply> {
    let id = request.fields.text("op")?.ok_or_else(|| missing("op"))?;
    let was_running = reports::kill(request.service, &request.context, id).await?;
    Reply::of(&json!({ "info": if was_running { "attempting to kill op" } else { "the operation is not running" } }))
}

/// The rows of `$indexStats`.
pub async fn index_rows(
    service: &Service,
    context: &Context,
    namespace: &Namespace,
    options: &Fields<'_>,
) -> Result<Vec<Bytes>> {
    options.check_known("$indexStats", |_| false)?;
    let (db, col) = namespace;
    let definitions = indexes::existing(service, context, namespace).await?;
    let list = reports::index_usage(service, context, Some(db), Some(col)).await?;
    let mut rows = Vec::new();
    for usage in list.indexes.iter().filter(|usage| usage.collection == col.as_str()) {
        let spec: Value = match definitions.iter().find(|definition| definition.name == usage.name) {
            Some(definition) => serde_json::from_slice(&indexes::describe(definition))
                .map_err(|error| Error::internal(error.to_string()))?,
            None if usage.name == PRIMARY => indexes::primary(&service.cluster.state()?.collation(db, col.as_str())),
            None => continue,
        };
        rows.push(document(&json!({
            "name": spec["name"],
            "key": spec["key"],
            "host": service.cluster.name(),
            "accesses": { "ops": long(usage.uses), "since": { "$date": long(usage.since) } },
            "spec": spec,
            "missingNodes": list.missing_nodes,
        }))?);
    }
    Ok(rows)
}

/// The level is always 0, at which MongoDB also logs slow queries without writing `system.profile`.
pub async fn profile(request: &Request<'_>) -> Result<Reply> {
    let level = request.fields.first().and_then(|(_, level)| fields::integer(level));
    let level = level.ok_or_else(|| fail(Cause::TYPE_MISMATCH, "profile must be an integer"))?;
    let threshold = request.service.config.slow_query.as_millis() as i64;
    if level > 0 {
        let message = format!("profiling level {level} and system.profile are not supported by JettraDB: {SLOW_LOG}");
        return Err(fail(Cause::NOT_SUPPORTED, message));
    }
    if request.fields.integer("slowms")?.is_some_and(|wanted| wanted != threshold) {
        let message = "changing slowms is not supported by JettraDB: set SlowQueryMs in each node's configuration";
        return Err(fail(Cause::NOT_SUPPORTED, message));
    }
    Reply::of(&json!({ "was": 0, "slowms": threshold, "sampleRate": 1.0 }))
}
