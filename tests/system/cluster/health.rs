//! The comparison of digests, as the metrics show it.

use crate::common::{Cluster, LIMIT, Node, eventually};
use serde_json::{Value, json};

/// Returns the node's cluster event log, oldest first.
async fn cluster_events(node: &Node) -> Vec<Value> {
    node.get("/api/cluster/events?limit=0").await.ok().as_array().unwrap().clone()
}

#[tokio::test(flavor = "multi_thread")]
async fn digests_are_compared_after_a_start_and_are_the_same() {
    let mut cluster = Cluster::start(3).await;
    for n in 0..200 {
        cluster.nodes[n % 3].post("/api/doc?db=shop&col=users", json!({ "_id": format!("u{n}"), "n": n })).await.ok();
    }
    let restarted = cluster.followers().await[0];
    // Only a digest check after this index covers the writes.
    let written =
        cluster.nodes[cluster.leader().await].get("/api/cluster").await.ok()["appliedIndex"].as_u64().unwrap();
    cluster.nodes[restarted].restart().await;
    eventually(LIMIT, "all three were compared behind the writes", async || {
        let node = &cluster.nodes[cluster.leader().await];
        let index: f64 = node.metric("jettra_digest_check_index").await?;
        let nodes: f64 = node.metric("jettra_digest_compared_nodes").await?;
        if index > written as f64 && nodes == 3.0 { Ok(()) } else { Err(format!("{nodes} nodes at {index}")) }
    })
    .await;
    let leader = cluster.leader().await;
    let text = cluster.nodes[leader].get("/metrics").await.body;
    assert!(text.contains(r#"jettra_digest_checks_total{result="same"}"#), "{text}");
    assert!(!text.contains(r#"result="different""#), "{text}");
    assert!(!cluster_events(&cluster.nodes[leader]).await.iter().any(|event| event["kind"] == "alarm"));

    // The check also runs periodically, every `digestCheckMs`.
    cluster.nodes[0].put("/api/cluster/settings", json!({ "digestCheckMs": 1000 })).await.ok();
    let then: f64 = cluster.nodes[leader].metric("jettra_digest_check_index").await.unwrap();
    for beyond in 1..=2 {
        eventually(LIMIT, "the next check comes by itself", async || {
            let index: f64 = cluster.nodes[cluster.leader().await].metric("jettra_digest_check_index").await?;
            if index >= then + f64::from(beyond) { Ok(()) } else { Err(format!("still {index}")) }
        })
        .await;
    }
    let changed = cluster_events(&cluster.nodes[0]).await;
    let changed = changed.iter().find(|event| event["kind"] == "settings").unwrap();
    assert_eq!(changed["changed"], json!({"digestCheckMs": 1000}));
}
