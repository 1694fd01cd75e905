//! Scheduled backups with a wrong clock, with missing files, and in buckets that hold other files.

use serde_json::{Value, json};

use crate::bucket::Bucket;
use crate::common::{Cluster, LIMIT, Node, eventually, follow_clock_file};

/// Restarts the node with explicit credentials for `bucket`, so that it contacts no other address.
async fn connect(node: &mut Node, bucket: &Bucket) {
    bucket.admit(node);
    node.restart().await;
}

async fn last(node: &Node) -> Value {
    let schedule = async || node.try_get("/api/backup/schedule").await?.success();
    eventually(LIMIT, "the node has a leader", schedule).await["last"].take()
}

/// Waits for a scheduled backup other than those in `known`, and returns its file name.
async fn next_backup(node: &Node, known: &[&str]) -> String {
    eventually(2 * LIMIT, "a scheduled backup is made", async || {
        let last = last(node).await;
        last["file"].as_str().filter(|file| !known.contains(file)).map(str::to_owned).ok_or_else(|| last.to_string())
    })
    .await
}

async fn bucket_holds(bucket: &Bucket, mut wanted: Vec<String>) {
    wanted.sort();
    eventually(2 * LIMIT, "the bucket holds the retained backups", async || {
        let names: Vec<String> = bucket.files().into_iter().map(|(name, _)| name).collect();
        if names == wanted { Ok(()) } else { Err(format!("{names:?}")) }
    })
    .await;
}

async fn doctor_reports_missing(node: &Node, file: Option<&str>) {
    eventually(LIMIT, "the doctor reports exactly the missing backup", async || {
        let diagnosis = node.try_get("/api/cluster/doctor").await?.success()?;
        let findings = diagnosis["findings"].to_string();
        let is_right = match file {
            Some(file) => diagnosis["healthy"] == false && findings.contains(file) && findings.contains("BackupDir"),
            None => !findings.contains("backup"),
        };
        if is_right { Ok(()) } else { Err(findings) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs libfaketime"]
async fn new_backups_are_kept_and_copied_after_the_clock_was_ahead() {
    let (root, bucket) = (tempfile::tempdir().unwrap(), Bucket::start().await);
    let clock = root.path().join("clock");
    std::fs::write(&clock, "+1d").unwrap();
    let mut node = Node::new(root.path(), "alone", json!({}));
    follow_clock_file(&mut node, &clock);
    connect(&mut node, &bucket).await;
    node.post("/api/doc?db=d&col=c", "{}").await.ok();
    node.put("/api/backup/schedule", json!({ "every": "10s", "keep": 1, "to": "s3://backups" })).await.ok();
    let ahead = next_backup(&node, &[]).await;

    std::fs::write(&clock, "+0").unwrap();
    let first = next_backup(&node, &[&ahead]).await;
    assert!(first < ahead, "{first} is not named by the corrected clock");
    node.post("/api/doc?db=d&col=c", "{}").await.ok();
    let second = next_backup(&node, &[&ahead, &first]).await;
    node.put("/api/backup/schedule", json!({ "every": "1h", "keep": 1, "to": "s3://backups" })).await.ok();
    bucket_holds(&bucket, vec![second.clone()]).await;
    eventually(LIMIT, "only the newest backup is kept", async || {
        let files = node.try_get("/api/backups").await?.success()?;
        if files == json!([second]) { Ok(()) } else { Err(files.to_string()) }
    })
    .await;
    assert_eq!(node.post(&format!("/api/backup/verify?file={second}"), "").await.ok()["documents"], 2);
    // A killed node would leave the library's shared memory behind.
    node.stop_gracefully().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_backup_is_reported_until_it_is_back_or_replaced() {
    let cluster = Cluster::start(2).await;
    let leader = &cluster.nodes[cluster.leader().await];
    leader.put("/api/backup/schedule", r#"{"every":"1h"}"#).await.ok();
    let file = next_backup(leader, &[]).await;
    let maker = last(leader).await["node"].take();
    let maker = cluster.nodes.iter().find(|node| maker == node.id.as_str()).unwrap();
    let path = maker.dir().join("data/backups").join(&file);
    let bytes = std::fs::read(&path).unwrap();

    for truncated in [false, true] {
        if truncated { std::fs::write(&path, &bytes[..10]) } else { std::fs::remove_file(&path) }.unwrap();
        for node in &cluster.nodes {
            assert_eq!(last(node).await, Value::Null);
        }
        doctor_reports_missing(leader, Some(&file)).await;
        std::fs::write(&path, &bytes).unwrap();
        assert_eq!(last(leader).await["file"], file);
        doctor_reports_missing(leader, None).await;
    }

    leader.delete(&format!("/api/backup?file={file}")).await.ok();
    doctor_reports_missing(leader, Some(&file)).await;
    leader.post("/api/backup", "").await.ok();
    doctor_reports_missing(leader, None).await;
    assert_eq!(last(leader).await, Value::Null);
}

#[tokio::test(flavor = "multi_thread")]
async fn copies_are_found_in_any_listing_order_and_not_in_sub_folders() {
    let bucket = Bucket::start().await;
    let mut node = Node::standalone(json!({})).await;
    connect(&mut node, &bucket).await;
    node.put("/api/backup/schedule", r#"{"every":"1h","keep":1}"#).await.ok();
    let file = next_backup(&node, &[]).await;
    let old = format!("{}_20200101000000.zip", file.rsplit_once('_').unwrap().0);

    let others = [format!("shop/archive/{file}"), format!("shop/archive/{old}"), "shop/zebra".to_owned()];
    others.iter().for_each(|other| bucket.put(other));
    bucket.put(&format!("shop/{old}"));
    node.put("/api/backup/schedule", r#"{"every":"1h","keep":1,"to":"s3://backups/shop"}"#).await.ok();
    bucket_holds(&bucket, others.into_iter().chain([format!("shop/{file}")]).collect()).await;
}
