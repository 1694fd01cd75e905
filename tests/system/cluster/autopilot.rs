//! The autopilot replaces destroyed machines under load. Its rules are tested in the simulator.

use serde_json::{Value, json};

use crate::common::{Acknowledged, Cluster, LIMIT, Writers, eventually, member_config};

const CLIENTS: usize = 32;
/// The writes to wait for before and after a fault.
const WRITES: u64 = 200;

async fn change(cluster: &Cluster, call: &str, body: Value) {
    let path = format!("/api/cluster/{call}");
    eventually(LIMIT, call, async || cluster.nodes[0].try_post(&path, &body).await?.success()).await;
}

/// Waits until the remaining nodes are the only members, and three of them are healthy voters.
async fn wait_until_healed(cluster: &Cluster) {
    eventually(2 * LIMIT, "the destroyed voter is replaced and removed", async || {
        let status = cluster.nodes[0].try_get("/api/cluster/autopilot").await?.success()?;
        let members = status["members"].as_array().unwrap();
        let voters = members.iter().filter(|member| member["voter"] == true && member["healthy"] == true).count();
        if voters == 3 && members.len() == cluster.nodes.len() { Ok(()) } else { Err(status.to_string()) }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread")]
async fn two_spares_replace_two_destroyed_voters_and_no_write_is_lost() {
    let mut cluster = Cluster::start(3).await;
    for id in ["node4", "node5"] {
        let spare = cluster.add(id, member_config(id, false));
        spare.start().await;
        let url = spare.peer_url();
        change(&cluster, "register", json!({ "url": url, "voter": false })).await;
        change(&cluster, "placement", json!({ "node": id, "spare": true })).await;
    }
    let policy = json!({ "voters": 3, "replaceAfterMs": 1_000, "removeAfterMs": 1_000, "stableMs": 1_000 });
    change(&cluster, "autopilot", policy).await;

    let writers = Writers::start(&cluster, CLIENTS, "autopilot");
    for _ in 0..2 {
        writers.wait_for_writes(WRITES).await;
        let leader = cluster.leader().await;
        let mut destroyed = cluster.nodes.remove(leader);
        destroyed.kill();
        destroyed.wipe();
        wait_until_healed(&cluster).await;
    }
    writers.wait_for_writes(WRITES).await;

    let acknowledged = writers.stop().await;
    println!("{} acknowledged writes", acknowledged.len());
    cluster.settled().await;
    Acknowledged::all_on_every_node(&acknowledged, &cluster).await;
    cluster.digests_agree().await;
}
