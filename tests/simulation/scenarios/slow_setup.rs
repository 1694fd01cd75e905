//! Each new connection between nodes takes 10 s.

use std::time::Duration;

use serde_json::json;

use super::harness::{Cluster, LIMIT, Node, eventually, simulate};
use crate::network::LinkFault;

const SLOW_PROXY: LinkFault = LinkFault::SlowSetup(Duration::from_secs(10));

async fn wait_for_voters(nodes: &[Node]) {
    for node in nodes {
        eventually(3 * LIMIT, "all nodes vote in one cluster", async || {
            let view = node.try_get("/api/cluster").await?.success()?;
            let is_formed = view["quorum"]["voters"] == nodes.len() && !view["leaderId"].is_null();
            if is_formed { Ok(()) } else { Err(view.to_string()) }
        })
        .await;
    }
}

#[test]
fn a_cluster_forms_restarts_and_fails_over_behind_slow_proxies() {
    simulate(async |world| {
        let cluster = Cluster::of_peers(&world, 3, json!({ "BootstrapExpect": 3 }));
        cluster.impair(&[0, 1, 2], &[0, 1, 2], SLOW_PROXY);
        cluster.start_all().await;
        wait_for_voters(&cluster.nodes).await;
        cluster.nodes[0].write("first").await;

        cluster.kill_all().await;
        cluster.start_all().await;
        for node in &cluster.nodes {
            node.write(&node.id).await;
        }
        assert!(cluster.nodes[0].advice("ms to open a connection to").await.contains("proxies"));

        cluster.nodes[cluster.leader().await].kill().await;
        for node in cluster.running() {
            node.write("after-failover").await;
        }
    });
}

#[test]
fn a_node_is_registered_and_gets_a_snapshot_behind_a_slow_proxy() {
    simulate(async |world| {
        let cluster = Cluster::unstarted(&world, 2, json!({ "LogRetainEntries": 5 }));
        cluster.impair(&[0, 1], &[0, 1], SLOW_PROXY);
        let leader = &cluster.nodes[0];
        leader.configure("Bootstrap", true);
        cluster.start_all().await;

        let write_until_purged = async || {
            leader.write("first").await;
            (world.trace().total("purge") > 0).then_some(())
        };
        world.until("the log is purged", LIMIT, write_until_purged).await;

        leader.post("/api/cluster/register", json!({ "url": cluster.nodes[1].url() })).await.ok();
        wait_for_voters(&cluster.nodes).await;
        cluster.nodes[1].write("second").await;
        assert!(world.trace().total("snapshot-installed") > 0);
    });
}
