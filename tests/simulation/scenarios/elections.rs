//! A connected majority elects a leader and keeps it.

use std::time::Duration;

use serde_json::{Value, json};
use tokio::time::sleep;

use super::harness::{Cluster, LIMIT, Node, SECOND, eventually, simulate};
use crate::network::LinkFault;
use crate::world::World;

#[test]
fn the_doctor_names_the_setting_that_a_long_link_needs() {
    simulate(async |world| {
        let cluster = Cluster::start_with(&world, 2, json!({ "HeartbeatMs": 100, "ElectionMinMs": 2000 })).await;
        cluster.impair(&[0], &[1], LinkFault::Latency(Duration::from_millis(45)));
        let next = cluster.nodes[0].advice("the round trip between").await;
        assert!(next.starts_with("set HeartbeatMs to "), "{next}");
    });
}

#[test]
fn a_majority_elects_while_the_old_leader_still_reaches_one_of_it() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 5).await;
        assert_eq!(cluster.leader().await, 0);
        cluster.nodes[4].kill().await;
        cluster.impair(&[0], &[2, 3], LinkFault::Partition);
        cluster.nodes[2].write("a").await;
        assert_ne!(cluster.nodes[2].get("/api/cluster").await.ok()["leaderId"], "node1");
    });
}

#[test]
fn a_forwarded_write_is_given_up_once_its_silent_leader_is_replaced() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        cluster.nodes[1].write("first").await;
        cluster.nodes[1].get("/api/doc?db=shop&col=orders&id=first").await.ok();
        cluster.nodes[0].pause();
        // The test's own client gives up long before this timeout.
        let unknown = cluster.nodes[1].post("/api/doc?db=shop&col=orders&timeout=600", "{}").await;
        unknown.error("timeout");
        assert!(unknown.body.contains("is now the leader"), "{}", unknown.body);
    });
}

#[test]
fn leadership_leaves_a_full_disk_if_a_majority_has_space() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        cluster.nodes[2].configure("DiskReserveBytes", 1u64 << 40);
        cluster.nodes[2].restart().await;
        cluster.settled().await;

        cluster.nodes[0].change_membership("transfer", &cluster.nodes[2]).await;
        eventually(LIMIT, "the full node has led and handed over", async || {
            let events = cluster.nodes[0].try_get("/api/cluster/events").await?.body;
            if events.contains("node3 transferred leadership") { Ok(()) } else { Err(events) }
        })
        .await;
        cluster.nodes[2].write("a").await;
    });
}

/// Three nodes whose fsyncs take 500 ms once they have formed a cluster.
async fn on_slow_disks(world: &World, settings: Value) -> Cluster {
    let cluster = Cluster::start_with(world, 3, settings).await;
    cluster.nodes.iter().for_each(|node| node.machine.disk().set_slow(Some(SECOND / 2)));
    cluster
}

#[test]
fn a_leader_is_elected_with_fsyncs_of_500_ms() {
    simulate(async |world| {
        let cluster = on_slow_disks(&world, json!({})).await;
        let leader = cluster.leader().await;
        let survivor = (leader + 1) % 3;
        cluster.nodes[survivor].write("before").await;
        cluster.nodes[leader].kill().await;
        cluster.nodes[survivor].write("after").await;
        cluster.nodes[survivor].get("/api/doc?db=shop&col=orders&id=before").await.ok();
    });
}

#[test]
fn the_doctor_names_the_setting_that_a_slow_disk_needs() {
    simulate(async |world| {
        let cluster = on_slow_disks(&world, json!({ "ElectionMinMs": 200, "ElectionMaxMs": 2000 })).await;
        let node = &cluster.nodes[0];
        // The doctor goes by the mean, which includes the fast fsyncs of the start.
        eventually(2 * LIMIT, "the doctor reports the slow votes", async || {
            node.write("a").await;
            let diagnosis = node.try_get("/api/cluster/doctor").await?.body;
            if diagnosis.contains("set ElectionMinMs to ") { Ok(()) } else { Err(diagnosis) }
        })
        .await;
    });
}

#[test]
fn a_stall_of_all_followers_for_less_than_the_timeout_causes_no_election() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        let term = async || cluster.nodes[0].get("/api/cluster").await.ok()["term"].take();
        let before = term().await;

        for _ in 0..3 {
            cluster.nodes[1..].iter().for_each(Node::pause);
            sleep(2 * SECOND).await;
            cluster.nodes[1..].iter().for_each(Node::resume);
            sleep(6 * SECOND).await;
            assert_eq!(term().await, before);
        }
    });
}

/// Each delay ends the leader when another entry of the demotion has reached only the demoted node.
#[test]
fn a_replica_does_not_keep_leading_after_an_interrupted_demotion() {
    for delay_ms in [280, 480, 680, 880] {
        simulate(async move |world| {
            let cluster = Cluster::start(&world, 4).await;
            let [leader, demoted, ..] = &cluster.nodes[..] else { unreachable!() };
            cluster.impair(&[0], &[1], LinkFault::Latency(Duration::from_millis(60)));
            cluster.impair(&[0], &[2, 3], LinkFault::Latency(Duration::from_millis(100)));

            let demotion = leader.try_post("/api/cluster/demote", json!({ "node": demoted.id }));
            tokio::time::timeout(Duration::from_millis(delay_ms), demotion).await.ok();
            leader.kill().await;
            sleep(15 * SECOND).await;

            let view = demoted.get("/api/cluster").await.ok();
            let leading = view["nodes"].as_array().unwrap().iter().find(|member| member["role"] == "LEADER");
            assert_eq!(leading.map(|member| &member["voter"]), Some(&json!(true)), "{view}");
        });
    }
}
