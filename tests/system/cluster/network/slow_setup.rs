//! Each new connection between nodes takes 10 s, because of the resolver.

use serde_json::{Value, json};

use super::advice;
use crate::cluster::copies::write;
use crate::common::{Cluster, LIMIT, Node, eventually, slow_resolver_library};

const SETUP_SECONDS: u32 = 10;

async fn unstarted(size: usize, settings: Value) -> Cluster {
    Cluster::unregistered(|number| {
        let mut config = json!({ "Host": "127.0.0.1", "distributed": true, "NodeID": format!("node{number}") });
        config.as_object_mut().unwrap().extend(settings.as_object().unwrap().clone());
        (number <= size).then_some(config)
    })
    .await
}

async fn start_as_peers(nodes: &mut [Node]) {
    let urls: Vec<String> = nodes.iter().map(Node::peer_url).collect();
    for node in nodes {
        node.configure("Peers", urls.clone());
        node.start().await;
    }
}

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

/// Restarts all nodes, and writes through each.
async fn restart(nodes: &mut [Node]) {
    nodes.iter_mut().for_each(Node::kill);
    start_as_peers(nodes).await;
    for node in nodes {
        write(node, &node.id).await;
    }
}

/// Kills the leader, and writes through each other node.
async fn fail_over(cluster: &mut Cluster) {
    let leader = cluster.leader().await;
    cluster.nodes[leader].kill();
    for node in cluster.nodes.iter().filter(|node| node.is_running()) {
        write(node, "after-failover").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_cluster_forms_restarts_and_fails_over_with_a_slow_resolver() {
    let mut cluster = unstarted(3, json!({ "Bootstrap": true })).await;
    for node in &mut cluster.nodes {
        node.preload(slow_resolver_library());
        node.set_env("SLOW_LOOKUP_SECONDS", &SETUP_SECONDS.to_string());
        node.configure("AdvertiseUrl", format!("http://{}.localhost:{}", node.id, node.port));
    }
    start_as_peers(&mut cluster.nodes).await;
    wait_for_voters(&cluster.nodes).await;

    restart(&mut cluster.nodes).await;
    assert!(advice(&cluster.nodes[0], "ms to resolve the host name").await.contains("DNS"));

    let fast_failovers = |cluster: &Cluster| -> usize {
        cluster.nodes.iter().map(|node| node.log().matches("the leader's process has exited").count()).sum()
    };
    let before = fast_failovers(&cluster);
    fail_over(&mut cluster).await;
    assert!(fast_failovers(&cluster) > before);
}
