//! A connected majority elects a leader and keeps it.

use serde_json::json;

use super::{advice, start, term, write};
use crate::common::{Cluster, LIMIT, eventually, slow_fsync_library};

#[tokio::test(flavor = "multi_thread")]
async fn leadership_moves_and_stays_over_links_of_150_ms() {
    let (mut cluster, network) = start(3, 1, json!({})).await;
    network.set_round_trip(150);
    let before = term(&cluster.nodes[0]).await;
    cluster.nodes[0].post("/api/cluster/transfer", json!({ "id": "node2" })).await.ok();
    // These reads take longer than an election timeout plus `InactiveAfterMs`, and nothing is written meanwhile.
    for node in cluster.nodes.iter().cycle().take(20) {
        node.get("/api/dbs").await.ok();
    }
    let view = cluster.nodes[1].get("/api/cluster").await.ok();
    assert_eq!((view["leaderId"].as_str(), view["term"].as_u64()), (Some("node2"), Some(before + 1)), "{view}");
    assert!(view["nodes"].as_array().unwrap().iter().all(|node| node["status"] == "ACTIVE"), "{view}");
    assert_eq!(cluster.nodes[3].get("/readyz").await.status, 200);

    // The proxy keeps accepting connections for the dead leader, and both followers campaign at once.
    cluster.nodes[1].kill();
    write(&cluster.nodes[0], "after").await;
    assert_eq!(term(&cluster.nodes[0]).await, before + 2, "the vote was split");
    let logs = cluster.nodes[0].log() + &cluster.nodes[2].log();
    assert!(logs.contains("the leader's process has exited"), "the crash was noticed only by the election timeout");
}

#[tokio::test(flavor = "multi_thread")]
async fn the_doctor_names_the_setting_that_a_long_link_needs() {
    let (cluster, network) = start(2, 0, json!({ "HeartbeatMs": 100, "ElectionMinMs": 2000 })).await;
    network.set_round_trip(90);
    let next = advice(&cluster.nodes[0], "the round trip between").await;
    assert!(next.starts_with("set HeartbeatMs to "), "{next}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_majority_elects_while_the_old_leader_still_reaches_one_of_it() {
    let (mut cluster, network) = start(5, 0, json!({})).await;
    assert_eq!(cluster.leader().await, 0);
    cluster.nodes[4].kill();
    network.partition(&[0], &[2, 3]);
    write(&cluster.nodes[2], "a").await;
    assert_ne!(cluster.nodes[2].get("/api/cluster").await.ok()["leaderId"], "node1");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_forwarded_write_is_given_up_once_its_silent_leader_is_replaced() {
    let (cluster, _network) = start(3, 0, json!({})).await;
    write(&cluster.nodes[1], "first").await;
    cluster.nodes[1].get("/api/doc?db=shop&col=orders&id=first").await.ok();
    cluster.nodes[0].pause();
    // The test's own client gives up long before this timeout.
    let unknown = cluster.nodes[1].post("/api/doc?db=shop&col=orders&timeout=600", "{}").await;
    unknown.error("timeout");
    assert!(unknown.body.contains("is now the leader"), "{}", unknown.body);
}

#[tokio::test(flavor = "multi_thread")]
async fn leadership_leaves_a_full_disk_if_a_majority_has_space() {
    let (mut cluster, _network) = start(3, 0, json!({})).await;
    cluster.nodes[2].configure("DiskReserveBytes", 1u64 << 40);
    cluster.nodes[2].restart().await;
    cluster.settled().await;
    eventually(LIMIT, "the full node has led and handed over", async || {
        if cluster.nodes[2].log().contains("transferred leadership because the disk") {
            return Ok(());
        }
        Err(cluster.nodes[0].try_post("/api/cluster/transfer", json!({ "id": "node3" })).await?.shown())
    })
    .await;
    write(&cluster.nodes[2], "a").await;
}

/// Three nodes with `settings` and no other timing, and a function that sets the delay of their fsyncs.
async fn on_slow_disks(settings: serde_json::Value) -> (Cluster, impl Fn(u64)) {
    let mut cluster = Cluster::unregistered(|number| {
        let mut config = settings.clone();
        (config["Host"], config["distributed"]) = ("127.0.0.1".into(), true.into());
        (config["NodeID"], config["Bootstrap"]) = (format!("node{number}").into(), (number == 1).into());
        (number <= 3).then_some(config)
    })
    .await;
    let delay = cluster.nodes[0].dir().with_file_name("fsync-delay");
    for node in &mut cluster.nodes {
        node.set_env("LD_PRELOAD", slow_fsync_library().to_str().unwrap());
        node.set_env("SLOW_FSYNC_FILE", delay.to_str().unwrap());
        node.start().await;
    }
    cluster.register(1).await;
    cluster.register(2).await;
    cluster.settled().await;
    (cluster, move |ms: u64| std::fs::write(&delay, ms.to_string()).unwrap())
}

#[tokio::test(flavor = "multi_thread")]
async fn a_leader_is_elected_with_fsyncs_of_500_ms() {
    let (mut cluster, set_delay) = on_slow_disks(json!({})).await;
    set_delay(500);
    let leader = cluster.leader().await;
    let survivor = (leader + 1) % 3;
    write(&cluster.nodes[survivor], "before").await;
    cluster.nodes[leader].kill();
    write(&cluster.nodes[survivor], "after").await;
    cluster.nodes[survivor].get("/api/doc?db=shop&col=orders&id=before").await.ok();
}

#[tokio::test(flavor = "multi_thread")]
async fn the_doctor_names_the_setting_that_a_slow_disk_needs() {
    let (cluster, set_delay) = on_slow_disks(json!({ "ElectionMinMs": 200, "ElectionMaxMs": 2000 })).await;
    set_delay(500);
    let node = &cluster.nodes[0];
    // The doctor goes by the mean, which includes the fast fsyncs of the start.
    eventually(2 * LIMIT, "the doctor reports the slow votes", async || {
        write(node, "a").await;
        let diagnosis = node.try_get("/api/cluster/doctor").await?.body;
        if diagnosis.contains("set ElectionMinMs to ") { Ok(()) } else { Err(diagnosis) }
    })
    .await;
}
