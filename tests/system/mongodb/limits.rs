//! Time limits, and the errors at the limits of the catalog.

use bson::{Document, doc};
use serde_json::json;

use super::wire::Message;
use super::{connect, insert};
use crate::common::{Node, activity, free_ports};

fn endless_pipeline() -> Vec<Document> {
    let multiply = [doc! { "$set": { "a": { "$range": [0, 100] } } }, doc! { "$unwind": "$a" }];
    multiply.into_iter().cycle().take(16).chain([doc! { "$count": "n" }]).collect()
}

fn endless_query() -> Document {
    doc! { "aggregate": "items", "pipeline": endless_pipeline(), "cursor": {} }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_drivers_query_outlasts_the_default_timeout_of_http_until_it_is_killed() {
    let dir = tempfile::tempdir().unwrap();
    let mut node = Node::new(dir.path(), "alone", json!({ "MongoPort": free_ports(1) }));
    node.set_env("TEST_TIMEOUT_DIVISOR", "10");
    node.start().await;
    node.catch_up().await;

    let mut connection = connect(&node).await;
    connection.run("shop", insert(doc! {})).await.ok();
    connection.send(&Message::new("shop", endless_query())).await.unwrap();
    let id = activity::operation(&node, "aggregate", "running").await;

    let stages: Vec<_> = endless_pipeline().iter().map(ToString::to_string).collect();
    let later = node.post("/api/aggregate?db=shop&col=items", format!("[{}]", stages.join(","))).await;
    assert!(later.body.contains("the query timed out"), "{}", later.body);

    connect(&node).await.run("admin", doc! { "killOp": 1, "op": id }).await.ok();
    connection.receive().await.unwrap().error(11601);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_operators_time_limit_ends_a_query_with_a_code_that_is_not_retried() {
    let node = Node::standalone(json!({ "MongoPort": free_ports(1), "MongoMaxTimeMs": 1 })).await;
    let mut connection = connect(&node).await;
    connection.run("shop", doc! { "insert": "items", "documents": [{}], "maxTimeMS": 60_000 }).await.ok();

    let message = connection.run("shop", endless_query()).await.error(50);
    assert!(message.contains("MongoMaxTimeMs") && message.contains("with maxTimeMS"), "{message}");
    assert!(!message.contains("/api/"), "{message}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_full_catalog_names_its_setting() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let indexes: Vec<_> = (0..65).map(|n| doc! { "key": { format!("f{n}"): 1 }, "name": format!("f{n}") }).collect();
    connection.run("shop", doc! { "createIndexes": "items", "indexes": indexes }).await.error(67);

    node.put("/api/cluster/settings", json!({ "maxDatabases": 1, "maxCollections": 4 })).await.ok();
    for (db, setting) in [("other", "maxDatabases"), ("shop", "maxCollections")] {
        let message = connection.run(db, doc! { "create": "more" }).await.error(12501);
        assert!(message.contains(setting), "{message}");
    }
}
