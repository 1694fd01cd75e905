//! The requests that a server rejects, because they would not do what they seem to say.

use serde_json::{Map, Value};

use super::call::{Call, Reply};
use super::store::Store;
use crate::wire::ErrorCode;

const UPDATE_OPERATORS: [&str; 15] = [
    "$set",
    "$setOnInsert",
    "$unset",
    "$inc",
    "$mul",
    "$min",
    "$max",
    "$rename",
    "$currentDate",
    "$push",
    "$addToSet",
    "$pull",
    "$pullAll",
    "$bit",
    "$pop",
];

pub(super) fn of_empty_filter(call: &Call) -> Option<Reply> {
    let is_empty = call.params.get("filter")?.trim().is_empty();
    is_empty.then(|| bad_request("filter is empty: give it a value, or omit it to select all documents"))
}

/// Rejects a save or a patch of one document.
pub(super) fn of_document(store: &Store, call: &Call) -> Option<Reply> {
    match (call.method.as_str(), call.path.as_str()) {
        ("POST" | "PUT", "/api/doc") => of_operator(&call.body, false),
        ("PATCH", "/api/doc") => of_operator(&call.body, true).or_else(|| of_path(store, call)),
        _ => None,
    }
}

/// Rejects a top-level update operator. A patch may remove one, and has none in any of its objects.
pub(super) fn of_operator(json: &str, is_patch: bool) -> Option<Reply> {
    let mut pending: Vec<(String, Value)> = fields(json).into_iter().collect();
    while let Some((name, value)) = pending.pop() {
        if UPDATE_OPERATORS.contains(&name.as_str()) && !(is_patch && value.is_null()) {
            let message = format!("the update operator {name} would be stored as a field: apply it with updateOne");
            return Some(bad_request(&message));
        }
        if is_patch && let Value::Object(nested) = value {
            pending.extend(nested);
        }
    }
    None
}

/// Rejects a name with a dot in a patch, unless the document has that name or removing it cannot be meant as a path.
fn of_path(store: &Store, call: &Call) -> Option<Reply> {
    let (db, col, id) = call.place();
    let stored = store.document(db, col, id).map(|(_, json)| fields(json)).unwrap_or_default();
    let (name, _) = fields(&call.body).into_iter().find(|(name, value)| {
        let Some((first, _)) = name.split_once('.') else { return false };
        !stored.contains_key(name) && (!value.is_null() || stored.contains_key(first))
    })?;
    Some(bad_request(&format!("a patch has no paths, and the document has no field named {name:?}: nest the objects")))
}

fn fields(json: &str) -> Map<String, Value> {
    match crate::json::to_value(json) {
        Ok(Value::Object(fields)) => fields,
        _ => Map::new(),
    }
}

fn bad_request(message: &str) -> Reply {
    Reply::error(ErrorCode::BadRequest, message)
}
