//! Snapshot transfers that meet a second fault.

use std::time::Duration;

use serde_json::json;
use tokio::time::{sleep, timeout};

use super::harness::{Cluster, LIMIT, SECOND, simulate};
use crate::network::LinkFault;
use crate::world::World;

/// A cluster that `node1` leads. `node2` is down, and needs a snapshot.
async fn with_lagging_node(world: &World, size: usize) -> Cluster {
    let cluster = Cluster::start_with(world, size, json!({ "LogRetainEntries": 2 })).await;
    assert_eq!(cluster.leader().await, 0);
    cluster.nodes[1].kill().await;

    // The leader retains its log for a node that has responded in the last seconds.
    sleep(6 * SECOND).await;
    write_and_purge(&cluster).await;
    cluster
}

async fn write_and_purge(cluster: &Cluster) {
    for _ in 0..6 {
        cluster.nodes[0].write("order").await;
    }
    sleep(3 * SECOND).await;
}

async fn wait_for(world: &World, event: &'static str, limit: Duration) {
    assert!(timeout(limit, world.trace().next(event)).await.is_ok(), "no {event} within {limit:?}");
}

#[test]
fn a_snapshot_is_sent_again_soon_after_its_receiver_has_lost_power() {
    simulate(async |world| {
        let cluster = with_lagging_node(&world, 3).await;
        let receiver = &cluster.nodes[1];
        receiver.launch().await;
        wait_for(&world, "snapshot-begin", LIMIT).await;

        // The whole body arrives, so the sender has nothing to retransmit that would draw a reset.
        receiver.machine.disk().set_hung(true);
        sleep(SECOND / 2).await;
        receiver.machine.power_off().await;
        receiver.machine.disk().set_hung(false);

        receiver.launch().await;
        wait_for(&world, "snapshot-installed", 5 * SECOND).await;
        receiver.read("order").await;
    });
}

#[test]
fn one_snapshot_suffices_although_the_log_is_purged_while_its_sender_connects() {
    simulate(async |world| {
        let cluster = with_lagging_node(&world, 3).await;
        let receiver = &cluster.nodes[1];
        receiver.launch().await;
        wait_for(&world, "snapshot-begin", LIMIT).await;
        let installed = world.trace().total("snapshot-installed");

        // The first attempt breaks, and the time for which it retains the log passes.
        receiver.machine.disk().set_hung(true);
        cluster.impair(&[0], &[1], LinkFault::RejectOpened);
        world.network().reset("n1", "n2");
        sleep(7 * SECOND).await;
        receiver.machine.disk().set_hung(false);

        world.network().heal_all();
        cluster.impair(&[0], &[1], LinkFault::SlowSetup(6 * SECOND));
        sleep(2 * SECOND).await;
        write_and_purge(&cluster).await;
        world.network().heal_all();

        receiver.read("order").await;
        assert_eq!(world.trace().total("snapshot-installed"), installed + 1);
    });
}

#[test]
fn a_snapshot_continues_while_its_sender_has_no_majority() {
    simulate(async |world| {
        let cluster = with_lagging_node(&world, 4).await;
        let receiver = &cluster.nodes[1];
        receiver.launch().await;
        wait_for(&world, "snapshot-begin", LIMIT).await;
        let attempts = world.trace().total("snapshot-begin");

        // The leader pauses its heartbeats from 1.6 s to 6.4 s after it has lost the majority.
        receiver.machine.disk().set_hung(true);
        cluster.nodes[2].pause();
        cluster.nodes[3].pause();
        sleep(3 * SECOND).await;
        receiver.machine.disk().set_hung(false);

        wait_for(&world, "snapshot-installed", SECOND).await;
        assert_eq!(world.trace().total("snapshot-begin"), attempts);
    });
}
