//! `MongoReplicaSet`: discovery, failover, and commits that are retried without a recovery token.

use bson::{Document, doc};
use serde_json::json;

use super::wire::{code, in_transaction, session_id};
use super::{connect, contents, insert};
use crate::common::{Cluster, LIMIT, Node, eventually, free_ports};

/// The node's reply to `hello`, once it lists all members and names this primary.
async fn hello(node: &Node, primary: &Node) -> Document {
    let port = format!(":{}", primary.mongo_address().unwrap().rsplit(':').next().unwrap());
    eventually(LIMIT, "the node knows the replica set", async || {
        let reply = connect(node).await.run("admin", doc! { "hello": 1 }).await.body;
        let is_complete = reply.get_array("hosts").is_ok_and(|hosts| hosts.len() == 3)
            && reply.get_str("primary").is_ok_and(|address| address.ends_with(&port));
        if is_complete { Ok(reply) } else { Err(reply.to_string()) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn the_primary_follows_the_leader_and_decides_earlier_transactions() {
    let mut cluster =
        Cluster::start_each_with(3, || json!({ "MongoPort": free_ports(1), "MongoReplicaSet": "rs" })).await;
    let old = cluster.leader().await;
    for (place, node) in cluster.nodes.iter().enumerate() {
        let reply = hello(node, &cluster.nodes[old]).await;
        assert_eq!((reply.get_str("setName").unwrap(), reply.get("msg")), ("rs", None));
        assert_eq!(reply.get_bool("isWritablePrimary").unwrap(), place == old);
    }
    let election = hello(&cluster.nodes[old], &cluster.nodes[old]).await.get_object_id("electionId").unwrap();
    let (mut primary, mut other) = (connect(&cluster.nodes[old]).await, connect(&cluster.nodes[(old + 1) % 3]).await);
    let sessions = [session_id(), session_id(), session_id()];
    for (id, session) in (0..).zip(&sessions) {
        primary.run("shop", in_transaction(insert(doc! { "_id": id }), session, 1, true)).await.ok();
    }
    let [committed, fenced, lost] =
        sessions.map(|session| in_transaction(doc! { "commitTransaction": 1 }, &session, 1, false));
    let time = primary.run("admin", committed.clone()).await.ok().get_timestamp("operationTime").unwrap();
    other.run("admin", fenced.clone()).await.error(code::NO_SUCH_TRANSACTION);
    primary.run("admin", fenced).await.error(code::NO_SUCH_TRANSACTION);

    cluster.nodes[old].kill();
    let new = &cluster.nodes[cluster.leader_other_than(old).await];
    assert!(hello(new, new).await.get_object_id("electionId").unwrap() > election);
    let mut primary = connect(new).await;
    assert_eq!(primary.run("admin", committed).await.ok().get_timestamp("operationTime").unwrap(), time);
    assert!(primary.run("admin", lost).await.has_label("TransientTransactionError"));
    assert_eq!(contents(&mut primary, "shop", "items").await, [doc! { "_id": 0 }]);
    eventually(LIMIT, "the status shows the stopped member", async || {
        let status = connect(new).await.run("admin", doc! { "replSetGetStatus": 1 }).await.ok();
        let members = status.get_array("members").unwrap().iter();
        let mut states: Vec<_> =
            members.map(|member| member.as_document().unwrap().get_i32("state").unwrap()).collect();
        states.sort_unstable();
        if states == [1, 2, 8] { Ok(()) } else { Err(status.to_string()) }
    })
    .await;
}
