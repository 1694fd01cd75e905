//! Leadership transfers, batches of proposals, and heartbeats on slow disks and links.

use std::collections::BTreeSet;
use std::time::Duration;

use futures_util::future::join_all;
use serde_json::json;
use tokio::time::{Instant, sleep};

use super::harness::{Cluster, Node, SECOND, Writers, simulate};
use crate::network::LinkFault;
use crate::world::World;

/// The default `ElectionMaxMs`.
const ELECTION_MAX: Duration = Duration::from_millis(1600);

async fn term(node: &Node) -> u64 {
    node.get("/api/cluster").await.ok()["term"].as_u64().unwrap()
}

/// Three nodes. `node1` leads, and only `node2` could take over, because `node3` is paused.
async fn with_one_successor(world: &World) -> Cluster {
    let cluster = Cluster::start(world, 3).await;
    assert_eq!(cluster.leader().await, 0);
    cluster.nodes[0].post("/api/cluster/pause", json!({ "node": "node3" })).await.ok();
    sleep(2 * SECOND).await;
    cluster
}

/// Transfers leadership to `node2`, which must fail. Returns the time until `node1` accepts a write in a new term.
async fn outage_of_failed_transfer(cluster: &Cluster) -> Duration {
    let leader = &cluster.nodes[0];
    let before = term(leader).await;
    let started = Instant::now();

    leader.post("/api/cluster/transfer", json!({ "node": "node2" })).await.error("timeout");
    leader.write("after").await;
    let outage = started.elapsed();

    assert!(term(leader).await > before);
    assert_eq!(cluster.leader().await, 0);
    outage
}

#[test]
fn a_transfer_to_a_node_that_cannot_open_connections_expires() {
    simulate(async |world| {
        let cluster = with_one_successor(&world).await;
        cluster.impair(&[1], &[0, 2], LinkFault::DropOpened);

        // The target has voted for itself in the next term, so the leader may need a second election.
        let outage = outage_of_failed_transfer(&cluster).await;
        assert!(outage < 2 * ELECTION_MAX + SECOND, "{outage:?}");
    });
}

#[test]
fn a_transfer_to_a_node_that_does_not_campaign_expires() {
    simulate(async |world| {
        let cluster = with_one_successor(&world).await;
        cluster.nodes[1].machine.disk().set_hung(true);

        let outage = outage_of_failed_transfer(&cluster).await;
        assert!(outage < ELECTION_MAX + SECOND / 2, "{outage:?}");
    });
}

#[test]
fn a_leader_that_cannot_be_paused_accepts_writes_again() {
    simulate(async |world| {
        let cluster = with_one_successor(&world).await;
        let leader = &cluster.nodes[0];
        let before = term(leader).await;
        cluster.nodes[1].machine.disk().set_hung(true);

        leader.post("/api/cluster/pause", json!({ "node": "node1" })).await.error("conflict");
        leader.write("after").await;
        assert!(term(leader).await > before);
    });
}

#[test]
fn each_write_of_a_batch_gets_its_own_result() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        let leader = &cluster.nodes[cluster.leader().await];
        leader.write("before").await;

        let save = async |id: usize| {
            let saved = leader.post("/api/doc?db=shop&col=orders", json!({ "_id": id.to_string() })).await.ok();
            assert_eq!(saved["id"], id.to_string());
            saved["rev"].as_u64().unwrap()
        };
        let revisions: BTreeSet<u64> = join_all((0..60).map(save)).await.into_iter().collect();
        assert_eq!(revisions.len(), 60);
    });
}

#[test]
fn a_read_does_not_wait_for_the_fsyncs_of_followers() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        let leader = &cluster.nodes[0];
        leader.write("before").await;
        let before = term(leader).await;

        cluster.nodes[1..].iter().for_each(|node| node.machine.disk().set_slow(Some(SECOND)));
        let writers = Writers::start(&cluster);
        for _ in 0..20 {
            sleep(SECOND / 3).await;
            let started = Instant::now();
            leader.read("before").await;
            assert!(started.elapsed() < SECOND / 10, "{:?}", started.elapsed());
        }

        assert_eq!(term(leader).await, before);
        writers.verify(&cluster).await;
    });
}

/// An overloaded host delays every message, but by less than an election timeout. The timings are those of the fault tests.
#[test]
fn nodes_become_ready_although_every_heartbeat_takes_over_two_intervals() {
    simulate(async |world| {
        let timings = json!({ "HeartbeatMs": 50, "ElectionMinMs": 200, "ElectionMaxMs": 400 });
        let cluster = Cluster::start_with(&world, 3, timings).await;
        cluster.kill_all().await;
        cluster.impair(&[0], &[1, 2], LinkFault::Latency(Duration::from_millis(65)));
        cluster.impair(&[1], &[2], LinkFault::Latency(Duration::from_millis(65)));
        cluster.start_all().await;
        cluster.settled().await;

        let before = term(&cluster.nodes[0]).await;
        for node in cluster.nodes.iter().cycle().take(9) {
            sleep(SECOND).await;
            assert_eq!(node.get("/readyz").await.status, 200, "{}", node.id);
            assert_eq!(term(node).await, before);
        }
    });
}
