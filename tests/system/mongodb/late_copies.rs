//! Copies of a write that arrive after the session has moved on, and commits whose node hangs.

use bson::{Document, doc};
use serde_json::json;

use super::wire::{Connection, code, in_transaction, retryable, session_id};
use super::{connect, connect_as, contents, old_node_with_driver};
use crate::common::{Cluster, LIMIT, Node, eventually};
use crate::compatibility::levels::upgrade;

fn upsert(id: i32) -> Document {
    doc! { "q": { "_id": id }, "u": { "$inc": { "n": 1 } }, "upsert": true }
}

async fn assert_late_copies_are_rejected(connection: &mut Connection, db: &str) {
    let invalid = doc! { "q": { "$nothing": 1 }, "u": {} };
    let writes = [
        doc! { "insert": "jobs", "documents": [{ "_id": "a" }, { "_id": "b" }] },
        doc! { "insert": "jobs", "documents": [{ "_id": "a" }, { "_id": "a" }, { "_id": "b" }], "ordered": false },
        // The first operation of these never reaches the log.
        doc! { "insert": "jobs", "documents": [{ "_id": [] }, { "_id": "b" }], "ordered": false },
        doc! { "update": "jobs", "updates": [invalid, upsert(1), upsert(2)], "ordered": false },
        doc! { "findAndModify": "jobs", "query": { "_id": "a" }, "update": { "n": 1 }, "upsert": true },
    ];
    for (write, was_applied) in writes.iter().flat_map(|write| [(write, true), (write, false)]) {
        let session = session_id();
        let write = retryable(write.clone(), &session, 1);
        if was_applied {
            connection.run(db, write.clone()).await;
        }
        let delete = doc! { "delete": "jobs", "deletes": vec![doc! { "q": {}, "limit": 1 }; 2] };
        connection.run(db, retryable(delete, &session, 2)).await.ok();
        let late = connection.run(db, write.clone()).await;
        assert_eq!(contents(connection, db, "jobs").await, [], "{write}");
        late.error(code::TRANSACTION_TOO_OLD);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn no_step_of_a_late_copy_is_applied() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    node.post("/api/dbs", json!({ "name": "plain" })).await.ok();
    for db in ["typed", "plain"] {
        assert_late_copies_are_rejected(&mut connection, db).await;
    }

    // A later step advances the session too, and a late copy creates no database.
    let session = session_id();
    let insert = doc! { "insert": "jobs", "documents": [{ "_id": [] }, { "_id": 1 }], "ordered": false };
    connection.run("typed", retryable(insert.clone(), &session, 2)).await;
    connection.run("gone", retryable(insert.clone(), &session, 1)).await.error(code::TRANSACTION_TOO_OLD);
    assert!(!node.get("/api/dbs").await.body.contains("gone"));
    connection.run("typed", in_transaction(doc! { "find": "jobs" }, &session, 4, true)).await.ok();
    connection.run("typed", retryable(insert, &session, 3)).await.error(code::TRANSACTION_TOO_OLD);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_a_write_in_steps_is_not_repeated_after_the_upgrade() {
    let root = tempfile::tempdir().unwrap();
    let (mut node, mut connection) = old_node_with_driver(root.path()).await;

    let write = retryable(doc! { "update": "jobs", "updates": [upsert(1), upsert(1)] }, &session_id(), 1);
    connection.run("typed", write.clone()).await.ok();
    upgrade(&mut node).await;
    let mut connection = connect_as(&node, "driver").await;
    connection.run("typed", write).await.ok();
    assert_eq!(contents(&mut connection, "typed", "jobs").await, [doc! { "_id": 1, "n": 2 }]);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bulk_write_with_a_rejected_key_writes_nothing() {
    let node = Node::with_mongo_port().await;
    let bulk = "db.jobs.bulkWrite([{insertOne: {document: {}}}, {insertOne: {document: {}}}], {ordered: false})";
    for (header, first, second, error) in
        [("Jettra-Session", "s;2;1", "s;1;0", "bad_request"), ("Idempotency-Key", "k", "k", "conflict")]
    {
        let send = async |key: &str, command: &str| {
            let request = node.request("POST", "/api/command?db=shop").header(header, key);
            node.send(request.body(json!({ "command": command }).to_string())).await
        };
        send(first, "db.other.insertOne({})").await.ok();
        send(second, bulk).await.error(error);
        assert_eq!(node.get("/api/query?db=shop&col=jobs").await.ok(), json!([]));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_transaction_whose_node_hangs_is_aborted_through_another_node() {
    let cluster = Cluster::with_mongo_ports(3).await;
    let followers = cluster.followers().await;
    let (owner, other) = (&cluster.nodes[followers[0]], &cluster.nodes[followers[1]]);
    let (mut first, mut second, session) = (connect(owner).await, connect(other).await, session_id());
    let insert = doc! { "insert": "jobs", "documents": [{ "_id": 1 }] };
    let started = first.run("shop", in_transaction(insert, &session, 1, true)).await.ok();
    let commit = doc! { "commitTransaction": 1, "recoveryToken": started.get("recoveryToken").unwrap() };
    let commit = in_transaction(commit, &session, 1, false);
    let tx = owner.post("/api/tx/begin", "").await.ok()["txID"].as_str().unwrap().to_owned();
    owner.post(&format!("/api/doc?db=shop&col=jobs&tx={tx}"), "{}").await.ok();

    owner.pause();
    let mut hurried = commit.clone();
    hurried.insert("maxTimeMS", 1_000);
    eventually(LIMIT, "the commit fails as a transient error", async || {
        let reply = second.run("admin", hurried.clone()).await;
        let is_aborted =
            reply.code() == Some(code::NO_SUCH_TRANSACTION) && reply.has_label("TransientTransactionError");
        if is_aborted { Ok(()) } else { Err(reply.to_string()) }
    })
    .await;
    let rollback = format!("/api/tx/rollback?txID={tx}&timeout=1");
    eventually(LIMIT, "the rollback succeeds", async || other.try_post(&rollback, "").await?.success()).await;

    owner.resume();
    first.run("admin", commit).await.error(code::NO_SUCH_TRANSACTION);
    owner.post(&format!("/api/tx/commit?txID={tx}"), "").await.error("not_found");
    assert_eq!(contents(&mut second, "shop", "jobs").await, []);
}
