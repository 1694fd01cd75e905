//! The conformance suite that a store must pass with every engine.

use std::collections::BTreeMap;
use std::ops::Bound::{Excluded, Included, Unbounded};
use std::sync::Arc;
use std::time::{Duration, Instant};

use bytes::Bytes;

use super::memory::MemoryEngine;
use super::*;

/// The timeout for compactions.
const LIMIT: Duration = Duration::from_secs(60);

fn put(store: &Store, pairs: &[(&str, &str)]) {
    let mut batch = Batch::default();
    for (key, value) in pairs {
        batch.put(key.as_bytes(), Bytes::copy_from_slice(value.as_bytes()));
    }
    store.apply(batch).unwrap();
}

fn keys(scan: Scan<&Store>) -> Vec<String> {
    scan.map(|pair| String::from_utf8(pair.unwrap().0.to_vec()).unwrap()).collect()
}

fn text(value: Option<Bytes>) -> Option<String> {
    value.map(|value| String::from_utf8(value.to_vec()).unwrap())
}

fn gets_what_was_put(store: &Store) {
    assert_eq!(store.get(b"a").unwrap(), None);
    put(store, &[("a", "1"), ("b", "2")]);
    put(store, &[("a", "3"), ("e", "")]);
    assert_eq!(text(store.get(b"a").unwrap()), Some("3".into()));
    assert_eq!(text(store.get(b"e").unwrap()), Some("".into()));
}

fn a_batch_puts_and_deletes_and_the_last_write_counts(store: &Store) {
    put(store, &[("a", "1"), ("b", "2")]);
    let mut batch = Batch::default();
    batch.delete(b"a".to_vec());
    batch.delete(b"absent".to_vec());
    batch.put(b"c", Bytes::from_static(b"old"));
    batch.put(b"c", Bytes::from_static(b"new"));
    batch.put(b"d", Bytes::from_static(b"x"));
    batch.delete(b"d".to_vec());
    store.apply(batch).unwrap();
    store.apply(Batch::default()).unwrap();
    assert_eq!(keys(store.scan(Unbounded, Unbounded)), ["b", "c"]);
    assert_eq!(text(store.get(b"c").unwrap()), Some("new".into()));
}

fn scans_both_ways_within_every_kind_of_bound(store: &Store) {
    let names: Vec<String> = (0..1000).map(|n| format!("{n:04}")).collect();
    let mut batch = Batch::default();
    for name in &names {
        batch.put(name.clone().into_bytes(), Bytes::from_static(b"v"));
    }
    store.apply(batch).unwrap();
    let key = |n: usize| names[n].clone().into_bytes();
    assert_eq!(keys(store.scan(Unbounded, Unbounded)), names);
    assert_eq!(keys(store.scan(Included(key(10)), Excluded(key(700)))), names[10..700]);
    assert_eq!(keys(store.scan(Excluded(key(10)), Included(key(700)))), names[11..=700]);
    assert_eq!(keys(store.scan(Included(key(20)), Excluded(key(10)))), Vec::<String>::new());
    assert_eq!(keys(store.scan(Excluded(key(20)), Excluded(key(20)))), Vec::<String>::new());
    let reversed = |range: &[String]| range.iter().rev().cloned().collect::<Vec<_>>();
    assert_eq!(keys(store.scan_rev(Unbounded, Unbounded)), reversed(&names));
    assert_eq!(keys(store.scan_rev(Included(key(10)), Excluded(key(700)))), reversed(&names[10..700]));
    assert_eq!(keys(store.scan_rev(Excluded(key(10)), Included(key(700)))), reversed(&names[11..=700]));
    assert_eq!(keys(store.scan_rev(Included(b"0".to_vec()), Excluded(b"0003x".to_vec()))), reversed(&names[..4]));
}

fn keys_of_any_length_may_be_looked_for(store: &Store) {
    put(store, &[("a", "1"), ("c", "2")]);
    store.durable_point().unwrap();
    let long = || vec![b'b'; 70_000];
    assert_eq!(store.get(&long()).unwrap(), None);
    assert_eq!(keys(store.scan(Included(long()), Unbounded)), ["c"]);
    assert_eq!(keys(store.scan_rev(Unbounded, Excluded(long()))), ["a"]);
    assert!(keys(store.scan(Included(long()), Included(long()))).is_empty());
}

fn a_chunk_keeps_to_its_limit(store: &Store) {
    put(store, &[("a", "1111"), ("b", "2222"), ("c", "3333")]);
    let chunk =
        |pairs, bytes| store.chunk(Unbounded, Unbounded, Order::Ascending, ChunkLimit { pairs, bytes }).unwrap().len();
    assert_eq!((chunk(2, 1000), chunk(9, 6), chunk(9, 0), chunk(9, 1000)), (2, 2, 1, 3));
}

fn a_scan_goes_on_while_its_keys_are_written_and_deleted(store: &Store) {
    let mut batch = Batch::default();
    for n in 0..2000u32 {
        batch.put(n.to_be_bytes(), Bytes::from_static(b"v"));
    }
    store.apply(batch).unwrap();
    let mut seen = Vec::new();
    for (step, pair) in store.scan(Unbounded, Unbounded).enumerate() {
        let n = u32::from_be_bytes(pair.unwrap().0.as_ref().try_into().unwrap());
        seen.push(n);
        if step % 100 == 0 {
            // Delete keys behind and far ahead of the scan. It must return each remaining key once, in order.
            let mut batch = Batch::default();
            batch.delete(n.to_be_bytes().to_vec());
            batch.delete((n / 2 + 1500).to_be_bytes().to_vec());
            store.apply(batch).unwrap();
        }
    }
    assert!(seen.is_sorted_by(|a, b| a < b));
    let left = store.scan(Unbounded, Unbounded).map(|pair| pair.unwrap().0).collect::<Vec<_>>();
    assert!(left.iter().all(|key| seen.contains(&u32::from_be_bytes(key.as_ref().try_into().unwrap()))));
}

fn a_reader_sees_a_batch_whole(store: &Store) {
    // The reader reads the last key before the first, so an older value in the first key reveals a partial batch.
    let write = |n: u64| {
        let mut batch = Batch::default();
        for key in [&b"a"[..], b"m", b"z"] {
            batch.put(key, Bytes::copy_from_slice(&n.to_be_bytes()));
        }
        store.apply(batch).unwrap();
    };
    write(0);
    std::thread::scope(|scope| {
        let reader = scope.spawn(|| {
            let read = |key: &[u8]| u64::from_be_bytes(store.get(key).unwrap().unwrap().as_ref().try_into().unwrap());
            loop {
                let (last, first) = (read(b"z"), read(b"a"));
                assert!(first >= last, "saw {last} in the last key, then {first} in the first");
                if first == 2000 {
                    return;
                }
            }
        });
        for n in 1..=2000 {
            write(n);
        }
        reader.join().unwrap();
    });
}

fn large_values_come_back_whole(store: &Store) {
    for length in [0usize, 1, 4095, 65_536, 16 << 20] {
        let value: Vec<u8> = (0..length).map(|n| (n % 251) as u8).collect();
        let mut batch = Batch::default();
        batch.put(b"large", Bytes::from(value.clone()));
        store.apply(batch).unwrap();
        assert_eq!(store.get(b"large").unwrap().unwrap(), value);
    }
    store.durable_point().unwrap();
}

fn large_values_are_replaced_and_deleted_under_a_reader(store: &Store) {
    // Each value repeats one byte, so a torn value is detectable. Small and large values alternate.
    let value = |n: usize| Bytes::from(vec![n as u8; [100, 3000, 20_000, 4096, 1024, 1025][n % 6]]);
    let check = |read: &Bytes| assert!(read.iter().all(|byte| *byte == read[0]), "a torn value");
    let write = |n: usize| {
        let mut batch = Batch::default();
        batch.put(b"a", value(n));
        if n.is_multiple_of(7) {
            batch.delete(b"b".to_vec())
        } else {
            batch.put(b"b", value(n))
        }
        store.apply(batch).unwrap();
    };
    write(1);
    let done = std::sync::atomic::AtomicBool::new(false);
    std::thread::scope(|scope| {
        for _ in 0..2 {
            scope.spawn(|| {
                while !done.load(std::sync::atomic::Ordering::Relaxed) {
                    check(&store.get(b"a").unwrap().unwrap());
                    for pair in store.scan_rev(Unbounded, Unbounded) {
                        check(&pair.unwrap().1);
                    }
                }
            });
        }
        for n in 2..2000 {
            write(n);
            if n % 500 == 0 {
                store.durable_point().unwrap();
            }
        }
        done.store(true, std::sync::atomic::Ordering::Relaxed);
    });
    assert_eq!(store.get(b"a").unwrap().unwrap(), value(1999));
    assert_eq!(keys(store.scan(Unbounded, Unbounded)), ["a", "b"]);
}

/// A store reads like a plain map, however its data is divided between the buffer and the engine.
fn buffer_and_engine_are_one(store: &Store) {
    let mut map = BTreeMap::new();
    let mut random = {
        let mut state = 7u64;
        move |below: u64| {
            state = state.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
            (state >> 33) % below
        }
    };
    for step in 0..3_000u64 {
        let mut batch = Batch::default();
        for _ in 0..random(4) {
            let key = format!("{:03}", random(200)).into_bytes();
            match random(3) {
                0 => {
                    batch.delete(key.clone());
                    map.remove(&key);
                }
                _ => {
                    let value = Bytes::from(vec![step as u8; random(50) as usize]);
                    batch.put(key.clone(), value.clone());
                    map.insert(key, value);
                }
            }
        }
        store.apply(batch).unwrap();
        if random(40) == 0 {
            store.durable_point().unwrap();
        }
        let (from, to) = (format!("{:03}", random(200)).into_bytes(), format!("{:03}", random(201)).into_bytes());
        let limit = ChunkLimit { pairs: 1 + random(60) as usize, bytes: 1 + random(2_000) as usize };
        if from >= to {
            assert_eq!(store.get(&from).unwrap(), map.get(&from).cloned());
            continue;
        }
        for order in [Order::Ascending, Order::Descending] {
            let range = map.range::<Vec<u8>, _>(&from..&to);
            let range: Vec<_> = if order == Order::Ascending { range.collect() } else { range.rev().collect() };
            let mut bytes = 0;
            let expected = range.into_iter().take(limit.pairs).take_while(|(key, value)| {
                let has_room = bytes < limit.bytes;
                bytes += key.len() + value.len();
                has_room
            });
            let expected: Vec<Pair> = expected.map(|(key, value)| (key.clone().into(), value.clone())).collect();
            let chunk = store.chunk(Included(&from), Excluded(&to), order, limit).unwrap();
            assert_eq!(chunk, expected, "step {step}, {order:?}, {limit:?}");
        }
    }
}

macro_rules! suite {
    ($fresh:ident: $($name:ident),* $(,)?) => {
        $(#[test]
        fn $name() {
            let (_keep, store) = $fresh();
            super::$name(&store);
        })*
    };
    ($fresh:ident) => {
        suite!($fresh: gets_what_was_put, a_batch_puts_and_deletes_and_the_last_write_counts,
            scans_both_ways_within_every_kind_of_bound, a_chunk_keeps_to_its_limit,
            a_scan_goes_on_while_its_keys_are_written_and_deleted, large_values_come_back_whole,
            a_reader_sees_a_batch_whole, large_values_are_replaced_and_deleted_under_a_reader,
            buffer_and_engine_are_one, keys_of_any_length_may_be_looked_for);
    };
}

/// A buffer so small that checkpoints often happen in the middle of a test.
const BUFFER: usize = 20_000;

mod memory {
    use super::*;

    fn fresh() -> ((), Arc<Store>) {
        ((), Arc::new(Store::new(Box::new(MemoryEngine::default()), BUFFER)))
    }

    suite!(fresh);
}

/// A store in a new directory.
fn on_disk(engine: EngineKind) -> (tempfile::TempDir, Arc<Store>) {
    let dir = tempfile::tempdir().unwrap();
    let store = open(dir.path(), engine);
    (dir, store)
}

fn open(path: &Path, engine: EngineKind) -> Arc<Store> {
    Arc::new(
        Store::open(path, &Options { engine, cache_bytes: 1 << 20, buffer_bytes: BUFFER, ..Options::default() })
            .unwrap(),
    )
}

fn what_was_durable_is_there_after_reopening(engine: EngineKind) {
    let (dir, store) = on_disk(engine);
    put(&store, &[("a", "1"), ("b", "2")]);
    store.durable_point().unwrap();
    put(&store, &[("a", "3"), ("c", "4")]);
    drop(store);
    let store = open(dir.path(), engine);
    assert_eq!(keys(store.scan(Unbounded, Unbounded)), ["a", "b"]);
    assert_eq!(text(store.get(b"a").unwrap()), Some("1".into()));
}

fn a_store_of_another_format_is_refused(engine: EngineKind) {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("format"), "jettradb documents, format 7\n").unwrap();
    let error = Store::open(dir.path(), &Options { engine, ..Options::default() }).err().unwrap();
    assert!(error.to_string().contains("format 7"), "{error}");
}

fn bytes_in(path: &Path) -> u64 {
    let entries = std::fs::read_dir(path).into_iter().flatten().map(|entry| entry.unwrap());
    // A file that a concurrent compaction deletes counts as empty.
    let bytes = entries.map(|entry| match entry.metadata() {
        Ok(data) if data.is_dir() => bytes_in(&entry.path()),
        data => data.map_or(0, |data| data.len()),
    });
    bytes.sum()
}

fn what_is_deleted_leaves_the_disk(engine: EngineKind) {
    let (keep, store) = on_disk(engine);
    for round in 0..40u32 {
        let mut batch = Batch::default();
        for n in 0..2000u32 {
            batch.put([round.to_be_bytes(), n.to_be_bytes()].concat(), Bytes::from(vec![round as u8; 200]));
            if round > 0 {
                batch.delete([(round - 1).to_be_bytes(), n.to_be_bytes()].concat());
            }
        }
        store.apply(batch).unwrap();
        store.durable_point().unwrap();
    }
    // Compaction is throttled after recent writes. It leaves the last few runs, and tombstones for the deleted keys.
    let began = Instant::now();
    while bytes_in(keep.path()) > 10_000_000 {
        let bytes = bytes_in(keep.path());
        assert!(began.elapsed() < LIMIT, "{bytes} bytes on disk for 400 kB of live data, of 20 MB that were written");
        std::thread::sleep(Duration::from_millis(20));
    }
}

macro_rules! on_disk {
    ($engine:expr) => {
        use super::*;

        fn fresh() -> (tempfile::TempDir, Arc<Store>) {
            on_disk($engine)
        }

        suite!(fresh);

        #[test]
        fn what_was_durable_is_there_after_reopening() {
            super::what_was_durable_is_there_after_reopening($engine);
        }

        #[test]
        fn a_store_of_another_format_is_refused() {
            super::a_store_of_another_format_is_refused($engine);
        }

        #[test]
        fn what_is_deleted_leaves_the_disk() {
            super::what_is_deleted_leaves_the_disk($engine);
        }
    };
}

mod fjall {
    on_disk!(EngineKind::Fjall);
}

mod sled {
    on_disk!(EngineKind::Sled);
}
