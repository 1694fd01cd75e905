//! A large write while a member is down, and that member's return with less memory.

use std::time::Duration;

use serde_json::json;

use super::requests::articles;
use super::small_cluster::{MIB, anonymous_bytes};
use crate::common::{Cluster, LIMIT, eventually};

const DOCUMENTS: usize = 6_000;
const SMALL_TOTAL: u64 = 512 * MIB;
const TIMEOUT: Duration = Duration::from_secs(100);

#[tokio::test(flavor = "multi_thread")]
async fn a_missing_member_counts_with_its_last_report_and_may_return_with_less() {
    let backups = tempfile::tempdir().unwrap();
    let settings = json!({
        "MemoryBytes": 2_048 * MIB,
        "RequestTimeoutMs": TIMEOUT.as_millis(),
        "BackupDir": backups.path(),
        // The total does not cover the leaves that sled has written.
        "StorageEngine": "fjall",
    });
    let mut cluster = Cluster::start_with(3, settings).await;
    let first = &cluster.nodes[0];
    first.put("/api/backup/schedule", json!({ "every": "1h", "continuous": true })).await.ok();
    first
        .post("/api/command?db=shop", json!({ "command": "db.articles.createIndex({tags: 1, summary: 1})" }))
        .await
        .ok();
    eventually(LIMIT, "the third member has reported its capacity", async || {
        let member = first.try_get("/api/doc?db=_system&col=_clusternodes&id=node3").await?.success()?;
        member["entryCapacity"].as_u64().ok_or_else(|| member.to_string())
    })
    .await;
    let addresses = cluster.nodes[2].dir().join("data/members.json");
    eventually(LIMIT, "it has stored the addresses", async || addresses.metadata().map_err(|e| e.to_string())).await;

    // No running process has ever heard from the third member.
    cluster.nodes.iter_mut().for_each(|node| node.kill());
    for node in &mut cluster.nodes[..2] {
        node.set_client_timeout(TIMEOUT);
        node.start().await;
    }
    cluster.nodes[0].wait_for_readiness(200).await;

    // This needs about 380 MiB.
    cluster.nodes[0].post("/api/docs?db=shop&col=articles", articles(DOCUMENTS, 25, 800)).await.ok();

    let small = &mut cluster.nodes[2];
    small.configure("MemoryBytes", SMALL_TOTAL);
    small.launch();
    eventually(TIMEOUT, "the member has the write", async || {
        let bytes = anonymous_bytes(small.pid().unwrap()).unwrap_or(0);
        assert!(bytes < SMALL_TOTAL, "the member uses {} MiB", bytes / MIB);
        let count = small.try_get("/api/count?db=shop&col=articles&consistency=local").await?.success()?;
        if count["count"] == DOCUMENTS { Ok(()) } else { Err(count.to_string()) }
    })
    .await;
    assert!(small.log().contains("needs more memory") && small.log().contains("fetched the state"));
    cluster.digests_agree().await;
}
