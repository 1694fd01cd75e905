//! Copied and rolled-back data directories, and `jettra-server clone`. The simulator's scenarios cover the other cases.

use std::path::Path;

use futures_util::future::join_all;
use serde_json::json;

use crate::common::{Cluster, LIMIT, Node, SECOND, eventually, member_config, process, run_to_end};
use crate::requests::wait_for_text;

pub fn document(id: &str) -> String {
    format!("/api/doc?db=shop&col=orders&id={id}&timeout=3")
}

pub async fn write(node: &Node, id: &str) {
    eventually(LIMIT, "a write succeeds", async || node.try_put(&document(id), "{}").await?.success()).await;
}

pub async fn is_fenced(node: &Node) {
    wait_for_text(node, "/api/cluster/doctor", "is fenced").await;
    assert_eq!(node.get("/readyz").await.status, 503);
    let error = node.put(&document("staged"), "{}").await.error("unavailable");
    assert!(error.to_string().contains("jettra-server clone"), "{error}");
}

pub async fn is_unharmed(nodes: &[Node]) {
    for node in nodes {
        write(node, "later").await;
        node.get(&document("kept")).await.ok();
        assert_eq!(node.get(&document("staged")).await.status, 404);
    }
}

/// An unstarted node in `root`, with another port and a copy of the directory of the stopped `original`.
pub fn node_on_copy(root: &Path, original: &Node) -> Node {
    let copy = Node::new(root, &original.id, member_config(&original.id, false));
    process::copy(&original.dir().join("data"), &copy.dir().join("data"));
    copy
}

/// Unstarted nodes on copies of all directories, with only each other as `Peers`.
async fn copy_of(cluster: &mut Cluster) -> Cluster {
    let config = |number: usize| (number <= 3).then(|| member_config(&format!("node{number}"), false));
    let mut copies = Cluster::unregistered(config).await;
    let urls: Vec<String> = copies.nodes.iter().map(Node::url).collect();

    for (original, copy) in cluster.nodes.iter_mut().zip(&mut copies.nodes) {
        original.stop_gracefully().await;
        process::copy(&original.dir().join("data"), &copy.dir().join("data"));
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
    join_all(copies.nodes.iter_mut().map(Node::start)).await;
    for copy in &copies.nodes {
        is_fenced(copy).await;
        for path in ["/api/cluster/doctor", "/api/cluster/events"] {
            wait_for_text(&cluster.nodes[0], path, &format!(":{} runs on a copy", copy.port)).await;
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
    process::copy(&data, &snapshot);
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
    wait_for_text(&others[0], "/api/cluster/doctor", "rolled-back state of the data directory of node1").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_history_of_a_reverted_majority_never_mixes_with_that_of_the_third_node() {
    let mut cluster = Cluster::start(3).await;
    write(&cluster.nodes[0], "kept").await;
    cluster.settled().await;
    cluster.nodes.iter_mut().for_each(Node::kill);
    for node in &cluster.nodes[..2] {
        process::copy(&node.dir().join("data"), &node.dir().join("snapshot"));
    }

    join_all(cluster.nodes.iter_mut().map(Node::start)).await;
    for _ in 0..60 {
        write(&cluster.nodes[2], "staged").await;
    }
    cluster.nodes[2].stop_gracefully().await;
    cluster.nodes.iter_mut().for_each(Node::kill);

    let (third, reverted) = cluster.nodes.split_last_mut().unwrap();
    for node in reverted.iter_mut() {
        node.wipe();
        std::fs::rename(node.dir().join("snapshot"), node.dir().join("data")).unwrap();
    }
    join_all(reverted.iter_mut().map(Node::start)).await;
    for number in 0..20 {
        if number == 10 {
            third.start().await;
        }
        write(&reverted[0], &format!("new-{number}")).await;
    }
    is_fenced(third).await;

    for position in 0..2 {
        reverted[position].restart().await;
        is_unharmed(reverted).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn cold_copies_do_not_displace_originals_that_start_one_by_one() {
    let mut cluster = Cluster::start(3).await;
    write(&cluster.nodes[0], "kept").await;
    cluster.nodes.iter_mut().for_each(Node::kill);

    let staging = tempfile::tempdir().unwrap();
    let mut copies: Vec<Node> = cluster.nodes.iter().map(|node| node_on_copy(staging.path(), node)).collect();
    let urls: Vec<String> = copies.iter().map(Node::url).collect();
    copies.iter_mut().for_each(|copy| copy.configure("Peers", urls.clone()));

    let start_originals = async {
        for node in &mut cluster.nodes {
            node.start().await;
            tokio::time::sleep(5 * SECOND).await;
        }
    };
    let use_copies = async {
        join_all(copies.iter_mut().map(Node::start)).await;
        copies[1].put(&document("staged"), "{}").await;
    };
    tokio::join!(start_originals, use_copies);

    drop(copies);
    cluster.settled().await;
    is_unharmed(&cluster.nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn the_old_machines_of_a_moved_majority_are_fenced_although_they_have_a_leader() {
    let mut cluster = Cluster::start(3).await;
    write(&cluster.nodes[0], "kept").await;
    cluster.nodes[..2].iter_mut().for_each(Node::kill);

    let new_machines = tempfile::tempdir().unwrap();
    let moved: Vec<Node> = cluster.nodes[..2].iter().map(|node| node_on_copy(new_machines.path(), node)).collect();
    let mut old: Vec<Node> = cluster.nodes.splice(..2, moved).collect();
    let urls: Vec<String> = cluster.nodes.iter().map(Node::url).collect();
    for node in &mut cluster.nodes {
        node.configure("Peers", urls.clone());
        node.restart().await;
    }
    for node in &cluster.nodes {
        for url in &urls {
            wait_for_text(node, "/api/query?db=_system&col=_clusternodes", url).await;
        }
    }
    cluster.settled().await;

    cluster.nodes.iter().for_each(Node::pause);
    join_all(old.iter_mut().map(Node::start)).await;
    write(&old[0], "staged").await;
    cluster.nodes.iter().for_each(Node::resume);

    for node in &old {
        is_fenced(node).await;
    }
    is_unharmed(&cluster.nodes).await;
}
