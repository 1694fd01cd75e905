//! How far back a change stream resumes: the setting `changeStreamMs`, and the report of the oldest position.

use bson::{Document, Timestamp, doc};
use jettra_client::JettraClient;
use serde_json::{Value, json};

use super::wire::Connection;
use super::{connect, insert, update};
use crate::common::{Cluster, LIMIT, Node, eventually};
use crate::requests::until;

const OLDEST: &str = "/api/watch/oldest?db=shop&col=items";
const HISTORY_LOST: i64 = 286;

/// Inserts a document and updates it 170 times. Returns a resume token from before that.
async fn write_busy_document(connection: &mut Connection) -> Document {
    connection.run("shop", doc! { "create": "items" }).await.ok();
    let opened = connection.run("shop", open(doc! {})).await.ok();
    let token = opened.get_document("cursor").unwrap().get_document("postBatchResumeToken").unwrap().clone();

    connection.run("shop", insert(doc! { "_id": 1, "n": 0 })).await.ok();
    for _ in 0..170 {
        connection.run("shop", update(1, doc! { "$inc": { "n": 1 } })).await.ok();
    }
    token
}

fn open(options: Document) -> Document {
    doc! { "aggregate": "items", "pipeline": [{ "$changeStream": options }], "cursor": { "batchSize": 1_000 } }
}

/// The first `count` events of a stream, or the code of its error.
async fn read(node: &Node, options: Document, count: usize) -> Result<Vec<Document>, i64> {
    let mut connection = connect(node).await;
    let mut command = open(options);
    let mut events = Vec::new();
    for _ in 0..20 {
        let reply = connection.run("shop", command).await;
        if !reply.is_ok() {
            return Err(reply.code().unwrap());
        }

        let (cursor, batch) = reply.batch();
        events.extend(batch);
        if events.len() >= count {
            break;
        }
        command = doc! { "getMore": cursor, "collection": "items" };
    }
    Ok(events)
}

fn revision(point: &Value) -> u64 {
    point["position"].as_str().unwrap().parse().unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn without_the_setting_the_report_names_the_position_that_still_resumes() {
    let node = Node::with_mongo_port().await;
    let mut connection = connect(&node).await;
    let token = write_busy_document(&mut connection).await;
    assert_eq!(revision(&node.get(OLDEST).await.ok()), 0);

    node.put("/api/cluster/settings", json!({ "recoveryWindowMs": 0 })).await.ok();
    eventually(LIMIT, "the inserted version is deleted", async || {
        match read(&node, doc! { "resumeAfter": &token }, 171).await {
            Err(HISTORY_LOST) => Ok(()),
            other => Err(format!("{:?}", other.map(|events| events.len()))),
        }
    })
    .await;

    // The current version and the 100 before it remain.
    let point = node.get(OLDEST).await.ok();
    assert_eq!(point["exact"], true);
    let client = JettraClient::builder().url(node.url()).build().unwrap();
    let position = client.get_resume_point("shop", Some("items")).await.unwrap().position;
    assert_eq!(position.rev, revision(&point));
    let options = jettra_client::WatchOptions::new().collection("items").after(position);
    let mut watch = client.watch_with("shop", &options).await.unwrap();
    let first = watch.next().await.unwrap().document.unwrap();
    assert_eq!(json!(first)["n"], 70);

    // Other collections have lost nothing.
    assert_eq!(client.get_resume_point("shop", Some("other")).await.unwrap().position.rev, 0);
    assert_eq!(client.get_resume_point("*", None).await.unwrap().position, position);
    node.get("/api/watch/oldest").await.error("bad_request");

    // A driver starts at the reported time, which may still be ahead.
    let seconds = u32::try_from(point["time"].as_u64().unwrap() / 1000).unwrap();
    eventually(LIMIT, "a write follows the reported time", async || {
        let reply = connection.run("shop", insert(doc! {})).await.ok();
        if reply.get_timestamp("operationTime").unwrap().time >= seconds { Ok(()) } else { Err(reply.to_string()) }
    })
    .await;
    let start = doc! { "startAtOperationTime": Timestamp { time: seconds, increment: 0 }, "fullDocument": "required" };
    assert!(!read(&node, start, 1).await.unwrap().is_empty());
}

#[tokio::test(flavor = "multi_thread")]
async fn after_a_restart_the_reported_time_includes_the_first_change() {
    let mut node = Node::with_mongo_port().await;
    connect(&node).await.run("shop", insert(doc! { "_id": "first" })).await.ok();
    node.stop_gracefully().await;
    node.start().await;

    let seconds = u32::try_from(node.get(OLDEST).await.ok()["time"].as_u64().unwrap() / 1000).unwrap();
    let start = doc! { "startAtOperationTime": Timestamp { time: seconds, increment: 0 } };
    let events = read(&node, start, 1).await.unwrap();
    assert_eq!(events[0].get_document("documentKey").unwrap(), &doc! { "_id": "first" });
}

#[tokio::test(flavor = "multi_thread")]
async fn with_the_setting_a_stream_resumes_on_every_node_after_the_other_limits_have_passed() {
    let mut cluster = Cluster::with_mongo_ports(3).await;
    let stopped = cluster.followers().await[0];
    cluster.nodes[stopped].kill();

    let leader = &cluster.nodes[cluster.leader_other_than(stopped).await];
    let settings =
        json!({ "changeStreamMs": 3_600_000, "recoveryWindowMs": 0, "maxVersions": 1, "maxChangeRevisions": 100 });
    assert_eq!(leader.put("/api/cluster/settings", settings).await.ok()["changeStreamMs"], 3_600_000);
    let token = write_busy_document(&mut connect(leader).await).await;
    let before = revision(&leader.get(OLDEST).await.ok());

    cluster.nodes[stopped].start().await;
    for node in &cluster.nodes {
        node.catch_up().await;
        let events = read(node, doc! { "resumeAfter": &token, "fullDocument": "required" }, 171).await.unwrap();
        let numbers = events.iter().map(|event| event.get_document("fullDocument").unwrap().get_i32("n").unwrap());
        assert!(numbers.eq(0..=170));
        assert_eq!(revision(&node.get(OLDEST).await.ok()), before);
    }
    cluster.digests_agree().await;

    // Without it, the lowered limits apply at once.
    cluster.nodes[0].put("/api/cluster/settings", json!({ "changeStreamMs": 0 })).await.ok();
    until(&cluster.nodes[0], OLDEST, "the position advances", |point| revision(point) > before + 160).await;
}
