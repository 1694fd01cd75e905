//! The statements of a bulk write share log entries, with the results that they would have one by one.

use std::collections::HashSet;

use bson::{Bson, Document, doc};
use serde_json::json;

use super::wire::{Connection, integer, retryable, session_id};
use super::{connect, contents, watch};
use crate::common::{Cluster, Node};

fn upsert(filter: Document, change: Document) -> Document {
    doc! { "q": filter, "u": change, "upsert": true }
}

/// Creates `shop.items` with a unique index on `k`, and returns the command that reads its events.
async fn create_items(connection: &mut Connection) -> Document {
    let index = doc! { "key": { "k": 1 }, "name": "k", "unique": true };
    connection.run("shop", doc! { "createIndexes": "items", "indexes": [index] }).await.ok();
    watch(connection, "items", doc! {}).await
}

async fn events(connection: &mut Connection, stream: &Document, count: usize) -> Vec<Document> {
    let mut events = Vec::new();
    for _ in 0..30 {
        events.extend(connection.run("shop", stream.clone()).await.batch().1);
        if events.len() >= count {
            break;
        }
    }
    assert_eq!(events.len(), count, "{events:?}");
    events
}

/// The number of log entries that caused the events: `clusterTime` is the log index.
fn entries(events: &[Document]) -> usize {
    events.iter().map(|event| event.get_timestamp("clusterTime").unwrap()).collect::<HashSet<_>>().len()
}

#[tokio::test(flavor = "multi_thread")]
async fn statements_share_one_entry_and_a_retry_on_another_node_repeats_none() {
    let cluster = Cluster::with_mongo_ports(3).await;
    let followers = cluster.followers().await;
    let mut first = connect(&cluster.nodes[followers[0]]).await;
    let mut second = connect(&cluster.nodes[followers[1]]).await;
    let (stream, session) = (create_items(&mut first).await, session_id());
    let each = |statement: fn(i32) -> Document| (0..50).map(statement).collect::<Vec<_>>();
    let upserts = each(|n| upsert(doc! { "_id": n }, doc! { "$set": { "k": n } }));
    let increments = each(|n| doc! { "q": { "k": n }, "u": { "$inc": { "n": 1 } } });
    let replacements = each(|n| doc! { "q": { "_id": n }, "u": { "k": n } });
    let writes = [
        doc! { "update": "items", "updates": upserts },
        doc! { "update": "items", "updates": increments, "ordered": false },
        doc! { "update": "items", "updates": replacements },
        doc! { "delete": "items", "deletes": each(|n| doc! { "q": { "k": n }, "limit": 1 }) },
    ];
    for (number, write) in (1..).zip(writes) {
        let write = retryable(write, &session, number);
        let (reply, retry) = (first.run("shop", write.clone()).await.ok(), second.run("shop", write).await.ok());
        assert_eq!(reply.get("n").and_then(integer), Some(50));
        for field in ["n", "nModified", "upserted", "operationTime"] {
            assert_eq!(reply.get(field), retry.get(field), "{field}");
        }
        assert_eq!(entries(&events(&mut first, &stream, 50).await), 1);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn shared_entries_give_the_errors_events_and_documents_of_single_statements() {
    let set = |id: i32, k: Bson| upsert(doc! { "_id": id }, doc! { "$set": { "k": k } });
    let increment = |filter: Document| doc! { "q": filter, "u": { "$inc": { "n": 1 } } };
    let statements = [
        set(1, 1.into()),
        set(2, 2.into()),
        // A duplicate key, and later the same document without one.
        set(3, 1.into()),
        set(3, 3.into()),
        increment(doc! { "k": 1 }),
        increment(doc! { "k": 1 }),
        increment(doc! { "$nothing": 1 }),
        // The index becomes multikey, which outdates the plan of the next statement.
        set(4, vec![4, 5].into()),
        increment(doc! { "k": 2 }),
        // No index serves this filter.
        increment(doc! { "n": 2 }),
        set(5, 6.into()),
    ];
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    for (is_ordered, changes) in [(true, 2), (false, 9)] {
        let mut results = Vec::new();
        for size in [1, statements.len()] {
            let (stream, mut errors) = (create_items(&mut connection).await, Vec::new());
            for (first, chunk) in (0..).zip(statements.chunks(size)) {
                let write = doc! { "update": "items", "updates": chunk.to_vec(), "ordered": is_ordered };
                let reply = connection.run("shop", write).await.body;
                for error in reply.get_array("writeErrors").into_iter().flatten() {
                    let mut error = error.as_document().unwrap().clone();
                    errors.push((first + integer(&error.remove("index").unwrap()).unwrap(), error));
                }
                if is_ordered && !errors.is_empty() {
                    break;
                }
            }
            let events = events(&mut connection, &stream, changes).await;
            assert_eq!(entries(&events) == changes, size == 1);
            let fields = ["operationType", "documentKey", "fullDocument", "updateDescription"];
            let events: Vec<_> = events.iter().map(|event| fields.map(|field| event.get(field).cloned())).collect();
            results.push((errors, events, contents(&mut connection, "shop", "items").await));
            connection.run("shop", doc! { "drop": "items" }).await.ok();
        }
        assert_eq!(results[0], results[1]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn each_statement_gets_its_own_timestamp() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let stamp = |id: i32| upsert(doc! { "_id": id }, doc! { "$currentDate": { "t": { "$type": "timestamp" } } });
    connection.run("shop", doc! { "update": "items", "updates": [stamp(1), stamp(2)] }).await.ok();
    let items = contents(&mut connection, "shop", "items").await;
    assert!(items[0].get_timestamp("t").unwrap() < items[1].get_timestamp("t").unwrap());
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bulk_write_as_text_shares_entries_and_keeps_every_version() {
    let node = Node::with_mongo_port().await;
    let upsert =
        |id| json!({ "updateOne": { "filter": { "_id": id }, "update": { "$inc": { "n": 1 } }, "upsert": true } });
    let command = format!("db.items.bulkWrite({})", json!(["a", "b", "a", "b", "a", "b"].map(upsert)));
    node.post("/api/command?db=plain", json!({ "command": command })).await.ok();
    let versions = node.get("/api/versions?db=plain&col=items&id=a").await.ok();
    assert_eq!(versions.as_array().unwrap().len(), 2);
    // The name of a version identifies its log entry.
    assert_eq!(node.get("/api/versions?db=plain&col=items&id=b").await.ok(), versions);
}
