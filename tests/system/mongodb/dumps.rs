//! The commands and database names that the restore of a whole MongoDB server needs. `tests/mongodb` runs the real tools.

use bson::doc;
use serde_json::json;

use super::wire::code;
use super::{add_user, connect, connect_as, contents, node_with_password};
use crate::common::Node;

const NAMES: [&str; 5] = ["_private", "_scheduled_0a1b2c3d", "a+b&c=%2F#?", "<b>'\n", "e\u{301}😀"];

#[tokio::test(flavor = "multi_thread")]
async fn a_bson_database_has_any_name_of_mongodb() {
    let mut node = Node::with_mongo_port().await;
    let mut driver = connect(&node).await;
    node.post("/api/dbs", json!({ "name": "plain" })).await.ok();
    for name in NAMES {
        node.post("/api/dbs", json!({ "name": name })).await.error("invalid_name");
        node.post("/api/dbs/rename", json!({ "oldName": "plain", "newName": name })).await.error("invalid_name");
        driver.run(name, doc! { "insert": "c", "documents": [{ "_id": 1 }] }).await.ok();

        let encoded: String = name.bytes().map(|byte| format!("%{byte:02X}")).collect();
        let file = node.post(&format!("/api/backup?db={encoded}"), "").await.ok()["file"].take();
        assert!(!file.as_str().unwrap().starts_with("_scheduled_"), "{file}");
        driver.run(name, doc! { "dropDatabase": 1 }).await.ok();
        node.post("/api/restore", json!({ "file": file, "db": name })).await.ok();
    }
    for name in ["*", "_system", "_a.b", "a/b"] {
        assert!(!driver.run(name, doc! { "create": "c" }).await.is_ok(), "{name}");
    }

    node.restart().await;
    node.catch_up().await;
    let mut driver = connect(&node).await;
    let listed = driver.run("admin", doc! { "listDatabases": 1 }).await.ok();
    assert_eq!(listed.get_array("databases").unwrap().len(), NAMES.len() + 1);
    for name in NAMES {
        assert_eq!(contents(&mut driver, name, "c").await, [doc! { "_id": 1 }]);
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn dumped_users_are_rejected_by_name_and_old_indexes_are_built() {
    let node = Node::with_mongo_port().await;
    let mut driver = connect(&node).await;
    let user = doc! { "_id": "shop.eva", "user": "eva", "db": "shop", "roles": [] };
    let merge = doc! { "_mergeAuthzCollections": 1, "tempUsersCollection": "admin.tempusers" };

    let error = driver.run("admin", doc! { "insert": "tempusers", "documents": [user] }).await.error(121);
    assert!(error.contains("shop.eva") && error.contains("--nsExclude"), "{error}");
    driver.run("admin", merge.clone()).await.ok();
    driver.run("admin", doc! { "insert": "tempusers", "documents": [{ "user": "of an application" }] }).await.ok();
    assert!(driver.run("admin", merge).await.error(115).contains("--nsExclude"));

    let indexes = vec![
        doc! { "name": "plain", "v": 1, "key": { "a": 0, "b": -2.5 } },
        doc! { "name": "text", "key": { "t": "text" }, "textIndexVersion": 2 },
        doc! { "name": "geo", "key": { "g": "2dsphere" }, "2dsphereIndexVersion": 1 },
    ];
    let created = driver.run("shop", doc! { "createIndexes": "c", "indexes": indexes }).await.ok();
    assert_eq!(created.get_i32("numIndexesAfter").unwrap(), 4);
}

#[tokio::test(flavor = "multi_thread")]
async fn an_oplog_is_replayed_idempotently_with_the_permissions_of_the_user() {
    let node = node_with_password().await;
    let mut admin = connect_as(&node, "admin").await;
    let oplog = doc! { "applyOps": [
        { "op": "c", "ns": "shop.$cmd", "o": { "create": "c" } },
        { "op": "i", "ns": "shop.c", "o": { "_id": 1, "a": [1] } },
        { "op": "u", "ns": "shop.c", "o2": { "_id": 1 }, "o": { "$v": 2, "diff": { "sa": { "a": true, "u1": 2 } } } },
        { "op": "u", "ns": "shop.c", "o2": { "_id": 1 }, "o": { "$v": 1, "$set": { "b": 3 } } },
        { "op": "u", "ns": "shop.c", "o2": { "_id": 2 }, "o": { "$v": 2, "diff": { "i": { "b": 4 } } } },
        { "op": "i", "ns": "shop.c", "o": { "_id": 3 } },
        { "op": "d", "ns": "shop.c", "o": { "_id": 3 } },
    ] };
    for _ in 0..2 {
        admin.run("admin", oplog.clone()).await.ok();
        assert_eq!(contents(&mut admin, "shop", "c").await, [doc! { "_id": 1, "a": [1, 2], "b": 3 }]);
    }

    let unknown = doc! { "applyOps": [{ "op": "c", "ns": "shop.$cmd", "o": { "emptycapped": "c" } }] };
    assert!(admin.run("admin", unknown).await.error(115).contains("--oplogReplay"));

    add_user(&node, "eva", "owner", "other").await;
    let mut eva = connect_as(&node, "eva").await;
    for entry in oplog.get_array("applyOps").unwrap() {
        eva.run("other", doc! { "applyOps": [entry] }).await.error(code::UNAUTHORIZED);
    }
}
