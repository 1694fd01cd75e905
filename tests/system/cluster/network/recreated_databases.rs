//! Requests to a node that has not yet learned that their database was dropped or replaced.

use std::time::Duration;

use bson::oid::ObjectId;
use bson::{DateTime, Document, Timestamp, doc};
use futures_util::future::join_all;
use serde_json::json;

use super::proxy::Network;
use super::start;
use crate::common::{Cluster, Node, free_ports};
use crate::mongodb::wire::{Connection, retryable, session_id};

/// A leader, and a read replica with a MongoDB port.
async fn start_pair() -> (Cluster, Network) {
    let (mut cluster, network) = start(1, 1, json!({})).await;
    cluster.nodes[1].configure("MongoPort", free_ports(1));
    cluster.nodes[1].restart().await;
    (cluster, network)
}

/// Gives each database its first model, cuts the replica off, and drops the database. If it has a second model, it is
/// recreated with that and the document `a`.
async fn replace_unnoticed(cluster: &Cluster, network: &Network, databases: &[(String, &str, Option<&str>)]) {
    let leader = &cluster.nodes[0];
    for (db, old, _) in databases {
        leader.post("/api/dbs", json!({ "name": db, "model": old })).await.ok();
    }
    cluster.nodes[1].catch_up().await;
    network.partition(&[0], &[1]);
    for (db, _, new) in databases {
        leader.delete(&format!("/api/dbs?name={db}")).await.ok();
        if let Some(new) = new {
            leader.post("/api/dbs", json!({ "name": db, "model": new })).await.ok();
            leader.put(&format!("/api/doc?db={db}&col=c&id=a"), "{}").await.ok();
        }
    }
}

/// The pause only lets the requests find the old catalog. Their results must be the same without it.
async fn heal_during(network: &Network, requests: impl Future) {
    tokio::join!(requests, async {
        tokio::time::sleep(Duration::from_millis(300)).await;
        network.heal();
    });
}

async fn is_bson(node: &Node, db: &str) -> bool {
    let listed = node.get("/api/dbs").await.ok();
    listed.as_array().unwrap().iter().find(|info| info["name"] == db).unwrap()["model"] == "bson"
}

#[tokio::test(flavor = "multi_thread")]
async fn a_driver_recreates_a_dropped_database_as_bson_through_a_lagging_node() {
    let (cluster, network) = start_pair().await;
    let typed = doc! { "_id": ObjectId::new(), "at": DateTime::from_millis(5) };
    let not_json = doc! { "_id": 1, "at": Timestamp { time: 1, increment: 1 } };
    let upsert = doc! { "q": { "_id": typed.get("_id").unwrap() }, "u": &typed, "upsert": true };
    let commands: [(Document, Option<&Document>); 5] = [
        (doc! { "create": "c" }, None),
        (doc! { "createIndexes": "c", "indexes": [{ "key": { "at": 1 }, "name": "at" }] }, None),
        (doc! { "insert": "c", "documents": [&typed] }, Some(&typed)),
        (doc! { "insert": "c", "documents": [&not_json] }, Some(&not_json)),
        (doc! { "update": "c", "updates": [upsert] }, Some(&typed)),
    ];
    let databases = ["bson", "json"].map(|old| (0..commands.len()).map(move |n| (format!("{old}{n}"), old, None)));
    let databases: Vec<_> = databases.into_iter().flatten().collect();
    replace_unnoticed(&cluster, &network, &databases).await;
    let replica = &cluster.nodes[1];
    let requests = databases.iter().zip(commands.iter().cycle()).map(|((db, ..), (command, stored))| async move {
        let mut connection = Connection::open(&replica.mongo_address().unwrap()).await.unwrap();
        let command = if stored.is_some() { retryable(command.clone(), &session_id(), 1) } else { command.clone() };
        connection.run(db, command).await.ok();
        assert!(is_bson(replica, db).await, "{db}");
        assert_eq!(connection.run(db, doc! { "find": "c" }).await.batch().1.first(), *stored, "{db}");
    });
    heal_during(&network, join_all(requests)).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_lagging_node_reads_and_writes_a_replaced_database_in_its_new_model() {
    const FOUND: &str = r#"{"_id":"a"}"#;
    const CHANGED: &str = r#"{"_id":"a","n":1}"#;
    // The method, the path, the body, a part of the response, and the collection afterwards.
    let cases = [
        ("GET", "/api/doc?db=DB&col=c&id=a", "", FOUND, FOUND),
        ("GET", r#"/api/query?db=DB&col=c&filter={"_id":"a"}"#, "", FOUND, FOUND),
        ("POST", "/api/command?db=DB", r#"{"command":"SELECT * FROM c WHERE _id = 'a'"}"#, FOUND, FOUND),
        ("POST", "/api/command?db=DB", r#"{"command":"UPDATE c SET n = 1 WHERE _id = 'a'"}"#, "1 document", CHANGED),
        ("POST", "/api/command?db=DB", r#"{"command":"db.c.deleteMany({})"}"#, "1 document", ""),
        ("PUT", "/api/doc?db=DB&col=c&id=a", CHANGED, "ok", CHANGED),
        ("PATCH", "/api/doc?db=DB&col=c&id=a", r#"{"n":1}"#, "ok", CHANGED),
        ("DELETE", "/api/doc?db=DB&col=c&id=a", "", "deleted", ""),
        ("POST", "/api/batch", r#"{"operations":[{"op":"delete","db":"DB","col":"c","id":"a"}]}"#, "results", ""),
    ];
    let (cluster, network) = start_pair().await;
    let databases = [("json", "bson"), ("bson", "json")]
        .map(|(old, new)| (0..cases.len()).map(move |n| (format!("{old}{n}"), old, Some(new))));
    let databases: Vec<_> = databases.into_iter().flatten().collect();
    replace_unnoticed(&cluster, &network, &[&databases[..], &[("dropped".to_owned(), "bson", None)]].concat()).await;
    let (leader, replica) = (&cluster.nodes[0], &cluster.nodes[1]);
    let requests = databases.iter().zip(cases.iter().cycle()).map(|((db, ..), case)| async move {
        let (method, path, body, response, stored) = *case;
        let request = replica.request(method, &path.replace("DB", db)).header("Idempotency-Key", db);
        let actual = replica.send(request.body(body.replace("DB", db))).await.ok().to_string();
        assert!(actual.contains(response), "{db}: {actual}");
        assert_eq!(
            leader.get(&format!("/api/query?db={db}&col=c")).await.ok().to_string(),
            format!("[{stored}]"),
            "{db}"
        );
    });
    let by_driver = async {
        let mut connection = Connection::open(&replica.mongo_address().unwrap()).await.unwrap();
        let find = doc! { "find": "c", "filter": { "_id": "a" }, "limit": 1, "singleBatch": true };
        assert_eq!(connection.run("json0", find).await.batch().1, [doc! { "_id": "a" }]);
    };
    let in_transaction = async {
        let tx = leader.post("/api/tx/begin", "").await.ok()["txID"].as_str().unwrap().to_owned();
        assert_eq!(replica.get(&format!("/api/doc?db=json0&col=c&id=a&tx={tx}")).await.body, FOUND);
    };
    let recreating = async {
        replica.put("/api/doc?db=dropped&col=c&id=a", "{}").await.ok();
        assert!(!is_bson(replica, "dropped").await);
    };
    heal_during(&network, async { tokio::join!(join_all(requests), by_driver, in_transaction, recreating) }).await;
}
