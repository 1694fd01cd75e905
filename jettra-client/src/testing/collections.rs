//! Collection options, descriptions, tailing and undo. Options are listed but not enforced.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::call::{Call, Reply};
use super::queries::{HandlerResult, matcher, refused};
use super::store::Store;
use crate::wire::{CollectionPath, ErrorCode, PastPoint, Undo};

/// The number of documents in a response to `GET /api/tail`.
const TAIL_LIMIT: usize = 100;

/// `GET /api/cols/options`.
pub(super) fn list(store: &Store, call: &Call) -> Reply {
    let describe = |name: &String| {
        let options = json!(store.options(call.param("db"), name));
        let kind = if options["viewOn"].is_null() { "collection" } else { "view" };
        json!({"name": name, "type": kind, "options": options})
    };
    Reply::json(&store.collections(call.param("db")).into_iter().map(describe).collect())
}

/// `GET /api/describe`, with the top-level fields of all documents and their JSON types.
pub(super) fn describe(store: &Store, call: &Call) -> Reply {
    let (db, col, _) = call.place();
    let Some(options) = store.options(db, col) else { return Reply::not_found("collection") };

    let mut fields = BTreeMap::<String, BTreeMap<&str, u64>>::new();
    for json in store.documents(db, col) {
        for (name, value) in serde_json::from_str::<BTreeMap<String, Value>>(json).unwrap_or_default() {
            *fields.entry(name).or_default().entry(type_name(&value)).or_default() += 1;
        }
    }

    let field = |(name, types): (String, BTreeMap<&str, u64>)| {
        let count: u64 = types.values().sum();
        let types: Value = types.iter().map(|(name, count)| json!({"type": name, "count": count})).collect();
        json!({"path": name, "name": name, "depth": 0, "count": count, "types": types})
    };
    let documents = store.documents(db, col).count();
    let bytes: usize = store.documents(db, col).map(str::len).sum();
    let indexes = store.indexes.iter().filter(|((in_db, in_col, _), _)| in_db == db && in_col == col);
    Reply::json(&json!({
        "name": col,
        "type": "collection",
        "model": if store.bson.contains(db) { "bson" } else { "json" },
        "size": {"documents": documents, "dataBytes": bytes, "indexBytes": 0, "historyBytes": 0},
        "sampled": documents,
        "complete": true,
        "fields": fields.into_iter().map(field).collect::<Value>(),
        "fieldsTruncated": false,
        "indexes": indexes.map(|(_, index)| index).collect::<Vec<_>>(),
        "validator": options.get("validator"),
    }))
}

fn type_name(value: &Value) -> &'static str {
    match value {
        Value::Null => "null",
        Value::Bool(_) => "bool",
        Value::Number(_) => "number",
        Value::String(_) => "string",
        Value::Array(_) => "array",
        Value::Object(_) => "object",
    }
}

/// `POST` and `PATCH /api/cols/options`.
pub(super) fn set_options(store: &mut Store, call: &Call) -> Reply {
    let ((db, col, _), is_new) = (call.place(), call.method == "POST");
    let Value::Object(options) = call.json() else { return refused("takes options as a JSON object") };
    match store.options(db, col) {
        Some(existing) if is_new && *existing != options => {
            Reply::error(ErrorCode::Conflict, "the collection exists with other options")
        }
        None if !is_new => Reply::not_found("collection"),
        _ if options.contains_key("index") => refused("does not alter indexes"),
        _ => {
            store.add_options(db, col, options);
            Reply::status(if is_new { "created" } else { "ok" })
        }
    }
}

/// `GET /api/dbs/options`.
pub(super) fn database_options(store: &Store, call: &Call) -> Reply {
    if !store.engines.contains_key(call.param("db")) {
        return Reply::not_found("database");
    }
    Reply::json(store.database_options.get(call.param("db")).unwrap_or(&json!({})))
}

/// `PUT /api/dbs/options`.
pub(super) fn set_database_options(store: &mut Store, call: &Call) -> Reply {
    if !store.engines.contains_key(call.param("db")) {
        return Reply::not_found("database");
    }
    store.database_options.insert(call.param("db").to_owned(), call.json());
    Reply::status("altered")
}

/// `GET /api/tail`, without waiting. A position is the revision of an insert.
pub(super) fn tail(store: &Store, call: &Call) -> HandlerResult {
    let (db, col, _) = call.place();
    if store.options(db, col).ok_or_else(|| Reply::not_found("collection"))?.get("capped") != Some(&json!(true)) {
        return Err(refused("tails only capped collections"));
    }
    let after = call.number("after", 0) as u64;
    let filter = serde_json::from_str(call.param("filter")).unwrap_or_default();
    let matches = matcher(&filter)?;
    let is_wanted =
        |(rev, json): &(u64, &str)| *rev > after && matches(&serde_json::from_str(json).unwrap_or_default());
    let mut batch: Vec<_> = store.insertions(db, col).filter(is_wanted).collect();
    batch.sort_unstable();
    batch.truncate(TAIL_LIMIT);
    let position = batch.last().map_or(after, |(rev, _)| *rev);
    let documents = batch.iter().map(|(_, json)| *json).collect::<Vec<_>>().join(",");
    Ok(Reply::text(format!(r#"{{"documents":[{documents}],"position":"{position}"}}"#), None))
}

/// `POST /api/undo`, which restores only documents.
pub(super) fn undo(store: &mut Store, call: &Call) -> Reply {
    let mut body: serde_json::Map<String, Value> = serde_json::from_str(&call.body).unwrap_or_default();
    let skip = body.remove("skip").unwrap_or_default();
    let is_skipped = |col: &str| skip.as_array().is_some_and(|names| names.iter().any(|name| name == col));

    let Ok(Undo { db, col, at: PastPoint::Revision(rev), name, into, .. }) = serde_json::from_value(body.into()) else {
        return refused("has no clock: give the point of an undo as a revision");
    };
    if rev > store.index {
        return refused("has not reached that revision");
    }
    let target = if col.is_some() { into.as_ref().unwrap_or(&db) } else { &name };
    let is_taken =
        if col.is_some() { store.options(target, &name).is_some() } else { store.engines.contains_key(target) };
    if is_taken {
        return Reply::error(ErrorCode::Conflict, "the new name is taken");
    }
    let is_source = |path: &CollectionPath| path.db == db && col.as_ref().is_none_or(|col| path.col == *col);
    let states = store.states_at(rev, is_source);
    if states.is_empty() {
        return Reply::not_found("collection at that revision");
    }
    let mut documents = 0;
    for ((source, id), json) in states {
        let collection = if col.is_some() { &name } else { &source };
        store.create_collection(target, collection);
        if json.is_some() && !is_skipped(&source) {
            documents += 1;
            store.put((target, collection, &id), json, None);
        }
    }
    Reply::json(&json!({"status": "restored", "documents": documents}))
}
