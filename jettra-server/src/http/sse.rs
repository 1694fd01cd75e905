//! Server-Sent Events.

use bytes::Bytes;
use jettra_client::wire::{ChangeData, ChangeOp, CollectionPath, CompactedData, Position, ProgressData};
use serde::Serialize;

use crate::document::extended::id;
use crate::document::{Value, ValueModel};
use crate::error::Error;
use crate::service::watch::EventFormat;
use crate::state::{Change, Changed};

/// The events of `GET /api/watch`.
pub static CHANGE_FORMAT: EventFormat = EventFormat {
    change,
    document: |event| member(event, "doc").map(Value::bytes),
    undecided,
    progress: |position, index| event("progress", Some(position), &ProgressData { index }),
    compacted: |oldest| event("compacted", None, &CompactedData { oldest }),
    lagging: b"event: lagging\ndata: {}\n\n",
};

/// A member of the data of an encoded change.
fn member<'a>(event: &'a [u8], name: &str) -> Option<Value<'a>> {
    let data = event.split(|byte| *byte == b'\n').find_map(|line| line.strip_prefix(b"data: "))?;
    ValueModel::Json.value(data).member(name)
}

/// Names the document of an encoded change, so that the client can read it and decide.
fn undecided(position: Position, change: &[u8], error: &Error) -> Bytes {
    let [db, col, id] = ["db", "col", "id"].map(|name| member(change, name).map(Value::text));
    let data = serde_json::json!({ "db": db, "col": col, "id": id, "rev": position.rev, "message": error.message() });
    event("undecided", Some(position), &data)
}

/// Encodes a change as an SSE event.
fn change(changed: &Changed) -> Bytes {
    // A `bson` database stores a document under a key, and records its `_id` in the detail.
    let exact_id = changed.detail.as_ref().and_then(|detail| ValueModel::Json.value(detail).member("_id"));
    let for_client = |key: &String| Some(exact_id.map_or_else(|| key.clone(), |json| id::text(&json).into_owned()));
    let (op, id, to) = match &changed.change {
        Change::Saved { id } => (ChangeOp::Save, for_client(id), None),
        Change::Deleted { id } | Change::Expired { id } => (ChangeOp::Delete, for_client(id), None),
        // Watchers do not receive these.
        Change::Defined => return Bytes::new(),
        // Clients skip a named event that they do not know.
        Change::Erased => {
            let data = serde_json::json!({ "db": changed.db, "col": changed.col, "rev": changed.position.rev });
            return event("erased", Some(changed.position), &data);
        }
        Change::Dropped => (ChangeOp::DeleteCollection, None, None),
        Change::Renamed { db, col } => {
            (ChangeOp::RenameCollection, None, Some(CollectionPath { db: db.clone(), col: col.clone() }))
        }
    };
    let rev = changed.position.rev;
    let by = matches!(changed.change, Change::Expired { .. }).then(|| "ttl".to_owned());
    let data = ChangeData { op, db: changed.db.clone(), col: changed.col.clone(), id, rev, to, by, doc: None };
    let fields = json(&data);
    let mut out = Vec::with_capacity(fields.len() + changed.doc.as_ref().map_or(0, Bytes::len) + 64);
    out.extend_from_slice(format!("id: {}\ndata: ", changed.position).as_bytes());
    out.extend_from_slice(&fields);
    for (name, doc) in [(",\"doc\":", &changed.doc), (",\"before\":", &changed.before)] {
        let Some(doc) = doc else { continue };
        // Documents are compact JSON, so they contain no newline that would end the `data` field.
        out.pop();
        out.extend_from_slice(name.as_bytes());
        out.extend_from_slice(doc);
        out.push(b'}');
    }
    out.extend_from_slice(b"\n\n");
    out.into()
}

/// Encodes a named SSE event.
pub fn event(kind: &str, id: Option<Position>, data: &impl Serialize) -> Bytes {
    let id = id.map_or(String::new(), |id| format!("id: {id}\n"));
    let data = String::from_utf8(json(data)).unwrap_or_default();
    format!("{id}event: {kind}\ndata: {data}\n\n").into()
}

/// Serializes event data, which cannot fail for the types used here.
fn json(data: &impl Serialize) -> Vec<u8> {
    serde_json::to_vec(data).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn events_have_their_fields_in_the_contracts_order() {
        let changed = |kind: Change, doc: Option<&'static str>| Changed {
            before: None,
            position: Position { rev: 812, n: 3 },
            db: "shop".to_owned(),
            col: "users".to_owned(),
            change: kind,
            detail: None,
            is_new: false,
            collection: 1,
            doc: doc.map(|doc| Bytes::from_static(doc.as_bytes())),
        };
        let id = || "a\"\n".to_owned();
        let shown = |changed| String::from_utf8(change(&changed).to_vec()).unwrap();
        assert_eq!(
            shown(changed(Change::Saved { id: id() }, Some(r#"{"_id":"a\"\n","n":1}"#))),
            "id: 812.3\ndata: {\"op\":\"save\",\"db\":\"shop\",\"col\":\"users\",\"id\":\"a\\\"\\n\",\"rev\":812,\
             \"doc\":{\"_id\":\"a\\\"\\n\",\"n\":1}}\n\n"
        );
        assert!(shown(changed(Change::Saved { id: id() }, None)).ends_with("\"rev\":812}\n\n"));
        assert!(shown(changed(Change::Deleted { id: id() }, None)).contains(r#"{"op":"delete","db":"shop""#));
        assert_eq!(
            shown(changed(Change::Dropped, None)),
            "id: 812.3\ndata: {\"op\":\"delete_collection\",\"db\":\"shop\",\"col\":\"users\",\"rev\":812}\n\n"
        );
        let renamed = Change::Renamed { db: "shop".to_owned(), col: "people".to_owned() };
        assert!(
            shown(changed(renamed, None)).ends_with("\"rev\":812,\"to\":{\"db\":\"shop\",\"col\":\"people\"}}\n\n")
        );
        assert_eq!(
            event("progress", Some(Position::after(7)), &ProgressData { index: 7 }),
            "id: 7\nevent: progress\ndata: {\"index\":7}\n\n"
        );
    }
}
