//! `/leaderz`, on the main port and on `ProbePort`.

use reqwest::Method;
use serde_json::json;

use crate::common::{Cluster, Http, LIMIT, Node, eventually, free_ports, send};

async fn wait_for_status(node: &Node, status: u16) {
    let probe_port = node.get("/api/config").await.ok()["ProbePort"].to_string();
    let http = Http::new(LIMIT);
    for port in [node.port.to_string(), probe_port] {
        eventually(LIMIT, &format!("/leaderz of {} returns {status}", node.id), async || {
            let response = send(http.request(Method::GET, &format!("http://127.0.0.1:{port}/leaderz"))).await?;
            if response.status == status { Ok(()) } else { Err(response.summary()) }
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn only_a_leader_with_a_majority_passes() {
    let mut cluster = Cluster::start_each_with(3, || json!({"ProbePort": free_ports(1)})).await;
    let first = cluster.leader().await;
    for (index, node) in cluster.nodes.iter().enumerate() {
        node.wait_for_readiness(200).await;
        wait_for_status(node, if index == first { 200 } else { 503 }).await;
    }

    cluster.nodes[first].kill();
    let second = cluster.leader_other_than(first).await;
    wait_for_status(&cluster.nodes[second], 200).await;

    let follower = cluster.followers().await[0];
    cluster.nodes[follower].kill();
    wait_for_status(&cluster.nodes[second], 503).await;
}
