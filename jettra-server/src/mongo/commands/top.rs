//! `top`: the time that this node's port has spent on each collection.

use serde_json::{Value, json};

use crate::document::{DatabaseName, ValueModel};
use crate::error::Result;
use crate::mongo::counters::{Class, Total, Usage};
use crate::mongo::request::{Reply, Request, long};
use crate::service::access;
use crate::service::budgets::parsing::off_runtime;

/// Reads the local catalog, so that it also works without a leader.
pub async fn top(request: &Request<'_>) -> Result<Reply> {
    let state = request.service.cluster.state()?;
    off_runtime(|| {
        let mut reply = Reply::empty();
        reply.body.document("totals");
        reply.body.string("note", "all times in microseconds");

        let databases = state.list_databases().into_iter().filter_map(|db| DatabaseName::parse(&db.name).ok());
        for db in databases.filter(|db| access::check_inspect(&request.context.principal, db).is_ok()) {
            for col in state.list_collections(&db) {
                if let Some(usage) = request.server.counters.usage((db.as_str(), col.as_str())) {
                    reply.body.json(&format!("{db}.{col}"), totals(&usage).to_string().as_bytes(), ValueModel::Bson)?;
                }
            }
        }

        reply.body.end();
        Ok(reply)
    })
}

fn totals(usage: &Usage) -> Value {
    let fields = |total: Total| json!({ "time": long(total.micros), "count": long(total.count) });
    let [insert, queries, update, remove, getmore, commands] = usage.operations.map(fields);
    let all = Total {
        count: usage.operations.iter().map(|total| total.count).sum(),
        micros: usage.operations.iter().map(|total| total.micros).sum(),
    };

    json!({
        "total": fields(all),
        // Tools show these two as the time of reads and of writes.
        "readLock": fields(usage.latencies[Class::Read as usize].total()),
        "writeLock": fields(usage.latencies[Class::Write as usize].total()),
        "queries": queries,
        "getmore": getmore,
        "insert": insert,
        "update": update,
        "remove": remove,
        "commands": commands,
    })
}
