//! Clusters with default timings on long, slow and partitioned links.
//!
//! These tests check that the cluster makes progress. How long that takes is measured by the fault harness.

mod catching_up;
mod elections;
mod proxy;
mod recreated_databases;
mod slow_setup;

use serde_json::{Value, json};

use self::proxy::Network;
use crate::common::{Cluster, LIMIT, Node, eventually, incompressible_text};

/// Starts `voters` voters and then `replicas` read replicas, which reach each other through proxies.
async fn start(voters: usize, replicas: usize, settings: Value) -> (Cluster, Network) {
    let mut cluster = Cluster::unregistered(|number| {
        let mut config = json!({
            "Host": "127.0.0.1", "distributed": true, "NodeID": format!("node{number}"), "Bootstrap": number == 1,
            "ClusterSecret": "the secret of this test",
        });
        config.as_object_mut().unwrap().extend(settings.as_object().unwrap().clone());
        (number <= voters + replicas).then_some(config)
    })
    .await;
    let network = Network::around(&mut cluster).await;
    for node in &mut cluster.nodes {
        node.start().await;
    }
    for (place, node) in cluster.nodes.iter().enumerate().skip(1) {
        let body = json!({ "url": node.peer_url(), "voter": place < voters });
        eventually(LIMIT, "a node is registered", async || {
            cluster.nodes[0].try_post("/api/cluster/register", &body).await?.success()
        })
        .await;
    }
    eventually(LIMIT, "all voters vote", async || {
        let view = cluster.nodes[0].try_get("/api/cluster").await?.success()?;
        if view["quorum"]["voters"] == voters { Ok(()) } else { Err(view.to_string()) }
    })
    .await;
    for node in &cluster.nodes {
        eventually(LIMIT, "a node has caught up", async || node.try_get("/api/dbs").await?.success()).await;
    }
    (cluster, network)
}

/// Writes `count` documents of 256 KiB, each in a log entry of its own, cycling through `ids` ids.
async fn write_large(node: &Node, count: usize, ids: usize) {
    let document = json!({ "text": incompressible_text(256 << 10, 0) }).to_string();
    for number in 0..count {
        node.put(&format!("/api/doc?db=shop&col=large&id={}", number % ids), &document).await.ok();
    }
}

async fn term(node: &Node) -> u64 {
    node.get("/api/cluster").await.ok()["term"].as_u64().unwrap()
}

/// Waits until the doctor of `node` has a finding that contains `what`, and returns its advice.
async fn advice(node: &Node, what: &str) -> String {
    eventually(2 * LIMIT, &format!("the doctor reports {what:?}"), async || {
        let diagnosis = node.try_get("/api/cluster/doctor").await?.success()?;
        let findings = diagnosis["findings"].as_array().unwrap();
        let finding = findings.iter().find(|finding| finding["what"].as_str().unwrap().contains(what));
        let finding = finding.filter(|_| diagnosis["healthy"] == false).ok_or_else(|| diagnosis.to_string())?;
        Ok(finding["next"].as_str().unwrap().to_owned())
    })
    .await
}
