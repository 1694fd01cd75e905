//! SQL's `UPDATE` and `DELETE` by id, which `apply` evaluates.

use futures_util::future::join_all;
use serde_json::json;

use crate::common::Node;
use crate::requests::run;

const HEX: &str = "0123456789abcdef01234567";

async fn start() -> Node {
    let node = Node::standalone(json!({})).await;
    node.post("/api/dbs", json!({ "name": "typed", "model": "bson" })).await.ok();
    node
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_increments_take_one_log_entry_each() {
    const CLIENTS: u64 = 32;
    /// Room for entries of the node's background tasks.
    const OTHER_ENTRIES: u64 = 4;
    let node = start().await;
    for (db, id, text) in
        [("plain", json!("a"), "a"), ("typed", json!("a"), "a"), ("typed", json!({ "$oid": HEX }), HEX)]
    {
        let saved = node.post(&format!("/api/doc?db={db}&col=c"), json!({ "_id": id, "n": 0 })).await;
        let increment = format!("UPDATE c SET n = n + 1 WHERE _id = '{text}'");
        for answer in join_all((0..CLIENTS).map(|_| run(&node, db, &increment))).await {
            assert_eq!(answer.ok()["modified"], 1);
        }
        assert_eq!(run(&node, db, &format!("db.c.count({{n: {CLIENTS}}})")).await.ok()["count"], 1);
        let deleted = run(&node, db, &format!("DELETE FROM c WHERE _id = '{text}'")).await;
        assert_eq!(deleted.ok()["count"], 1);
        let entries = deleted.number("x-jettra-index") - saved.number("x-jettra-index");
        assert!(entries <= CLIENTS + 1 + OTHER_ENTRIES, "{db} {id}: {entries} entries");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn text_that_names_a_string_and_an_object_id_changes_both() {
    let node = start().await;
    node.post("/api/docs?db=typed&col=c", json!([{ "_id": HEX, "n": 0 }, { "_id": { "$oid": HEX }, "n": 0 }]))
        .await
        .ok();
    for statement in ["UPDATE c SET n = n + 1", "UPDATE c SET n = 5", "DELETE FROM c"] {
        assert_eq!(run(&node, "typed", &format!("{statement} WHERE _id = '{HEX}'")).await.ok()["count"], 2);
    }
}
