//! Names that resolve to the wrong machine for a while.

use serde_json::json;
use tokio::time::sleep;

use super::copies::{copy_of, diverge};
use super::harness::{Cluster, Node, SECOND, Writers, simulate};
use crate::network::LinkFault;

/// Gives each of three stopped nodes the address of the next, while all of them resolve the old ones.
fn rotate_addresses(cluster: &Cluster) {
    let network = cluster.world.network();
    let hosts: Vec<&str> = cluster.nodes.iter().map(|node| node.machine.name()).collect();
    for resolver in &hosts {
        for host in &hosts {
            network.inject(resolver, host, LinkFault::StaleName(network.address(host)));
        }
    }
    network.rotate_addresses(&hosts);
}

#[test]
fn writes_resume_within_10_s_after_the_names_are_corrected() {
    for stale_seconds in [5, 20] {
        simulate(async move |world| {
            let cluster = Cluster::start(&world, 3).await;
            cluster.kill_all().await;
            sleep(SECOND).await;

            rotate_addresses(&cluster);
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

#[test]
fn empty_nodes_form_a_cluster_after_their_names_are_corrected() {
    for settings in [json!({ "BootstrapExpect": 3 }), json!({ "Bootstrap": true })] {
        simulate(async move |world| {
            let cluster = Cluster::of_peers(&world, 3, settings.clone());
            if settings["Bootstrap"] == true {
                cluster.nodes[1..].iter().for_each(|node| node.configure("Bootstrap", false));
            }
            rotate_addresses(&cluster);
            cluster.start_all().await;
            sleep(5 * SECOND).await;

            world.network().heal_all();
            cluster.settled().await;
        });
    }
}

#[test]
fn a_member_that_is_registered_under_an_alias_joins_and_restarts_without_a_wait() {
    simulate(async |world| {
        let mut cluster = Cluster::start(&world, 2).await;
        cluster.add("node3", json!({}));
        let aliased = &cluster.nodes[2];
        let alias = aliased.url();
        aliased.configure("AllowedHosts", json!([aliased.machine.name()]));

        for is_new in [true, false] {
            let started_at = world.now();
            aliased.configure("AdvertiseUrl", "http://elsewhere:8080");
            aliased.launch().await;
            sleep(SECOND).await;

            // The process has read its configuration, so this only redirects the test's requests.
            aliased.configure("AdvertiseUrl", alias.clone());
            if is_new {
                cluster.nodes[0].change_membership("register", aliased).await;
            }
            aliased.write("served").await;
            assert!(world.now() - started_at < 5 * SECOND, "{:?}", world.now() - started_at);
            aliased.kill().await;
        }
    });
}

#[test]
fn an_emptied_member_does_not_join_the_neighbour_that_a_stale_name_leads_to() {
    simulate(async |world| {
        let cluster = Cluster::start(&world, 3).await;
        cluster.nodes[0].write("kept").await;
        let neighbour = Node::new(&world, "neighbour", &json!({ "Bootstrap": true }));
        world.trace().set_diverged(neighbour.machine.id(), true);
        neighbour.start().await;
        neighbour.write("other").await;

        let emptied = &cluster.nodes[2];
        let stale = LinkFault::StaleName(world.network().address(neighbour.machine.name()));
        for resolver in [emptied, &neighbour] {
            world.network().inject(resolver.machine.name(), cluster.nodes[0].machine.name(), stale);
        }
        emptied.kill().await;
        emptied.wipe();
        emptied.configure("Peers", cluster.urls());
        emptied.start().await;
        sleep(5 * SECOND).await;

        world.network().heal_all();
        emptied.read("kept").await;
        cluster.settled().await;
    });
}
