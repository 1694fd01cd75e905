//! This version beside members whose feature level is below that of the last release.

use serde_json::json;

use super::{released_nodes, replace, start, views};
use crate::common::{Cluster, LIMIT, Node, eventually, supported_level};
use crate::compatibility::released::{V0_6, V0_7};
use crate::storage::quarantine::{RIGHT, WRONG, alter_log};

fn document(id: &str) -> String {
    format!("/api/doc?db=shop&col=orders&id={id}")
}

async fn write(node: &Node, id: &str) {
    eventually(LIMIT, "a write is acknowledged", async || node.try_put(&document(id), "{}").await?.success()).await;
}

async fn assert_documents(node: &Node, ids: &[&str]) {
    node.wait_for_readiness(200).await;
    for id in ids {
        node.get(&document(id)).await.ok();
    }
}

async fn cluster_of_0_6() -> Cluster {
    let mut cluster = released_nodes(&V0_6).await;
    start(&mut cluster).await;
    write(&cluster.nodes[0], "first").await;
    cluster
}

async fn restart_with_this_version(node: &mut Node) {
    node.stop_gracefully().await;
    node.run_program(None);
    node.start().await;
}

/// Waits until the probe, the log and the response to a client all give `remedy`.
async fn assert_waits_for(node: &Node, remedy: &str) {
    eventually(LIMIT, "/readyz names the remedy", async || match node.try_get("/readyz").await? {
        ready if ready.status == 503 && ready.body.contains(remedy) && node.log().contains(remedy) => Ok(()),
        ready => Err(ready.summary()),
    })
    .await;
    let read = node.get(&format!("{}&consistency=local", document("first"))).await;
    assert!(read.status == 503 && read.body.contains(remedy), "{}", read.summary());
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds two releases from git history"]
async fn soak_released_8e58ecf0_at_a_lower_level_must_raise_it_before_a_new_node_serves() {
    let mut cluster = cluster_of_0_6().await;
    for place in 0..3 {
        replace(&mut cluster, place, Some(V0_7.server().await)).await;
    }

    // The first new node leaves the way back open.
    restart_with_this_version(&mut cluster.nodes[0]).await;
    assert_waits_for(&cluster.nodes[0], "first raise the feature level to 13").await;
    write(&cluster.nodes[1], "beside").await;
    replace(&mut cluster, 0, Some(V0_7.server().await)).await;
    assert_documents(&cluster.nodes[0], &["first", "beside"]).await;
    assert_eq!(views(&cluster, "featureLevel").await, [V0_6.level; 3]);

    restart_with_this_version(&mut cluster.nodes[0]).await;
    assert_waits_for(&cluster.nodes[0], "first raise the feature level to 13").await;
    write(&cluster.nodes[1], "again").await;
    assert_eq!(cluster.nodes[1].post("/api/cluster/upgrade", json!({})).await.ok()["featureLevel"], V0_7.level);
    assert_documents(&cluster.nodes[0], &["first", "beside", "again"]).await;
    cluster.digests_agree().await;

    replace(&mut cluster, 0, Some(V0_7.server().await)).await;
    assert_eq!(views(&cluster, "featureLevel").await, [V0_7.level; 3]);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_C5D2BBCE names its binary"]
async fn soak_released_c5d2bbce_is_left_behind_by_a_majority_of_this_version() {
    let mut cluster = cluster_of_0_6().await;
    restart_with_this_version(&mut cluster.nodes[2]).await;
    assert_waits_for(&cluster.nodes[2], "stop all members").await;
    write(&cluster.nodes[0], "beside").await;
    replace(&mut cluster, 2, Some(V0_6.server().await)).await;
    assert_documents(&cluster.nodes[2], &["first", "beside"]).await;

    restart_with_this_version(&mut cluster.nodes[2]).await;
    write(&cluster.nodes[0], "last").await;
    restart_with_this_version(&mut cluster.nodes[1]).await;
    let written = ["first", "beside", "last"];
    assert_documents(&cluster.nodes[2], &written).await;
    write(&cluster.nodes[2], "new").await;

    // The member that still runs the old version can serve no stale read.
    assert_ne!(cluster.nodes[0].get(&format!("{}&timeout=1s", document("new"))).await.status, 404);

    restart_with_this_version(&mut cluster.nodes[0]).await;
    assert_documents(&cluster.nodes[0], &[&written[..], &["new"]].concat()).await;
    assert_eq!(views(&cluster, "featureLevel").await, [supported_level(); 3]);
    cluster.digests_agree().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_C5D2BBCE names its binary"]
async fn soak_released_c5d2bbce_member_that_replayed_least_prevails_over_the_others() {
    let mut cluster = cluster_of_0_6().await;
    let path = document("price");
    cluster.nodes[0].put(&path, json!({ "value": RIGHT })).await.ok();
    for node in &cluster.nodes {
        node.catch_up().await;
    }
    for node in &mut cluster.nodes {
        node.stop_gracefully().await;
        node.run_program(None);
    }

    // A majority replays the write with another result.
    cluster.nodes[..2].iter().for_each(|node| alter_log(node, RIGHT, WRONG));
    cluster.nodes.iter_mut().for_each(Node::launch);
    for node in &cluster.nodes {
        let read = async || node.try_get(&format!("{path}&consistency=local")).await?.success();
        assert_eq!(eventually(2 * LIMIT, "the member serves", read).await["value"], RIGHT, "{}", node.id);
    }
    assert!(!cluster.nodes[2].log().contains("fetched the state"));
    cluster.digests_agree().await;
}
