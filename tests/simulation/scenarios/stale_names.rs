//! Names that resolve to the wrong machine for a while.

use tokio::time::sleep;

use super::copies::{copy_of, diverge};
use super::harness::{Cluster, SECOND, Writers, simulate};
use crate::network::LinkFault;

#[test]
fn writes_resume_within_10_s_after_the_names_are_corrected() {
    for stale_seconds in [5, 20] {
        simulate(async move |world| {
            let cluster = Cluster::start(&world, 3).await;
            cluster.kill_all().await;
            sleep(SECOND).await;

            let hosts: Vec<&str> = cluster.nodes.iter().map(|node| node.machine.name()).collect();
            for (position, host) in hosts.iter().enumerate() {
                cluster.impair(&[0, 1, 2], &[position], LinkFault::StaleName(world.network().address(host)));
            }
            world.network().rotate_addresses(&hosts);
            cluster.start_all().await;
            sleep(stale_seconds * SECOND).await;
            assert_eq!(cluster.nodes[0].get("/readyz").await.status, 503);

            world.network().heal_all();
            let corrected_at = world.now();
            for node in &cluster.nodes {
                node.write(&node.id).await;
            }
            assert!(world.now() - corrected_at <= 10 * SECOND, "{:?}", world.now() - corrected_at);
        });
    }
}

#[test]
fn a_name_that_leads_to_a_running_copy_fences_no_original() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        let writers = Writers::start(&cluster);
        writers.go_on(5).await;
        let copies = copy_of(&cluster, &[0, 1, 2]);
        diverge(&cluster, &copies).await;

        // Only the originals can open connections, and the copy takes the stale name for its own.
        let network = world.network();
        let misled = cluster.nodes[1].machine.name();
        let stale = LinkFault::StaleName(network.address(copies.nodes[1].machine.name()));
        network.heal_all();
        for copy in &copies.nodes {
            for node in &cluster.nodes {
                network.inject(copy.machine.name(), node.machine.name(), LinkFault::RejectOpened);
            }
        }
        network.inject(copies.nodes[1].machine.name(), misled, stale);
        cluster.impair(&[0, 2], &[1], stale);
        cluster.nodes[1].restart().await;
        sleep(15 * SECOND).await;

        copies.kill_all().await;
        network.heal_all();
        cluster.settled().await;
        writers.go_on(5).await;
        writers.verify(&cluster).await;
    });
}
