//! Nodes that run, but cannot sync, apply or call; and conditions that only look like that.

use std::time::Duration;

use futures_util::future::join_all;
use serde_json::{Value, json};
use tokio::time::{sleep, timeout};

use super::harness::{Cluster, LIMIT, Node, SECOND, Writers, eventually, send, simulate};
use crate::liveness::{MAX_OUTAGE, probe};
use crate::network::LinkFault;
use crate::world::World;

const ALL: [usize; 3] = [0, 1, 2];

/// Voters that have probed each other. node1 leads.
async fn start(world: &World, size: usize) -> Cluster {
    let cluster = Cluster::start(world, size).await;
    cluster.nodes[0].write("first").await;
    sleep(SECOND).await;
    assert_eq!(cluster.leader().await, 0);
    cluster
}

async fn in_time(checks: impl Future<Output = ()>) {
    timeout(MAX_OUTAGE, checks).await.expect("the reaction took too long");
}

/// Waits until the readiness probe has this status and contains `text`.
async fn readiness(node: &Node, status: u16, text: &str) {
    eventually(LIMIT, text, async || {
        let response = node.try_get("/readyz").await?;
        if response.status == status && response.body.contains(text) { Ok(()) } else { Err(response.summary()) }
    })
    .await;
}

async fn all_doctors_report(cluster: &Cluster, text: &str) {
    join_all(cluster.nodes.iter().map(|node| node.advice(text))).await;
}

async fn all_write(nodes: &[Node]) {
    join_all(nodes.iter().map(|node| node.write(&node.id))).await;
}

async fn status(node: &Node) -> Value {
    node.get("/api/cluster").await.ok()
}

/// Waits until all nodes serve and list no fault.
async fn recovers(cluster: &Cluster) {
    for node in &cluster.nodes {
        readiness(node, 200, "").await;
        cluster.world.until("no fault", LIMIT, async || status(node).await["faults"].is_null().then_some(())).await;
        node.write("recovered").await;
    }
}

/// Checks for `seconds` that no node lists a fault, and that the term stays.
async fn stays_calm(nodes: &[Node], seconds: u32) {
    let term = status(&nodes[0]).await["term"].take();
    let watch = async |node: &Node| {
        loop {
            let view = status(node).await;
            assert!(view["faults"].is_null() && view["term"] == term, "{view}");
            sleep(SECOND / 4).await;
        }
    };
    timeout(seconds * SECOND, join_all(nodes.iter().map(watch))).await.ok();
}

fn delay_apply(node: &Node, seconds: u64) {
    node.machine.disk().set_apply_delay((seconds > 0).then_some(seconds * 1000..=seconds * 1000));
}

#[test]
fn a_leader_with_a_hung_disk_hands_over_and_sends_its_clients_away() {
    simulate(async |world| {
        let cluster = start(&world, 3).await;
        let writers = Writers::start(&cluster);
        let hung = &cluster.nodes[0];
        hung.machine.disk().set_hung(true);

        in_time(async {
            // The stop is rejected even before the stall counts as a fault.
            writers.go_on(1).await;
            hung.get("/api/cluster/safe-to-stop?node=node2").await.error("quorum_at_risk");

            cluster.leader_other_than(0).await;
            all_write(&cluster.nodes[1..]).await;
            readiness(hung, 503, "[-] disk: the disk of node1").await;
            all_doctors_report(&cluster, "the disk of node1 has not completed an fsync").await;

            let rejected = cluster.nodes[1].post("/api/cluster/stop", json!({ "node": "node3" })).await;
            assert!(rejected.error("quorum_at_risk").to_string().contains("the disk of node1"));
            hung.post("/api/doc?db=shop&col=orders", "{}").await.error("unavailable");
        })
        .await;
        cluster.nodes[1].get("/api/cluster/safe-to-stop?node=node1").await.ok();

        hung.machine.disk().set_hung(false);
        recovers(&cluster).await;
        writers.verify(&cluster).await;
    });
}

#[test]
fn the_hung_disks_of_an_idle_follower_and_replica_are_reported() {
    simulate(async |world| {
        let cluster = start(&world, 4).await;
        let leader = &cluster.nodes[0];
        leader.change_membership("demote", &cluster.nodes[3]).await;
        sleep(3 * SECOND).await;
        cluster.nodes[2..].iter().for_each(|node| node.machine.disk().set_hung(true));

        in_time(async {
            for node in &cluster.nodes[2..] {
                readiness(node, 503, "[-] disk").await;
                all_doctors_report(&cluster, &format!("the disk of {}", node.id)).await;
            }
            leader.get("/api/cluster/safe-to-stop?node=node2").await.error("quorum_at_risk");
            leader.post("/api/cluster/transfer", json!({ "node": "node3" })).await.error("conflict");
        })
        .await;

        let view = status(leader).await;
        assert_eq!(
            [&view["leaderId"], &view["faults"][0]["kind"], &view["faults"][0]["node"]],
            ["node1", "disk", "node3"]
        );
    });
}

#[test]
fn a_standalone_node_reports_its_disk_and_its_store() {
    simulate(async |world| {
        let cluster = Cluster::unstarted(&world, 1, json!({ "distributed": false }));
        let node = &cluster.nodes[0];
        node.start().await;
        node.write("first").await;

        node.machine.disk().set_hung(true);
        in_time(readiness(node, 503, "[-] disk")).await;
        assert!(node.advice("the disk of node1").await.contains("dmesg"));
        node.machine.disk().set_hung(false);
        recovers(&cluster).await;

        delay_apply(node, 12);
        probe(&world, &node.machine, SECOND).await.unwrap_err();
        delay_apply(node, 0);
        in_time(readiness(node, 503, "[-] apply")).await;
        recovers(&cluster).await;
    });
}

#[test]
fn a_leader_that_cannot_apply_hands_over_and_ends_its_pending_writes() {
    simulate(async |world| {
        let cluster = start(&world, 3).await;
        let stalled = &cluster.nodes[0];
        delay_apply(stalled, 12);

        in_time(async {
            stalled.post("/api/doc?db=shop&col=orders&timeout=30", "{}").await.error("timeout");
            all_write(&cluster.nodes[1..]).await;
            readiness(stalled, 503, "[-] apply: node1").await;
            all_doctors_report(&cluster, "node1 has been unable to apply").await;
        })
        .await;

        delay_apply(stalled, 0);
        recovers(&cluster).await;
    });
}

#[test]
fn a_leader_with_a_full_disk_hands_over_and_stays_ready() {
    simulate(async |world| {
        let cluster = start(&world, 3).await;
        cluster.nodes[0].machine.disk().set_free_bytes(Some(1 << 20));

        in_time(async {
            cluster.leader_other_than(0).await;
            all_write(&cluster.nodes).await;
            readiness(&cluster.nodes[0], 200, "[!] disk").await;
        })
        .await;
    });
}

/// Blocks the connections that the nodes `from` open to the nodes `to`. One of the two lists is the victim alone.
fn check_firewall(from: &'static [usize], to: &'static [usize]) {
    for rule in [LinkFault::DropOpened, LinkFault::RejectOpened] {
        simulate(async move |world| {
            let cluster = start(&world, 3).await;
            let (victim, others) = if from.len() == 1 { (from[0], to) } else { (to[0], from) };
            cluster.impair(from, to, rule);

            in_time(async {
                join_all(others.iter().map(|other| cluster.nodes[*other].write("during"))).await;
                readiness(&cluster.nodes[victim], 503, "[-] link").await;
                let link = format!("node{} has been unable to call node{}", from[0] + 1, to[0] + 1);
                all_doctors_report(&cluster, &link).await;
            })
            .await;

            // Leadership has moved only if it had to, and then stays.
            let sound = &cluster.nodes[others[0]];
            let before = status(sound).await;
            assert_eq!(before["leaderId"] == "node1", victim != 0);
            sleep(8 * SECOND).await;
            assert_eq!(status(sound).await["term"], before["term"]);

            world.network().heal_all();
            recovers(&cluster).await;
        });
    }
}

#[test]
fn a_leader_that_nobody_can_call_hands_over() {
    check_firewall(&[1, 2], &[0]);
}

#[test]
fn a_leader_that_can_call_nobody_is_replaced_and_unready() {
    check_firewall(&[0], &[1, 2]);
}

#[test]
fn a_follower_behind_a_firewall_is_unready_and_moves_nothing() {
    check_firewall(&[0, 1], &[2]);
    check_firewall(&[2], &[0, 1]);
}

/// Only the leader calls a replica, so this one has no contact at all during the election.
#[test]
fn a_replica_that_can_call_nobody_is_unready_after_a_failover() {
    simulate(async |world| {
        let cluster = start(&world, 4).await;
        cluster.nodes[0].change_membership("demote", &cluster.nodes[3]).await;
        sleep(SECOND).await;

        cluster.impair(&[3], &ALL, LinkFault::DropOpened);
        cluster.nodes[0].pause();
        in_time(readiness(&cluster.nodes[3], 503, "[-] link: node4")).await;
    });
}

#[test]
fn a_leader_behind_a_proxy_that_forwards_nothing_hands_over_within_20_s() {
    simulate(async |world| {
        let cluster = start(&world, 3).await;
        cluster.impair(&[1, 2], &[0], LinkFault::SlowSetup(600 * SECOND));
        world.network().reset("n1", "n2");
        world.network().reset("n1", "n3");
        timeout(20 * SECOND, all_write(&cluster.nodes[1..])).await.unwrap();
    });
}

#[test]
fn a_broken_link_between_followers_is_reported_but_harms_nobody() {
    simulate(async |world| {
        let cluster = start(&world, 3).await;
        cluster.impair(&[1], &[2], LinkFault::Partition);

        in_time(all_doctors_report(&cluster, "node2 has been unable to call node3")).await;
        readiness(&cluster.nodes[1], 200, "[!] link").await;
        assert_eq!(cluster.leader().await, 0);
    });
}

#[test]
fn long_links_and_slow_disks_are_no_fault_and_hide_none() {
    simulate(async |world| {
        let cluster = start(&world, 3).await;
        let one_way = Duration::from_millis(75);
        world.network().set_latency(one_way, one_way);
        cluster.nodes.iter().for_each(|node| node.machine.disk().set_slow(Some(SECOND / 2)));
        let _writers = Writers::start(&cluster);
        stays_calm(&cluster.nodes, 20).await;

        // These writes wait from the start. Asking for the new leader first would add seconds on these links and disks.
        cluster.nodes[0].machine.disk().set_hung(true);
        let write = async |node: &Node| {
            let path = format!("/api/doc?db=shop&col=orders&id={}", node.id);
            send(node.request("PUT", &path).header("Idempotency-Key", &node.id).body("{}")).await.unwrap().ok();
        };
        in_time(async { drop(join_all(cluster.nodes[1..].iter().map(write)).await) }).await;
        cluster.leader_other_than(0).await;
    });
}

#[test]
fn nothing_moves_if_all_disks_hang() {
    simulate(async |world| {
        let cluster = start(&world, 3).await;
        let term = status(&cluster.nodes[0]).await["term"].take();
        cluster.nodes.iter().for_each(|node| node.machine.disk().set_hung(true));
        sleep(12 * SECOND).await;
        assert_eq!(status(&cluster.nodes[0]).await["faults"].as_array().unwrap().len(), 3);

        // The leader's disk returns last.
        for node in cluster.nodes.iter().rev() {
            node.machine.disk().set_hung(false);
            sleep(SECOND).await;
        }
        recovers(&cluster).await;
        assert_eq!(status(&cluster.nodes[0]).await["term"], term);
    });
}

#[test]
fn a_command_that_is_slow_everywhere_is_no_fault() {
    simulate(async |world| {
        let cluster = start(&world, 3).await;
        for (node, seconds) in cluster.nodes.iter().zip([20, 8, 12]) {
            delay_apply(node, seconds);
        }
        probe(&world, &cluster.nodes[0].machine, SECOND).await.unwrap_err();
        cluster.nodes.iter().for_each(|node| delay_apply(node, 0));
        stays_calm(&cluster.nodes, 22).await;
    });
}

#[test]
fn connections_that_take_10_s_to_open_are_no_fault() {
    simulate(async |world| {
        let cluster = start(&world, 3).await;
        cluster.impair(&[1, 2], &ALL, LinkFault::SlowSetup(10 * SECOND));
        world.network().reset("n1", "n2");
        world.network().reset("n1", "n3");

        stays_calm(&cluster.nodes, 20).await;
        in_time(all_write(&cluster.nodes)).await;
    });
}

#[test]
fn a_suspended_starved_or_restarted_node_has_no_fault() {
    simulate(async |world| {
        let cluster = start(&world, 3).await;
        let _writers = Writers::start(&cluster);
        let victim = &cluster.nodes[2];
        victim.machine.disk().set_slow(Some(SECOND / 10));

        for seconds in [8, 2, 1, 1, 2, 1] {
            victim.pause();
            stays_calm(&cluster.nodes[..2], seconds).await;
            victim.resume();
            sleep(Duration::from_millis(20)).await;
        }
        stays_calm(&cluster.nodes, 3).await;

        victim.kill().await;
        stays_calm(&cluster.nodes[..2], 6).await;
        victim.start().await;
        stays_calm(&cluster.nodes[..2], 6).await;
    });
}
