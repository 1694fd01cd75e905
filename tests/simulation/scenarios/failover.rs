//! Writes continue exactly while a majority runs.

use std::time::Duration;

use tokio::time::sleep;

use super::harness::{Cluster, Writers, simulate};
use crate::network::LinkFault;

#[test]
fn a_frozen_leader_is_replaced_and_comes_back_as_a_follower() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        let writers = Writers::start(&cluster);
        let leader = cluster.leader().await;
        writers.go_on(20).await;

        cluster.nodes[leader].pause();
        let successor = cluster.leader_other_than(leader).await;
        writers.go_on(20).await;

        cluster.nodes[leader].resume();
        cluster.settled().await;
        writers.go_on(20).await;
        assert_eq!(cluster.leader().await, successor);
        writers.verify(&cluster).await;
    });
}

#[test]
fn writes_stop_without_a_majority_and_resume_with_one() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        let survivor = cluster.leader().await;
        let others: Vec<usize> = cluster.followers().await;
        for place in &others {
            cluster.nodes[*place].kill().await;
        }
        let node = &cluster.nodes[survivor];
        let refused = node.post("/api/doc?db=proof&col=writes&timeout=3", r#"{"_id":"alone"}"#).await;
        assert!(matches!(refused.status, 503 | 504), "{}", refused.summary());

        cluster.nodes[others[0]].restart().await;
        cluster.leader().await;
        cluster.nodes[survivor].post("/api/doc?db=proof&col=writes", r#"{"_id":"together"}"#).await.ok();
        let read = cluster.nodes[others[0]].get("/api/doc?db=proof&col=writes&id=together").await;
        assert_eq!(read.ok()["_id"], "together");
    });
}

#[test]
fn a_delayed_heartbeat_of_a_former_leader_leaves_a_follower_ready() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 5).await;
        let former = cluster.leader().await;
        let others = cluster.followers().await;
        let host = |position: usize| cluster.nodes[position].machine.name();
        cluster.settled().await;

        let held: Vec<_> =
            others.iter().map(|other| world.network().inject(host(former), host(*other), LinkFault::Held)).collect();
        let successor = cluster.leader_other_than(former).await;
        let follower = *others.iter().find(|other| **other != successor).unwrap();
        cluster.nodes[follower].write("first").await;

        // Without the successor's next heartbeat, the former leader's requests are the last ones that arrive.
        world.network().inject(host(successor), host(follower), LinkFault::Held);
        held.into_iter().for_each(|fault| world.network().heal(fault));
        sleep(Duration::from_millis(100)).await;

        let view = cluster.nodes[follower].get("/api/cluster").await.ok();
        assert_eq!(view["leaderId"], cluster.nodes[successor].id);
        assert_eq!(cluster.nodes[follower].get("/readyz").await.status, 200);
    });
}
