//! A copied or rolled-back data directory must not mix its history into the backups of the original.

use serde_json::{Value, json};

use super::archive_recovery::{Site, insert};
use super::continuous::{URL, archived};
use crate::common::{Cluster, LIMIT, Node, SECOND, eventually, process};

/// A node on a copy of the data directory of `original`, which is stopped.
pub fn copy_of(site: &Site, original: &Node, name: &str) -> Node {
    let copy = site.node(name);
    process::copy(&original.dir().join("data"), &copy.dir().join("data"));
    copy
}

/// Waits until the doctor reports a fork and the node's timeline has a full backup. Returns that timeline.
pub async fn reported_timeline(node: &Node) -> String {
    eventually(2 * LIMIT, "the doctor reports a fork", async || {
        let findings = node.try_get("/api/cluster/doctor").await?.body;
        let (_, rest) = findings.split_once("this cluster writes timeline ").ok_or_else(|| findings.clone())?;
        let timeline: String = rest.chars().take_while(char::is_ascii_alphanumeric).collect();

        let last = node.try_get("/api/backup/schedule").await?.success()?["last"].to_string();
        if timeline == "initial" || last.contains(&timeline) { Ok(timeline) } else { Err(last) }
    })
    .await
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_finds_its_archive_continued_starts_a_new_timeline_and_overwrites_nothing() {
    let site = Site::new().await;
    let mut behind = site.archiving_node().await;
    behind.stop_gracefully().await;
    let mut copy = copy_of(&site, &behind, "copy");
    let mut ahead = copy_of(&site, &behind, "ahead");
    copy.start().await;
    archived(&copy, insert(&copy, 12).await).await;
    copy.kill();
    let mut before = site.bucket.files();
    before.retain(|(name, _)| !name.ends_with("head.json"));

    // This one passes the end of the archive before it can read it, and discards its backlog.
    ahead.set_env("AWS_ACCESS_KEY_ID", "unknown");
    ahead.start().await;
    ahead.put("/api/cluster/settings", json!({ "backupBacklogBytes": 1_000 })).await.ok();
    insert(&ahead, 40).await;
    eventually(LIMIT, "the backlog overflows", async || {
        let bytes = ahead.metric::<f64>("jettra_backup_backlog_bytes").await?;
        if (700.0..=1_000.0).contains(&bytes) { Ok(()) } else { Err(bytes.to_string()) }
    })
    .await;
    ahead.put("/api/cluster/settings", json!({ "backupBacklogBytes": 1_000_000 })).await.ok();
    ahead.stop_gracefully().await;
    site.bucket.admit(&mut ahead);

    for (node, documents) in [(&mut behind, 3), (&mut ahead, 43)] {
        node.start().await;
        let timeline = reported_timeline(node).await;
        archived(node, insert(node, 3).await).await;
        node.kill();
        assert_eq!(site.restore(&[URL, "--timeline", &timeline]).await, Ok(documents));
    }

    let after = site.bucket.files();
    assert!(before.iter().all(|file| after.contains(file)));
    assert_eq!(site.restore(&[URL, "--timeline", "initial"]).await, Ok(12));
    assert!(site.restore(&[URL]).await.unwrap_err().contains("--timeline"));
    assert!(site.run(&["backup", "verify", URL, "--replay"]).await.unwrap().contains("has forked"));
    assert!(site.run(&["backup", "inspect", URL]).await.unwrap().contains("ahead/data"));
}

#[tokio::test(flavor = "multi_thread")]
async fn two_running_copies_both_report_the_fork_and_each_restores_its_own_history() {
    let site = Site::new().await;
    let mut original = site.archiving_node().await;
    original.stop_gracefully().await;
    let mut copy = copy_of(&site, &original, "copy");
    tokio::join!(original.start(), copy.start());

    let diverge = async |node: &Node, documents: u64| {
        insert(node, documents - 1).await;
        let timeline = reported_timeline(node).await;
        archived(node, insert(node, 1).await).await;
        assert_eq!(site.restore(&[URL, "--timeline", &timeline]).await, Ok(documents));
        timeline
    };
    let (one, other) = tokio::join!(diverge(&original, 5), diverge(&copy, 9));
    assert_ne!(one, other);
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rolled_back_cluster_moves_to_one_timeline_and_the_abandoned_one_can_be_removed() {
    let site = Site::new().await;
    let shared = tempfile::tempdir().unwrap();
    let folder = shared.path().to_str().unwrap();
    let mut cluster = Cluster::start_with(3, json!({ "BackupDir": folder })).await;
    cluster.nodes[0].put("/api/backup/schedule", json!({ "every": "1h", "continuous": true })).await.ok();
    let id: Value = cluster.nodes[0].get("/api/cluster").await.ok()["clusterId"].take();
    let id = id.as_str().unwrap();
    archived(&cluster.nodes[0], 1).await;

    let restart = async |cluster: &mut Cluster, from: &str, to: &str| {
        cluster.nodes.iter_mut().for_each(Node::kill);
        for node in &mut cluster.nodes {
            std::fs::remove_dir_all(node.dir().join(to)).ok();
            process::copy(&node.dir().join(from), &node.dir().join(to));
            node.start().await;
        }
        cluster.settled().await;
    };
    restart(&mut cluster, "data", "snapshot").await;
    archived(&cluster.nodes[0], insert(&cluster.nodes[0], 7).await).await;
    assert_eq!(site.restore(&[folder]).await, Ok(7), "a restart is not a fork");

    restart(&mut cluster, "snapshot", "data").await;
    let node = &cluster.nodes[0];
    assert_ne!(reported_timeline(node).await, "initial");
    archived(node, insert(node, 2).await).await;

    let remove = ["backup", "remove", folder, "--cluster", id, "--timeline", "initial"];
    assert!(site.restore(&[folder, "--cluster", id]).await.unwrap_err().contains("--timeline"));
    assert!(site.run(&remove[..5]).await.unwrap_err().contains("--timeline"));
    site.run(&remove).await.unwrap();
    assert_eq!(site.restore(&[folder]).await, Ok(2));
    eventually(LIMIT, "the finding ends", async || {
        let findings = node.try_get("/api/cluster/doctor").await?.success()?.to_string();
        if findings.contains("backup") { Err(findings) } else { Ok(()) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fenced_copy_uploads_nothing() {
    let site = Site::new().await;
    let mut original = site.archiving_node().await;
    original.configure("distributed", true);
    original.stop_gracefully().await;

    // The copy has a backlog, which it would upload at its start and at its stop.
    original.set_env("AWS_ACCESS_KEY_ID", "unknown");
    original.start().await;
    insert(&original, 3).await;
    original.kill();
    let mut copy = copy_of(&site, &original, "copy");
    copy.configure("distributed", true);
    original.start().await;
    let before = site.bucket.files();

    copy.start().await;
    eventually(LIMIT, "the copy is fenced", async || {
        let findings = copy.try_get("/api/cluster/doctor").await?.body;
        if findings.contains("is fenced") { Ok(()) } else { Err(findings) }
    })
    .await;
    tokio::time::sleep(5 * SECOND).await;
    copy.stop_gracefully().await;
    assert_eq!(site.bucket.files(), before);

    site.bucket.admit(&mut original);
    original.restart().await;
    archived(&original, insert(&original, 2).await).await;
    assert_eq!(site.restore(&[URL]).await, Ok(5));
}
