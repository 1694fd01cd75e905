//! A request of several commands rejects a reused idempotency key before its first command.

use serde_json::{Value, json};

use crate::common::{Answer, Node};
use crate::requests::run_ok;

async fn send(node: &Node, key: &str, (method, path): (&str, &str), body: &Value) -> Answer {
    node.send(node.request(method, path).header("Idempotency-Key", key).body(body.to_string())).await
}

/// The databases, and the documents and indexes of the collection `c`.
async fn contents(node: &Node, db: &str) -> [Value; 3] {
    [
        node.get("/api/dbs").await.ok(),
        node.get(&format!("/api/query?db={db}&col=c")).await.ok(),
        node.get(&format!("/api/index?db={db}&col=c")).await.ok(),
    ]
}

#[tokio::test(flavor = "multi_thread")]
async fn a_request_of_several_commands_with_a_reused_key_has_no_effect() {
    let node = Node::standalone(json!({})).await;
    for db in ["json", "bson"] {
        node.post("/api/dbs", json!({ "name": db, "model": db })).await.ok();
        let save = format!("/api/doc?db={db}&col=c");
        let rev = send(&node, db, ("POST", &save), &json!({ "_id": "a", "n": 0 })).await.ok()["rev"].take();
        run_ok(&node, db, "db.c.createIndex({n: 1})").await;

        let options = format!("/api/cols/options?db={db}&col=c");
        node.patch(&options, json!({ "index": { "keyPattern": { "n": 1 }, "prepareUnique": true } })).await.ok();
        let before = contents(&node, db).await;

        let command = format!("/api/command?db={db}");
        let aggregate = format!("/api/aggregate?db={db}&col=c");
        let bulk_after = |failing: &str| {
            let operations = format!("{failing}, {{insertOne: {{document: {{n: 5}}}}}}");
            json!({ "command": format!("db.c.bulkWrite([{operations}], {{ordered: false}})") })
        };
        for (route, body) in [
            (("POST", &*aggregate), json!([{ "$merge": { "into": "c", "whenMatched": [{ "$set": { "n": 1 } }] } }])),
            (("POST", &aggregate), json!([{ "$out": { "db": "new", "coll": "c" } }])),
            (("POST", &command), bulk_after("{deleteMany: {filter: {$expr: {$divide: [1, '$n']}}}}")),
            (("POST", &command), bulk_after("{insertOne: {document: {_id: [1]}}}")),
            (("PATCH", &options), json!({ "index": { "keyPattern": { "n": 1 }, "unique": true } })),
            (("POST", "/api/undo"), json!({ "db": db, "col": "c", "at": rev, "as": "c", "into": "new" })),
        ] {
            let response = send(&node, db, route, &body).await;
            assert_eq!(response.error_code(), "conflict", "{db}: {body}: {}", response.body);
            assert_eq!(contents(&node, db).await, before, "{db}: {body}");
        }

        let dry_run = json!({ "index": { "keyPattern": { "n": 1 }, "unique": true }, "dryRun": true });
        send(&node, db, ("PATCH", &options), &dry_run).await.ok();
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_in_a_transaction_creates_its_database_with_a_key_that_was_used_outside() {
    let node = Node::standalone(json!({})).await;
    send(&node, "used", ("POST", "/api/doc?db=shop&col=c"), &json!({})).await.ok();

    let tx = node.post("/api/tx/begin", "").await.ok()["txID"].take();
    let path = format!("/api/command?db=new&tx={}", tx.as_str().unwrap());
    send(&node, "used", ("POST", &path), &json!({ "command": "db.c.insertOne({_id: 'a'})" })).await.ok();
    node.post("/api/tx/commit", json!({ "txID": tx })).await.ok();

    assert_eq!(node.get("/api/doc?db=new&col=c&id=a").await.ok()["_id"], "a");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_retried_purge_reports_the_cleanup_of_its_first_attempt() {
    let node = Node::standalone(json!({})).await;
    node.post("/api/doc?db=shop&col=c", "{}").await.ok();

    let purge = async || {
        let request = node.request("POST", "/api/history/purge?db=shop&clean=true").header("Idempotency-Key", "purge");
        node.send(request).await.ok()["rev"].as_u64().unwrap()
    };
    assert_eq!(purge().await, purge().await);
}
