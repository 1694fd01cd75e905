//! The scrub finds corruption that the cache hides, and the node repairs it.

use std::os::unix::fs::FileExt as _;
use std::path::Path;

use serde_json::json;

use super::bad_blocks::{fill, flip_bit, order, path};
use super::corruption::read_through_repair;
use super::restart::store;
use crate::common::{Cluster, LIMIT, eventually};

/// Overwrites a byte in each of sled's slots of 4 KiB and more, which hold the compressed orders. Returns their number.
fn damage_large_slots(store: &Path) -> usize {
    let damage = |slab: std::fs::DirEntry| {
        let size: usize = slab.file_name().to_str()?.parse().ok().filter(|size| *size >= 4_096)?;
        let file = std::fs::File::options().write(true).open(slab.path()).ok()?;
        let slots = (0..file.metadata().ok()?.len()).step_by(size);
        Some(slots.filter(|at| file.write_all_at(&[0], *at).is_ok()).count())
    };
    std::fs::read_dir(store.join("tree/slabs")).into_iter().flatten().flatten().filter_map(damage).sum()
}

#[tokio::test(flavor = "multi_thread")]
async fn the_scrub_finds_a_bad_block_that_is_cached_and_the_member_repairs_itself() {
    for engine in ["fjall", "sled"] {
        let cluster = Cluster::start_with(2, json!({ "LogRetainBytes": 1 << 20, "StorageEngine": engine })).await;
        let settings =
            async |ms: u64| cluster.nodes[0].put("/api/cluster/settings", json!({ "scrubIntervalMs": ms })).await;
        assert_eq!(settings(0).await.ok()["scrubIntervalMs"], 0);
        fill(&cluster.nodes).await;

        let node = &cluster.nodes[1];
        settings(100).await.ok();
        eventually(LIMIT, "a pass finds nothing", async || {
            let passes: u64 = node.metric("jettra_scrub_passes_total").await?;
            if passes > 0 { Ok(()) } else { Err(node.log_tail(3)) }
        })
        .await;
        assert_eq!(node.get(&path(300)).await.ok(), order(300));
        assert!(!node.log().contains("is corrupt"));

        let store = store(node);
        eventually(LIMIT, "the corruption is found", async || {
            if node.log().contains("state is corrupt") {
                return Ok(());
            }
            // The engine may have replaced the damaged copy with an intact one.
            let count = if engine == "sled" { damage_large_slots(&store) } else { flip_bit(&store, 300) };
            Err(format!("{count} places damaged"))
        })
        .await;
        assert_eq!(read_through_repair(node, &path(300)).await, order(300), "{engine}");
        assert!(node.log().contains("fetched the state"));
    }
}
