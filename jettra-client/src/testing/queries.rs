//! The subset of queries, pipelines and commands that the examples need: equality filters and sorting by one field.
//! Anything else is rejected. Indexes are only listed.

use std::cmp::Ordering;

use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use serde_json::{Map, Value, json};

use super::call::{Call, Reply};
use super::store::{Store, merge, with_id};
use crate::wire::ErrorCode;

/// The response to a call. Errors are responses too, but using `Err` lets handlers return them with `?`.
pub(super) type HandlerResult = Result<Reply, Reply>;

/// A document as stored text and as a parsed value.
type Found<'a> = (&'a str, Value);

pub(super) fn refused(what: &str) -> Reply {
    Reply::error(ErrorCode::BadRequest, &format!("a node in memory {what}"))
}

/// Parses a filter of equal fields. Extended JSON values are equal if they are written alike.
pub(super) fn matcher(filter: &Value) -> Result<impl Fn(&Value) -> bool, Reply> {
    const TYPES: [&str; 5] = ["$oid", "$date", "$numberLong", "$numberDecimal", "$binary"];
    let fields = move || filter.as_object().into_iter().flatten();
    let is_operator = |key: &String| key.starts_with('$') && !TYPES.contains(&key.as_str());
    let has_operators = |value: &Value| value.as_object().is_some_and(|value| value.keys().any(is_operator));
    if fields().any(|(name, value)| name.starts_with('$') || has_operators(value)) {
        return Err(refused("knows only filters of fields that are equal, such as {\"city\":\"Paris\"}"));
    }
    Ok(move |document: &Value| fields().all(|(name, value)| &document[name] == value))
}

/// The documents of a collection that match the filter.
fn passing<'a>(store: &'a Store, db: &str, col: &str, filter: &Value) -> Result<Vec<Found<'a>>, Reply> {
    let matches = matcher(filter)?;
    let documents =
        store.documents(db, col).map(|json| (json, serde_json::from_str::<Value>(json).unwrap_or_default()));
    Ok(documents.filter(|(_, document)| matches(document)).collect())
}

/// Sorts documents by one field. `order` has the form `born`, `born:desc` or `{"born":-1}`.
fn sort(found: &mut [Found<'_>], order: &str) -> Result<(), Reply> {
    let object = serde_json::from_str::<Map<String, Value>>(order).ok();
    let (path, is_descending) = match object.as_ref().map(|object| object.iter().collect::<Vec<_>>()).as_deref() {
        Some([(path, direction)]) => (path.as_str(), *direction == &json!(-1)),
        None if !order.contains(',') => {
            order.split_once(':').map_or((order, false), |(path, way)| (path, way == "desc"))
        }
        _ => return Err(refused("puts documents in the order of one field only")),
    };
    let compare = |a: &Value, b: &Value| match (a, b) {
        (Value::String(a), Value::String(b)) => a.cmp(b),
        _ => a.as_f64().partial_cmp(&b.as_f64()).unwrap_or(Ordering::Equal),
    };
    found.sort_by(|(_, a), (_, b)| {
        let order = compare(&a[path], &b[path]);
        if is_descending { order.reverse() } else { order }
    });
    Ok(())
}

fn id(found: &Found<'_>) -> String {
    let id = &found.1["_id"];
    id.as_str().map_or_else(|| id.to_string(), str::to_owned)
}

/// The continuation token for a document: its id, percent-encoded to be valid in a header.
fn token(found: &Found<'_>) -> String {
    utf8_percent_encode(&id(found), NON_ALPHANUMERIC).to_string()
}

fn array<'a>(texts: impl Iterator<Item = &'a str>) -> String {
    format!("[{}]", texts.collect::<Vec<_>>().join(","))
}

/// Serves `GET` and `POST /api/query`. The next page starts after the last document of this one.
pub(super) fn query(store: &Store, call: &Call) -> HandlerResult {
    let asked = call.body_or_params();
    let text = |name: &str| asked[name].as_str().unwrap_or_default();
    let number = |name: &str| asked[name].as_u64().or_else(|| text(name).parse().ok()).map(|number| number as usize);
    let mut found = passing(store, text("db"), text("col"), &asked["filter"])?;
    if !text("sort").is_empty() {
        sort(&mut found, text("sort"))?;
    }
    let is_last = |found: &Found<'_>| id(found) == text("after") || token(found) == text("after");
    let after = found.iter().position(is_last).map_or(0, |at| at + 1);
    let limit = Some(number("limit").unwrap_or(100)).filter(|limit| *limit > 0).unwrap_or(usize::MAX);
    let behind = &found[(after + number("offset").unwrap_or(0)).min(found.len())..];
    let page = &behind[..limit.min(behind.len())];
    if asked["explain"] == true || text("explain") == "true" {
        return Ok(explanation(
            store,
            (text("db"), text("col")),
            &asked["filter"],
            page.len(),
            !text("sort").is_empty(),
        ));
    }
    let next = page.last().filter(|_| page.len() < behind.len()).map(token);
    Ok(Reply { next, ..Reply::text(array(page.iter().map(|found| found.0)), None) })
}

/// The report on a scan of the whole collection.
fn explanation(store: &Store, (db, col): (&str, &str), filter: &Value, returned: usize, sorts: bool) -> Reply {
    let plan =
        json!({"stage": "fetch", "filter": filter, "input": {"stage": "scan", "index": "_id", "direction": "forward"}});
    Reply::json(&json!({
        "plan": plan, "candidates": [{"index": "_id", "taken": true, "why": "no_condition"}],
        "keysExamined": 0, "documentsExamined": store.documents(db, col).count(), "returned": returned,
        "sortInMemory": sorts, "ms": 0.1, "revision": store.index,
    }))
}

/// `GET /api/count`.
pub(super) fn count(store: &Store, call: &Call) -> HandlerResult {
    let (db, col, _) = call.place();
    let filter = serde_json::from_str(call.param("filter")).unwrap_or_default();
    let count = passing(store, db, col, &filter)?.len();
    if call.param("explain") == "true" {
        return Ok(explanation(store, (db, col), &filter, count, false));
    }
    Ok(Reply::json(&json!({"count": count})))
}

/// Serves `POST /api/aggregate` for an optional `$match` followed by an optional `$count`.
pub(super) fn aggregate(store: &Store, call: &Call) -> HandlerResult {
    let (db, col, _) = call.place();
    if call.param("explain") == "true" {
        return Err(refused("does not explain pipelines"));
    }
    pipeline(store, db, col, &call.json())
}

fn pipeline(store: &Store, db: &str, col: &str, stages: &Value) -> HandlerResult {
    let stages = stages.as_array().ok_or_else(|| refused("takes an array of stages"))?;
    let mut filter = &Value::Null;
    let mut count = None;
    for stage in stages {
        match stage.as_object().and_then(|stage| stage.iter().next()) {
            Some((name, given)) if name == "$match" && filter.is_null() && count.is_none() => filter = given,
            Some((name, given)) if name == "$count" && count.is_none() => count = given.as_str(),
            _ => return Err(refused("knows only the stages $match and $count")),
        }
    }
    let found = passing(store, db, col, filter)?;
    Ok(match count {
        Some(name) => Reply::json(&json!([{name: found.len()}])),
        None => Reply::text(array(found.iter().map(|found| found.0)), None),
    })
}

/// Serves `POST /api/command` for `SELECT * FROM <collection>` and a few mongosh methods with JSON arguments.
pub(super) fn command(store: &mut Store, call: &Call) -> HandlerResult {
    let (db, command) = (call.param("db"), call.field("command"));
    let unknown = || {
        let detail = json!({"line": 1, "column": 1});
        Reply::error_with(ErrorCode::BadRequest, "a node in memory does not know this command", detail)
    };
    if let ["SELECT", "*", "FROM", col] = command.split_whitespace().collect::<Vec<_>>()[..] {
        return pipeline(store, db, col, &json!([]));
    }
    let taken = command.strip_prefix("db").and_then(|command| command.trim().strip_suffix(')')?.split_once('('));
    let (path, arguments) = taken.ok_or_else(unknown)?;
    let (col, method) = path.rsplit_once('.').ok_or_else(unknown)?;
    let col = col.trim_start_matches(['.', '[', '"']).trim_end_matches("\"]");
    let arguments = if arguments == "?" { call.json()["params"].to_string() } else { format!("[{arguments}]") };
    let arguments: Vec<Value> = serde_json::from_str(&arguments).map_err(|_| unknown())?;
    let argument = |place: usize| arguments.get(place).unwrap_or(&Value::Null);
    match method {
        "insertMany" => insert(store, db, col, argument(0)),
        "aggregate" => pipeline(store, db, col, argument(0)),
        "distinct" => {
            let found = passing(store, db, col, argument(1))?;
            let mut values: Vec<&Value> = Vec::new();
            for (_, document) in &found {
                let value = &document[argument(0).as_str().unwrap_or_default()];
                if !value.is_null() && !values.contains(&value) {
                    values.push(value);
                }
            }
            Ok(Reply::json(&json!(values)))
        }
        "find" => Ok(Reply::text(array(passing(store, db, col, argument(0))?.iter().map(|found| found.0)), None)),
        "countDocuments" => Ok(done("", passing(store, db, col, argument(0))?.len())),
        "deleteMany" => {
            let ids: Vec<String> = passing(store, db, col, argument(0))?.iter().map(id).collect();
            for id in &ids {
                store.put((db, col, id), None, None);
            }
            Ok(done(" documents deleted", ids.len()))
        }
        "updateMany" | "updateOne" => {
            let most = if method == "updateOne" { 1 } else { usize::MAX };
            let found: Vec<_> = passing(store, db, col, argument(0))?.into_iter().take(most).collect();
            let found: Vec<(String, Value)> = found.iter().map(|found| (id(found), found.1.clone())).collect();
            let set = argument(1).get("$set").ok_or_else(|| refused("knows only the update $set"))?;
            for (id, mut document) in found.iter().cloned() {
                merge(&mut document, set.clone());
                store.put((db, col, &id), Some(document.to_string()), None);
            }
            Ok(done(" documents updated", found.len()))
        }
        _ => Err(unknown()),
    }
}

fn insert(store: &mut Store, db: &str, col: &str, documents: &Value) -> HandlerResult {
    let documents = documents.as_array().ok_or_else(|| refused("takes an array of documents"))?;
    let named: Option<Vec<(String, String)>> =
        documents.iter().map(|document| with_id(&document.to_string(), uuid::Uuid::now_v7().to_string())).collect();
    let named = named.ok_or_else(|| refused("takes JSON objects as documents"))?;
    if let Some((id, _)) = named.iter().find(|(id, _)| store.document(db, col, id).is_some()) {
        return Err(Reply::error(ErrorCode::Conflict, &format!("there is a document {id:?} already")));
    }
    let ids: Vec<String> = named.iter().map(|(id, _)| id.clone()).collect();
    for (id, json) in named {
        store.put((db, col, &id), Some(json), None);
    }
    Ok(Reply::json(&json!({"message": format!("{} documents", ids.len()), "count": ids.len(), "ids": ids})))
}

fn done(what: &str, count: usize) -> Reply {
    Reply::json(&json!({"message": format!("{count}{what}"), "count": count}))
}

/// Serves `GET`, `POST` and `DELETE /api/index`. It stores only the definitions.
pub(super) fn index(store: &mut Store, call: &Call) -> Reply {
    let mut asked = call.json();
    let (db, col, _) = call.place();
    match call.method.as_str() {
        "POST" => {
            let paths = asked["keys"].as_array().into_iter().flatten().filter_map(|key| key[0].as_str());
            let field = paths.collect::<Vec<_>>().join(",");
            let name = asked["name"].as_str().unwrap_or(&field).to_owned();
            let (db, col) = (call.field("database"), call.field("collection"));
            let mut shown = json!({"field": field, "unique": false, "name": name, "state": "ready", "entries": 0});
            if let Some(asked) = asked.as_object_mut() {
                asked.retain(|name, _| name != "database" && name != "collection");
            }
            merge(&mut shown, asked);
            store.indexes.insert((db, col, name), shown);
            Reply::status("created")
        }
        "DELETE" => {
            store.indexes.remove(&(db.to_owned(), col.to_owned(), call.param("name").to_owned()));
            Reply::status("deleted")
        }
        _ => {
            let here = store.indexes.iter().filter(|((in_db, in_col, _), _)| in_db == db && in_col == col);
            Reply::json(&here.map(|(_, index)| index.clone()).collect())
        }
    }
}
