//! One cluster, whatever the start order.

mod bootstrap;
mod founders;
mod random_starts;
mod replacement;
mod second_cluster;

use serde_json::{Value, json};

use crate::common::{Cluster, LIMIT, Node, eventually, member_config};

const SECRET: &str = "a secret of sixteen bytes";
const DOCS: &str = "/api/doc?db=t&col=c";

/// Nodes that are not started yet, all with `settings` and with all their URLs as `Peers`.
async fn identical(count: usize, settings: Value) -> Cluster {
    let mut cluster = Cluster::unregistered(|number| {
        let mut config = member_config(&format!("node{number}"), false);
        config.as_object_mut().unwrap().extend(settings.as_object().unwrap().clone());
        (number <= count).then_some(config)
    })
    .await;
    let urls: Vec<String> = cluster.nodes.iter().map(Node::url).collect();
    cluster.nodes.iter_mut().for_each(|node| node.configure("Peers", urls.clone()));
    cluster
}

async fn start_together(nodes: &mut [Node]) {
    futures_util::future::join_all(nodes.iter_mut().map(Node::start)).await;
}

async fn cluster_id(node: &Node) -> Option<String> {
    // A node answers 503 while it opens its log to join.
    let view =
        eventually(LIMIT, "the node reports its cluster", async || node.try_get("/api/cluster").await?.success());
    view.await["clusterId"].as_str().map(str::to_owned)
}

async fn write(node: &Node, id: &str) {
    eventually(LIMIT, "a write succeeds", async || node.try_post(DOCS, json!({ "_id": id })).await?.success()).await;
}

async fn read(node: &Node, id: &str) {
    eventually(LIMIT, "a read succeeds", async || {
        let response = node.try_get(&format!("{DOCS}&id={id}")).await?;
        assert_ne!(response.status, 404, "{} does not find {id}", node.id);
        response.success()
    })
    .await;
}

async fn assert_serves_no_data(node: &Node) {
    node.get(&format!("{DOCS}&id=old")).await.error("unavailable");
    node.get(&format!("{DOCS}&id=old&consistency=local")).await.error("unavailable");
    node.post(DOCS, json!({})).await.error("unavailable");
    assert_eq!(node.get("/readyz").await.status, 503);
}

async fn doctor_reports(node: &Node, text: &str) {
    eventually(LIMIT, &format!("the doctor of {} reports {text:?}", node.id), async || {
        let findings = node.try_get("/api/cluster/doctor").await?.success()?["findings"].to_string();
        if findings.contains(text) { Ok(()) } else { Err(findings) }
    })
    .await;
}
