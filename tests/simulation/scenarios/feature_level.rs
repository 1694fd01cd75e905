//! The automatic raise of the feature level after a rolling upgrade.

use jettra_server::feature::{LEVEL, OLDEST_SERVED};
use serde_json::json;
use tokio::time::sleep;

use super::harness::{Cluster, Node, SECOND, simulate};
use crate::world::World;

const HOUR_MS: i64 = 60 * 60 * 1_000;

/// Three members that have just been upgraded from the last release.
async fn upgraded(world: &World) -> Cluster {
    let cluster = Cluster::unstarted(world, 3, json!({}));
    cluster.nodes.iter().for_each(|node| node.machine.set_feature_level(OLDEST_SERVED));
    cluster.nodes[0].configure("Bootstrap", true);
    cluster.start_all().await;
    for node in &cluster.nodes[1..] {
        cluster.nodes[0].change_membership("register", node).await;
    }

    for node in &cluster.nodes {
        replace(&cluster, node, LEVEL).await;
    }
    assert_eq!(level_after(&cluster, [0; 3]).await, OLDEST_SERVED);
    cluster
}

async fn replace(cluster: &Cluster, node: &Node, level: u64) {
    cluster.settled().await;
    node.machine.set_feature_level(level);
    node.restart().await;
    cluster.settled().await;
}

/// The cluster's level once the members have noticed that their clocks are these `hours` after the start.
async fn level_after(cluster: &Cluster, hours: [i64; 3]) -> u64 {
    for (node, hours) in cluster.nodes.iter().zip(hours) {
        node.machine.shift_clock(hours * HOUR_MS);
    }
    sleep(25 * SECOND).await;
    cluster.nodes[0].get("/api/cluster").await.ok()["featureLevel"].as_u64().unwrap()
}

#[test]
fn the_level_rises_when_every_member_has_run_this_release_for_a_day() {
    simulate(async |world| {
        let cluster = upgraded(&world).await;
        assert_eq!(level_after(&cluster, [23; 3]).await, OLDEST_SERVED);

        // Going back begins the day again.
        replace(&cluster, &cluster.nodes[2], OLDEST_SERVED).await;
        assert_eq!(level_after(&cluster, [23; 3]).await, OLDEST_SERVED);
        replace(&cluster, &cluster.nodes[2], LEVEL).await;
        assert_eq!(level_after(&cluster, [23; 3]).await, OLDEST_SERVED);
        assert_eq!(level_after(&cluster, [25; 3]).await, OLDEST_SERVED);

        // A restart does not, and all clocks must agree.
        cluster.nodes[0].restart().await;
        assert_eq!(level_after(&cluster, [48, 25, 48]).await, OLDEST_SERVED);
        assert_eq!(level_after(&cluster, [48; 3]).await, LEVEL);
    });
}

#[test]
fn one_member_can_hold_the_level_and_the_doctor_reports_that() {
    simulate(async |world| {
        let cluster = upgraded(&world).await;
        let [first, _, holder] = &cluster.nodes[..] else { unreachable!() };
        holder.configure("HoldFeatureLevel", true);
        holder.restart().await;

        assert_eq!(level_after(&cluster, [25; 3]).await, OLDEST_SERVED);
        assert!(first.advice("HoldFeatureLevel on node3").await.contains("cluster upgrade"));

        assert_eq!(first.post("/api/cluster/upgrade", "").await.ok()["featureLevel"], LEVEL);
        sleep(5 * SECOND).await;
        assert!(!first.get("/api/cluster/doctor").await.body.contains("HoldFeatureLevel"));
    });
}
