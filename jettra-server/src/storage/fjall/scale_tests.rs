//! Trees with many levels and tables, which tiny tables produce from little data.

use std::ops::Bound::Unbounded;
use std::path::Path;
use std::sync::atomic::Ordering;
use std::time::Instant;

use bytes::Bytes;
use xxhash_rust::xxh3::xxh3_64;

use super::FjallEngine;
use super::policy::{LAST_LEVEL, TableSizes};
use super::tests::{ALL, table_files};
use super::tree::Tree;
use crate::storage::keys::{self, CollectionId};
use crate::storage::{Batch, Engine as _, Order};

/// The library buffers 64 KiB, so these tables end at the limit on their items, which is four times as much.
const TABLE_BYTES: u64 = 4 << 10;
const VALUE_BYTES: u64 = 504;

fn start(dir: &Path, table_bytes: u64) -> FjallEngine {
    FjallEngine::start(Tree::open(dir, 256 << 10, TableSizes { min: table_bytes, max: table_bytes }).unwrap()).unwrap()
}

/// A store that merges only on request.
fn open(dir: &Path, table_bytes: u64) -> FjallEngine {
    let mut engine = start(dir, table_bytes);
    engine.merges.join();
    engine
}

fn hash(n: u64) -> u64 {
    xxh3_64(&n.to_le_bytes())
}

fn key(collection: u64, id: u64) -> Vec<u8> {
    keys::current(CollectionId(collection), &format!("{id:016x}"))
}

/// An incompressible value.
fn value(seed: u64) -> Bytes {
    let mut value = vec![0; VALUE_BYTES as usize];
    blake3::Hasher::new().update(&seed.to_le_bytes()).finalize_xof().fill(&mut value);
    value.into()
}

/// Writes documents as a checkpoint does: with the applied position and the entries of an index on a random field.
fn insert(engine: &FjallEngine, collection: u64, ids: impl IntoIterator<Item = u64>) {
    let mut batch = Batch::default();
    batch.put(keys::meta("applied"), Bytes::new());
    for id in ids {
        batch.put(key(collection, id), value(id));
        batch.put(keys::entry(CollectionId(99), &hash(id).to_be_bytes(), ""), Bytes::new());
    }
    engine.write(&batch).unwrap();
}

fn written(engine: &FjallEngine) -> u64 {
    engine.tree.written_bytes.load(Ordering::Relaxed)
}

/// Does all due merges, and returns the bytes that the largest one wrote.
fn compact(engine: &FjallEngine) -> u64 {
    let step = || {
        let before = written(engine);
        engine.compactor.merge_next(false).unwrap().then(|| written(engine) - before)
    };
    std::iter::from_fn(step).max().unwrap_or(0)
}

#[test]
fn a_load_with_nearly_ascending_ids_is_written_about_once() {
    let dir = tempfile::tempdir().unwrap();
    let engine = open(dir.path(), 64 << 10);
    for round in 1..=100 {
        // Five documents arrive one checkpoint late, and another collection is written meanwhile.
        insert(&engine, 1, (0..150).map(|n| if n / 5 == 28 { round - 1 } else { round } * 150 + n));
        insert(&engine, 2, [0]);
        compact(&engine);
    }

    let stored = engine.backlog().stored_bytes;
    assert!(stored > 15_000 * VALUE_BYTES && written(&engine) < stored * 7 / 4, "{} for {stored}", written(&engine));
    assert!(table_files(dir.path()) < 150);
}

#[test]
fn no_merge_grows_with_the_store() {
    let dir = tempfile::tempdir().unwrap();
    let engine = open(dir.path(), TABLE_BYTES);
    insert(&engine, 1, 0..10_000);

    // Each table of these updates overlaps a large part of the store.
    let mut largest = 0;
    for round in 0..100 {
        insert(&engine, 1, (0..20).map(|n| hash(round * 20 + n) % 10_000));
        largest = largest.max(compact(&engine));
        assert!(engine.backlog().delay_per_mib.is_zero());
    }
    assert!(largest > 0 && largest < engine.backlog().stored_bytes / 8, "{largest}");
    assert_eq!(engine.chunk(Unbounded, Unbounded, Order::Ascending, ALL).unwrap().len(), 20_001);
}

#[test]
fn a_sparse_table_is_merged_in_several_steps() {
    let dir = tempfile::tempdir().unwrap();
    let engine = open(dir.path(), TABLE_BYTES);
    insert(&engine, 1, 0..4_000);
    let mut deletes = Batch::default();
    (0..4_000).step_by(40).for_each(|id| deletes.delete(key(1, id)));
    engine.write(&deletes).unwrap();

    for level in 0..LAST_LEVEL {
        let mut before = written(&engine);
        while engine.compactor.merge(level, u64::MAX).unwrap() {
            assert!(written(&engine) - before < engine.backlog().stored_bytes / 3);
            assert_eq!(engine.chunk(Unbounded, Unbounded, Order::Ascending, ALL).unwrap().len(), 7_901);
            before = written(&engine);
        }
    }
    assert!(engine.tree.tables().runs().flatten().all(|table| table.tombstone_count() == 0));
}

#[test]
fn a_trickle_of_writes_does_not_multiply_the_tables() {
    let dir = tempfile::tempdir().unwrap();
    let engine = open(dir.path(), 64 << 10);
    insert(&engine, 1, 0..300);
    for id in 300..340 {
        insert(&engine, 1, [id]);
        assert!(engine.compactor.merge(0, u64::MAX).unwrap());
    }
    assert!(table_files(dir.path()) <= 6, "{}", table_files(dir.path()));
}

#[test]
fn a_drop_writes_nothing_and_spares_other_collections_and_running_reads() {
    let dir = tempfile::tempdir().unwrap();
    let engine = open(dir.path(), TABLE_BYTES);
    (1..=3).for_each(|collection| insert(&engine, collection, 0..500));
    let before = written(&engine);
    let files = table_files(dir.path());

    let reader = engine.tree.tables();
    let prefixes = [keys::current_prefix(CollectionId(2))];
    engine.drop_files_under(&prefixes).unwrap();
    assert!(super::tables::find(reader.runs(), &key(2, 250)).unwrap().is_some());
    drop(reader);

    assert!(!engine.has_files_under(&prefixes) && table_files(dir.path()) <= files - 8);
    assert_eq!(written(&engine), before);
    assert_eq!(engine.chunk(Unbounded, Unbounded, Order::Ascending, ALL).unwrap().len(), 1_501);
}

#[test]
fn removing_garbage_keeps_the_cache_of_other_tables() {
    let dir = tempfile::tempdir().unwrap();
    let engine = FjallEngine::open(dir.path(), 16 << 20, 1 << 20).unwrap();
    [1, 2, 2].into_iter().for_each(|collection| insert(&engine, collection, 0..500));
    engine.get(&key(1, 7)).unwrap();

    let before = engine.backlog().stored_bytes;
    assert_eq!(engine.erase_deleted(&key(2, 0), &key(2, 500)).unwrap(), None);
    assert!(engine.backlog().stored_bytes < before - 500 * VALUE_BYTES);

    let cached_bytes = engine.tree.folder.cache.lock().size();
    assert_eq!(engine.get(&key(1, 7)).unwrap(), Some(value(7)));
    assert_eq!(engine.tree.folder.cache.lock().size(), cached_bytes);
}

/// Prints the costs that depend on the number of tables.
#[test]
#[ignore = "a benchmark"]
fn soak_thirty_thousand_tables() {
    fn timed<T>(name: &str, work: impl FnOnce() -> T) -> T {
        let began = Instant::now();
        let result = work();
        println!("  {name}: {:.1?}", began.elapsed());
        result
    }

    let dir = tempfile::tempdir().unwrap();
    let mut engine = open(dir.path(), TABLE_BYTES / 2);
    let mut count = 0;
    for tables in [300, 3_000, 30_000] {
        while table_files(dir.path()) < tables {
            let mut batch = Batch::default();
            (count..count + 9_600).for_each(|id| batch.put(key(1, id), value(id)));
            engine.write(&batch).unwrap();
            count += 9_600;
        }

        println!("{} tables", table_files(dir.path()));
        drop(engine);
        engine = timed("start", || open(dir.path(), TABLE_BYTES / 2));
        timed("10 checkpoints", || (0..10).for_each(|n| insert(&engine, 1, [count - 1 - n])));
        assert!(timed("merge", || engine.compactor.merge(0, u64::MAX).unwrap()));
        timed("purge step", || engine.erase_deleted(&key(1, count - 10), &key(1, count)).unwrap());
        assert!(timed("10,000 gets", || (0..10_000).all(|n| engine.get(&key(1, hash(n) % count)).unwrap().is_some())));
    }
}
