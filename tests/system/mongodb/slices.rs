//! Imports and a driver's inserts are sliced beside small writes, with the results of whole steps.

use bson::{Document, doc};
use serde_json::{Value, json};

use super::wire::{integer, retryable, session_id};
use super::{connect, contents};
use crate::common::Node;

/// These fit into one step.
const DOCUMENTS: usize = 200;

/// With a wildcard index, slices are short even on a slow disk.
async fn start() -> Node {
    let node = Node::with_mongo_port().await;
    node.post("/api/command?db=shop", json!({ "command": "db.c.createIndex({'a.$**': 1})" })).await.ok();
    node
}

/// Each document refers to the next one, and the last to the first.
fn documents() -> impl Iterator<Item = Document> {
    (0..DOCUMENTS)
        .map(|n| doc! { "_id": n.to_string(), "next": ((n + 1) % DOCUMENTS).to_string(), "pad": "x".repeat(10_000) })
}

async fn write_small(node: &Node) {
    node.put("/api/doc?db=other&col=c&id=x", "{}").await.ok();
}

async fn import(node: &Node) -> Value {
    let line = |document: Document| {
        let fields = document.iter().map(|(name, value)| (name.clone(), value.as_str().unwrap()));
        Value::from_iter(fields).to_string()
    };
    let file = documents().map(line).collect::<Vec<_>>().join("\n");

    write_small(node).await;
    node.post("/api/import?db=shop&col=c&format=ndjson", file).await.ok()
}

async fn was_sliced(node: &Node) -> bool {
    let revision = async |n: usize| node.get(&format!("/api/doc?db=shop&col=c&id={n}")).await.header("etag").unwrap();
    revision(0).await != revision(DOCUMENTS - 1).await
}

async fn clear(node: &Node) {
    node.post("/api/command?db=shop", json!({ "command": "DELETE FROM c WHERE TRUE" })).await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn a_sliced_import_counts_each_document_once() {
    let node = start().await;
    for replaced in [0, DOCUMENTS] {
        let report = import(&node).await;
        assert_eq!([&report["count"], &report["replaced"]], [DOCUMENTS, replaced]);
        assert!(was_sliced(&node).await);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drivers_retry_of_a_sliced_insert_writes_nothing() {
    let node = start().await;
    let mut client = connect(&node).await;
    let insert = retryable(doc! { "insert": "c", "documents": Vec::from_iter(documents()) }, &session_id(), 1);

    write_small(&node).await;
    let first = client.run("shop", insert.clone()).await.ok();
    assert_eq!(first.get("n").and_then(integer), Some(DOCUMENTS as i64));
    assert!(was_sliced(&node).await);

    clear(&node).await;
    let retry = client.run("shop", insert).await.ok();
    assert_eq!([retry.get("n"), retry.get("operationTime")], [first.get("n"), first.get("operationTime")]);
    assert!(contents(&mut client, "shop", "c").await.is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn documents_that_refer_to_later_ones_are_written_together_beside_small_writes() {
    let node = start().await;
    let rule = json!({ "next": { "type": "referenced", "collectionreferenced": "c", "externalfield": "_id" } });
    node.post("/api/doc?db=shop&col=_rules", json!({ "_id": "c", "c": [rule] })).await.ok();
    assert_eq!(import(&node).await["count"], DOCUMENTS);

    for is_ordered in [true, false] {
        clear(&node).await;
        write_small(&node).await;
        let insert = doc! { "insert": "c", "documents": Vec::from_iter(documents()), "ordered": is_ordered };
        let reply = connect(&node).await.run("shop", insert).await.ok();
        assert_eq!(reply.get("n").and_then(integer), Some(DOCUMENTS as i64));
    }
}
