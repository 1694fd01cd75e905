//! A large write while a member is down, and members that return with less memory.

use std::path::Path;
use std::time::Duration;

use serde_json::json;

use super::requests::articles;
use super::small_cluster::{MIB, anonymous_bytes};
use crate::common::{Cluster, LIMIT, Node, eventually};

const DOCUMENTS: usize = 6_000;
const SMALL_TOTAL: u64 = 512 * MIB;
const TIMEOUT: Duration = Duration::from_secs(100);

/// Members with enough memory for [`large_write`]. The last one has reported that, and knows the others' addresses.
async fn large_members(size: usize, backups: &Path) -> Cluster {
    let settings = json!({
        "MemoryBytes": 2_048 * MIB,
        "RequestTimeoutMs": TIMEOUT.as_millis(),
        "BackupDir": backups,
        // The total does not cover the leaves that sled has written.
        "StorageEngine": "fjall",
    });
    let mut cluster = Cluster::start_with(size, settings).await;
    cluster.nodes.iter_mut().for_each(|node| node.set_client_timeout(TIMEOUT));

    let first = &cluster.nodes[0];
    first.put("/api/backup/schedule", json!({ "every": "1h", "continuous": true })).await.ok();
    first
        .post("/api/command?db=shop", json!({ "command": "db.articles.createIndex({tags: 1, summary: 1})" }))
        .await
        .ok();

    let last = &cluster.nodes[size - 1];
    eventually(LIMIT, "the last member has reported its capacity", async || {
        let member =
            first.try_get(&format!("/api/doc?db=_system&col=_clusternodes&id={}", last.id)).await?.success()?;
        member["entryCapacity"].as_u64().ok_or_else(|| member.to_string())
    })
    .await;
    cluster
}

/// This needs about 380 MiB.
async fn large_write(node: &Node) {
    node.post("/api/docs?db=shop&col=articles", articles(DOCUMENTS, 25, 800)).await.ok();
}

async fn has_large_write(node: &Node) -> Result<(), String> {
    let count = node.try_get("/api/count?db=shop&col=articles&consistency=local").await?.success()?;
    if count["count"] == DOCUMENTS { Ok(()) } else { Err(count.to_string()) }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_member_counts_with_its_last_report_and_may_return_with_less() {
    let backups = tempfile::tempdir().unwrap();
    let mut cluster = large_members(3, backups.path()).await;

    // No running process has ever heard from the third member.
    cluster.nodes.iter_mut().for_each(|node| node.kill());
    for node in &mut cluster.nodes[..2] {
        node.start().await;
    }
    cluster.nodes[0].wait_for_readiness(200).await;
    large_write(&cluster.nodes[0]).await;

    let small = &mut cluster.nodes[2];
    small.configure("MemoryBytes", SMALL_TOTAL);
    small.launch();
    eventually(TIMEOUT, "the member has the write", async || {
        let bytes = anonymous_bytes(small.pid().unwrap()).unwrap_or(0);
        assert!(bytes < SMALL_TOTAL, "the member uses {} MiB", bytes / MIB);
        has_large_write(small).await
    })
    .await;
    assert!(small.log().contains("needs more memory") && small.log().contains("fetched the state"));
    cluster.digests_agree().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn a_member_exceeds_its_memory_if_no_other_supplies_a_state() {
    let backups = tempfile::tempdir().unwrap();
    let mut cluster = large_members(2, backups.path()).await;
    let [large, small] = &mut cluster.nodes[..] else { unreachable!() };
    large_write(large).await;
    eventually(TIMEOUT, "the member has the write", async || has_large_write(small).await).await;

    // Without its state, the member must apply its log again.
    small.stop_gracefully().await;
    large.kill();
    std::fs::remove_dir_all(small.dir().join("data/state")).unwrap();
    small.configure("MemoryBytes", SMALL_TOTAL);
    small.launch();
    eventually(TIMEOUT, "the member has the write again", async || has_large_write(small).await).await;
    assert!(small.log().contains("needs more memory") && small.log().contains("applying it beyond MemoryBytes"));

    large.start().await;
    cluster.digests_agree().await;
}
