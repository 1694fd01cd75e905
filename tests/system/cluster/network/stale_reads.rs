//! `max_lag` is not satisfied by a node that cannot know its lag.

use serde_json::json;

use super::{start, write};
use crate::common::{LIMIT, eventually};

const BOUNDED: &str = "/api/doc?db=shop&col=orders&id=a&consistency=local&max_lag=0";

#[tokio::test(flavor = "multi_thread")]
async fn max_lag_fails_on_a_node_without_a_confirmed_leader() {
    let (mut cluster, network) = start(3, 1, json!({})).await;
    write(&cluster.nodes[0], "a").await;
    for node in &cluster.nodes {
        eventually(LIMIT, "a current node answers", async || node.try_get(BOUNDED).await?.success()).await;
    }
    // The replica still hears the old leader, which the majority replaces.
    network.partition(&[0, 3], &[1, 2]);
    write(&cluster.nodes[1], "b").await;
    for place in [0, 3] {
        let rejected = cluster.nodes[place].get(&BOUNDED.replace("max_lag=0", "max_lag=1000")).await;
        rejected.error("unavailable");
        assert!(rejected.body.contains("its lag is unknown"), "{}", rejected.body);
    }
    cluster.nodes[3].restart().await;
    let replica = &cluster.nodes[3];
    let unbounded = "/api/dbs?consistency=local";
    eventually(LIMIT, "reads without max_lag go on", async || replica.try_get(unbounded).await?.success()).await;
    replica.get(BOUNDED).await.error("unavailable");

    network.heal();
    eventually(LIMIT, "it answers again", async || replica.try_get(BOUNDED).await?.success()).await;
}
