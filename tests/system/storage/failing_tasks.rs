//! A background task that keeps failing has a metric, and a notice on every node.

use std::time::Duration;

use serde_json::{Value, json};

use super::continuous::{URL, archived};
use super::retention::{SCHEDULE, from_year, next_copy, node_with};
use crate::bucket::Bucket;
use crate::common::{Cluster, LIMIT, Node, eventually, member_config};
use crate::requests::until;

const DOCTOR: &str = "/api/cluster/doctor";

/// Waits until the doctor has a notice with `text`, or has none. Meanwhile it changes a setting, after which the nodes
/// list the bucket without their usual pause.
async fn wait_for_notice(node: &Node, text: &str, is_expected: bool) -> Value {
    let mut limit = 1_000;
    eventually(2 * LIMIT, text, async || {
        let report = node.try_get(DOCTOR).await?.success()?;
        if report["notices"].to_string().contains(text) == is_expected {
            return Ok(report);
        }

        limit += 1;
        node.try_put("/api/cluster/settings", json!({ "maxDatabases": limit })).await?.success()?;
        tokio::time::sleep(Duration::from_secs(1)).await;
        Err(report.to_string())
    })
    .await
}

async fn failing_seconds(node: &Node, task: &str) -> u64 {
    node.metric(&format!("jettra_task_failing_seconds{{task=\"{task}\"}}")).await.unwrap()
}

#[tokio::test(flavor = "multi_thread")]
async fn a_bucket_that_denies_deletes_is_noticed_on_every_node() {
    const NOTICE: &str = "failing to delete expired backups from the bucket";
    let bucket = Bucket::start().await;
    let mut cluster = Cluster::unregistered(|n| (n <= 3).then(|| member_config(&format!("node{n}"), n == 1))).await;
    for node in &mut cluster.nodes {
        bucket.admit(node);
        node.start().await;
    }
    cluster.register(1).await;
    cluster.register(2).await;
    cluster.settled().await;

    // The file is older than the cluster, so it expires.
    let first = &cluster.nodes[0];
    first.put(SCHEDULE, json!({ "every": "1h", "keep": 1, "to": URL })).await.ok();
    let old = from_year(&next_copy(first, "").await, 2020);
    bucket.deny_deletes(true);
    bucket.put(&format!("shop/{old}"));

    for node in &cluster.nodes {
        let report = wait_for_notice(node, &format!("node1, node2 and node3 keep {NOTICE}"), true).await;
        assert!(report["notices"].to_string().contains("s3:DeleteObject"), "{report}");
        assert!(!report["findings"].to_string().contains("backup"), "{report}");
        assert!(failing_seconds(node, "bucket_expiry").await >= 10);
        assert!(node.metric::<u64>("jettra_task_failures_total{task=\"bucket_expiry\"}").await.unwrap() >= 3);
    }

    let stopped = cluster.followers().await[0];
    cluster.nodes[stopped].kill();
    let running = &cluster.nodes[(stopped + 1) % 3];
    assert!(running.get(DOCTOR).await.ok()["notices"].to_string().contains(NOTICE));

    bucket.deny_deletes(false);
    wait_for_notice(running, NOTICE, false).await;
    assert_eq!(failing_seconds(running, "bucket_expiry").await, 0);
    assert_eq!(bucket.names(&old), [""; 0]);
}

#[tokio::test(flavor = "multi_thread")]
async fn expired_segments_that_cannot_be_deleted_are_noticed() {
    let root = tempfile::tempdir().unwrap();
    let bucket = Bucket::start().await;
    let node = node_with(&bucket, root.path()).await;
    node.put(SCHEDULE, json!({ "every": "1h", "keep": 1, "to": URL, "continuous": true })).await.ok();
    next_copy(&node, "").await;
    archived(&node, node.post("/api/doc?db=shop&col=c", "{}").await.ok()["rev"].as_u64().unwrap()).await;

    bucket.deny_deletes(true);
    let segment = bucket.names(".redo").remove(0);
    let (folder, _) = segment.rsplit_once('/').unwrap();
    bucket.put(&format!("{folder}/{:016}-{:016}-1.redo", 1, 1));

    wait_for_notice(&node, "failing to delete expired segments", true).await;
    assert!(failing_seconds(&node, "archive_expiry").await >= 10);
}

#[tokio::test(flavor = "multi_thread")]
async fn the_backlog_of_an_unreachable_archive_is_noticed_before_it_overflows() {
    let root = tempfile::tempdir().unwrap();
    let bucket = Bucket::start().await;
    let mut node = node_with(&bucket, root.path()).await;
    node.put("/api/cluster/settings", json!({ "backupBacklogBytes": 1_000_000 })).await.ok();
    node.put(SCHEDULE, json!({ "every": "1h", "to": URL, "continuous": true })).await.ok();
    next_copy(&node, "").await;

    node.set_env("AWS_ACCESS_KEY_ID", "REVOKED");
    node.restart().await;
    for _ in 0..9 {
        node.post("/api/doc?db=shop&col=c", json!({ "pad": "x".repeat(100_000) })).await.ok();
    }
    let is_noticed =
        |report: &Value| report["notices"].to_string().contains("backlog of the continuous backup is at 9");
    until(&node, DOCTOR, "the backlog has a notice", is_noticed).await;
}
