//! Leadership returns to the preferred member.

use serde_json::json;
use tokio::time::sleep;

use super::steps::{AUTOPILOT, PLACEMENT, decisions};
use crate::network::LinkFault;
use crate::scenarios::harness::{Cluster, SECOND, Writers, simulate};

async fn prefer_node3(cluster: &Cluster) {
    cluster.nodes[0].post(AUTOPILOT, json!({ "stableMs": 4_000 })).await.ok();
    cluster.nodes[0].post(PLACEMENT, json!({ "node": "node3", "priority": 10 })).await.ok();
}

#[test]
fn leadership_leaves_a_dead_preferred_node_immediately_and_returns_after_the_stable_period() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        let writers = Writers::start(&cluster);
        prefer_node3(&cluster).await;
        assert_eq!(cluster.leader_other_than(0).await, 2);
        writers.go_on(20).await;

        let killed_at = world.now();
        cluster.nodes[2].kill().await;
        let substitute = cluster.leader_other_than(2).await;
        assert!(world.now() - killed_at < SECOND);

        let started_at = world.now();
        cluster.nodes[2].start().await;
        assert_eq!(cluster.leader_other_than(substitute).await, 2);
        assert!(world.now() - started_at >= 4 * SECOND);
        assert_eq!(decisions(&cluster.nodes[0]).await, ["transfer node3"; 2]);
        writers.verify(&cluster).await;
    });
}

#[test]
fn a_preferred_node_that_keeps_restarting_does_not_lead() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        prefer_node3(&cluster).await;
        for _ in 0..4 {
            cluster.nodes[2].restart().await;
            sleep(3 * SECOND).await;
        }
        assert!(decisions(&cluster.nodes[0]).await.is_empty());
        assert_eq!(cluster.leader_other_than(0).await, 2);
    });
}

#[test]
fn a_preferred_node_that_cannot_call_the_others_does_not_lead() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        cluster.impair(&[2], &[0, 1], LinkFault::RejectOpened);
        sleep(5 * SECOND).await;
        prefer_node3(&cluster).await;
        sleep(8 * SECOND).await;
        assert!(decisions(&cluster.nodes[0]).await.is_empty());

        world.network().heal_all();
        assert_eq!(cluster.leader_other_than(0).await, 2);
    });
}
