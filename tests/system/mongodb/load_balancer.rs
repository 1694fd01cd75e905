//! Clients with `loadBalanced=true`, each of whose connections may reach another node.

use bson::oid::ObjectId;
use bson::{Document, doc};
use serde_json::json;

use super::wire::{Connection, code, in_transaction, retryable, session_id};
use super::{connect, contents, insert, watch};
use crate::common::{Cluster, LIMIT, Node, eventually, free_ports};

/// A connection after its handshake, and the id of its service.
async fn connect_balanced(node: &Node) -> (Connection, ObjectId) {
    eventually(LIMIT, "the node accepts the handshake", async || {
        let mut connection = connect(node).await;
        let reply = connection.run("admin", doc! { "hello": 1, "loadBalanced": true }).await;
        if !reply.is_ok() {
            return Err(reply.to_string());
        }

        let hello = reply.body;
        assert_eq!((hello.get_str("msg").unwrap(), hello.get("setName")), ("isdbgrid", None));
        assert!(hello.get_bool("isWritablePrimary").unwrap());
        Ok((connection, hello.get_object_id("serviceId").unwrap()))
    })
    .await
}

/// Inserts a document in a new transaction, and returns the command that commits it.
async fn begin(connection: &mut Connection, id: i32) -> Document {
    let session = session_id();
    let reply = connection.run("shop", in_transaction(insert(doc! { "_id": id }), &session, 1, true)).await.ok();
    let token = reply.get_document("recoveryToken").unwrap().clone();
    in_transaction(doc! { "commitTransaction": 1, "recoveryToken": token }, &session, 1, false)
}

async fn check_cluster(cluster: &Cluster) {
    let (mut pinned, first_id) = connect_balanced(&cluster.nodes[0]).await;
    let (mut other, second_id) = connect_balanced(&cluster.nodes[1]).await;
    assert_ne!(first_id, second_id);
    assert!(!connect(&cluster.nodes[0]).await.run("admin", doc! { "hello": 1 }).await.ok().contains_key("serviceId"));

    pinned.run("shop", doc! { "create": "items" }).await.ok();
    let next_events = watch(&mut pinned, "items", doc! {}).await;

    // Retries arrive at another node.
    let write = retryable(insert(doc! { "_id": 1 }), &session_id(), 1);
    pinned.run("shop", write.clone()).await.ok();
    other.run("shop", write).await.ok();
    let commit = begin(&mut pinned, 2).await;
    pinned.run("admin", commit.clone()).await.ok();
    other.run("admin", commit).await.ok();

    let (cursor, first) = pinned.run("shop", doc! { "find": "items", "batchSize": 1 }).await.batch();
    let (_, second) = pinned.run("shop", doc! { "getMore": cursor, "collection": "items" }).await.batch();
    assert_eq!([first, second].concat(), [doc! { "_id": 1 }, doc! { "_id": 2 }]);
    let (_, events) = pinned.run("shop", next_events).await.batch();
    assert_eq!(events[0].get_document("documentKey").unwrap(), &doc! { "_id": 1 });

    // The commit or the abort arrives at another node.
    let commit = begin(&mut pinned, 3).await;
    let aborted = begin(&mut pinned, 4).await;
    other.run("admin", commit).await.ok();
    let mut abort = doc! { "abortTransaction": 1 };
    abort.extend(aborted.clone().into_iter().skip(1));
    other.run("admin", abort).await.ok();
    other.run("admin", aborted).await.error(code::NO_SUCH_TRANSACTION);
    assert_eq!(contents(&mut other, "shop", "items").await, [1, 2, 3].map(|id| doc! { "_id": id }));
}

#[tokio::test(flavor = "multi_thread")]
async fn routers_serve_a_client_behind_a_load_balancer() {
    let cluster = Cluster::with_mongo_ports(3).await;
    cluster.settled().await;
    check_cluster(&cluster).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_closed_connection_ends_its_cursor_and_its_transaction() {
    let cluster = Cluster::with_mongo_ports(1).await;
    cluster.settled().await;
    let (mut pinned, _) = connect_balanced(&cluster.nodes[0]).await;
    let (mut other, _) = connect_balanced(&cluster.nodes[0]).await;
    pinned.run("shop", doc! { "insert": "items", "documents": [{ "_id": 1 }, { "_id": 2 }] }).await.ok();

    // One session has a cursor on each connection.
    let find = doc! { "find": "items", "batchSize": 1, "lsid": session_id() };
    let (closed_cursor, _) = pinned.run("shop", find.clone()).await.batch();
    let (open_cursor, _) = other.run("shop", find).await.batch();

    let aborted = begin(&mut pinned, 3).await;
    let moved = begin(&mut pinned, 4).await;
    let statement = in_transaction(insert(doc! { "_id": 5 }), moved.get_document("lsid").unwrap(), 1, false);
    other.run("shop", statement).await.ok();

    drop(pinned);
    let pipeline = [doc! { "$currentOp": { "idleSessions": true } }, doc! { "$match": { "type": "idleSession" } }];
    let list = doc! { "aggregate": 1, "pipeline": pipeline.to_vec(), "cursor": {} };
    eventually(LIMIT, "one transaction remains open", async || {
        let (_, open) = connect(&cluster.nodes[0]).await.run("admin", list.clone()).await.batch();
        if open.len() == 1 { Ok(()) } else { Err(format!("{open:?}")) }
    })
    .await;

    other.run("shop", doc! { "getMore": closed_cursor, "collection": "items" }).await.error(code::CURSOR_NOT_FOUND);
    other.run("shop", doc! { "getMore": open_cursor, "collection": "items" }).await.ok();
    other.run("admin", aborted).await.error(code::NO_SUCH_TRANSACTION);
    other.run("admin", moved).await.ok();
    assert_eq!(contents(&mut other, "shop", "items").await, [1, 2, 4, 5].map(|id| doc! { "_id": id }));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_replica_set_presents_routers_to_a_client_behind_a_load_balancer() {
    let cluster = Cluster::start_each_with(3, || json!({ "MongoPort": free_ports(1), "MongoReplicaSet": "rs" })).await;
    cluster.settled().await;
    check_cluster(&cluster).await;
}
