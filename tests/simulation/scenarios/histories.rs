//! Disks that return to snapshots, so that terms and indexes coincide.

use futures_util::future::join_all;
use tokio::time::sleep;

use super::harness::{Cluster, Node, SECOND, send, simulate};
use crate::network::LinkFault;

async fn term(node: &Node) -> u64 {
    node.get("/api/cluster").await.ok()["term"].as_u64().unwrap()
}

#[test]
fn uncommitted_entries_of_another_leader_of_the_same_term_are_replaced() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        sleep(2 * SECOND).await;
        cluster.kill_all().await;
        let images: Vec<_> = cluster.nodes.iter().map(|node| node.machine.disk().image()).collect();

        // The first leader is cut off before it has replicated anything. It stores its vote again when it has won.
        cluster.start_all().await;
        let elected = world.trace().next("vote").await;
        while world.trace().next("vote").await != elected {}
        let first = cluster.nodes.iter().position(|node| Some(node.machine.id()) == elected).unwrap();
        let others: Vec<usize> = (0..3).filter(|position| *position != first).collect();
        cluster.impair(&[first], &others, LinkFault::Partition);
        join_all(others.iter().map(|other| cluster.nodes[*other].kill())).await;

        let first = &cluster.nodes[first];
        let lost = first.request("PUT", "/api/doc?db=shop&col=orders&id=lost&timeout=1").body("{}");
        assert!(send(lost).await.unwrap().status >= 500);
        let first_term = term(first).await;
        first.kill().await;

        for other in &others {
            cluster.nodes[*other].machine.disk().restore(&images[*other]);
        }
        join_all(others.iter().map(|other| cluster.nodes[*other].start())).await;
        let second = &cluster.nodes[others[0]];
        for number in 0..5 {
            second.write(&format!("kept-{number}")).await;
        }
        assert_eq!(term(second).await, first_term, "the terms do not coincide");

        // Two leaders of one term are the purpose of this scenario.
        world.trace().set_diverged(first.machine.id(), true);
        world.network().heal_all();
        first.start().await;
        cluster.settled().await;
        for number in 0..5 {
            first.read(&format!("kept-{number}")).await;
        }
        assert_eq!(first.get("/api/doc?db=shop&col=orders&id=lost").await.status, 404);
    });
}

#[test]
fn the_newest_of_three_restored_disks_wins_the_first_election() {
    for newest in 0..3 {
        simulate(async move |world| {
            let cluster = Cluster::start(&world, 3).await;
            let mut images = Vec::new();
            for position in [(newest + 1) % 3, (newest + 2) % 3, newest] {
                let node = &cluster.nodes[position];
                node.write(&format!("at-{position}")).await;
                sleep(2 * SECOND).await;
                images.push((node, node.machine.disk().image()));
            }

            cluster.kill_all().await;
            images.iter().for_each(|(node, image)| node.machine.disk().restore(image));
            cluster.start_all().await;
            cluster.settled().await;
            for node in &cluster.nodes {
                node.read(&format!("at-{newest}")).await;
            }
        });
    }
}
