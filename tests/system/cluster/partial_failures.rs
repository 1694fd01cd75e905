//! Leaders that run, but cannot sync, apply or be called. The simulator checks the time limits and the other roles.

use std::time::{Duration, Instant};

use serde_json::json;

use crate::common::{Cluster, LIMIT, Node, SlowDisk, Tunnel, eventually, free_ports};
use crate::requests::wait_for_text;

/// Three nodes with the default timings, which are not started.
async fn unstarted() -> Cluster {
    Cluster::unregistered(|number| {
        let id = format!("node{number}");
        (number <= 3)
            .then(|| json!({ "Host": "127.0.0.1", "distributed": true, "NodeID": id, "Bootstrap": number == 1 }))
    })
    .await
}

/// Forms the cluster, with node1 as its leader.
async fn form(cluster: &mut Cluster) {
    for node in &mut cluster.nodes {
        node.start().await;
    }
    cluster.register(1).await;
    cluster.register(2).await;
    cluster.settled().await;

    let transfer =
        async || cluster.nodes[0].try_post("/api/cluster/transfer", json!({ "node": "node1" })).await?.success();
    eventually(LIMIT, "node1 leads", transfer).await;
}

/// Makes node1's syncs of the files whose path contains `part` hang, from the time at which the result is called.
fn prepare_hang(cluster: &mut Cluster, part: &str) -> impl FnOnce() + use<> {
    let node = &mut cluster.nodes[0];
    let disk = SlowDisk::install(node);
    node.set_env("SLOW_FSYNC_PATH", part);
    move || disk.hang()
}

async fn write(node: &Node, id: usize, bytes: usize) {
    let path = format!("/api/doc?db=shop&col=orders&id={id}&timeout=2");
    let document = format!(r#"{{"text":"{}"}}"#, "x".repeat(bytes));
    eventually(LIMIT, "a write succeeds", async || node.try_put(&path, &document).await?.success()).await;
}

async fn write_megabytes(node: &Node, count: usize) {
    let mut longest = Duration::ZERO;
    for id in 0..count {
        let started = Instant::now();
        write(node, id, 1 << 20).await;
        longest = longest.max(started.elapsed());
    }
    println!("the longest of {count} writes took {longest:?}, including retries");
}

/// Checks that node1 has handed over because of a fault of this `kind`, and that every report contains `text`.
async fn check_reaction(cluster: &Cluster, since: Instant, kind: &str, text: &str) {
    cluster.leader_other_than(0).await;
    write(&cluster.nodes[1], 0, 1).await;
    write(&cluster.nodes[2], 0, 1).await;
    println!("{kind}: all writes were done, under another leader, after {:?}", since.elapsed());

    wait_for_text(&cluster.nodes[0], "/readyz", &format!("[-] {kind}")).await;
    for node in &cluster.nodes {
        wait_for_text(node, "/api/cluster", text).await;
        wait_for_text(node, "/api/cluster/doctor", text).await;
        wait_for_text(node, "/metrics", &format!("jettra_fault{{kind=\"{kind}\"")).await;
    }
    wait_for_text(&cluster.nodes[1], "/api/cluster/safe-to-stop?node=node3", text).await;
    println!("{kind}: all reports were checked after {:?}", since.elapsed());

    cluster.nodes[1].post("/api/cluster/stop", json!({ "node": "node3" })).await.error("quorum_at_risk");
}

async fn check_hung_log(megabytes: usize) {
    let mut cluster = unstarted().await;
    let hang = prepare_hang(&mut cluster, "/");
    form(&mut cluster).await;

    hang();
    let since = Instant::now();
    write_megabytes(&cluster.nodes[1], megabytes).await;
    check_reaction(&cluster, since, "disk", "the disk of node1 has not completed an fsync").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn an_idle_leader_with_a_hung_disk_hands_over() {
    check_hung_log(0).await;
}

/// The writes fill several segments of the log, and the write buffer.
#[tokio::test(flavor = "multi_thread")]
async fn a_loaded_leader_with_a_hung_disk_hands_over() {
    check_hung_log(40).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_with_a_hung_store_hands_over() {
    let mut cluster = unstarted().await;
    cluster.nodes[0].configure("WriteBufferBytes", 4 << 20);
    let hang = prepare_hang(&mut cluster, "/state/");
    form(&mut cluster).await;

    hang();
    let since = Instant::now();
    write_megabytes(&cluster.nodes[1], 8).await;
    check_reaction(&cluster, since, "apply", "node1 has been unable to apply").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_that_nobody_can_call_hands_over() {
    let mut cluster = unstarted().await;
    let inbound = Tunnel::at(free_ports(1), cluster.nodes[0].port).await;
    cluster.nodes[0].configure("AdvertiseUrl", inbound.url());
    form(&mut cluster).await;

    drop(inbound);
    check_reaction(&cluster, Instant::now(), "link", "has been unable to call node1").await;
}
