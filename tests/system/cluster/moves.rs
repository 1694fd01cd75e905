//! Members at new URLs, with default settings. The simulator's scenarios cover more cases.

use futures_util::future::join_all;
use serde_json::json;

use super::copies::{document, write};
use crate::common::{Cluster, LIMIT, Node, eventually, process, shell_program};
use crate::requests::wait_for_text;

/// Longer than any wait that ends by itself.
const LONG_WAIT_MS: u64 = 23_000;

/// Running voters whose configuration has only the keys of the manual's first example.
async fn default_cluster(size: usize) -> Cluster {
    let mut cluster = Cluster::unregistered(|number| {
        let config = json!({ "distributed": true, "NodeID": format!("node{number}"), "Bootstrap": number == 1 });
        (number <= size).then_some(config)
    })
    .await;
    start(&mut cluster.nodes).await;
    for position in 1..size {
        cluster.register(position).await;
    }
    cluster.settled().await;
    cluster
}

async fn start(nodes: &mut [Node]) {
    join_all(nodes.iter_mut().map(Node::start)).await;
}

/// Gives the stopped nodes new ports, and all of those as `Peers`.
fn change_all_addresses(nodes: &mut [Node]) {
    nodes.iter_mut().for_each(Node::move_port);
    let urls: Vec<String> = nodes.iter().map(Node::url).collect();
    nodes.iter_mut().for_each(|node| node.configure("Peers", urls.clone()));
}

/// Waits until each of `nodes` is ready, knows the URLs of all of them and has the documents `ids`.
async fn have_moved(nodes: &[Node], ids: &[&str]) {
    for node in nodes {
        node.wait_for_readiness(200).await;
        for other in nodes {
            wait_for_text(node, &format!("/api/doc?db=_system&col=_clusternodes&id={}", other.id), &other.url()).await;
        }
        for id in ids {
            node.get(&document(id)).await.ok();
        }
    }
}

/// Checks that `node` has no leader, and that its readiness, its doctor and its log have `reason` and `remedy`.
async fn explains_wait(node: &Node, reason: &str, remedy: &str) {
    for text in [reason, remedy] {
        wait_for_text(node, "/api/cluster/doctor", text).await;
        eventually(LIMIT, &format!("the readiness and the log of {} have {text:?}", node.id), async || {
            let readiness = node.try_get("/readyz").await?;
            let is_explained = readiness.status == 503 && readiness.body.contains(text) && node.log().contains(text);
            if is_explained { Ok(()) } else { Err(readiness.body) }
        })
        .await;
    }
}

/// Starts a stale copy of node2 beside node3, which has missed a write. With `takes_listed_url`, the copy runs at the URL of
/// node1, which is in the `Peers` of node3.
async fn stale_copy_beside_a_lagging_voter(takes_listed_url: bool) {
    let mut cluster = default_cluster(3).await;
    let urls: Vec<String> = cluster.nodes.iter().map(Node::url).collect();
    write(&cluster.nodes[0], "early").await;

    let elsewhere = tempfile::tempdir().unwrap();
    let mut copy =
        Node::new(elsewhere.path(), "node2", json!({ "distributed": true, "NodeID": "node2", "Peers": urls }));
    cluster.nodes[1].stop_gracefully().await;
    process::copy(&cluster.nodes[1].dir().join("data"), &copy.dir().join("data"));
    cluster.nodes[1].start().await;
    cluster.settled().await;

    cluster.nodes[2].kill();
    write(&cluster.nodes[0], "acknowledged").await;
    cluster.nodes.iter_mut().for_each(Node::kill);

    if takes_listed_url {
        copy.port = cluster.nodes[0].port;
        copy.configure("Port", copy.port);
        cluster.nodes[2].configure("Peers", urls);
    }
    let lagging = &mut cluster.nodes[2];
    tokio::join!(lagging.start(), copy.start());

    for node in [&*lagging, &copy] {
        explains_wait(node, "waits for an operator", &format!("cluster register {}", copy.url())).await;
    }
    eventually(2 * LIMIT, "the copy has waited for long", async || {
        let view = lagging.try_get("/api/cluster").await?.success()?;
        assert!(view["leaderId"].is_null(), "{view}");
        let mut faults = view["faults"].as_array().into_iter().flatten();
        let has_waited = faults.any(|fault| fault["kind"] == "move" && fault["forMs"].as_u64() > Some(LONG_WAIT_MS));
        if has_waited { Ok(()) } else { Err(view.to_string()) }
    })
    .await;
    lagging.put(&document("acknowledged"), r#"{"replaced":true}"#).await.error("no_leader");

    copy.kill();
    start(&mut cluster.nodes[..2]).await;
    cluster.settled().await;
    for node in &cluster.nodes {
        assert_eq!(node.get(&document("acknowledged")).await.ok(), json!({ "_id": "acknowledged" }));
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_stale_copy_at_a_new_url_replaces_no_acknowledged_write() {
    stale_copy_beside_a_lagging_voter(false).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_url_in_peers_does_not_admit_a_stale_copy_of_another_member() {
    stale_copy_beside_a_lagging_voter(true).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_majority_registers_the_new_url_of_a_member() {
    let mut cluster = default_cluster(3).await;
    write(&cluster.nodes[0], "before").await;

    cluster.nodes[2].stop_gracefully().await;
    cluster.nodes[2].move_port();
    write(&cluster.nodes[0], "meanwhile").await;
    cluster.nodes[2].start().await;
    have_moved(&cluster.nodes, &["before", "meanwhile"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn all_addresses_change_without_a_loss_although_the_members_stopped_at_different_points() {
    let mut cluster = default_cluster(3).await;
    write(&cluster.nodes[0], "on-three").await;
    let id = cluster.nodes[0].get("/api/cluster").await.ok()["clusterId"].clone();

    // The last write reaches only one log, if any.
    cluster.nodes[0].stop_gracefully().await;
    write(&cluster.nodes[1], "on-two").await;
    cluster.nodes[1].kill();
    assert!(cluster.nodes[2].put(&document("in-doubt"), "{}").await.status >= 500);
    cluster.nodes[2].kill();

    change_all_addresses(&mut cluster.nodes);
    start(&mut cluster.nodes[..2]).await;
    for node in &cluster.nodes[..2] {
        explains_wait(node, "waits until every voter runs", "start every voter").await;
    }
    cluster.nodes[2].start().await;
    have_moved(&cluster.nodes, &["on-three", "on-two"]).await;
    assert_eq!(cluster.nodes[0].get("/api/cluster").await.ok()["clusterId"], id);

    // The move is complete, so a majority restarts alone.
    cluster.nodes.iter_mut().for_each(Node::kill);
    start(&mut cluster.nodes[..2]).await;
    write(&cluster.nodes[0], "later").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn if_a_voter_is_lost_an_operator_confirms_the_new_addresses_of_the_others() {
    let mut cluster = default_cluster(3).await;
    write(&cluster.nodes[0], "kept").await;
    cluster.nodes.iter_mut().for_each(Node::kill);

    change_all_addresses(&mut cluster.nodes);
    let survivors = &mut cluster.nodes[..2];
    start(survivors).await;

    // The doctor's command must go to a URL at which a member runs now.
    let advice = format!(r#"jettra-shell {} -c \"cluster register {}"#, survivors[0].url(), survivors[1].url());
    wait_for_text(&survivors[0], "/api/cluster/doctor", &advice).await;

    // One command at a time, without a leader and without a password.
    for (via, moved) in [(0, 1), (1, 0)] {
        let command = format!("cluster register {}", survivors[moved].url());
        wait_for_text(&survivors[via], "/api/cluster", &format!("has started at {}", survivors[moved].url())).await;
        let mut shell = process::async_command(shell_program());
        let output = shell.args([&survivors[via].url(), "-c", &command]).output().await.unwrap();
        assert!(output.status.success(), "{output:?}");
    }
    have_moved(survivors, &["kept"]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_standalone_node_and_a_sole_voter_change_their_ports_freely() {
    let mut cluster = default_cluster(1).await;
    cluster.add("replica", json!({ "distributed": true, "NodeID": "replica" })).start().await;
    let replica = json!({ "url": cluster.nodes[1].url(), "voter": false });
    cluster.nodes[0].post("/api/cluster/register", replica).await.ok();
    cluster.add("alone", json!({ "NodeID": "alone" })).start().await;

    for position in [0, 2] {
        let node = &mut cluster.nodes[position];
        write(node, "before").await;
        node.stop_gracefully().await;
        node.move_port();
        node.start().await;
        write(node, "after").await;
    }
    have_moved(&cluster.nodes[..2], &["before", "after"]).await;
    have_moved(&cluster.nodes[2..], &["before", "after"]).await;
}
