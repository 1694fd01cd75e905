//! Compares the digests of all collections, including the system's, across the nodes.

use std::time::Duration;

use reqwest::Method;
use serde_json::json;

use crate::workload::clients::ClientContext;
use crate::world::World;

const INTERVAL_MS: u64 = 1_000;
/// A comparison that began during a fault waits up to a minute for a member.
const MAX_INTERVALS: usize = 70;

/// Has the leader compare all nodes. A difference in any comparison of the run counts. `None` if there is only one node.
pub async fn compare(world: &World, desk: &ClientContext) -> Option<Result<(), String>> {
    let nodes = desk.work.directory.targets();
    if nodes.len() < 2 {
        return None;
    }

    let earlier = comparisons(world).len();
    let complete = format!("nodes={} ", nodes.len());
    let settings = json!({ "digestCheckMs": INTERVAL_MS });
    for _ in 0..MAX_INTERVALS {
        desk.request(Method::PUT, &nodes[0].url, "/api/cluster/settings", settings.clone()).await;
        tokio::time::sleep(Duration::from_millis(INTERVAL_MS)).await;

        let lines = comparisons(world);
        if let Some(line) = lines.iter().find(|line| !line.contains("same")) {
            return Some(Err(format!("DIFFERENT: {line}")));
        }
        if lines[earlier..].iter().any(|line| line.contains(&complete)) {
            return Some(Ok(()));
        }
    }
    Some(Err("the leader did not compare the digests of all nodes".to_owned()))
}

/// The log lines of all comparisons. The metrics cannot be used, because they belong to the process.
fn comparisons(world: &World) -> Vec<String> {
    let events = world.trace().recording().events;
    events.iter().filter(|event| event.detail.starts_with("digests compared")).map(ToString::to_string).collect()
}
