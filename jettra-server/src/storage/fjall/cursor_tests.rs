//! The read path, compared with the library's own readers on tables of every layout.

use std::cmp::Reverse;
use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;
use lsm_tree::table::Writer;
use lsm_tree::{CompressionType, InternalValue, Slice, ValueType};
use proptest::prelude::*;

use super::FjallEngine;
use super::cursor::MergedCursor;
use super::manifest::TableEntry;
use super::run::Run;
use super::table::{Caching, Table, TableFile, TableFolder};
use super::tables;
use crate::storage::{Batch, Engine as _, Order, Scan, Store, is_empty_range};

#[derive(Debug)]
struct RunSpec {
    /// Keys, which may repeat, with the length of their value; `None` is a tombstone.
    writes: Vec<(String, Option<usize>)>,
    block_bytes: u32,
    is_partitioned: bool,
}

const KEY: &str = "[abc]{1,4}(x{130})?";

fn run_spec() -> impl Strategy<Value = RunSpec> {
    let length = prop::option::weighted(0.8, prop_oneof![50 => 0..200_usize, 1 => Just(70_000), 1 => Just(300_000)]);
    (prop::collection::vec((KEY, length), 1..150), prop::sample::select(&[1, 500, 4_000, 1 << 20][..]), any::<bool>())
        .prop_map(|(writes, block_bytes, is_partitioned)| RunSpec { writes, block_bytes, is_partitioned })
}

fn bound() -> impl Strategy<Value = Bound<String>> {
    prop_oneof![KEY.prop_map(Bound::Included), KEY.prop_map(Bound::Excluded), Just(Bound::Unbounded)]
}

/// One table for the keys that begin with `a`, and one for the others. A higher `age` has older versions.
fn write_run(folder: &Arc<TableFolder>, spec: &RunSpec, age: u64) -> Run {
    let mut writes: Vec<_> =
        spec.writes.iter().zip(0..).map(|((key, length), seqno)| (key, Reverse(seqno), length)).collect();
    writes.sort();

    let parts = writes.chunk_by(|a, b| a.0.starts_with('a') == b.0.starts_with('a'));
    let tables = parts.zip(10 * age..).map(|(writes, id)| {
        let file = TableFile::new(folder, id);
        std::fs::create_dir_all(file.path().parent().unwrap()).unwrap();
        let mut writer = Writer::new(file.path(), id, 0).unwrap().use_data_block_size(spec.block_bytes);
        if spec.is_partitioned {
            writer = writer
                .use_partitioned_index()
                .use_meta_partition_size(300)
                .use_data_block_compression(CompressionType::Lz4);
        }

        for (key, Reverse(seqno), length) in writes {
            let kind = if length.is_some() { ValueType::Value } else { ValueType::Tombstone };
            let value = vec![*seqno as u8; length.unwrap_or(0)];
            writer.write(InternalValue::from_components(key.as_bytes(), value, *seqno, kind)).unwrap();
        }
        let checksum = writer.finish().unwrap().unwrap().1.into_u128();
        Table::open(file, TableEntry { id, checksum, global_seqno: 1_000 * (9 - age) }).unwrap()
    });
    tables.collect()
}

fn value_of(item: InternalValue) -> Option<Bytes> {
    (!item.is_tombstone()).then(|| item.value.into())
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    #[test]
    fn scans_and_gets_return_what_the_library_returns(
        specs in prop::collection::vec(run_spec(), 1..4),
        ranges in prop::collection::vec((bound(), bound()), 20),
        absent in prop::collection::vec(KEY, 30),
    ) {
        let dir = tempfile::tempdir().unwrap();
        let folder = TableFolder::new(dir.path(), 64 << 20);
        let runs: Vec<_> = specs.iter().zip(0..).map(|(spec, age)| write_run(&folder, spec, age)).collect();

        for (from, to) in &ranges {
            let [from, to] = [from, to].map(|bound| bound.as_ref().map(String::as_bytes));
            if is_empty_range(from, to) {
                continue;
            }
            let range = (from.map(Slice::from), to.map(Slice::from));
            let items = runs.iter().flatten().flat_map(|table| table.range(range.clone()));
            let mut expected: Vec<_> = items.map(Result::unwrap).collect();
            expected.sort_by(|a, b| a.key.cmp(&b.key));
            expected.dedup_by_key(|item| item.key.user_key.clone());

            for order in [Order::Ascending, Order::Descending] {
                let mut cursor = MergedCursor::seek(runs.iter(), from, to, order, Caching::Cached).unwrap();
                for item in &expected {
                    let found = cursor.next().unwrap().unwrap();
                    prop_assert_eq!((found.key.clone(), value_of(found)), (item.key.clone(), value_of(item.clone())));
                }
                prop_assert!(cursor.next().is_none());
                expected.reverse();
            }
        }

        for key in specs.iter().flat_map(|spec| &spec.writes).map(|(key, _)| key).chain(&absent) {
            let expected = tables::find(&runs, key.as_bytes()).unwrap().and_then(value_of);
            prop_assert_eq!(tables::value(&runs, key.as_bytes()).unwrap(), expected);
        }
    }
}

#[test]
fn an_unreadable_run_never_lets_an_older_version_through() {
    let dir = tempfile::tempdir().unwrap();
    let folder = TableFolder::new(dir.path(), 0);
    let writes = ["a", "aa", "b"].map(|key| (key.to_owned(), Some(1))).into();
    let spec = RunSpec { writes, block_bytes: 1, is_partitioned: false };
    let runs = [0, 1].map(|age| write_run(&folder, &spec, age));
    std::fs::write(runs[0][1].file().path(), "").unwrap();

    let items = tables::scan(&runs, Bound::Unbounded, Bound::Unbounded).unwrap();
    assert_eq!(items.map(|item| item.is_ok()).collect::<Vec<_>>(), [true, false]);
}

#[test]
fn a_scan_of_data_far_larger_than_the_cache_fills_little_of_it() {
    const CACHE_BYTES: u64 = 4 << 20;
    let dir = tempfile::tempdir().unwrap();
    let engine = FjallEngine::open(dir.path(), CACHE_BYTES as usize, 32 << 20).unwrap();
    let mut batch = Batch::default();
    (0..10_000_u32).for_each(|n| batch.put(n.to_be_bytes(), vec![0; 1_000].into()));
    engine.write(&batch).unwrap();

    let cache = engine.tree.folder.cache.lock().clone();
    let store = Store::new(Box::new(engine), 32 << 20);
    let scan = || Scan::new(&store, Bound::Unbounded, Bound::Unbounded, Order::Ascending);
    assert_eq!(scan().within(10_000_000).count(), 10_000);
    assert!(cache.size() < CACHE_BYTES / 2, "{}", cache.size());
    assert_eq!(scan().within(CACHE_BYTES).count(), 10_000);
    assert!(cache.size() > CACHE_BYTES / 2, "{}", cache.size());
}
