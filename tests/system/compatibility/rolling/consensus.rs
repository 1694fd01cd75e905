//! Each message of Raft, from a release to this version and back.

use serde_json::json;

use super::{make_leader, released_nodes, replace, start};
use crate::common::{Cluster, LIMIT, Node, SECOND, eventually, incompressible_text};
use crate::compatibility::released::V0_7;

const OLD: usize = 0;
const NEW: usize = 1;
/// While this node is down, every majority includes both versions.
const THIRD: usize = 2;

async fn term(node: &Node) -> u64 {
    node.get("/api/cluster").await.ok()["term"].as_u64().unwrap()
}

/// `candidate` wins with the pre-vote and the vote of `voter`. Leaves [`THIRD`] down.
async fn elect(cluster: &mut Cluster, candidate: usize, voter: usize) {
    make_leader(cluster, THIRD).await;
    let voter = json!({ "node": cluster.nodes[voter].id });
    cluster.nodes[THIRD].post("/api/cluster/pause", &voter).await.ok();
    // A node turns its elections off within half a second, and does not show when it has.
    tokio::time::sleep(2 * SECOND).await;

    cluster.nodes[THIRD].kill();
    eventually(LIMIT, "the candidate leads", async || {
        let view = cluster.nodes[candidate].try_get("/api/cluster").await?.success()?;
        if view["state"] == "LEADER" { Ok(()) } else { Err(view.to_string()) }
    })
    .await;
    cluster.nodes[candidate].post("/api/cluster/resume", &voter).await.ok();
}

/// The leader `from` holds a lease, so it votes for `to` only if it recognizes the transfer.
async fn transfer(cluster: &Cluster, from: usize, to: usize) {
    let before = term(&cluster.nodes[from]).await;
    let target = json!({ "node": cluster.nodes[to].id });
    eventually(LIMIT, "leadership is transferred", async || {
        cluster.nodes[from].try_post("/api/cluster/transfer", &target).await?.success()
    })
    .await;

    cluster.nodes[from].post("/api/doc?db=d&col=c", json!({})).await.ok();
    assert_eq!(term(&cluster.nodes[to]).await, before + 1, "the first election of the transfer failed");
}

/// `receiver` misses entries that the leader `sender` purges.
async fn send_snapshot(cluster: &mut Cluster, sender: usize, receiver: usize) {
    const PATH: &str = "/api/doc?db=d&col=c";
    let installed = |node: &Node| node.log().matches("the snapshot is installed").count();
    make_leader(cluster, sender).await;
    let before = installed(&cluster.nodes[sender]);
    cluster.nodes[receiver].kill();

    let leader = &cluster.nodes[sender];
    let document = json!({ "text": incompressible_text(256 << 10, 1) });
    let missed = leader.post(PATH, &document).await.ok()["rev"].as_u64().unwrap();
    for _ in 0..24 {
        leader.post(PATH, &document).await.ok();
    }
    eventually(2 * LIMIT, "the log is purged", async || {
        let first: u64 = leader.metric("jettra_log_first_index").await?;
        if first > missed { Ok(()) } else { Err(format!("it starts at {first}, not after {missed}")) }
    })
    .await;

    // The sender logs the installation only after the receiver's response.
    cluster.nodes[receiver].start().await;
    eventually(LIMIT, "the snapshot is installed", async || {
        let sender = &cluster.nodes[sender];
        if installed(sender) > before { Ok(()) } else { Err(sender.log_tail(5)) }
    })
    .await;
    cluster.settled().await;
    cluster.digests_agree().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "builds the release from git history, unless JETTRA_SERVER_8E58ECF0 names its binary"]
async fn soak_released_8e58ecf0_elections_transfers_and_snapshots() {
    let mut cluster = released_nodes(&V0_7).await;
    cluster.nodes.iter_mut().for_each(|node| node.configure("LogRetainBytes", 1 << 20));
    start(&mut cluster).await;
    replace(&mut cluster, NEW, None).await;

    for (first, second) in [(OLD, NEW), (NEW, OLD)] {
        elect(&mut cluster, first, second).await;
        transfer(&cluster, first, second).await;
        cluster.nodes[THIRD].start().await;
        send_snapshot(&mut cluster, second, first).await;
    }
}
