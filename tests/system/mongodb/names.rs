//! Collection names that only a `bson` database accepts.

use bson::doc;
use serde_json::json;

use super::wire::{code, in_transaction, session_id};
use super::{add_user, connect_as, contents, node_with_password, watch};

const NAMES: [&str; 5] = ["_User", "_Join:users:_Role", "a/../b?c=%", " <b>\"'\n", "😀."];
const INVALID_NAMESPACE: i64 = 73;

#[tokio::test(flavor = "multi_thread")]
async fn such_a_collection_is_an_ordinary_one() {
    let mut node = node_with_password().await;
    node.post("/api/dbs", json!({ "name": "shop", "model": "bson" })).await.ok();
    node.post("/api/dbs", json!({ "name": "plain" })).await.ok();
    add_user(&node, "eva", "writereader", "*").await;
    let mut eva = connect_as(&node, "eva").await;
    let stream = watch(&mut eva, 1, doc! {}).await;
    let insert = |name: &str| doc! { "insert": name, "documents": [{ "_id": "a" }] };
    for name in NAMES {
        let session = session_id();
        eva.run("shop", in_transaction(insert(name), &session, 1, true)).await.ok();
        eva.run("admin", in_transaction(doc! { "commitTransaction": 1 }, &session, 1, false)).await.ok();
        eva.run("plain", insert(name)).await.error(INVALID_NAMESPACE);
        let event = eva.run("shop", stream.clone()).await.batch().1.remove(0);
        assert_eq!(event.get_document("ns").unwrap(), &doc! { "db": "shop", "coll": name });
    }
    eva.run("shop", insert("_info")).await.error(code::UNAUTHORIZED);
    eva.run("shop", insert("a$b")).await.error(INVALID_NAMESPACE);
    assert_eq!(eva.run("shop", doc! { "listCollections": 1 }).await.batch().1.len(), NAMES.len());

    let file = node.post("/api/backup?db=shop", "").await.ok()["file"].as_str().unwrap().to_owned();
    node.post("/api/restore", json!({ "file": file, "db": "copy" })).await.ok();
    node.restart().await;
    node.catch_up().await;
    let mut admin = connect_as(&node, "admin").await;
    admin.run("shop", doc! { "collMod": "_User", "validator": { "name": { "$exists": true } } }).await.ok();
    admin.run("shop", doc! { "insert": "_User", "documents": [{}] }).await.error(121);
    for name in NAMES {
        assert_eq!(contents(&mut admin, "copy", name).await, [doc! { "_id": "a" }]);
        let encoded: String = name.bytes().map(|byte| format!("%{byte:02X}")).collect();
        let export = node.get(&format!("/api/export?db=shop&col={encoded}&format=json")).await.ok();
        assert_eq!(export, json!([{ "_id": "a" }]));
    }
}
