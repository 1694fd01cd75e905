//! Copied and rolled-back data directories, and `jettra-server clone`. The simulator's scenarios cover the other cases.

use std::path::Path;
use std::process::Command;

use serde_json::json;

use crate::common::{Cluster, LIMIT, Node, eventually, member_config, run_to_end};

fn copy_directory(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-a").args([from, to]).status().unwrap().success());
}

fn document(id: &str) -> String {
    format!("/api/doc?db=shop&col=orders&id={id}&timeout=3")
}

async fn write(node: &Node, id: &str) {
    eventually(LIMIT, "a write succeeds", async || node.try_put(&document(id), "{}").await?.success()).await;
}

async fn responds_with(node: &Node, path: &str, text: &str) {
    eventually(LIMIT, &format!("{path} on {} contains {text:?}", node.url()), async || {
        let body = node.try_get(path).await?.body;
        if body.contains(text) { Ok(()) } else { Err(body) }
    })
    .await;
}

async fn is_fenced(node: &Node) {
    responds_with(node, "/api/cluster/doctor", "is fenced").await;
    assert_eq!(node.get("/readyz").await.status, 503);
    let error = node.put(&document("staged"), "{}").await.error("unavailable");
    assert!(error.to_string().contains("jettra-server clone"), "{error}");
}

async fn is_unharmed(nodes: &[Node]) {
    for node in nodes {
        write(node, "later").await;
        node.get(&document("kept")).await.ok();
        assert_eq!(node.get(&document("staged")).await.status, 404);
    }
}

/// Unstarted nodes on copies of all directories, with only each other as `Peers`.
async fn copy_of(cluster: &mut Cluster) -> Cluster {
    let config = |number: usize| (number <= 3).then(|| member_config(&format!("node{number}"), false));
    let mut copies = Cluster::unregistered(config).await;
    let urls: Vec<String> = copies.nodes.iter().map(Node::url).collect();

    for (original, copy) in cluster.nodes.iter_mut().zip(&mut copies.nodes) {
        original.stop_gracefully().await;
        copy_directory(&original.dir().join("data"), &copy.dir().join("data"));
        copy.configure("Peers", urls.clone());
        original.start().await;
    }
    cluster.settled().await;
    copies
}

#[tokio::test(flavor = "multi_thread")]
async fn a_copied_cluster_is_fenced_until_it_is_cloned() {
    let backups = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start_with(3, json!({ "BackupDir": backups.path() })).await;
    write(&cluster.nodes[0], "kept").await;
    cluster.nodes[0].put("/api/backup/schedule", json!({ "every": "1h", "continuous": true })).await.ok();

    let mut copies = copy_of(&mut cluster).await;
    futures_util::future::join_all(copies.nodes.iter_mut().map(Node::start)).await;
    for copy in &copies.nodes {
        is_fenced(copy).await;
        for path in ["/api/cluster/doctor", "/api/cluster/events"] {
            responds_with(&cluster.nodes[0], path, &format!(":{} runs on a copy", copy.port)).await;
        }
    }

    let in_use = run_to_end(copies.nodes[0].dir(), &["clone", "data"]).await;
    assert_eq!(in_use.status.code(), Some(2), "{in_use:?}");
    copies.nodes.iter_mut().for_each(Node::kill);
    let cloned = run_to_end(copies.nodes[0].dir(), &["clone", "data"]).await;
    assert!(cloned.status.success(), "{cloned:?}");

    copies.nodes[0].start().await;
    write(&copies.nodes[0], "staged").await;
    copies.nodes[1].wipe();
    copies.nodes[1].start().await;
    copies.settled().await;
    copies.nodes[1].get(&document("kept")).await.ok();

    let clone = &copies.nodes[0];
    let original = &cluster.nodes[0];
    assert_ne!(clone.get("/api/cluster").await.ok()["clusterId"], original.get("/api/cluster").await.ok()["clusterId"]);
    for (node, expected) in [(original, true), (clone, false)] {
        let settings = node.get("/api/cluster/settings").await.ok();
        for name in ["backupEveryMs", "backupContinuous"] {
            assert_eq!(settings[name].as_u64() > Some(0), expected, "{settings}");
        }
    }
    is_unharmed(&cluster.nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_rolled_back_founder_is_fenced_and_the_majority_continues() {
    let mut cluster = Cluster::start(1).await;
    let data = cluster.nodes[0].dir().join("data");
    let snapshot = cluster.nodes[0].dir().join("snapshot");
    cluster.nodes[0].stop_gracefully().await;
    copy_directory(&data, &snapshot);
    cluster.nodes[0].start().await;
    write(&cluster.nodes[0], "kept").await;
    for (position, id) in [(1, "node2"), (2, "node3")] {
        cluster.add(id, member_config(id, false)).start().await;
        cluster.register(position).await;
    }
    cluster.settled().await;

    // The founder leads alone, and passes the others' Raft ids, before they reach it.
    let (founder, others) = cluster.nodes.split_first_mut().unwrap();
    founder.kill();
    others.iter().for_each(Node::pause);
    founder.wipe();
    std::fs::rename(&snapshot, &data).unwrap();
    founder.start().await;
    for _ in 0..50 {
        write(founder, "staged").await;
    }
    others.iter().for_each(Node::resume);

    is_fenced(founder).await;
    is_unharmed(others).await;
    responds_with(&others[0], "/api/cluster/doctor", "rolled-back state of the data directory of node1").await;
}
