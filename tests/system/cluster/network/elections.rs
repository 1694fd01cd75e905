//! A connected majority elects a leader and keeps it.

use serde_json::json;

use super::{start, term};
use crate::cluster::copies::write;

#[tokio::test(flavor = "multi_thread")]
async fn leadership_moves_and_stays_over_links_of_150_ms() {
    let (mut cluster, network) = start(3, 1, json!({})).await;
    network.set_round_trip(150);
    let before = term(&cluster.nodes[0]).await;
    cluster.nodes[0].post("/api/cluster/transfer", json!({ "id": "node2" })).await.ok();
    // These reads take longer than an election timeout plus `InactiveAfterMs`, and nothing is written meanwhile.
    for node in cluster.nodes.iter().cycle().take(20) {
        node.get("/api/dbs").await.ok();
    }
    let view = cluster.nodes[1].get("/api/cluster").await.ok();
    assert_eq!((view["leaderId"].as_str(), view["term"].as_u64()), (Some("node2"), Some(before + 1)), "{view}");
    assert!(view["nodes"].as_array().unwrap().iter().all(|node| node["status"] == "ACTIVE"), "{view}");
    assert_eq!(cluster.nodes[3].get("/readyz").await.status, 200);

    // The proxy keeps accepting connections for the dead leader, and both followers campaign at once.
    cluster.nodes[1].kill();
    write(&cluster.nodes[0], "after").await;
    assert_eq!(term(&cluster.nodes[0]).await, before + 2, "the vote was split");
    let logs = cluster.nodes[0].log() + &cluster.nodes[2].log();
    assert!(logs.contains("the leader's process has exited"), "the crash was noticed only by the election timeout");
}
