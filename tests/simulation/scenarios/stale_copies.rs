//! A stale copy at a new URL never helps to elect a leader that lacks an acknowledged write.

use serde_json::json;
use tokio::time::sleep;

use super::copies::{copy_of, is_registered, rejects_writes};
use super::harness::{Cluster, Node, SECOND, simulate};
use crate::network::LinkFault;

/// Stops all nodes after a write that only the `holders` have. Returns a node on an earlier copy of the second of them.
async fn copy_before_a_write(cluster: &Cluster, holders: &[usize]) -> Node {
    sleep(2 * SECOND).await;
    let copy = copy_of(cluster, &[holders[1]]).nodes.remove(0);
    for (_, node) in cluster.nodes.iter().enumerate().filter(|(position, _)| !holders.contains(position)) {
        node.kill().await;
    }
    cluster.nodes[holders[0]].write("acknowledged").await;
    cluster.kill_all().await;
    copy
}

#[test]
fn a_copy_waits_although_its_url_was_added_to_peers() {
    for replaces_old_url in [false, true] {
        simulate(async move |world| {
            let cluster = Cluster::start(&world, 3).await;
            let copy = copy_before_a_write(&cluster, &[0, 1]).await;
            let mut peers = cluster.urls();
            peers.push(copy.url());
            peers.retain(|url| !replaces_old_url || *url != cluster.nodes[1].url());

            let lagging = &cluster.nodes[2];
            lagging.configure("Peers", peers);
            tokio::join!(lagging.start(), copy.start());

            // A call can reach the copy at any step of its start.
            for step in 0..40 {
                sleep(step * SECOND / 40).await;
                copy.restart().await;
            }
            sleep(60 * SECOND).await;
            lagging.advice(if replaces_old_url { "until every voter runs" } else { "waits for an operator" }).await;
            rejects_writes(lagging).await;

            cluster.nodes[0].start().await;
            lagging.read("acknowledged").await;
        });
    }
}

#[test]
fn a_copy_gets_no_vote_from_a_member_that_has_missed_its_registration() {
    simulate(async |world| {
        let mut cluster = Cluster::start(&world, 3).await;
        sleep(2 * SECOND).await;
        cluster.nodes[2].kill().await;
        cluster.add("node4", json!({})).start().await;
        cluster.nodes[0].change_membership("register", &cluster.nodes[3]).await;
        cluster.nodes[0].post("/api/cluster/deregister", json!({ "node": "node2", "force": true })).await.ok();
        let copy = copy_before_a_write(&cluster, &[0, 3]).await;

        let lagging = &cluster.nodes[2];
        tokio::join!(lagging.start(), copy.start());
        sleep(60 * SECOND).await;
        rejects_writes(&copy).await;

        copy.kill().await;
        cluster.nodes[0].start().await;
        lagging.read("acknowledged").await;
    });
}

#[test]
fn if_all_addresses_change_the_best_log_wins_although_one_directory_is_stale() {
    for holders in [[0, 1], [1, 2], [2, 0]] {
        simulate(async move |world| {
            let mut cluster = Cluster::start(&world, 3).await;
            let copy = copy_before_a_write(&cluster, &holders).await;
            cluster.nodes[holders[1]] = copy;
            cluster.nodes.iter().for_each(Node::move_port);
            cluster.nodes.iter().for_each(|node| node.configure("Peers", cluster.urls()));

            // The two nodes without the write would win any race.
            cluster.impair(&[holders[0]], &[0, 1, 2], LinkFault::Latency(SECOND / 10));
            cluster.start_all().await;
            for node in &cluster.nodes {
                node.read("acknowledged").await;
                is_registered(&cluster.nodes[0], node).await;
            }
        });
    }
}
