//! The reads that bypass the cache, with both engines.

use std::ops::Bound::{Excluded, Unbounded};

use bytes::Bytes;

use super::*;

const ENGINES: [(EngineKind, &str); 2] = [(EngineKind::Fjall, "tree/tables"), (EngineKind::Sled, "tree/slabs")];

fn random_bytes(seed: u32, length: usize) -> Bytes {
    let mut bytes = vec![0; length];
    blake3::Hasher::new().update(&seed.to_be_bytes()).finalize_xof().fill(&mut bytes);
    bytes.into()
}

fn key(n: u32) -> Vec<u8> {
    [&b"k"[..], &n.to_be_bytes(), &random_bytes(n, 40)].concat()
}

fn check_files(store: &Store) -> Result<()> {
    let mut next = Some(Vec::new());
    while let Some(position) = next {
        next = store.check_files(&position, 20_000)?.next;
    }
    Ok(())
}

fn scan_uncached(store: &Store) -> Vec<Pair> {
    let mut all: Vec<Pair> = Vec::new();
    loop {
        let from = all.last().map_or(Unbounded, |(key, _)| Excluded(&key[..]));
        let chunk = store.chunk_uncached(from, Unbounded, ChunkLimit { pairs: 300, bytes: 50_000 }).unwrap();
        if chunk.is_empty() {
            return all;
        }
        all.extend(chunk);
    }
}

#[test]
fn an_uncached_scan_equals_an_ordinary_one_after_any_writes() {
    for (engine, _) in ENGINES {
        let dir = tempfile::tempdir().unwrap();
        let store = Store::open(&dir.path().join("store"), &Options { engine, ..Options::default() }).unwrap();
        for round in 0..crate::testing::scaled(12, 24_u32) {
            let mut batch = Batch::default();
            for n in (round * 617 % 2_000..).take(900) {
                match (round % 3, n % 50) {
                    (2, _) => batch.delete(key(n)),
                    (_, 0) => batch.put(key(n), random_bytes(n + round, 9_000)),
                    _ => batch.put(key(n), random_bytes(n + round, 20)),
                }
            }
            store.apply(batch).unwrap();

            let expected: Vec<Pair> = store.scan(Unbounded, Unbounded).map(Result::unwrap).collect();
            std::thread::scope(|scope| {
                scope.spawn(|| store.durable_point().and_then(|()| store.release_space(Urgency::DiskLow)).unwrap());
                check_files(&store).unwrap();
                assert!(scan_uncached(&store) == expected, "{engine} during checkpoint {round}");
            });
            assert!(scan_uncached(&store) == expected, "{engine} after checkpoint {round}");
        }
    }
}

#[test]
fn a_flipped_bit_in_a_cached_block_is_found() {
    for ((engine, files), damaged) in ENGINES.into_iter().flat_map(|engine| [0, 500, 999].map(|n| (engine, n))) {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("store");
        let store = Store::open(&path, &Options { engine, ..Options::default() }).unwrap();
        let mut batch = Batch::default();
        (0..1_000).for_each(|n| batch.put(key(n), random_bytes(!n, 200)));
        store.apply(batch).and_then(|()| store.durable_point()).unwrap();
        let value = store.get(&key(damaged)).unwrap().unwrap();
        check_files(&store).unwrap();

        salvage::tests::corrupt(&path.join(files), &value[50..70]);
        assert_eq!(store.get(&key(damaged)).unwrap(), Some(value), "{engine} has not cached the block");
        assert_eq!(check_files(&store).unwrap_err().kind, Kind::Damage, "{engine}");
    }
}
