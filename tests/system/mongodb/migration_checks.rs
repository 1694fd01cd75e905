//! The arguments and fields with which `jettra-shell migrate` checks a cluster without writing to it.

use bson::doc;
use serde_json::json;

use super::connect;
use crate::common::Node;

#[tokio::test(flavor = "multi_thread")]
async fn validate_only_fails_like_the_command_and_creates_nothing() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let index = |name: &str| doc! { "createIndexes": "items", "indexes": [{ "key": { "a": 1 }, "name": name }] };

    for (mut command, code) in [
        (index("a"), None),
        (index("_id"), Some(67)),
        (doc! { "create": "checked", "validator": { "a": 1 } }, None),
        (doc! { "create": "log", "capped": true }, Some(72)),
    ] {
        assert_eq!(connection.run("real", command.clone()).await.code(), code, "{command}");
        command.insert("validateOnly", true);
        assert_eq!(connection.run("trial", command.clone()).await.code(), code, "{command}");
    }

    let listed = connection.run("admin", doc! { "listDatabases": 1, "nameOnly": true }).await.ok();
    assert_eq!(listed.get_array("databases").unwrap(), &vec![bson::bson!({ "name": "real" })]);
}

#[tokio::test(flavor = "multi_thread")]
async fn limits_and_settings_outside_the_options_are_reported() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    connection.run("shop", doc! { "create": "items" }).await.ok();
    connection.run("shop", doc! { "setDefaultInsertionOrder": true }).await.ok();
    node.put("/api/cluster/settings", json!({ "maxDatabases": 7 })).await.ok();
    node.put("/api/history/retention?db=shop&col=items", json!({ "maxAgeMs": 600_000 })).await.ok();

    let reply = connection.run("admin", doc! { "getParameter": 1, "catalogLimits": 1 }).await.ok();
    let limits = reply.get_document("catalogLimits").unwrap();
    assert_eq!(["databases", "maxDatabases", "collections"].map(|name| limits.get_i32(name).unwrap()), [1, 7, 4]);

    let stats = connection.run("shop", doc! { "collStats": "items" }).await.ok();
    assert_eq!(stats.get_document("retention").unwrap(), &doc! { "maxAgeMs": 600_000 });
    assert!(connection.run("shop", doc! { "dbStats": 1 }).await.ok().get_bool("insertionOrder").unwrap());
}
