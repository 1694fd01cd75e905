//! Background jobs read only their own key ranges, and writers do not wait for those reads.

use std::ops::Bound;
use std::path::Path;

use parking_lot::Mutex;
use serde_json::json;

use super::history::{drop_collection, padded, purge, settings};
use super::*;
use crate::document::IndexDefinition;
use crate::storage::keys::{self, CollectionId};
use crate::storage::memory::MemoryEngine;
use crate::storage::{self, Batch, ChunkLimit, Engine, EngineKind, Options, Order, Pair};
use crate::sys::files::disk_bytes;

#[derive(Default)]
struct Trace {
    cached: Vec<Bytes>,
    uncached: Vec<Bytes>,
    erased: Vec<(Vec<u8>, Vec<u8>)>,
    /// Runs once, after the next read of a single key.
    after_get: Option<Box<dyn FnOnce() + Send>>,
    /// Every [`Block`] holds a clone.
    blocks: Arc<()>,
    /// The most blocks that were in memory at once.
    peak_blocks: usize,
    /// The keys of the largest checkpoint.
    peak_checkpoint_keys: usize,
}

/// Stands for the block of a table, which stays in memory as long as a value from it.
struct Block {
    value: Bytes,
    _counted: Arc<()>,
}

impl AsRef<[u8]> for Block {
    fn as_ref(&self) -> &[u8] {
        &self.value
    }
}

impl Trace {
    fn in_block(&mut self, value: Bytes) -> Bytes {
        let block = Block { value, _counted: self.blocks.clone() };
        self.peak_blocks = self.peak_blocks.max(Arc::strong_count(&self.blocks) - 1);
        Bytes::from_owner(block)
    }
}

struct TracedEngine(MemoryEngine, Arc<Mutex<Trace>>);

impl Engine for TracedEngine {
    fn get(&self, key: &[u8]) -> storage::Result<Option<Bytes>> {
        let value = self.0.get(key)?.map(|value| self.1.lock().in_block(value));
        self.1.lock().cached.push(Bytes::copy_from_slice(key));
        let after_get = self.1.lock().after_get.take();
        after_get.into_iter().for_each(|run| run());
        Ok(value)
    }

    fn chunk(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        order: Order,
        limit: ChunkLimit,
    ) -> storage::Result<Vec<Pair>> {
        let chunk = self.0.chunk(from, to, order, limit)?;
        self.1.lock().cached.extend(chunk.iter().map(|(key, _)| key.clone()));
        Ok(chunk)
    }

    fn chunk_uncached(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        order: Order,
        limit: ChunkLimit,
    ) -> storage::Result<Vec<Pair>> {
        let chunk = self.0.chunk(from, to, order, limit)?;
        self.1.lock().uncached.extend(chunk.iter().map(|(key, _)| key.clone()));
        Ok(chunk)
    }

    fn erase_deleted(&self, from: &[u8], to: &[u8]) -> storage::Result<Option<Vec<u8>>> {
        self.1.lock().erased.push((from.to_vec(), to.to_vec()));
        Ok(None)
    }

    fn write(&self, batch: &Batch) -> storage::Result<()> {
        let mut trace = self.1.lock();
        trace.peak_checkpoint_keys = trace.peak_checkpoint_keys.max(batch.len());
        self.0.write(batch)
    }

    fn path(&self) -> &Path {
        self.0.path()
    }
}

fn traced() -> (Replica, Arc<Mutex<Trace>>) {
    traced_with_buffer(64 << 20)
}

fn traced_with_buffer(buffer_bytes: usize) -> (Replica, Arc<Mutex<Trace>>) {
    let trace = Arc::<Mutex<Trace>>::default();
    let engine = TracedEngine(MemoryEngine::default(), trace.clone());
    let mut replica = Replica::on(Arc::new(Store::new(Box::new(engine), buffer_bytes)));
    replica.run(Op::RaiseFeatureLevel { level: feature::LEVEL }).unwrap();
    (replica, trace)
}

/// Moves all writes to the engine, and forgets the reads so far.
fn restart_trace(replica: &Replica, trace: &Mutex<Trace>) {
    replica.state.durable_point().unwrap();
    *trace.lock() = Trace::default();
}

fn fill(replica: &mut Replica, db: &str, count: usize, body: impl Fn(usize) -> String) -> CollectionId {
    let writes = (0..count).map(|n| write(db, "c", save(&format!("{n:05}"), &body(n))));
    replica.run(Op::Batch(writes.collect())).unwrap();
    replica.state.view().core.catalog.collection(db, "c").unwrap()
}

fn create_index(replica: &mut Replica, definition: &str) {
    let definition = Box::new(IndexDefinition::parse(definition.as_bytes()).unwrap());
    replica.run(Op::CreateIndex { db: database("db"), col: collection("c"), definition }).unwrap();
}

fn count_in(read: &[Bytes], id: CollectionId) -> usize {
    let prefixes = [keys::current_prefix(id), keys::history_prefix(id)];
    read.iter().filter(|key| prefixes.iter().any(|prefix| key.starts_with(prefix))).count()
}

#[test]
fn a_backup_of_one_database_reads_no_other_and_bypasses_the_cache() {
    let (mut replica, trace) = traced();
    let ids = ["before", "db", "after"].map(|db| fill(&mut replica, db, 20, padded));
    restart_trace(&replica, &trace);

    let export = replica.state.backup(&replica.state.pin(), Some(&database("db"))).unwrap();
    let exported: Vec<_> = export.map(|record| record.unwrap().0).collect();

    assert_eq!(ids.map(|id| count_in(&exported, id)), [0, 20, 0]);
    assert_eq!(ids.map(|id| count_in(&trace.lock().uncached, id)), [0, 20, 0]);
    assert_eq!(ids.map(|id| count_in(&trace.lock().cached, id)), [0, 0, 0]);
}

#[test]
fn the_pin_of_a_backup_does_not_retain_the_change_log() {
    let mut replica = Replica::at_level(feature::LEVEL);
    replica.run(settings(json!({"recoveryWindowMs": 0, "maxChangeRevisions": 100}))).unwrap();
    let rev = replica.save("db", "c", "a", "{}");
    let backup = replica.state.pin_without_changes();
    let reader = replica.state.pin();
    for n in 0..300 {
        replica.save("db", "c", "a", &padded(n));
    }

    let is_retained = || {
        replica.sweep();
        replica.state.store().get(&keys::change(rev, 0)).unwrap().is_some()
    };
    assert!(is_retained());
    drop(reader);
    assert!(!is_retained());
    assert_eq!(replica.through_backup(&backup).body("db", "c", "a").unwrap(), r#"{"_id":"a"}"#);
}

#[test]
fn the_garbage_of_a_large_delete_is_reclaimed_in_small_batches_without_its_blocks() {
    let (mut replica, trace) = traced_with_buffer(64 << 10);
    create_index(&mut replica, r#"{"name":"tags","field":"tags"}"#);
    let tags: Vec<_> = (0..100).collect();
    fill(&mut replica, "db", 300, |_| json!({ "tags": tags }).to_string());
    replica.sweep();

    // The pin turns the 30,000 index entries into garbage.
    let pin = replica.state.pin();
    let deletes = (0..300).map(|n| write("db", "c", delete(&format!("{n:05}"))));
    replica.run(Op::Batch(deletes.collect())).unwrap();
    drop(pin);
    assert!(replica.state.owes());

    restart_trace(&replica, &trace);
    assert!(replica.state.reclaim_owed().unwrap() > 25_000);
    assert!(!replica.state.owes());

    replica.state.durable_point().unwrap();
    let trace = trace.lock();
    assert!(trace.peak_checkpoint_keys < 5_000, "a batch had {} keys", trace.peak_checkpoint_keys);
    assert_eq!(trace.peak_blocks, 1);
}

#[test]
fn a_dropped_collection_neither_grows_nor_fills_the_cache() {
    let (mut replica, trace) = traced();
    fill(&mut replica, "db", 300, padded);
    let id = fill(&mut replica, "db", 300, |n| padded(n + 1));
    replica.run(drop_collection()).unwrap();
    assert!(replica.state.live_bytes() < replica.state.data_bytes() / 10);

    restart_trace(&replica, &trace);
    replica.sweep();
    assert_eq!(replica.state.ledger().lock().account(id).census.unwrap().records, 300);

    replica.run(purge()).unwrap();
    replica.sweep();
    assert_eq!(count_in(&trace.lock().cached, id), 0);
    assert_eq!([keys::CURRENT, keys::HISTORY].map(|space| replica.records(space).0), [0, 0]);
}

#[test]
fn a_purge_skips_the_ranges_of_other_collections() {
    let (mut replica, trace) = traced();
    let ids = ["before", "db", "after"].map(|db| fill(&mut replica, db, 600, padded));

    for (db, expected) in [(Some("db"), [false, true, false]), (Some("after"), [false, false, true]), (None, [true; 3])]
    {
        restart_trace(&replica, &trace);
        replica.run(Op::History(HistoryOp::Purge { db: db.map(Into::into), col: None })).unwrap();
        replica.pass_time(5_000);
        replica.sweep();

        let is_erased = |key: Vec<u8>| trace.lock().erased.iter().any(|(from, to)| *from <= key && key <= *to);
        assert_eq!(ids.map(|id| is_erased(keys::current(id, "x"))), expected);
        assert_eq!(ids.map(|id| is_erased(keys::history(id, "x", 1))), expected);
        assert!(is_erased(keys::change(1, 0)) && is_erased(keys::entry(CollectionId(1 << 40), b"dropped", "x")));
        assert_eq!(replica.state.unfinished_purge().unwrap(), None);
    }
}

#[test]
fn a_document_that_is_written_while_the_reclaimer_reads_survives() {
    for has_dead_entry in [false, true] {
        let (mut replica, trace) = traced();
        create_index(&mut replica, r#"{"field":"n"}"#);
        replica.save("db", "c", "a", r#"{"n":1}"#);
        replica.sweep();

        let pin = has_dead_entry.then(|| replica.state.pin());
        let change = if has_dead_entry { save("a", r#"{"n":2}"#) } else { delete("a") };
        replica.run(Op::Write(write("db", "c", change))).unwrap();
        drop(pin);
        restart_trace(&replica, &trace);

        let mut writer = Replica { state: replica.state.clone(), ..replica };
        trace.lock().after_get = Some(Box::new(move || {
            let (sender, written) = std::sync::mpsc::channel();
            std::thread::spawn(move || sender.send(writer.save("db", "c", "a", r#"{"n":1}"#)));
            written.recv_timeout(std::time::Duration::from_secs(60)).expect("the reclaimer blocks the writer");
        }));
        replica.state.reclaim_step().unwrap();

        assert!(trace.lock().after_get.is_none());
        assert!(replica.body("db", "c", "a").unwrap().contains(r#""n":1"#));
        super::scrub::scrub(&replica.state).unwrap();
    }
}

#[test]
fn a_drop_frees_whole_files_and_is_completed_after_a_crash() {
    let dir = tempfile::tempdir().unwrap();
    let options = Options { engine: EngineKind::Fjall, ..Options::default() };
    let open = || Replica::on(Arc::new(Store::open(dir.path(), &options).unwrap()));
    let mut replica = open();
    replica.run(Op::RaiseFeatureLevel { level: feature::LEVEL }).unwrap();
    replica.run(settings(json!({"recoveryWindowMs": 0}))).unwrap();
    fill(&mut replica, "other", 3, padded);
    let id = fill(&mut replica, "db", 1, padded);
    replica.state.durable_point().unwrap();

    // A file with only this collection, as compactions leave them in a large store.
    let mut batch = Batch::default();
    for n in 0..5_000 {
        batch.put(keys::current(id, &format!("x{n}")), crate::sys::random::hex::<128>().into());
    }
    replica.state.store().apply(batch).unwrap();
    replica.state.durable_point().unwrap();
    let full_bytes = disk_bytes(dir.path()).unwrap();

    let pin = replica.state.pin();
    replica.run(drop_collection()).unwrap();
    let reclaim = || replica.state.reclaim_step().and_then(|_| replica.state.drop_released_files()).unwrap();
    reclaim();
    assert_eq!(replica.records(keys::CURRENT).0, 5_004);

    // The first step ends with the catalog's garbage, and the second one reaches the collection.
    drop(pin);
    reclaim();
    reclaim();
    assert!(disk_bytes(dir.path()).unwrap() < full_bytes / 4);

    drop(replica);
    let replica = open();
    replica.sweep();
    assert_eq!(replica.records(keys::CURRENT).0, 3);
    replica.state.verify().unwrap();
}

#[test]
fn the_leader_limits_the_steps_of_builds_and_expiry() {
    let mut replica = Replica::at_level(10);
    let id = fill(&mut replica, "db", 50, |_| r#"{"at":"2020-01-01T00:00:00Z"}"#.to_owned());
    create_index(&mut replica, r#"{"field":"at","expireAfterSeconds":1}"#);

    let builds = replica.state.builds();
    for (documents, passed) in [(20, 20), (0, 21)] {
        replica.run(Op::BuildIndexUpTo { collection: id, index: builds[0].1, documents }).unwrap();
        assert_eq!(replica.state.build_progress(&builds), (passed, 50));
    }
    replica.run(Op::BuildIndexUpTo { collection: id, index: builds[0].1, documents: u64::MAX }).unwrap();
    assert!(replica.state.builds().is_empty());

    for (documents, left) in [(20, 30), (0, 29), (u64::MAX, 0)] {
        replica.run(Op::ExpireUpTo { documents }).unwrap();
        assert_eq!(replica.state.view().stats.get(id).count, left);
    }
    replica.state.verify().unwrap();
}
