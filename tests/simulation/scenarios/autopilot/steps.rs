//! The requests that the autopilot's scenarios share.

use serde_json::{Value, json};

use crate::scenarios::harness::{Cluster, LIMIT, Node, eventually};
use crate::world::World;

pub const AUTOPILOT: &str = "/api/cluster/autopilot";
pub const PLACEMENT: &str = "/api/cluster/placement";

/// Voters, of which `node1` leads, followed by spares. The autopilot is off.
pub async fn with_spares(world: &World, voters: usize, spares: usize) -> Cluster {
    let mut cluster = Cluster::start(world, voters).await;
    for number in voters + 1..=voters + spares {
        let id = format!("node{number}");
        cluster.add(&id, json!({})).start().await;

        let body = json!({ "url": cluster.nodes[number - 1].url(), "voter": false });
        let first = &cluster.nodes[0];
        eventually(LIMIT, "a replica joins", async || first.try_post("/api/cluster/register", &body).await?.success())
            .await;
        first.post(PLACEMENT, json!({ "node": id, "spare": true })).await.ok();
    }
    cluster
}

/// Wants three voters. The periods are in seconds.
pub async fn enable(node: &Node, replace_after: u64, remove_after: u64) {
    let policy = json!({
        "voters": 3, "stableMs": 1_000, "replaceAfterMs": replace_after * 1_000, "removeAfterMs": remove_after * 1_000,
    });
    node.post(AUTOPILOT, policy).await.ok();
}

/// The numbers of the members for which `flag` is true.
pub fn marked(status: &Value, flag: &str) -> Vec<u32> {
    let members = status["members"].as_array().unwrap().iter().filter(|member| member[flag] == true);
    members.map(|member| member["id"].as_str().unwrap().trim_start_matches("node").parse().unwrap()).collect()
}

/// Waits until the leader reports `flag` for exactly the `expected` members, and returns that status.
pub async fn wait_for(node: &Node, flag: &str, expected: &[u32]) -> Value {
    eventually(LIMIT, &format!("{flag} is set for {expected:?}"), async || {
        let status = node.try_get(AUTOPILOT).await?.success()?;
        if status["leader"].is_string() && marked(&status, flag) == expected {
            Ok(status)
        } else {
            Err(status.to_string())
        }
    })
    .await
}

/// The autopilot's decisions in the event log, such as `replace node3`.
pub async fn decisions(node: &Node) -> Vec<String> {
    let events = node.get("/api/cluster/events?limit=0&consistency=linearizable").await.ok();
    let describe = |event: &Value| Some(format!("{} {}", event["autopilot"].as_str()?, event["node"].as_str()?));
    events.as_array().unwrap().iter().filter_map(describe).collect()
}
