//! `max_lag` is not satisfied by a node that cannot know its lag.

use super::harness::{Cluster, LIMIT, eventually, simulate};
use crate::network::LinkFault;

const BOUNDED: &str = "/api/doc?db=shop&col=orders&id=a&consistency=local&max_lag=0";

#[test]
fn max_lag_fails_on_a_node_without_a_confirmed_leader() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 4).await;
        cluster.nodes[0].change_membership("demote", &cluster.nodes[3]).await;
        cluster.nodes[0].write("a").await;
        for node in &cluster.nodes {
            eventually(LIMIT, "a current node answers", async || node.try_get(BOUNDED).await?.success()).await;
        }
        // The replica still hears the old leader, which the majority replaces.
        cluster.impair(&[0, 3], &[1, 2], LinkFault::Partition);
        cluster.nodes[1].write("b").await;
        for place in [0, 3] {
            let rejected = cluster.nodes[place].get(&BOUNDED.replace("max_lag=0", "max_lag=1000")).await;
            rejected.error("unavailable");
            assert!(rejected.body.contains("its lag is unknown"), "{}", rejected.body);
        }
        cluster.nodes[3].restart().await;
        let replica = &cluster.nodes[3];
        let unbounded = "/api/dbs?consistency=local";
        eventually(LIMIT, "reads without max_lag go on", async || replica.try_get(unbounded).await?.success()).await;
        replica.get(BOUNDED).await.error("unavailable");

        world.network().heal_all();
        eventually(LIMIT, "it answers again", async || replica.try_get(BOUNDED).await?.success()).await;
    });
}
