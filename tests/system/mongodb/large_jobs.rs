//! Writes that take several commands: smaller steps at a limit, concurrent merges, and rejected documents.

use bson::{Document, doc};
use futures_util::future::join_all;
use serde_json::json;

use super::wire::{Connection, integer, retryable, session_id};
use super::{connect, connect_as, contents, old_node_with_driver};
use crate::common::Node;
use crate::compatibility::levels::upgrade;

const DATABASES: [&str; 2] = ["plain", "typed"];

async fn start() -> (Node, Connection) {
    let node = Node::with_mongo_port().await;
    node.post("/api/dbs", json!({ "name": "plain" })).await.ok();
    let connection = connect(&node).await;
    (node, connection)
}

async fn count(connection: &mut Connection, db: &str, col: &str, filter: Document) -> i64 {
    let reply = connection.run(db, doc! { "count": col, "query": filter }).await.ok();
    reply.get("n").and_then(integer).unwrap()
}

async fn create_unique_index(connection: &mut Connection, db: &str, col: &str, field: &str) {
    let index = doc! { "key": { field: 1 }, "name": field, "unique": true };
    connection.run(db, doc! { "createIndexes": col, "indexes": [index] }).await.ok();
}

async fn applied_index(node: &Node) -> u64 {
    node.get("/api/dbs").await.header("x-jettra-index").unwrap().parse().unwrap()
}

fn aggregate(stages: &[Document]) -> Document {
    doc! { "aggregate": "source", "pipeline": stages.to_vec(), "cursor": {} }
}

fn add_up(target: &str, on: &str) -> Document {
    doc! { "$merge": { "into": target, "on": on, "whenMatched": [{ "$set": { "n": { "$add": ["$n", "$$new.n"] } } }] } }
}

#[tokio::test(flavor = "multi_thread")]
async fn every_job_takes_smaller_steps_at_the_work_limit() {
    let (node, mut connection) = start().await;
    let db = "typed";
    // A lookahead is charged its worst case, so one command takes about 15 of these documents.
    let validator = doc! { "text": { "$regex": r"^(?!\s*$).+" } };
    for col in ["source", "out", "merged", "imported"] {
        connection.run(db, doc! { "create": col, "validator": &validator }).await.ok();
    }
    let documents: Vec<_> = (0..40).map(|id| doc! { "_id": id, "n": 0, "text": "x".repeat(3_000) }).collect();
    connection.run(db, doc! { "insert": "source", "documents": documents, "ordered": false }).await.ok();

    let atomic = json!({ "command": "db.source.updateMany({}, {$inc: {n: 1}})" });
    node.post("/api/command?db=typed", atomic).await.error("too_large");
    let update = doc! { "update": "source", "updates": [{ "q": {}, "u": { "$inc": { "n": 1 } }, "multi": true }] };
    let update = retryable(update, &session_id(), 1);
    let merge = serde_json::to_string(&json!([{ "$merge": {
        "into": "merged", "whenMatched": [{ "$set": { "n": "merged twice" } }],
    } }]))
    .unwrap();
    for _attempt in 0..2 {
        let reply = connection.run(db, update.clone()).await.ok();
        assert_eq!(reply.get("nModified").and_then(integer), Some(40));

        let request = || node.request("POST", "/api/aggregate?db=typed&col=source").header("Idempotency-Key", "merge");
        for response in join_all((0..4).map(|_| node.send(request().body(merge.clone())))).await {
            response.ok();
        }
    }

    connection.run(db, aggregate(&[doc! { "$out": "out" }])).await.ok();
    let file = node.get("/api/export?db=typed&col=source&format=ndjson").await.body;
    node.post("/api/import?db=typed&col=imported&format=ndjson", file).await.ok();
    for col in ["source", "out", "merged", "imported"] {
        assert_eq!(count(&mut connection, db, col, doc! { "n": 1 }).await, 40, "{col}");
    }

    // No step is small enough for these documents.
    let grow = doc! { "$set": { "text": vec!["x".repeat(3_000); 20] } };
    let update = doc! { "update": "source", "updates": [{ "q": {}, "u": &grow, "multi": true }] };
    connection.run(db, update).await.error(10334);
    for stage in [doc! { "$out": "out" }, doc! { "$merge": "out" }] {
        connection.run(db, aggregate(&[grow.clone(), stage])).await.error(10334);
    }
    assert_eq!(contents(&mut connection, db, "out").await, contents(&mut connection, db, "imported").await);
}

#[tokio::test(flavor = "multi_thread")]
async fn concurrent_merges_on_a_unique_key_all_count_and_a_real_duplicate_names_the_target() {
    const CLIENTS: i32 = 4;
    // Enough that the clients compute their first batches at the same time.
    const KEYS: i64 = 400;
    let (node, mut connection) = start().await;
    for db in DATABASES {
        let documents: Vec<_> = (0..KEYS).map(|k| doc! { "k": k, "other": k, "n": 1 }).collect();
        connection.run(db, doc! { "insert": "source", "documents": documents }).await.ok();
        for field in ["other", "k"] {
            create_unique_index(&mut connection, db, "totals", field).await;
        }

        let merge = async |client: i32| {
            let add = json!([{ "$set": { "n": { "$add": ["$n", "$$new.n"] } } }]);
            let stages =
                json!([{ "$unset": "_id" }, { "$merge": { "into": "totals", "on": "k", "whenMatched": add } }]);
            let mut request = node.request("POST", &format!("/api/aggregate?db={db}&col=source"));
            if client % 2 == 0 {
                request = request.header("Idempotency-Key", format!("{db} {client}"));
            }
            node.send(request.body(stages.to_string())).await.ok();
        };
        join_all((0..CLIENTS).map(merge)).await;
        assert_eq!(count(&mut connection, db, "totals", doc! { "n": CLIENTS }).await, KEYS);

        let collide = doc! { "$set": { "k": { "$add": ["$k", KEYS] }, "other": -1 } };
        for stage in [add_up("totals", "k"), doc! { "$out": "totals" }] {
            let message = connection.run(db, aggregate(&[collide.clone(), stage])).await.error(11000);
            assert!(message.contains(&format!("collection: {db}.totals index: other")), "{message}");
        }
        assert_eq!(count(&mut connection, db, "totals", doc! {}).await, KEYS);
    }
}

/// Groups of a valid document, its id again, its unique key again, and one with a generated id that a validator may reject.
fn mixed_documents(groups: i32) -> Vec<Document> {
    let group = |n: i32| {
        [
            doc! { "_id": format!("a{n}"), "k": n },
            doc! { "_id": format!("a{n}"), "k": n + 100_000 },
            doc! { "_id": format!("b{n}"), "k": n },
            doc! { "k": -1 - n },
        ]
    };
    (0..groups).flat_map(group).collect()
}

/// The position and the code of each write error.
fn write_errors(reply: &Document) -> Vec<[i64; 2]> {
    let errors = reply.get_array("writeErrors").unwrap().iter().map(|error| error.as_document().unwrap());
    errors.map(|error| ["index", "code"].map(|name| error.get(name).and_then(integer).unwrap())).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn rejected_documents_of_an_unordered_insert_share_log_entries() {
    let (node, mut connection) = start().await;
    for db in DATABASES {
        connection.run(db, doc! { "create": "c", "validator": { "k": { "$gte": 0 } } }).await.ok();
        create_unique_index(&mut connection, db, "c", "k").await;
        let insert = doc! { "insert": "c", "documents": mixed_documents(500), "ordered": false };
        let insert = retryable(insert, &session_id(), 1);

        let before = applied_index(&node).await;
        let reply = connection.run(db, insert.clone()).await.body;
        assert!(applied_index(&node).await - before < 30);

        let expected = (0..2_000).filter(|n| n % 4 > 0).map(|n| [n, if n % 4 == 3 { 121 } else { 11000 }]);
        assert_eq!(write_errors(&reply), Vec::from_iter(expected));
        assert_eq!(reply.get("n").and_then(integer), Some(500));
        let deleted = connection.run(db, doc! { "delete": "c", "deletes": [{ "q": {}, "limit": 0 }] }).await.ok();
        assert_eq!(deleted.get("n"), reply.get("n"));

        let retry = connection.run(db, insert).await.body;
        for field in ["n", "writeErrors"] {
            assert_eq!(retry.get(field), reply.get(field), "{field}");
        }
        assert_eq!(count(&mut connection, db, "c", doc! {}).await, 0);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_an_unordered_insert_has_the_same_errors_after_the_upgrade_and_is_not_repeated() {
    let root = tempfile::tempdir().unwrap();
    let (mut node, mut connection) = old_node_with_driver(root.path()).await;
    let insert = doc! { "insert": "c", "documents": mixed_documents(5), "ordered": false };
    let retried = retryable(insert.clone(), &session_id(), 1);
    create_unique_index(&mut connection, "typed", "c", "k").await;
    let old = connection.run("typed", retried.clone()).await.body;

    upgrade(&mut node).await;
    let mut connection = connect_as(&node, "driver").await;
    let retry = connection.run("typed", retried).await.body;
    connection.run("typed", doc! { "delete": "c", "deletes": [{ "q": {}, "limit": 0 }] }).await.ok();
    let new = connection.run("typed", insert).await.body;

    assert_eq!(write_errors(&old).len(), 10);
    for field in ["n", "writeErrors"] {
        assert_eq!([retry.get(field), new.get(field)], [old.get(field); 2], "{field}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn skipped_documents_of_an_import_share_log_entries() {
    let (node, mut connection) = start().await;
    for db in DATABASES {
        create_unique_index(&mut connection, db, "c", "k").await;
        let group = |n| ["a", "a", "b"].map(|prefix| json!({ "_id": format!("{prefix}{n}"), "k": n }).to_string());
        let file = (0..300).flat_map(group).collect::<Vec<_>>().join("\n");

        let before = applied_index(&node).await;
        let report = node.post(&format!("/api/import?db={db}&col=c&format=ndjson&on_error=skip"), file).await.ok();

        assert!(applied_index(&node).await - before < 60);
        assert_eq!([&report["count"], &report["replaced"], &report["failed"]], [600, 300, 300]);
        assert_eq!(report["errors"][99]["line"], 300);
        assert_eq!(count(&mut connection, db, "c", doc! { "_id": { "$lt": "b" } }).await, 300);
    }
}
