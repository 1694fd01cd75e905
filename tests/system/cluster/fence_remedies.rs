//! Each remedy that a fenced copy prints, with one, two and three voters.

use serde_json::json;
use tempfile::TempDir;

use super::copies::{document, is_fenced, is_unharmed, node_on_copy, write};
use crate::common::{Cluster, Node, process, run_to_end};

/// A cluster, and a stopped node on a fenced copy of its last member.
async fn with_fenced_copy(voters: usize) -> (Cluster, Node, TempDir) {
    let mut cluster = Cluster::start(voters).await;
    write(&cluster.nodes[0], "kept").await;
    cluster.settled().await;

    let root = tempfile::tempdir().unwrap();
    let original = &mut cluster.nodes[voters - 1];
    original.stop_gracefully().await;
    let mut copy = node_on_copy(root.path(), original);
    original.start().await;
    cluster.settled().await;

    copy.start().await;
    is_fenced(&copy).await;
    copy.stop_gracefully().await;
    (cluster, copy, root)
}

async fn run_tool(node: &Node, arguments: &[&str]) {
    let output = run_to_end(node.dir(), arguments).await;
    assert!(output.status.success(), "{output:?}");
}

/// Empties the stopped `node`, and lets it join `cluster` under a new name.
async fn rejoin(cluster: &mut Cluster, mut node: Node) {
    node.wipe();
    node.configure("NodeID", "rejoined");
    node.configure("Peers", cluster.nodes.iter().map(Node::url).collect::<Vec<_>>());
    node.start().await;
    cluster.nodes.push(node);

    cluster.settled().await;
    is_unharmed(&cluster.nodes).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fenced_copy_becomes_a_cluster_or_rejoins() {
    for voters in 1..=3 {
        let (mut cluster, mut copy, _root) = with_fenced_copy(voters).await;

        run_tool(&copy, &["clone", "data"]).await;
        copy.start().await;
        write(&copy, "staged").await;
        copy.get(&document("kept")).await.ok();
        copy.kill();

        rejoin(&mut cluster, copy).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_fenced_copy_becomes_the_member_after_a_second_copy() {
    for voters in 1..=3 {
        let (mut cluster, mut copy, _root) = with_fenced_copy(voters).await;
        let mut original = cluster.nodes.pop().unwrap();
        original.stop_gracefully().await;

        copy.wipe();
        process::copy(&original.dir().join("data"), &copy.dir().join("data"));
        copy.start().await;
        cluster.nodes.push(copy);
        // The other of two voters is not a majority.
        if voters == 2 {
            cluster.register(1).await;
        }
        is_unharmed(&cluster.nodes).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn the_other_of_two_voters_is_recovered_before_the_fenced_one_rejoins() {
    let (mut cluster, copy, _root) = with_fenced_copy(2).await;
    cluster.nodes.truncate(1);

    cluster.nodes[0].kill();
    run_tool(&cluster.nodes[0], &["recover", "--apply", "data"]).await;
    cluster.nodes[0].start().await;
    rejoin(&mut cluster, copy).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_paused_member_is_not_paused_as_the_only_voter() {
    let mut cluster = Cluster::start(3).await;
    for (id, tool) in [("node2", &["clone", "data"][..]), ("node3", &["recover", "--apply", "data"])] {
        cluster.nodes[0].post("/api/cluster/pause", json!({ "node": id })).await.ok();
        cluster.named(id).catch_up().await;
        cluster.named(id).stop_gracefully().await;
        let root = tempfile::tempdir().unwrap();
        let mut copy = node_on_copy(root.path(), cluster.named(id));

        run_tool(&copy, tool).await;
        copy.start().await;
        write(&copy, "alone").await;
        assert_eq!(copy.get("/api/cluster").await.ok()["nodes"][0]["status"], "ACTIVE");

        cluster.named(id).start().await;
        cluster.nodes[0].post("/api/cluster/resume", json!({ "node": id })).await.ok();
        cluster.settled().await;
    }
}
