//! Compactions, rewrites and the limit on runs, on real files.

use std::ops::Bound::{Excluded, Unbounded};
use std::path::Path;
use std::time::Duration;

use bytes::Bytes;
use lsm_tree::AbstractTree as _;

use super::FjallEngine;
use super::failure::guarded;
use super::policy::STOP_RUNS;
use crate::storage::{Batch, ChunkLimit, Engine as _, Order, Urgency, keys};
use crate::sys::files::disk_bytes;

pub(super) const ALL: ChunkLimit = ChunkLimit { pairs: usize::MAX, bytes: usize::MAX };

/// A store whose thread merges nothing.
fn open(dir: &Path) -> FjallEngine {
    let mut engine = FjallEngine::open(dir, 1 << 20, 64 << 20).unwrap();
    engine.merges.join();
    engine
}

/// The same with so many runs over the same 100 keys.
fn with_runs(dir: &Path, runs: usize) -> FjallEngine {
    let engine = open(dir);
    (0..runs).for_each(|run| write(&engine, run));
    engine
}

fn write(engine: &FjallEngine, run: usize) {
    let mut batch = Batch::default();
    (0..100).for_each(|key| batch.put(vec![key], Bytes::from(vec![run as u8; 1_000])));
    engine.write(&batch).unwrap();
}

pub(super) fn table_files(dir: &Path) -> usize {
    std::fs::read_dir(dir.join("tree/tables")).unwrap().count()
}

pub(super) fn release_all(engine: &FjallEngine) {
    while engine.release_space(Urgency::DiskLow).unwrap() {
        std::thread::sleep(Duration::from_millis(1));
    }
}

/// Opens the store as releases up to 0.3.0 do.
pub(super) fn open_with_library(dir: &Path) -> lsm_tree::Result<lsm_tree::AnyTree> {
    lsm_tree::Config::new(dir.join("tree"), Default::default(), Default::default()).open()
}

/// Adds `runs` overlapping runs through the library, without any limit. Run `n` sets key `[1, n]` and deletes key `[1, n - 2]`.
fn ingest_unchecked(dir: &Path, runs: u16) {
    drop(open(dir));
    let tree = open_with_library(dir).unwrap();
    let key = |run: u16| [&[1][..], &run.to_be_bytes()].concat();
    for run in 0..runs {
        let mut ingestion = tree.ingestion().unwrap();
        ingestion.write([0], run.to_be_bytes()).unwrap();
        if run % 4 == 3 {
            ingestion.write_tombstone(key(run - 2)).unwrap();
        }
        ingestion.write(key(run), [7]).unwrap();
        ingestion.finish().unwrap();
    }
    assert_eq!(tree.l0_run_count(), usize::from(runs));
}

#[test]
fn the_room_for_a_merge_counts_what_was_merged_before() {
    let dir = tempfile::tempdir().unwrap();
    let engine = with_runs(dir.path(), 2);
    assert!(engine.compactor.merge(0, u64::MAX).unwrap());
    assert_eq!(engine.backlog().runs, 0);
    assert!(engine.bytes_to_merge() > engine.backlog().stored_bytes);
}

#[test]
fn a_merge_deletes_its_inputs() {
    let dir = tempfile::tempdir().unwrap();
    let engine = with_runs(dir.path(), 3);
    assert!(engine.compactor.merge(0, u64::MAX).unwrap());
    assert_eq!(table_files(dir.path()), 1);
}

#[test]
fn a_write_waits_for_a_merge_where_there_are_too_many_runs() {
    let dir = tempfile::tempdir().unwrap();
    let engine = with_runs(dir.path(), STOP_RUNS);
    assert_eq!(engine.backlog().runs, STOP_RUNS);
    write(&engine, STOP_RUNS);
    assert_eq!(engine.backlog().runs, 1);
}

#[test]
#[cfg(target_os = "linux")]
fn a_merge_that_finds_the_disk_full_leaves_nothing_and_is_made_later() {
    let dir = tempfile::tempdir().unwrap();
    let engine = with_runs(dir.path(), 3);
    // The merge can write its table, but writing the manifest fails with a full disk.
    let manifests = ["", ".new"].map(|end| dir.path().join(format!("tree/v{}{end}", engine.tree.tables().version + 1)));
    manifests.iter().for_each(|manifest| std::os::unix::fs::symlink("/dev/full", manifest).unwrap());
    assert!(!engine.compactor.merge(0, u64::MAX).unwrap());
    assert!(!engine.compactor.merge_small_runs(true).unwrap());
    assert_eq!(table_files(dir.path()), 3);

    manifests.iter().for_each(|manifest| std::fs::remove_file(manifest).unwrap());
    write(&engine, 3);
    assert!(engine.compactor.merge(0, u64::MAX).unwrap());
    drop(engine);
    assert_eq!(open(dir.path()).get(&[99]).unwrap().unwrap()[..], [3; 1_000]);
}

#[test]
#[cfg(target_os = "linux")]
fn a_write_fails_before_the_manifest_overflows() {
    let dir = tempfile::tempdir().unwrap();
    ingest_unchecked(dir.path(), super::manifest::MAX_RUNS as u16);
    let engine = open(dir.path());
    let manifests = ["", ".new"].map(|end| dir.path().join(format!("tree/v{}{end}", engine.tree.tables().version + 1)));
    manifests.iter().for_each(|manifest| std::os::unix::fs::symlink("/dev/full", manifest).unwrap());
    let mut batch = Batch::default();
    batch.put(vec![0], Bytes::from_static(b"new"));
    let error = engine.write(&batch).unwrap_err();
    assert!(
        error.kind == crate::sys::fatal::Kind::DiskFull && error.what.contains("runs cannot be compacted"),
        "{error}"
    );

    manifests.iter().for_each(|manifest| std::fs::remove_file(manifest).unwrap());
    engine.write(&batch).unwrap();
    assert!(engine.backlog().runs <= STOP_RUNS);
}

#[test]
fn a_store_with_more_runs_than_the_manifest_counts_is_repaired_when_opened() {
    for runs in [256, 520] {
        let dir = tempfile::tempdir().unwrap();
        ingest_unchecked(dir.path(), runs);
        let unrepaired = guarded(dir.path(), "opening", || open_with_library(dir.path()));
        assert!(unrepaired.is_err(), "the library cannot read {runs} runs");
        for _ in 0..2 {
            let engine = open(dir.path());
            assert_eq!(engine.get(&[0]).unwrap().unwrap()[..], (runs - 1).to_be_bytes());
            let pairs = engine.chunk(Excluded(&[0]), Unbounded, Order::Ascending, ALL).unwrap();
            let found: Vec<u16> = pairs.iter().map(|(key, _)| u16::from_be_bytes([key[1], key[2]])).collect();
            assert_eq!(found, (0..runs).filter(|run| run % 4 != 1).collect::<Vec<_>>());
        }
    }
}

#[test]
fn deleted_data_and_its_tombstones_leave_the_disk() {
    let dir = tempfile::tempdir().unwrap();
    let engine = open(dir.path());
    let key = |n: u32| [&[1][..], &n.to_be_bytes(), &[0; 20]].concat();
    let (mut puts, mut deletes) = (Batch::default(), Batch::default());
    (0..20_000).for_each(|n| puts.put(key(n), Bytes::from(vec![1; 100])));
    (0..20_000).filter(|n| n % 1000 != 0).for_each(|n| deletes.delete(key(n)));
    engine.write(&puts).unwrap();
    engine.write(&deletes).unwrap();
    assert!(disk_bytes(dir.path()).unwrap() > 2 << 20);
    release_all(&engine);
    assert!(disk_bytes(dir.path()).unwrap() < 64 << 10);
    assert_eq!(engine.chunk(Unbounded, Unbounded, Order::Ascending, ALL).unwrap().len(), 20);
}

#[test]
fn overlapping_tables_never_reach_a_manifest() {
    let dir = tempfile::tempdir().unwrap();
    let engine = with_runs(dir.path(), 2);
    let error = engine.tree.edit(|levels, _| levels[0] = vec![levels[0].concat()]).unwrap_err();
    assert!(error.what.contains("would overlap"), "{error}");
    assert_eq!(engine.tree.edit(|_, _| {}), Err(error));

    drop(engine);
    let engine = open(dir.path());
    assert_eq!(engine.backlog().runs, 2);
    assert_eq!(engine.get(&[5]).unwrap().unwrap()[0], 1);
}

#[test]
fn the_scan_of_a_scrub_finds_an_older_version_above_a_newer_one() {
    for (level, order) in [(1, Order::Ascending), (6, Order::Descending)] {
        let dir = tempfile::tempdir().unwrap();
        let engine = with_runs(dir.path(), 3);
        let scan = || engine.chunk_uncached(Unbounded, Unbounded, order, ALL);
        assert_eq!(scan().unwrap().len(), 100);

        engine.tree.edit(|levels, _| levels[level] = vec![levels[0].remove(0)]).unwrap();
        assert_eq!(engine.get(&[5]).unwrap().unwrap()[0], 1, "a get returns the stale version");
        assert_eq!(scan().err().map(|error| error.kind), Some(crate::sys::fatal::Kind::Damage));
    }
}

#[test]
fn reads_do_not_wait_for_a_manifest_to_be_written() {
    let dir = tempfile::tempdir().unwrap();
    let engine = with_runs(dir.path(), 2);
    // A read that took this lock would never return.
    let _syncing = engine.tree.lock_edits();
    assert_eq!(engine.get(&[5]).unwrap().unwrap()[0], 1);
    assert_eq!(engine.chunk(Unbounded, Unbounded, Order::Descending, ALL).unwrap().len(), 100);
    assert!(engine.bytes_to_merge() > 0);
}

#[test]
fn dense_tombstones_are_removed_after_a_checkpoint_or_a_scan() {
    for is_reopened in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let mut engine = FjallEngine::open(dir.path(), 1 << 20, 64 << 20).unwrap();
        let key = |n: u32| keys::current(keys::CollectionId(1 << 16), &format!("{n:04}"));
        let (mut puts, mut deletes) = (Batch::default(), Batch::default());
        (0..1_010).for_each(|n| puts.put(key(n), "job".into()));
        (0..1_000).for_each(|n| deletes.delete(key(n)));
        engine.write(&puts).and_then(|()| engine.write(&deletes)).unwrap();
        let first = |engine: &FjallEngine| {
            engine.chunk(Unbounded, Unbounded, Order::Ascending, ChunkLimit::ONE).unwrap().remove(0).0
        };
        if is_reopened {
            drop(engine);
            engine = FjallEngine::open(dir.path(), 1 << 20, 64 << 20).unwrap();
            assert_eq!(first(&engine), key(1_000));
        }
        assert!(engine.drop_tombstones(!is_reopened).unwrap());
        assert_eq!(engine.tree.tables().runs().flatten().map(|table| table.metadata.item_count).sum::<u64>(), 10);
        assert_eq!(first(&engine), key(1_000));
    }
}

#[test]
fn the_cache_grows_with_the_data_up_to_its_limit() {
    let dir = tempfile::tempdir().unwrap();
    let mut engine = FjallEngine::open(dir.path(), 200 << 20, 64 << 20).unwrap();
    engine.merges.join();
    for (run, (data_mib, cache_mib)) in
        [(1, 24), (30, 60), (59, 60), (1, 60), (150, 200), (900, 200)].into_iter().enumerate()
    {
        write(&engine, run);
        engine.fit_cache(data_mib << 20).unwrap();
        assert!(engine.tree.tables().runs().flatten().all(|table| table.cache.capacity() == cache_mib << 20));
        assert_eq!(engine.get(&[7]).unwrap().unwrap(), vec![run as u8; 1_000]);
    }
}

#[test]
fn uncached_reads_do_not_touch_the_cache() {
    let dir = tempfile::tempdir().unwrap();
    let engine = with_runs(dir.path(), 1);
    let cached_bytes = || engine.tree.folder.cache.lock().size();

    assert_eq!(engine.chunk_uncached(Unbounded, Unbounded, Order::Ascending, ALL).unwrap().len(), 100);
    assert!(engine.check_files(&[], usize::MAX).unwrap().bytes > 100_000);
    assert_eq!(cached_bytes(), 0);

    engine.get(&[1]).unwrap();
    assert!(cached_bytes() > 0);
}
