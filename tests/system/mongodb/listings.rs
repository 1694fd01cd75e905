//! Lists of collections, indexes and sessions.

use bson::{Document, doc};
use serde_json::json;

use super::wire::{code, session_id};
use super::{add_user, connect, connect_as, node_with_password};
use crate::common::activity::fill;
use crate::common::{Cluster, LIMIT, Node, eventually, free_ports};

#[tokio::test(flavor = "multi_thread")]
async fn indexes_are_listed_in_batches_checked_and_counted() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let indexes = [doc! { "key": { "a": 1 }, "name": "a" }, doc! { "key": { "b": 1 }, "name": "b", "sparse": true }];
    connection.run("shop", doc! { "createIndexes": "items", "indexes": indexes }).await.ok();

    let list = doc! { "listIndexes": "items", "cursor": { "batchSize": 2 }, "includeIndexBuildInfo": true };
    let (cursor, first) = connection.run("shop", list).await.batch();
    assert_eq!(first.len(), 2);
    let more = doc! { "getMore": cursor, "collection": "items" };
    let last = doc! { "spec": { "v": 2, "key": { "b": 1 }, "name": "b", "sparse": true } };
    assert_eq!(connection.run("shop", more.clone()).await.batch(), (0, vec![last]));
    connection.run("shop", more).await.error(code::CURSOR_NOT_FOUND);

    for (db, is_strict, errors) in [("shop", true, 1), ("shop", false, 0), ("other", true, 0)] {
        let check =
            doc! { "validateDBMetadata": 1, "db": db, "apiParameters": { "version": "1", "strict": is_strict } };
        assert_eq!(connection.run("admin", check).await.ok().get_array("apiVersionErrors").unwrap().len(), errors);
    }

    assert_eq!(connection.run("shop", doc! { "drop": "items" }).await.ok().get_i32("nIndexesWas").unwrap(), 3);
}

#[tokio::test(flavor = "multi_thread")]
async fn only_an_administrator_lists_and_kills_the_sessions_of_others() {
    let node = node_with_password().await;
    fill(&node).await;
    add_user(&node, "ada", "owner", "shop").await;
    add_user(&node, "bob", "admin", "*").await;
    let mut ada = connect_as(&node, "ada").await;
    let mut bob = connect_as(&node, "bob").await;
    let session = session_id();
    let cursor = ada.run("shop", doc! { "find": "items", "batchSize": 1, "lsid": &session }).await.batch().0;

    let list =
        |all_users: bool| doc! { "aggregate": 1, "pipeline": [{ "$listLocalSessions": { "allUsers": all_users } }] };
    ada.run("admin", list(true)).await.error(code::UNAUTHORIZED);
    assert_eq!(bob.run("admin", list(false)).await.batch().1, []);
    assert_eq!(
        bob.run("admin", list(true)).await.batch().1[0].get_document("_id").unwrap().get("id"),
        session.get("id")
    );

    let more = doc! { "getMore": cursor, "collection": "items", "batchSize": 1, "lsid": &session };
    ada.run("admin", doc! { "killAllSessions": [] }).await.error(code::UNAUTHORIZED);
    bob.run("admin", doc! { "killAllSessions": [{ "user": "eva", "db": "admin" }] }).await.ok();
    ada.run("shop", more.clone()).await.ok();
    bob.run("admin", doc! { "killAllSessions": [] }).await.ok();
    ada.run("shop", more).await.error(code::CURSOR_NOT_FOUND);
}

#[tokio::test(flavor = "multi_thread")]
async fn collection_scans_are_counted() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    connection.run("shop", super::insert(doc! { "_id": 1 })).await.ok();
    for filter in [doc! { "a": 1 }, doc! { "_id": { "$gt": 0 } }, doc! { "b": 1 }] {
        connection.run("shop", doc! { "find": "items", "filter": filter }).await.ok();
    }

    let stages =
        [doc! { "$collStats": { "queryExecStats": {} } }, doc! { "$replaceWith": "$queryExecStats.collectionScans" }];
    let command = doc! { "aggregate": "items", "pipeline": stages };

    // A query's thread counts the scan after it has handed over the last batch.
    let total = eventually(LIMIT, "both scans are counted", async || {
        let total = connection.run("shop", command.clone()).await.batch().1[0].get_i64("total").unwrap();
        if total >= 2 { Ok(total) } else { Err(total.to_string()) }
    })
    .await;
    assert_eq!(total, 2);
}

#[tokio::test(flavor = "multi_thread")]
async fn system_names_are_listed_if_a_filter_names_them_or_the_node_is_configured_to() {
    let name = |entry: &Document| entry.get_str("name").unwrap().to_owned();
    for is_on in [false, true] {
        let node = Node::standalone(json!({ "MongoPort": free_ports(1), "MongoListSystemNames": is_on })).await;
        let mut connection = connect(&node).await;
        connection.run("blog", doc! { "create": "recent", "viewOn": "posts" }).await.ok();

        let collections = connection.run("blog", doc! { "listCollections": 1 }).await.batch().1;
        let names: Vec<_> = collections.iter().map(name).collect();
        assert_eq!(names.join(" "), if is_on { "recent system.views" } else { "recent" });

        for (filter, by_default, configured) in [
            (doc! {}, "blog", "admin blog config local"),
            (doc! { "name": { "$ne": "admin" } }, "blog", "blog config local"),
            (doc! { "name": { "$in": ["admin", "blog"] } }, "admin blog", "admin blog"),
        ] {
            let reply = connection.run("admin", doc! { "listDatabases": 1, "filter": filter }).await.ok();
            let databases = reply.get_array("databases").unwrap();
            let names: Vec<_> = databases.iter().map(|entry| name(entry.as_document().unwrap())).collect();
            assert_eq!(names.join(" "), if is_on { configured } else { by_default });
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_session_on_several_nodes_is_listed_once() {
    let cluster = Cluster::with_mongo_ports(3).await;
    let session = session_id();
    for node in &cluster.nodes[1..] {
        connect(node).await.run("shop", doc! { "find": "items", "lsid": &session }).await.ok();
    }

    let list =
        doc! { "aggregate": "system.sessions", "pipeline": [{ "$listSessions": {} }, { "$project": { "_id.id": 1 } }] };
    let rows = connect(&cluster.nodes[0]).await.run("config", list).await.batch().1;
    assert_eq!(rows, [doc! { "_id": session }]);
}
