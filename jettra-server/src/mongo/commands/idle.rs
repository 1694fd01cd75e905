//! The idle cursors and transactions of this node, as rows of `$currentOp`.

use serde_json::{Value, json};
use tokio::time::Instant;
use uuid::Uuid;

use crate::mongo::request::{Request, long};
use crate::service::access::MONITOR;
use crate::service::cursors;
use crate::sys::clock::now_ms;

pub fn cursors(request: &Request<'_>, is_own: bool) -> Vec<Value> {
    let mut all = cursors::idle(request.service);
    all.extend(request.server.streams.idle(|stream| stream.name()));
    all.extend(request.server.tails.idle(|tail| tail.name()));
    all.extend(request.server.listings.idle(|listing| listing.namespace.clone()));

    let mut rows = Vec::new();
    for cursor in all {
        let Some(mut row) = visible_row(request, "idleCursor", &cursor.user, is_own) else { continue };
        row["ns"] = cursor.namespace.into();
        row["cursor"] = json!({
            "cursorId": long(cursor.id.unsigned_abs()),
            "createdDate": date(cursor.opened),
            "lastAccessDate": date(cursor.used),
        });
        rows.push(row);
    }
    rows
}

pub fn sessions(request: &Request<'_>, is_own: bool) -> Vec<Value> {
    let mut rows = Vec::new();
    for (user, started) in request.server.transactions.idle(request.service) {
        let Some(mut row) = visible_row(request, "idleSession", &user, is_own) else { continue };
        if let Some(id) = started.session {
            row["lsid"] = json!({ "id": { "$uuid": Uuid::from_bytes(id).to_string() } });
        }
        row["transaction"] = json!({
            "parameters": { "txnNumber": long(started.number), "autocommit": false },
            "timeOpenMicros": long(started.at.elapsed().as_micros() as u64),
        });
        rows.push(row);
    }
    rows
}

/// The common fields, if the caller wants and may see the resources of `user`.
fn visible_row(request: &Request<'_>, kind: &str, user: &str, is_own: bool) -> Option<Value> {
    let principal = &request.context.principal;
    if user != principal.name && (is_own || !principal.has(MONITOR)) {
        return None;
    }

    let users = json!([{ "user": user, "db": "admin" }]);
    Some(json!({ "type": kind, "host": request.service.cluster.name(), "active": false, "effectiveUsers": users }))
}

fn date(at: Instant) -> Value {
    json!({ "$date": long(now_ms().saturating_sub(at.elapsed().as_millis() as u64)) })
}
