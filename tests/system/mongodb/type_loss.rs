//! The doctor reports the `json` databases that store a driver's typed values as strings.

use bson::oid::ObjectId;
use bson::{DateTime, doc};
use serde_json::{Value, json};

use super::{PASSWORD, add_user, connect, connect_as, insert, node_with_password, update};
use crate::common::{Cluster, LIMIT, Node, eventually};

/// Waits until exactly these databases have a notice, and returns the report.
async fn expect_notices(node: &Node, databases: &[&str]) -> Value {
    eventually(LIMIT, "the doctor lists the databases", async || {
        let report = node.get("/api/cluster/doctor").await.success()?;
        let notices = report["notices"].as_array().into_iter().flatten();
        let listed: Vec<_> = notices.filter_map(|notice| notice["collection"].as_str()?.split('/').next()).collect();
        if listed == databases { Ok(report) } else { Err(report.to_string()) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_reports_lost_types_until_the_database_is_dropped() {
    let mut cluster = Cluster::with_mongo_ports(3).await;
    let place = cluster.followers().await[0];
    let node = &cluster.nodes[place];
    let mut connection = connect(node).await;
    let id = ObjectId::new();
    let set = doc! { "$set": { "at": [DateTime::now()] } };

    connection.run("bson", insert(doc! { "_id": id })).await.ok();
    for (db, command) in [
        ("plain", insert(doc! { "_id": "b", "n": 5_i64 })),
        ("filter", doc! { "findAndModify": "items", "query": { "r": { "$ne": id } }, "update": { "n": 1 } }),
        ("insert", insert(doc! { "_id": id })),
        ("update", update("a", set.clone())),
        ("upsert", doc! { "findAndModify": "items", "query": { "_id": id }, "update": { "n": 1 }, "upsert": true }),
        ("out", doc! { "aggregate": "items", "pipeline": [set, { "$out": "copy" }], "cursor": {} }),
    ] {
        node.post(&format!("/api/doc?db={db}&col=items"), json!({ "_id": "a" })).await.ok();
        connection.run(db, command).await.ok();
    }
    for node in &cluster.nodes {
        let report = expect_notices(node, &["insert", "update", "upsert", "out"]).await;
        assert!(report["notices"][0]["next"].as_str().unwrap().contains("--model bson"));
        assert!(!report["findings"].to_string().contains("bson"));
    }

    connection.run("insert", doc! { "dropDatabase": 1 }).await.ok();
    node.post("/api/dbs", json!({ "name": "insert" })).await.ok();
    cluster.nodes[place].restart().await;
    expect_notices(&cluster.nodes[place], &["update", "upsert", "out"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_user_sees_only_the_notices_of_permitted_databases() {
    let mut node = node_with_password().await;
    let mut connection = connect_as(&node, "admin").await;
    for db in ["own", "other"] {
        node.post("/api/dbs", json!({ "name": db })).await.ok();
        connection.run(db, insert(doc! { "_id": ObjectId::new() })).await.ok();
    }
    expect_notices(&node, &["own", "other"]).await;

    add_user(&node, "ada", "reader", "own").await;
    let login = node.post("/api/login", json!({ "username": "ada", "password": PASSWORD })).await.ok();
    node.authorize(login["token"].as_str().unwrap());
    expect_notices(&node, &["own"]).await;
}
