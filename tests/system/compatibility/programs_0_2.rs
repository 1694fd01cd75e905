//! Files, request bodies and commands that worked with release 0.2.0.

use bson::doc;
use serde_json::{Value, json};

use crate::common::{Node, free_ports};
use crate::mongodb::wire::{Connection, code, in_transaction, session_id};

/// The values of the field `v` that an import would store, as JSON, and its warnings.
async fn preview(node: &Node, parameters: &str, file: &str) -> (Value, String) {
    let report = node.post(&format!("/api/import?col=c&format=csv&dry_run=true&{parameters}"), file).await.ok();
    let values = report["sample"].as_array().unwrap().iter().map(|document| document["v"].clone());
    (values.collect(), report["warnings"].to_string())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cell_that_cannot_be_a_list_makes_its_column_numeric() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/dbs", json!({ "name": "bson", "model": "bson" })).await.ok();

    for (cells, expected) in [
        ("1,234,567|12,000|950", json!([1_234_567, 12_000, 950])),
        ("2,000,500|7", json!([2_000_500, 7])),
        ("0,05|10,5", json!([0.05, 10.5])),
        ("1234,5|-0,75", json!([1234.5, -0.75])),
        ("1 234,5|2,5", json!([1234.5, 2.5])),
        ("1,2|0,10|-3,0", json!(["1,2", "0,10", "-3,0"])),
        ("12,000|5", json!(["12,000", "5"])),
    ] {
        let rows: String = cells.split('|').map(|cell| format!("x,\"{cell}\"\n")).collect();
        for db in ["db=json", "db=bson"] {
            let (values, warnings) = preview(&node, db, &format!("k,v\n{rows}")).await;
            assert_eq!(values, expected, "{cells}");
            assert!(warnings.contains("decimal="), "{cells}: {warnings}");
        }
    }

    // The column next to it is still accepted.
    assert_eq!(preview(&node, "db=json", "k,v\n\"0,05\",1.234\n").await.0, json!([1.234]));
}

#[tokio::test(flavor = "multi_thread")]
async fn numbered_columns_warn_and_can_be_read_as_an_object() {
    let node = Node::standalone(json!({})).await;
    let file = "_id;v.0;v.1;v.2\na;5;;1,5\n";

    for (option, expected) in
        [("", json!([5, null, 1.5])), ("true", json!([5, null, 1.5])), ("false", json!({ "0": 5, "2": 1.5 }))]
    {
        let (values, warnings) = preview(&node, &format!("db=d&arrays={option}"), file).await;
        assert_eq!(values[0], expected);
        assert_eq!(warnings.contains("arrays=false"), option.is_empty(), "{warnings}");
    }

    for invalid in ["format=csv&arrays=maybe", "format=csv&arrays=true&nest=false", "format=json&arrays=false"] {
        node.post(&format!("/api/import?db=d&col=c&{invalid}"), file).await.error("bad_request");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn empty_optional_body_fields_are_ignored() {
    let node = Node::standalone(json!({})).await;
    for name in ["txID", "parameters", "transaction", "tx", "timeout", "minIndex", "consistency"] {
        for empty in ["null", "false", "\"\"", "[ ]", "{}"] {
            let body = format!(r#"{{"command":"SELECT 1 AS n","{name}": {empty} }}"#);
            assert_eq!(node.post("/api/command?db=d", body).await.ok(), json!([{ "n": 1 }]));
        }
    }

    // Ignoring these could change the request.
    for (path, body) in [
        ("/api/command?db=d", r#"{"command":"SELECT 1","txID":null,"txID":"t"}"#),
        ("/api/command?db=d", r#"{"command":"SELECT 1","txID":null,"parameters":[0]}"#),
        ("/api/dbs", r#"{"name":"d","foward":false}"#),
    ] {
        assert!(node.post(path, body).await.error("bad_request").to_string().contains("did you mean"));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn an_index_on_id_accepts_the_options_that_it_satisfies() {
    let node = Node::with_mongo_port().await;
    let mut connection = Connection::open(&node.mongo_address().unwrap()).await.unwrap();
    node.post("/api/dbs", json!({ "name": "json" })).await.ok();

    for db in ["json", "bson"] {
        for mut index in
            [doc! { "unique": true }, doc! { "sparse": true }, doc! { "partialFilterExpression": { "a": 1 } }]
        {
            index.extend(doc! { "key": { "_id": 1 }, "name": "_id_1" });
            connection.run(db, doc! { "createIndexes": "c", "indexes": [index] }).await.ok();
        }
        connection.run(db, doc! { "insert": "c", "documents": [{ "_id": "a" }] }).await.ok();
        assert_eq!(connection.run(db, doc! { "listIndexes": "c" }).await.batch().1.len(), 1);

        let statement = json!({ "command": "db.c.createIndex({_id: 1}, {unique: true})" });
        node.post(&format!("/api/command?db={db}"), statement).await.ok();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn deferred_unique_checks_allow_a_swap_but_no_duplicate() {
    let node = Node::standalone(json!({ "MongoPort": free_ports(1), "MongoDeferUniqueChecks": true })).await;
    let mut connection = Connection::open(&node.mongo_address().unwrap()).await.unwrap();
    node.post("/api/dbs", json!({ "name": "json" })).await.ok();
    let item = |id: &str, pos: i32| doc! { "_id": id, "pos": pos };
    let set = |id: &str, pos: i32| {
        doc! { "update": "c", "updates": [{ "q": { "_id": id }, "u": { "$set": { "pos": pos } } }] }
    };
    let commit = || doc! { "commitTransaction": 1 };

    for db in ["json", "bson"] {
        let index = doc! { "key": { "pos": 1 }, "name": "pos", "unique": true };
        connection.run(db, doc! { "createIndexes": "c", "indexes": [index] }).await.ok();
        connection.run(db, doc! { "insert": "c", "documents": [item("a", 1), item("b", 2)] }).await.ok();

        let session = session_id();
        connection.run(db, in_transaction(set("a", 2), &session, 1, true)).await.ok();
        connection.run(db, in_transaction(set("b", 1), &session, 1, false)).await.ok();
        connection.run("admin", in_transaction(commit(), &session, 1, false)).await.ok();

        // A driver must not retry a transaction that can never commit.
        connection.run(db, in_transaction(set("a", 1), &session, 2, true)).await.ok();
        let reply = connection.run("admin", in_transaction(commit(), &session, 2, false)).await;
        reply.error(code::DUPLICATE_KEY);
        assert!(!reply.has_label("TransientTransactionError"));
        assert_eq!(connection.run(db, doc! { "find": "c" }).await.batch().1, [item("a", 2), item("b", 1)]);
    }
}
