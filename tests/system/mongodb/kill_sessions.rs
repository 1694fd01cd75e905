//! `killSessions`.

use bson::{Document, doc};

use super::activity::endless_get_more;
use super::wire::{Connection, code, in_transaction, session_id};
use super::{add_user, connect, connect_as, contents, node_with_password};
use crate::common::Cluster;
use crate::common::activity::{fill, operation};

const INTERRUPTED: i64 = 11601;

/// Opens a cursor in a session, and returns the command that continues it.
async fn open(connection: &mut Connection, session: &Document, stage: Document) -> Document {
    let open = doc! { "aggregate": "items", "pipeline": [stage], "cursor": { "batchSize": 1 }, "lsid": session };
    let cursor = connection.run("shop", open).await.batch().0;
    doc! { "getMore": cursor, "collection": "items", "batchSize": 1, "lsid": session }
}

#[tokio::test(flavor = "multi_thread")]
async fn killing_a_session_ends_its_query_cursors_and_transaction_on_another_node() {
    let cluster = Cluster::with_mongo_ports(3).await;
    let node = &cluster.nodes[0];
    node.post("/api/dbs", r#"{"name":"shop","model":"bson"}"#).await.ok();
    fill(node).await;
    cluster.nodes[1].catch_up().await;
    let mut client = connect(node).await;
    let mut killer = connect(&cluster.nodes[1]).await;

    let session = session_id();
    let cursor = open(&mut client, &session, doc! { "$skip": 1 }).await;
    let stream = open(&mut client, &session, doc! { "$changeStream": {} }).await;
    let unrelated = open(&mut client, &session_id(), doc! { "$skip": 1 }).await;
    let mut endless = endless_get_more(&mut client).await;
    endless.insert("lsid", &session);
    client.run("shop", in_transaction(doc! { "insert": "log", "documents": [{}] }, &session, 1, true)).await.ok();

    let (reply, _) = tokio::join!(client.run("shop", endless), async {
        operation(node, "getMore", "running").await;
        killer.run("shop", doc! { "killSessions": [&session] }).await.ok()
    });
    reply.error(INTERRUPTED);
    client.run("shop", cursor).await.error(code::CURSOR_NOT_FOUND);
    client.run("shop", stream).await.error(code::CURSOR_NOT_FOUND);
    client.run("shop", unrelated).await.ok();

    let commit = in_transaction(doc! { "commitTransaction": 1 }, &session, 1, false);
    client.run("admin", commit).await.error(code::NO_SUCH_TRANSACTION);
    assert_eq!(contents(&mut client, "shop", "log").await, []);
}

#[tokio::test(flavor = "multi_thread")]
async fn users_kill_only_their_own_sessions() {
    let node = node_with_password().await;
    fill(&node).await;
    add_user(&node, "ada", "reader", "shop").await;
    add_user(&node, "bob", "owner", "shop").await;
    let mut ada = connect_as(&node, "ada").await;
    let mut bob = connect_as(&node, "bob").await;
    let session = session_id();
    let more = open(&mut ada, &session, doc! { "$skip": 1 }).await;

    bob.run("admin", doc! { "killSessions": [&session] }).await.ok();
    bob.run("admin", doc! { "killSessions": [] }).await.ok();
    for invalid in [doc! { "killSessions": 1 }, doc! { "killSessions": [1] }, doc! { "killSessions": [{}] }] {
        assert!(!ada.run("admin", invalid).await.is_ok());
    }
    ada.run("shop", more.clone()).await.ok();

    ada.run("admin", doc! { "killSessions": [] }).await.ok();
    ada.run("shop", more).await.error(code::CURSOR_NOT_FOUND);
}
