//! On a full disk, deleting data restores writes without a restart, and the store stays readable.

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::Path;

use serde_json::{Value, json};

use crate::common::{Cluster, LIMIT, Node, SECOND, SmallDisk, eventually, member_config};

const DISK_MIB: u32 = 72;
const BATCH_DOCUMENTS: usize = 125;

fn settings(disk: &SmallDisk, engine: &str) -> Value {
    json!({"DataDir": disk.path().join("data"), "DiskReserveBytes": 16 << 20, "StorageEngine": engine})
}

/// Half a megabyte of documents that do not compress.
fn batch(number: usize) -> Value {
    let word = |seed: (usize, usize, usize)| {
        let mut hasher = DefaultHasher::new();
        seed.hash(&mut hasher);
        format!("{:016x}", hasher.finish())
    };
    let text = |document| (0..256).map(|at| word((number, document, at))).collect::<String>();
    (0..BATCH_DOCUMENTS)
        .map(|n| json!({"_id": format!("{number:04}-{n:03}"), "batch": number, "text": text(n)}))
        .collect()
}

/// Saves a batch. Returns false if the disk is full.
async fn try_save(node: &Node, collection: &str, number: usize) -> bool {
    // On a busy machine, a checkpoint of sled takes longer than the default timeout.
    let answer = node.post(&format!("/api/docs?db=shop&col={collection}&timeout=35"), batch(number)).await;
    assert!([200, 507].contains(&answer.status), "{}", answer.summary());
    answer.status == 200
}

/// Retries a batch while the node can still make room, by writing a checkpoint and shortening its log.
async fn is_saved_eventually(node: &Node, number: usize) -> bool {
    let figure = async |name: &str| node.metric::<u64>(name).await.unwrap();
    let (applied, mut final_rejections) = (figure("jettra_raft_applied_index").await, 0);
    for _ in 0..180 {
        if try_save(node, "large", number).await {
            return true;
        }
        if figure("jettra_raft_durable_index").await >= applied && figure("jettra_log_disk_bytes").await < 18 << 20 {
            final_rejections += 1;
        }
        if final_rejections > 3 {
            return false;
        }
        tokio::time::sleep(SECOND).await;
    }
    panic!("the disk stays full with {} bytes of log", figure("jettra_log_disk_bytes").await);
}

/// Loads batches until the disk stays full. Returns their number.
async fn fill(node: &Node) -> usize {
    let mut batches = 0;
    while is_saved_eventually(node, batches).await {
        batches += 1;
        // The node checks its disk once a second, and this reserve is small.
        tokio::time::sleep(SECOND / 10).await;
    }
    assert!(batches >= 20, "the disk is full after {batches} batches");
    batches
}

pub(super) async fn checkpoint_covers(node: &Node, index: u64) {
    eventually(2 * LIMIT, "a checkpoint is written", async || {
        let durable: u64 = node.metric("jettra_raft_durable_index").await?;
        if durable >= index { Ok(()) } else { Err(format!("{durable} of {index}")) }
    })
    .await;
}

pub(super) fn file_bytes(dir: &Path) -> u64 {
    let entries = std::fs::read_dir(dir).into_iter().flatten().flatten();
    let bytes = |entry: std::fs::DirEntry| match entry.metadata() {
        Ok(found) if found.is_dir() => file_bytes(&entry.path()),
        found => found.map_or(0, |found| found.len()),
    };
    entries.map(bytes).sum()
}

/// Checks that most of the space of `batches` deleted batches returns on every disk, and that a third of them can be saved again.
async fn space_returns(node: &Node, disks: &[SmallDisk], batches: usize) {
    let loaded = (batches * BATCH_DOCUMENTS * 4096) as u64;
    eventually(60 * SECOND, "the stores shrink", async || {
        let sizes: Vec<u64> = disks.iter().map(|disk| file_bytes(&disk.path().join("data/state"))).collect();
        if sizes.iter().all(|size| *size < loaded / 4) { Ok(()) } else { Err(format!("{sizes:?} of {loaded} bytes")) }
    })
    .await;
    for number in 0..batches / 3 {
        // The reserve includes the write buffer, so a batch may have to wait for a checkpoint.
        eventually(4 * LIMIT, "a batch is saved", async || {
            try_save(node, "next", number).await.then_some(()).ok_or("507".to_owned())
        })
        .await;
    }
    assert_eq!(node.get("/api/doc?db=shop&col=small&id=kept").await.ok()["_id"], "kept");
}

async fn full_node(disk: &SmallDisk, root: &Path, engine: &str) -> (Node, usize) {
    let mut node = Node::new(root, "alone", settings(disk, engine));
    node.start().await;
    node.post("/api/doc?db=shop&col=small", json!({"_id": "kept"})).await.ok();
    let batches = fill(&node).await;
    (node, batches)
}

async fn a_drop_restores_writes(engine: &str) {
    let (disks, root) = ([SmallDisk::new(DISK_MIB)], tempfile::tempdir().unwrap());
    let (mut node, batches) = full_node(&disks[0], root.path(), engine).await;
    node.delete("/api/cols?database=shop&collection=large").await.ok();
    space_returns(&node, &disks, batches).await;
    node.restart().await;
    let count = node.get("/api/count?db=shop&col=next").await.ok();
    assert_eq!(count["count"], batches / 3 * BATCH_DOCUMENTS);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root to mount a tmpfs"]
async fn dropping_a_collection_restores_writes() {
    a_drop_restores_writes("fjall").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root to mount a tmpfs"]
async fn dropping_a_collection_restores_writes_on_sled() {
    a_drop_restores_writes("sled").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root to mount a tmpfs"]
async fn deleting_documents_restores_writes() {
    let (disks, root) = ([SmallDisk::new(DISK_MIB)], tempfile::tempdir().unwrap());
    let (node, batches) = full_node(&disks[0], root.path(), "fjall").await;
    node.put("/api/cluster/settings", json!({"tombstoneMs": 0})).await.ok();
    // Every eighth document stays, so that no table is garbage as a whole.
    for number in 0..batches {
        let ids: Vec<String> =
            (0..BATCH_DOCUMENTS).filter(|n| n % 8 != 7).map(|n| format!("{number:04}-{n:03}")).collect();
        let command = format!("db.large.deleteMany({})", json!({"_id": {"$in": ids}}));
        // A delete needs some space too, so it may have to wait until a checkpoint has freed that of the earlier ones.
        eventually(4 * LIMIT, "a batch is deleted", async || {
            let answer = node.post("/api/command?db=shop", json!({"command": command})).await;
            assert!([200, 507].contains(&answer.status), "{}", answer.summary());
            answer.success()
        })
        .await;
    }
    space_returns(&node, &disks, batches).await;
    assert_eq!(node.get("/api/count?db=shop&col=large").await.ok()["count"], batches * (BATCH_DOCUMENTS / 8));
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root to mount a tmpfs"]
async fn dropping_a_collection_restores_writes_in_a_cluster_of_full_disks() {
    let disks = [(); 3].map(|()| SmallDisk::new(DISK_MIB));
    let mut cluster = Cluster::unregistered(|number| {
        let mut config = member_config(&format!("node{number}"), number == 1);
        let own = settings(disks.get(number - 1)?, "fjall");
        config.as_object_mut().unwrap().extend(own.as_object().unwrap().clone());
        Some(config)
    })
    .await;
    for node in &mut cluster.nodes {
        node.start().await;
    }
    for place in 1..3 {
        cluster.register(place).await;
    }
    cluster.settled().await;
    let node = &cluster.nodes[0];
    node.post("/api/doc?db=shop&col=small", json!({"_id": "kept"})).await.ok();
    let batches = fill(node).await;
    node.delete("/api/cols?database=shop&collection=large").await.ok();
    space_returns(node, &disks, batches).await;
    cluster.settled().await;
    cluster.digests_agree().await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs root to mount a tmpfs"]
async fn runs_do_not_pile_up_while_a_full_compaction_does_not_fit() {
    let (disk, root) = (SmallDisk::new(32), tempfile::tempdir().unwrap());
    // Without a reserve the node behaves like a follower: it rejects nothing. It writes a checkpoint after every entry.
    let settings = json!({"DataDir": disk.path().join("data"), "DiskReserveBytes": 0, "LogRetainEntries": 1});
    let mut node = Node::new(root.path(), "alone", settings);
    node.start().await;
    for number in 0..12 {
        assert!(try_save(&node, "large", number).await);
    }
    node.stop_gracefully().await;
    disk.fill(4 << 10);
    node.start().await;
    let mut most_runs = 0;
    for number in 0..16 {
        let index =
            node.post("/api/doc?db=shop&col=small", json!({"_id": number.to_string()})).await.number("x-jettra-index");
        checkpoint_covers(&node, index).await;
        most_runs = most_runs.max(node.metric("jettra_store_unmerged_runs").await.unwrap());
    }
    assert!((4..=14).contains(&most_runs), "{most_runs} runs");
    node.restart().await;
    assert_eq!(node.get("/api/count?db=shop&col=small").await.ok()["count"], 16);
    assert_eq!(node.get("/api/count?db=shop&col=large").await.ok()["count"], 12 * BATCH_DOCUMENTS);
}

/// The snapshot of an abandoned transaction would keep dropped data on the disk for minutes.
#[tokio::test(flavor = "multi_thread")]
async fn a_full_disk_aborts_a_transaction_whose_commit_was_rejected() {
    let node = Node::standalone(json!({"DiskReserveBytes": 1u64 << 40})).await;
    eventually(LIMIT, "the disk counts as full", async || {
        let answer = node.try_post("/api/doc?db=shop&col=small", "{}").await?;
        if answer.status == 507 { Ok(()) } else { Err(answer.summary()) }
    })
    .await;
    let transaction = node.post("/api/tx/begin", "").await.ok()["txID"].as_str().unwrap().to_owned();
    node.post(&format!("/api/doc?db=shop&col=small&tx={transaction}"), "{}").await.ok();
    node.post(&format!("/api/tx/commit?txID={transaction}"), "").await.error("storage_full");
    eventually(2 * LIMIT, "the transaction is aborted", async || {
        let answer = node.try_get(&format!("/api/count?db=shop&col=small&tx={transaction}")).await?;
        if answer.body.contains("while its node's disk was full") { Ok(()) } else { Err(answer.summary()) }
    })
    .await;
}
