//! The size of the files under steady load, and the cost of keeping it.

use std::ops::Bound::Unbounded;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Duration;

use xxhash_rust::xxh3::xxh3_64;

use super::FjallEngine;
use super::policy::{LAST_LEVEL, TableSizes};
use super::tests::{ALL, table_files};
use super::tree::Tree;
use crate::storage::keys::{self, CollectionId};
use crate::storage::{Batch, Engine as _, Order, Urgency};
use crate::sys::files::disk_bytes;

const TABLE_BYTES: u64 = 64 << 10;
const VALUE_BYTES: u64 = 2 << 10;
/// The documents in one checkpoint, and in the store.
const BATCH: u64 = 50;
const LIVE: u64 = 4 * BATCH;

/// A store that compacts only on request.
fn open(dir: &Path) -> FjallEngine {
    let sizes = TableSizes { min: TABLE_BYTES, max: TABLE_BYTES };
    let mut engine = FjallEngine::start(Tree::open(dir, 1 << 20, sizes).unwrap()).unwrap();
    engine.merges.join();
    engine
}

fn hash(n: u64) -> u64 {
    xxh3_64(&n.to_le_bytes())
}

fn key(id: u64) -> Vec<u8> {
    keys::current(CollectionId(1), &format!("{id:016x}"))
}

fn batch_ids(round: u64) -> std::ops::Range<u64> {
    round * BATCH..(round + 1) * BATCH
}

/// Writes one checkpoint with incompressible values.
fn write(engine: &FjallEngine, puts: impl IntoIterator<Item = u64>, deletes: impl IntoIterator<Item = u64>) {
    let mut batch = Batch::default();
    for id in puts {
        let mut value = vec![0; VALUE_BYTES as usize];
        blake3::Hasher::new().update(&id.to_le_bytes()).finalize_xof().fill(&mut value);
        batch.put(key(id), value.into());
    }
    deletes.into_iter().for_each(|id| batch.delete(key(id)));
    engine.write(&batch).unwrap();
}

fn merge(engine: &FjallEngine) {
    while engine.compactor.merge_next(false).unwrap() {}
}

/// The work of the background job and of the merge thread between two checkpoints.
fn maintain(engine: &FjallEngine) {
    merge(engine);
    engine.release_space(Urgency::Idle).unwrap();
    engine.compactor.remove_excess(Duration::MAX).unwrap();
}

fn count(engine: &FjallEngine) -> u64 {
    engine.chunk(Unbounded, Unbounded, Order::Ascending, ALL).unwrap().len() as u64
}

fn written(engine: &FjallEngine) -> u64 {
    engine.tree.written_bytes.load(Ordering::Relaxed)
}

/// Checks the size after each of 40 rounds. Returns the bytes of tables that were written per byte of documents.
fn assert_levels_off(write_round: impl Fn(&FjallEngine, u64)) -> f64 {
    let dir = tempfile::tempdir().unwrap();
    let engine = open(dir.path());
    for round in 0..40 {
        write_round(&engine, round);
        maintain(&engine);
        let bytes = disk_bytes(dir.path()).unwrap();
        assert!(bytes < 2 * LIVE * VALUE_BYTES + 4 * TABLE_BYTES, "{bytes} bytes in round {round}");
    }

    assert_eq!(count(&engine), LIVE);
    written(&engine) as f64 / (40 * BATCH * VALUE_BYTES) as f64
}

fn expired(round: u64) -> impl Iterator<Item = u64> {
    batch_ids(round).filter_map(|id| id.checked_sub(LIVE))
}

#[test]
fn a_queue_levels_off_without_copying_its_documents() {
    let amplification = assert_levels_off(|engine, round| write(engine, batch_ids(round), expired(round)));
    assert!(amplification < 1.3, "{amplification}");
}

#[test]
fn a_queue_with_random_ids_levels_off() {
    assert_levels_off(|engine, round| write(engine, batch_ids(round).map(hash), expired(round).map(hash)));
}

#[test]
fn overwrites_level_off() {
    assert_levels_off(|engine, round| write(engine, batch_ids(round).map(|n| n * 37 % LIVE), []));
}

#[test]
fn the_survivors_of_a_queue_do_not_keep_a_table_each() {
    let dir = tempfile::tempdir().unwrap();
    let engine = open(dir.path());
    for round in 0..32 {
        write(&engine, batch_ids(round), []);
    }
    write(&engine, [], (0..32 * BATCH).filter(|id| id % BATCH > 0));
    maintain(&engine);

    assert_eq!(count(&engine), 32);
    assert!(table_files(dir.path()) <= 4, "{}", table_files(dir.path()));
}

#[test]
fn inserts_cause_no_additional_compaction() {
    for id in [std::convert::identity, hash] {
        let [merged, maintained] = [merge, maintain].map(|compact| {
            let dir = tempfile::tempdir().unwrap();
            let engine = open(dir.path());
            for round in 0..20 {
                write(&engine, batch_ids(round).map(id), []);
                compact(&engine);
            }
            assert_eq!(engine.garbage().unwrap().bytes, 0);
            written(&engine)
        });
        assert_eq!(merged, maintained);
    }
}

#[test]
fn garbage_is_estimated_again_after_a_restart_and_removed_if_excessive() {
    let dir = tempfile::tempdir().unwrap();
    let engine = open(dir.path());
    write(&engine, 0..2_000, []);
    // No table is half garbage, so the background job leaves all of them.
    write(&engine, [], (0..2_000).filter(|id| id % 5 < 2));
    drop(engine);

    let engine = open(dir.path());
    assert!(!engine.garbage().unwrap().is_complete);
    engine.release_space(Urgency::Idle).unwrap();
    let garbage = engine.garbage().unwrap();
    assert!(garbage.is_complete && (1_100..1_400).contains(&(garbage.live_bytes() / VALUE_BYTES)), "{garbage:?}");

    assert!(engine.compactor.remove_excess(Duration::MAX).unwrap());
    assert!(disk_bytes(dir.path()).unwrap() < 1_750 * VALUE_BYTES);
    assert_eq!(count(&engine), 1_200);
}

#[test]
fn garbage_is_found_if_every_block_ends_with_a_small_live_entry() {
    let dir = tempfile::tempdir().unwrap();
    let engine = FjallEngine::open(dir.path(), 1 << 20, 64 << 20).unwrap();
    let mut batch = Batch::default();
    (0..200).for_each(|id| batch.put(key(id), vec![0; if id % 2 == 0 { 8_000 } else { 300 }].into()));
    engine.write(&batch).unwrap();
    write(&engine, [], (0..200).step_by(2));

    engine.release_space(Urgency::Idle).unwrap();
    let garbage = engine.garbage().unwrap();
    assert!(garbage.live_bytes() < garbage.file_bytes / 5, "{garbage:?}");
}

#[test]
fn a_drop_of_the_largest_collection_delays_no_write() {
    let dir = tempfile::tempdir().unwrap();
    let sizes = TableSizes { min: 4 << 10, max: 4 << 10 };
    let tree = Tree::open(dir.path(), 1 << 20, sizes).unwrap();
    let mut engine = FjallEngine::start(tree).unwrap();
    engine.merges.join();

    // The largest collection fills the last level, so the other one stays above it.
    write(&engine, 0..2_000, []);
    for round in 0..8 {
        let mut batch = Batch::default();
        for id in (round..200).step_by(8) {
            batch.put(keys::current(CollectionId(2), &format!("{id:03}")), engine.get(&key(id)).unwrap().unwrap());
        }
        engine.write(&batch).unwrap();
    }
    merge(&engine);
    assert!(engine.tree.shape().level_bytes[LAST_LEVEL - 1] > 100 * VALUE_BYTES);

    engine.drop_files_under(&[keys::current_prefix(CollectionId(1))]).unwrap();
    assert_eq!(engine.backlog().delay_per_mib, Duration::ZERO);
    drop(engine);
    assert_eq!(Tree::open(dir.path(), 1 << 20, sizes).unwrap().backlog().delay_per_mib, Duration::ZERO);
}

#[test]
#[cfg(target_os = "linux")]
fn a_filter_and_an_index_that_exceed_a_shard_of_the_cache_are_not_read_for_each_lookup() {
    use std::ops::Bound::Included;

    use bytes::Bytes;

    use crate::storage::ChunkLimit;

    let read_bytes = || {
        let counters = std::fs::read_to_string("/proc/thread-self/io").unwrap();
        counters.split_whitespace().nth(1).unwrap().parse::<u64>().unwrap()
    };
    let dir = tempfile::tempdir().unwrap();
    let engine = FjallEngine::open(dir.path(), 128 << 10, 64 << 20).unwrap();
    let mut batch = Batch::default();
    (0..60_000).for_each(|n| batch.put(key(2 * n), Bytes::from_static(&[0; 250])));
    engine.write(&batch).unwrap();

    let before = read_bytes();
    for id in (0..100).map(|n| 1_000 * n) {
        assert!(engine.get(&key(id)).unwrap().is_some() && engine.get(&key(id + 501)).unwrap().is_none());
        assert_eq!(engine.chunk(Included(&key(id)), Unbounded, Order::Ascending, ChunkLimit::ONE).unwrap().len(), 1);
    }
    let per_round = (read_bytes() - before) / 100;
    assert!(per_round < 16 << 10, "{per_round}");
}
