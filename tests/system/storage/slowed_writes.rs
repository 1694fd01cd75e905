//! Writes while compaction is behind.

use futures_util::future::join_all;
use serde_json::json;

use super::restart::{add_runs, store};
use crate::common::{LIMIT, Node, eventually};

const THINGS: &str = "/api/doc?db=shop&col=things";

#[tokio::test(flavor = "multi_thread")]
async fn a_backlog_slows_writes_without_failing_them_and_is_reported() {
    let mut node = Node::standalone(json!({ "StorageEngine": "fjall", "WriteBufferBytes": 4 << 20 })).await;
    node.post(THINGS, json!({})).await.ok();
    node.stop_gracefully().await;

    // Compaction starts with the first checkpoint.
    add_runs(&store(&node), 30);
    node.start().await;
    eventually(LIMIT, "the doctor and the log report the slowdown", async || {
        let report = node.try_get("/api/cluster/doctor").await?.body;
        let is_reported = [&report, &node.log()].iter().all(|text| text.contains("because compaction is behind"));
        if is_reported { Ok(()) } else { Err(report) }
    })
    .await;

    let saves = join_all((0..32).map(|_| node.post(THINGS, json!({"text": "x".repeat(100_000)})))).await;
    assert!(saves.iter().all(|save| save.status == 200));
    assert!(node.metric::<u64>("jettra_write_throttle_seconds_count").await.unwrap() > 0);

    eventually(LIMIT, "compaction catches up", async || {
        let runs: u64 = node.metric("jettra_store_unmerged_runs").await?;
        if runs < 8 { Ok(()) } else { Err(format!("{runs} runs")) }
    })
    .await;
    assert_eq!(node.get("/api/count?db=shop&col=things").await.ok()["count"], 33);
}
