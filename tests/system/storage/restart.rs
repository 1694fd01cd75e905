//! What a data directory holds after a restart, a snapshot, `repair` and `recover`.

use std::path::{Path, PathBuf};

use lsm_tree::{AbstractTree as _, Guard as _, SeqNo, SequenceNumberCounter};
use serde_json::json;

use super::disk_space::checkpoint_covers;
use crate::common::{Cluster, LIMIT, Node, SlowDisk, eventually, run_to_end};

const THINGS: &str = "/api/doc?db=shop&col=things";

/// The directory of the store in use.
pub(super) fn store(node: &Node) -> PathBuf {
    let state = node.dir().join("data/state");
    let current = std::fs::read_to_string(state.join("CURRENT")).unwrap();
    state.join(current.split_whitespace().next().unwrap())
}

fn uses_sled(node: &Node) -> bool {
    std::fs::read_to_string(store(node).join("format")).unwrap().contains("sled")
}

/// Runs the program in the node's directory. Returns its exit code and output.
pub(super) async fn run(node: &Node, arguments: &str) -> (i32, String) {
    let output = run_to_end(node.dir(), &arguments.split(' ').collect::<Vec<_>>()).await;
    (output.status.code().unwrap(), String::from_utf8_lossy(&[output.stdout, output.stderr].concat()).into_owned())
}

async fn serves(node: &Node, id: &str) {
    eventually(LIMIT, "the document is served", async || node.try_get(&format!("{THINGS}&id={id}")).await?.success())
        .await;
}

/// Saves documents until the node has purged its log beyond `index`.
pub(super) async fn purge_log_beyond(node: &Node, index: u64) {
    eventually(2 * LIMIT, "the log is purged", async || {
        node.try_post(THINGS, json!({"_id": "filler", "text": "x".repeat(300_000)})).await?.success()?;
        let first: u64 = node.metric("jettra_log_first_index").await?;
        if first > index { Ok(()) } else { Err(format!("the log begins at {first}")) }
    })
    .await;
}

fn open_tree(store: &Path, seqno: &SequenceNumberCounter) -> lsm_tree::Result<lsm_tree::AnyTree> {
    lsm_tree::Config::new(store.join("tree"), seqno.clone(), SequenceNumberCounter::default()).open()
}

/// Adds runs to the store of a stopped node until it has `count`.
pub(super) fn add_runs(store: &Path, count: usize) {
    let seqno = SequenceNumberCounter::default();
    let tree = open_tree(store, &seqno).unwrap();
    seqno.fetch_max(tree.get_highest_seqno().unwrap() + 1);
    let (key, value) = tree.first_key_value(SeqNo::MAX, None).unwrap().into_inner().unwrap();
    while tree.l0_run_count() < count {
        let mut ingestion = tree.ingestion().unwrap();
        ingestion.write(key.clone(), value.clone()).unwrap();
        ingestion.finish().unwrap();
    }
}

/// Adds runs to a store until its manifest cannot count them, as earlier versions did on a nearly full disk.
fn overflow_runs(store: &Path) {
    add_runs(store, 265);
    assert!(!std::panic::catch_unwind(|| open_tree(store, &SequenceNumberCounter::default()).is_ok()).unwrap_or(false));
}

#[tokio::test(flavor = "multi_thread")]
async fn a_store_with_too_many_runs_is_opened_by_a_start_and_by_repair() {
    let mut node = Node::standalone(json!({ "StorageEngine": "fjall", "LogRetainBytes": 1 << 20 })).await;
    let index = node.post(THINGS, json!({"_id": "kept"})).await.number("x-jettra-index");
    purge_log_beyond(&node, index).await;
    for repairs in [false, true] {
        node.stop_gracefully().await;
        overflow_runs(&store(&node));
        if repairs {
            let (code, printed) = run(&node, "repair --data-dir data").await;
            assert!(code == 0 && !printed.contains("set aside"), "{printed}");
        }
        node.start().await;
        serves(&node, "kept").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn repair_and_recover_do_not_refer_to_each_other() {
    let mut node = Node::standalone(json!({ "StorageEngine": "fjall", "LogRetainBytes": 1 << 20 })).await;
    purge_log_beyond(&node, 1).await;
    node.stop_gracefully().await;
    let (data, store) = (node.dir().join("data"), store(&node));
    let tables = std::fs::read_dir(store.join("tree/tables")).unwrap().map(|table| table.unwrap().path());
    let table = tables.max_by_key(|table| table.metadata().unwrap().len()).unwrap();
    // Corruption that is found by reading, then by opening; then the state is missing, then the log too.
    let steps: [&dyn Fn(); 4] = [
        &|| {
            let mut bytes = std::fs::read(&table).unwrap();
            let middle = bytes.len() / 2;
            bytes[middle] ^= 1;
            std::fs::write(&table, bytes).unwrap();
        },
        &|| std::fs::remove_file(&table).unwrap(),
        &|| std::fs::remove_dir_all(data.join("state")).unwrap(),
        &|| std::fs::remove_dir_all(data.join("log")).unwrap(),
    ];
    for (number, step) in steps.iter().enumerate() {
        step();
        let (code, printed) = run(&node, "repair --data-dir data").await;
        let advises_restore = printed.contains("jettra-server restore") && !printed.contains("jettra-server recover");
        assert!(code == 1 && advises_restore, "step {number}: {printed}");
        let (code, printed) = run(&node, "recover --accept-loss --apply data").await;
        let advises_restore = printed.contains("jettra-server restore") && !printed.contains("jettra-server repair");
        assert!(code == 2 && advises_restore, "step {number}: {printed}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_directory_keeps_its_engine_through_a_snapshot_a_refetch_and_a_recovery() {
    let mut cluster = Cluster::start_with(3, json!({"StorageEngine": "sled", "LogRetainBytes": 1 << 20})).await;
    let (leader, place) = (cluster.leader().await, cluster.followers().await[0]);
    cluster.nodes[place].kill();
    cluster.nodes[place].configure("StorageEngine", "fjall");
    let before = store(&cluster.nodes[place]);
    let index = cluster.nodes[leader].post(THINGS, json!({"_id": "kept"})).await.number("x-jettra-index");
    purge_log_beyond(&cluster.nodes[leader], index).await;

    let node = &mut cluster.nodes[place];
    node.start().await;
    serves(node, "kept").await;
    assert!(store(node) != before && uses_sled(node), "after a snapshot");
    assert_eq!(node.get("/api/config").await.ok()["CacheBytes"], 24 << 20, "the default cache is that of sled");
    for command in ["repair --refetch --data-dir data", "recover --apply data"] {
        node.stop_gracefully().await;
        let (code, printed) = run(node, command).await;
        assert_eq!(code, 0, "{printed}");
        node.start().await;
        serves(node, "kept").await;
        assert!(uses_sled(node), "after {command}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn a_node_that_restarts_alone_shows_the_last_write_before_a_crash_of_all() {
    let mut cluster = Cluster::start(3).await;
    let index = cluster.nodes[0].post(THINGS, json!({"_id": "last"})).await.number("x-jettra-index");
    // A commit record is its kind, 2, then the term and the index.
    let log = cluster.nodes[2].dir().join("data/log");
    eventually(LIMIT, "the commit record is in the log's file", async || {
        let bytes: Vec<u8> =
            std::fs::read_dir(&log).unwrap().flat_map(|file| std::fs::read(file.unwrap().path()).unwrap()).collect();
        let commits = bytes.windows(20).filter(|record| record[..10] == [0, 0, 0, 2, 0, 0, 0, 0, 0, 0]);
        let mut indexes = commits.map(|record| u64::from_be_bytes(record[12..].try_into().unwrap()));
        indexes.any(|committed| (index..index + 100).contains(&committed)).then_some(()).ok_or("it is not".to_owned())
    })
    .await;
    cluster.nodes.iter_mut().for_each(Node::kill);
    cluster.nodes[2].start().await;
    serves(&cluster.nodes[2], "last&consistency=local").await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "needs a C compiler"]
async fn a_node_whose_fsyncs_take_half_a_second_starts_checkpoints_and_stops() {
    let mut node = Node::standalone(json!({"LogRetainEntries": 1})).await;
    node.post(THINGS, json!({"_id": "before"})).await.ok();
    let disk = SlowDisk::install(&mut node);
    disk.set_delay_ms(500);
    node.restart().await;
    serves(&node, "before").await;
    let index = node.post(THINGS, json!({"_id": "checkpointed"})).await.number("x-jettra-index");
    checkpoint_covers(&node, index).await;
    node.post(THINGS, json!({"_id": "last"})).await.ok();
    let (status, _) = node.stop_gracefully().await;
    assert!(status.success() && !node.log().contains("shutdown timed out"), "{}", node.log_tail(10));
    disk.set_delay_ms(0);
    node.start().await;
    serves(&node, "last").await;
}
