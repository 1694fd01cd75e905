//! A member that is behind catches up, or is reported, and never harms the others.

use serde_json::json;

use super::{advice, start, write_large};
use crate::cluster::copies::write;
use crate::common::{LIMIT, Node, SmallDisk, eventually, process};

/// Waits until `node` has applied all that `leader` has.
async fn catches_up(node: &Node, leader: &Node) {
    let index: u64 = leader.metric("jettra_raft_applied_index").await.unwrap();
    eventually(2 * LIMIT, &format!("{} catches up", node.id), async || {
        let applied: u64 = node.metric("jettra_raft_applied_index").await?;
        if applied >= index { Ok(()) } else { Err(format!("{applied} of {index}")) }
    })
    .await;
}

/// Writes until the log of `leader` no longer contains what a stopped member needs.
async fn outgrow_log(leader: &Node, ids: usize) {
    let index: u64 = leader.metric("jettra_raft_applied_index").await.unwrap();
    write_large(leader, 40, ids).await;
    eventually(LIMIT, "the log is purged", async || {
        let first: u64 = leader.metric("jettra_log_first_index").await?;
        if first > index + 5 { Ok(()) } else { Err(format!("it starts at {first}")) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_on_a_slow_link_catches_up_from_the_log() {
    let (mut cluster, network) = start(1, 1, json!({})).await;
    cluster.nodes[1].kill();
    // 10 s of transfer, in one entry that takes 7 s and some small ones.
    cluster.nodes[0].post("/api/doc?db=shop&col=large", json!({ "text": "x".repeat(2_090_000) })).await.ok();
    write_large(&cluster.nodes[0], 4, 4).await;
    network.set_bandwidth(1, 300_000);
    cluster.nodes[1].start().await;
    catches_up(&cluster.nodes[1], &cluster.nodes[0]).await;
    assert!(!cluster.nodes[1].log().contains("receiving a snapshot"));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_slow_replica_does_not_keep_the_log_from_being_purged() {
    const RETAINED: u64 = 4 << 20;
    let (cluster, network) = start(1, 1, json!({ "LogRetainBytes": RETAINED })).await;
    let (leader, replica) = (&cluster.nodes[0], &cluster.nodes[1]);
    network.set_bandwidth(1, 600_000);
    // With fewer documents the snapshot is small enough for the replica to catch up.
    write_large(leader, 160, 60).await;
    eventually(LIMIT, "the log is within four times its limit and a chunk", async || {
        let bytes: u64 = leader.metric("jettra_log_disk_bytes").await?;
        if bytes <= 4 * RETAINED + (8 << 20) { Ok(()) } else { Err(format!("{bytes} bytes")) }
    })
    .await;
    let next = advice(leader, "is not catching up").await;
    assert!(next.contains("cluster deregister node2"), "{next}");
    network.heal();
    catches_up(replica, leader).await;
    assert!(replica.log().contains("receiving a snapshot"));
}

#[tokio::test(flavor = "multi_thread")]
async fn the_snapshot_of_a_silent_leader_does_not_block_its_successor() {
    let (mut cluster, network) = start(3, 0, json!({ "LogRetainBytes": 1 << 20 })).await;
    cluster.nodes[2].kill();
    outgrow_log(&cluster.nodes[0], 40).await;
    eventually(LIMIT, "the successor must send a snapshot too", async || {
        let first: u64 = cluster.nodes[1].metric("jettra_log_first_index").await?;
        if first > 30 { Ok(()) } else { Err(format!("its log starts at {first}")) }
    })
    .await;
    network.set_bandwidth(2, 100_000);
    cluster.nodes[2].start().await;
    let receiver = &cluster.nodes[2];
    eventually(LIMIT, "a snapshot arrives", async || {
        if receiver.log().contains("receiving a snapshot") { Ok(()) } else { Err(receiver.log_tail(3)) }
    })
    .await;
    cluster.nodes[0].pause();
    network.heal();
    write(&cluster.nodes[1], "after").await;
    let log = receiver.log();
    assert!(log.contains("superseded") && !log.contains("stalled for 30 s"), "{log}");
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_started_from_an_older_copy_is_reported_and_catches_up() {
    let (mut cluster, _network) = start(3, 0, json!({})).await;
    let (data, copy) = (cluster.nodes[2].dir().join("data"), cluster.nodes[2].dir().join("copy"));
    cluster.nodes[2].stop_gracefully().await;
    process::copy(&data, &copy);
    cluster.nodes[2].start().await;
    for number in 0..20 {
        write(&cluster.nodes[0], &number.to_string()).await;
    }
    catches_up(&cluster.nodes[2], &cluster.nodes[0]).await;
    cluster.nodes[2].stop_gracefully().await;
    cluster.nodes[2].wipe();
    std::fs::rename(&copy, &data).unwrap();
    cluster.nodes[2].start().await;

    let next = advice(&cluster.nodes[0], "node3 lost log entries that it had acknowledged").await;
    assert!(next.contains("cluster deregister node3"), "{next}");
    cluster.nodes[1].kill();
    write(&cluster.nodes[0], "needs-node3").await;
    assert_eq!(cluster.nodes[2].get("/api/count?db=shop&col=orders").await.ok()["count"], 21);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root to mount a tmpfs"]
async fn a_snapshot_that_does_not_fit_is_rejected_at_once_and_reported() {
    let disk = SmallDisk::new(128);
    let (mut cluster, _network) = start(1, 1, json!({ "LogRetainBytes": 1 << 20, "DiskReserveBytes": 1 << 20 })).await;
    cluster.nodes[1].stop_gracefully().await;
    let data = disk.path().join("data");
    process::copy(&cluster.nodes[1].dir().join("data"), &data);
    cluster.nodes[1].configure("DataDir", data.to_str().unwrap());
    outgrow_log(&cluster.nodes[0], 40).await;
    // The 64 MiB that stay free in any case, and almost nothing for the snapshot.
    disk.fill((64 << 10) + 16);
    cluster.nodes[1].start().await;
    advice(&cluster.nodes[0], "a snapshot needs").await;
    disk.empty();
    catches_up(&cluster.nodes[1], &cluster.nodes[0]).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_follower_that_lacks_a_few_large_entries_is_neither_ready_nor_relied_on() {
    let (mut cluster, network) = start(3, 0, json!({})).await;
    cluster.nodes[2].kill();
    write_large(&cluster.nodes[0], 12, 12).await;
    // Heartbeats pass, but the entries would take a minute.
    network.set_bandwidth(2, 50_000);
    cluster.nodes[2].start().await;
    let (leader, behind) = (&cluster.nodes[0], &cluster.nodes[2]);
    let checks = eventually(LIMIT, "the follower knows the leader", async || {
        let checks = behind.try_get("/readyz").await?.body;
        if checks.contains("[+] leader") { Ok(checks) } else { Err(checks) }
    })
    .await;
    assert!(checks.contains("[-] state"), "{checks}");

    let calls = [("stop", "node1"), ("deregister", "node2"), ("demote", "node2"), ("transfer", "node3")];
    futures_util::future::join_all(calls.map(async |(call, node)| {
        eventually(LIMIT, "the rejection names the cause", async || {
            let verdict = leader.post(&format!("/api/cluster/{call}?dry_run=true"), json!({ "node": node })).await.ok();
            assert_eq!(verdict["allowed"], false, "{verdict}");
            if verdict["reason"].to_string().contains("is behind") { Ok(()) } else { Err(verdict.to_string()) }
        })
        .await;
    }))
    .await;
    leader.get("/api/cluster/safe-to-stop?node=node2").await.error("quorum_at_risk");
    leader.get("/api/cluster/safe-to-stop?node=node3").await.ok();

    network.heal();
    behind.wait_for_readiness(200).await;
    assert_eq!(behind.get("/api/count?db=shop&col=large&consistency=local").await.ok()["count"], 12);
    leader.get("/api/cluster/safe-to-stop?node=node2").await.ok();

    // It falls behind again, without a restart.
    network.set_bandwidth(2, 50_000);
    write_large(leader, 12, 12).await;
    behind.wait_for_readiness(503).await;
}
