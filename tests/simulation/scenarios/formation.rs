//! Nodes that have lost their data, and clusters that meet each other.

use serde_json::json;
use tokio::time::sleep;

use super::harness::{Cluster, SECOND, simulate};

#[test]
fn the_doctor_reports_another_cluster_among_the_peers() {
    simulate(async |world| {
        let cluster = Cluster::unstarted(&world, 2, json!({ "Bootstrap": true}));
        for node in &cluster.nodes {
            node.start().await;
            node.write("alone").await;
            node.kill().await;
            node.configure("Peers", cluster.urls());
        }
        cluster.start_all().await;
        for (node, other) in cluster.nodes.iter().zip(cluster.nodes.iter().rev()) {
            node.advice(&format!("{}, in the Peers of {}, belongs to another cluster", other.url(), node.id)).await;
            node.write("neither-claims-the-other").await;
        }
    });
}

#[test]
fn an_emptied_bootstrap_node_founds_nothing_while_one_of_its_peers_is_down() {
    for founders in 1..=3 {
        simulate(async move |world| {
            let cluster = Cluster::of_peers(&world, 3, json!({}));
            cluster.nodes[..founders].iter().for_each(|node| node.configure("Bootstrap", true));
            cluster.start_all().await;
            cluster.settled().await;
            cluster.nodes[0].write("old").await;
            cluster.kill_all().await;

            for node in &cluster.nodes[..2] {
                node.wipe();
                node.start().await;
            }
            sleep(60 * SECOND).await;
            cluster.nodes[0].advice(&format!("{} has not confirmed that it is empty", cluster.nodes[2].url())).await;

            cluster.nodes[2].start().await;
            for node in &cluster.nodes[..2] {
                node.advice("counts it as the member").await;
                assert_eq!(node.get("/api/doc?db=shop&col=orders&id=old").await.status, 503);
            }
        });
    }
}

#[test]
fn a_second_cluster_does_not_stop_the_original() {
    simulate(async |world| {
        let cluster = Cluster::unstarted(&world, 2, json!({}));
        cluster.nodes[1].configure("Peers", cluster.urls());
        cluster.nodes[0].configure("Bootstrap", true);
        cluster.nodes[0].start().await;
        cluster.nodes[0].write("old").await;
        let data_dir = cluster.nodes[0].machine.config().data_dir;
        cluster.nodes[0].configure("DataDir", json!(data_dir.with_file_name("unmounted")));
        cluster.nodes[0].restart().await;
        cluster.nodes[1].start().await;
        cluster.settled().await;

        cluster.nodes[0].configure("DataDir", json!(data_dir));
        cluster.nodes[0].restart().await;
        cluster.nodes[0].read("old").await;
        // After a restart, the finding shows that the second cluster has called the running original.
        cluster.nodes[1].restart().await;
        cluster.nodes[1].advice("belongs to another cluster").await;
        cluster.nodes[0].write("new").await;
    });
}

#[test]
fn a_node_moved_from_an_older_cluster_does_not_stop_its_new_one() {
    simulate(async |world| {
        let mut cluster = Cluster::start_with(&world, 2, json!({})).await;
        cluster.kill_all().await;
        cluster.nodes[1].wipe();
        for (name, bootstrap) in [("node3", true), ("node4", false)] {
            cluster.add(name, json!({ "Bootstrap": bootstrap })).start().await;
        }
        cluster.nodes[1].start().await;
        for place in [3, 1] {
            cluster.nodes[2].change_membership("register", &cluster.nodes[place]).await;
        }
        let moved = json!([cluster.nodes[1].url()]);
        cluster.nodes[0].configure("Peers", moved);
        cluster.nodes[0].start().await;
        cluster.nodes[0].advice("belongs to another cluster").await;
        for node in &cluster.nodes[1..] {
            node.write("new").await;
        }
    });
}

#[test]
fn an_emptied_member_is_removed_and_then_rejoins_in_its_role() {
    simulate(async |world| {
        let cluster = Cluster::of_peers(&world, 3, json!({ "BootstrapExpect": 3 }));
        cluster.start_all().await;
        cluster.nodes[0].write("old").await;
        cluster.settled().await;

        cluster.nodes[0].change_membership("demote", &cluster.nodes[2]).await;
        let node = &cluster.nodes[2];
        node.kill().await;
        node.wipe();
        node.start().await;
        node.read("old").await;
        let events = node.get("/api/cluster/events?consistency=linearizable").await.ok();
        let removal = events.as_array().unwrap().iter().find(|event| event["kind"] == "removed").unwrap();
        let member = node.get("/api/doc?db=_system&col=_clusternodes&id=node3").await.ok();
        // A Raft id is the revision of its registration.
        assert!(removal["node"] == "node3" && removal["rev"].as_u64() < member["raftId"].as_u64(), "{events}");
        assert!(member["replica"] == true && member["voter"] == false, "{member}");
    });
}
