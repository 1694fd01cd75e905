//! Retryable writes and transactions, including retries on another node.

use bson::{Document, doc};

use super::wire::{code, in_transaction, retryable, session_id};
use super::{connect, contents};
use crate::common::{Cluster, Node};

fn increment(id: i32) -> Document {
    doc! { "update": "items", "updates": [{ "q": { "_id": id }, "u": { "$inc": { "n": 1 } } }] }
}

fn commit(started: &Document) -> Document {
    doc! { "commitTransaction": 1, "recoveryToken": started.get("recoveryToken").unwrap() }
}

/// A reply without the fields that depend on the node and the time.
fn result(mut reply: Document) -> Document {
    reply.remove("operationTime");
    reply.remove("$clusterTime");
    reply
}

#[tokio::test(flavor = "multi_thread")]
async fn a_write_or_commit_that_is_retried_on_another_node_is_applied_once() {
    let cluster = Cluster::with_mongo_ports(2).await;
    let (mut first, mut second) = (connect(&cluster.nodes[0]).await, connect(&cluster.nodes[1]).await);
    let session = session_id();
    let writes = [
        doc! { "insert": "items", "documents": [{ "_id": 1, "n": 0 }, { "_id": 2, "n": 0 }, { "_id": 3, "n": 0 }] },
        increment(1),
        doc! { "findAndModify": "items", "query": { "_id": 1 }, "update": { "$inc": { "n": 1 } }, "new": true },
        // A second execution would delete the other document that matches.
        doc! { "delete": "items", "deletes": [{ "q": { "n": 0 }, "limit": 1 }] },
    ];
    for (number, write) in (1..).zip(writes) {
        let write = retryable(write, &session, number);
        let original = result(first.run("shop", write.clone()).await.ok());
        assert_eq!(result(second.run("shop", write.clone()).await.ok()), original, "{write}");
    }
    // A delayed copy of an earlier write may be rejected or recognized, but must not be applied.
    second.run("shop", retryable(increment(1), &session, 2)).await;
    let documents = contents(&mut second, "shop", "items").await;
    assert_eq!((documents.len(), &documents[0]), (2, &doc! { "_id": 1, "n": 2 }));

    let started = first.run("shop", in_transaction(increment(1), &session, 5, true)).await.ok();
    first.run("admin", in_transaction(commit(&started), &session, 5, false)).await.ok();
    second.run("admin", in_transaction(commit(&started), &session, 5, false)).await.ok();
    assert_eq!(contents(&mut second, "shop", "items").await[0], doc! { "_id": 1, "n": 3 });

    // The first attempt of this commit never reached the transaction's node.
    let started = first.run("shop", in_transaction(increment(1), &session, 6, true)).await.ok();
    second.run("admin", in_transaction(commit(&started), &session, 6, false)).await.ok();
    assert_eq!(contents(&mut first, "shop", "items").await[0], doc! { "_id": 1, "n": 4 });
}

#[tokio::test(flavor = "multi_thread")]
async fn write_skew_and_a_commit_after_an_abort_are_transient_errors() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let documents = [doc! { "_id": 0, "n": 0 }, doc! { "_id": 1, "n": 0 }];
    connection.run("shop", doc! { "insert": "items", "documents": documents }).await.ok();
    let sessions = [session_id(), session_id()];
    let mut commits = Vec::new();
    for (own, session) in (0..).zip(&sessions) {
        let read_other = doc! { "find": "items", "filter": { "_id": 1 - own } };
        let started = connection.run("shop", in_transaction(read_other, session, 1, true)).await.ok();
        connection.run("shop", in_transaction(increment(own), session, 1, false)).await.ok();
        commits.push(in_transaction(commit(&started), session, 1, false));
    }
    connection.run("admin", commits[0].clone()).await.ok();
    let conflict = connection.run("admin", commits[1].clone()).await;
    conflict.error(code::WRITE_CONFLICT);
    assert!(conflict.has_label("TransientTransactionError"), "{conflict}");

    let started = connection.run("shop", in_transaction(increment(1), &sessions[1], 2, true)).await.ok();
    connection.run("admin", in_transaction(doc! { "abortTransaction": 1 }, &sessions[1], 2, false)).await.ok();
    let aborted = connection.run("admin", in_transaction(commit(&started), &sessions[1], 2, false)).await;
    aborted.error(code::NO_SUCH_TRANSACTION);
    assert!(aborted.has_label("TransientTransactionError"), "{aborted}");

    let expected = [doc! { "_id": 0, "n": 1 }, doc! { "_id": 1, "n": 0 }];
    assert_eq!(contents(&mut connection, "shop", "items").await, expected);
}
