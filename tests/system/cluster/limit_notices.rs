//! A cluster-wide limit has metrics, and a notice from 80 % on that leaves the cluster healthy.

use serde_json::{Value, json};

use crate::common::{Cluster, LIMIT, Node, eventually};
use crate::requests::until;
use crate::storage::archive_recovery::Site;

const DOCTOR: &str = "/api/cluster/doctor";
const SETTINGS: &str = "/api/cluster/settings";

async fn gauge(node: &Node, name: &str, limit: &str) -> u64 {
    let metrics = node.get("/metrics").await.body;
    let line = metrics.lines().find(|line| line.starts_with(name) && line.contains(&format!("limit=\"{limit}\"")));
    line.unwrap().rsplit(' ').next().unwrap().parse().unwrap()
}

fn has_notice(report: &Value, text: &str) -> bool {
    report["notices"].to_string().contains(text)
}

#[tokio::test(flavor = "multi_thread")]
async fn every_node_warns_before_the_last_database_is_taken() {
    let cluster = Cluster::start(3).await;
    let first = &cluster.nodes[0];
    first.put(SETTINGS, json!({ "maxDatabases": 5 })).await.ok();
    for name in ["a", "b", "c"] {
        first.post("/api/dbs", json!({ "name": name })).await.ok();
    }
    first.catch_up().await;
    assert!(!has_notice(&first.get(DOCTOR).await.ok(), "maxDatabases"));

    first.post("/api/dbs", json!({ "name": "d" })).await.ok();
    for node in &cluster.nodes {
        let is_noticed = |report: &Value| {
            report["healthy"] == true && has_notice(report, "the number of databases is at 80 % of its limit: 4 of 5")
        };
        until(node, DOCTOR, "the limit has a notice", is_noticed).await;
        assert_eq!(gauge(node, "jettra_limit_used", "databases").await, 4);
        assert_eq!(gauge(node, "jettra_limit_max", "databases").await, 5);
    }

    first.put(SETTINGS, json!({ "maxDatabases": 6 })).await.ok();
    until(first, DOCTOR, "the notice ends", |report| !has_notice(report, "maxDatabases")).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn other_limits_have_notices_that_name_their_settings() {
    let node = Node::standalone(json!({})).await;
    node.put(SETTINGS, json!({ "maxEvents": 10, "recoveryWindowBytes": 1 << 20 })).await.ok();

    // Each change of the settings is an event, and each write adds 20 kB to the window.
    for n in 0..10 {
        node.put(SETTINGS, json!({ "maxDatabases": 100 + n })).await.ok();
    }
    for n in 0..46 {
        node.put("/api/doc?db=shop&col=c&id=a", json!({ "n": n, "pad": "x".repeat(20_000) })).await.ok();
    }
    let collections = gauge(&node, "jettra_limit_used", "collections").await;
    node.put(SETTINGS, json!({ "maxCollections": collections.max(4) })).await.ok();
    for n in collections..4 {
        node.post(&format!("/api/doc?db=shop&col=c{n}"), "{}").await.ok();
    }

    // The metric counts as the limit does.
    let report = node.get(DOCTOR).await.ok();
    assert!(node.post("/api/doc?db=shop&col=further", "{}").await.body.contains("maxCollections"));
    for text in ["collections is at 100 %", "maxEvents", "the size of the recovery window"] {
        assert!(has_notice(&report, text), "{text}: {report}");
    }
    assert_eq!(report["notices"].as_array().unwrap().len(), 3, "{report}");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_segments_in_the_bucket_are_counted_while_the_archive_is_there() {
    let site = Site::new().await;
    let node = site.archiving_node().await;
    let wait_for_count = async |is_counted: bool| {
        eventually(LIMIT, "the gauge follows the archive", async || {
            let used = gauge(&node, "jettra_limit_used", "bucket_segments").await;
            if (used > 0) == is_counted { Ok(used) } else { Err(used.to_string()) }
        })
        .await
    };

    assert!(wait_for_count(true).await <= site.bucket.requests(".redo") as u64);
    assert_eq!(gauge(&node, "jettra_limit_max", "bucket_segments").await, 20_000_000);

    node.patch("/api/backup/schedule", json!({ "to": "dir" })).await.ok();
    wait_for_count(false).await;
}
