//! Which reads leave the runtime, on real files that are evicted from the page cache.
//!
//! The clock of these tests stands still, so that a busy machine causes no unannounced wait.

use std::fs::File;
use std::io::ErrorKind;
use std::ops::Bound::{Included, Unbounded};
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use tempfile::TempDir;

use super::FjallEngine;
use super::tree::Tree;
use crate::storage::{Batch, ChunkLimit, Engine as _, Order, Store};
use crate::sys::fatal::Kind;
use crate::sys::platform::read_without_waiting;

/// Several partitions of a filter.
const KEYS: u32 = 12_000;
/// A fast disk can complete a read during the attempt that starts it, so a wait is expected only once in this many.
const EVICTIONS: u32 = 50;

fn key(n: u32) -> [u8; 4] {
    n.to_be_bytes()
}

/// Incompressible. A few values are larger than the reader's buffer.
fn value(n: u32) -> Bytes {
    let mut value = vec![0; if n % 3_000 == 2 { 100_000 } else { 100 }];
    blake3::Hasher::new().update(&key(n)).finalize_xof().fill(&mut value);
    value.into()
}

/// A store without a block cache. Its older run has the even keys, and its newer, partitioned one most of the odd keys.
struct Subject {
    store: Store,
    tree: Arc<Tree>,
    _dir: TempDir,
}

impl Subject {
    fn new() -> Subject {
        let dir = tempfile::tempdir().unwrap();
        let mut engine = FjallEngine::open(dir.path(), 0, 64 << 20).unwrap();
        engine.merges.join();
        for parity in [0, 1] {
            let mut batch = Batch::default();
            let is_written = |n: &u32| n % 2 == parity && n % 1_000 != 1;
            (0..2 * KEYS).filter(is_written).for_each(|n| batch.put(key(n), value(n)));
            engine.write(&batch).unwrap();
        }

        let tree = engine.tree.clone();
        let is_partitioned: Vec<_> = tree.tables().runs().map(|run| run[0].regions.filter_tli.is_some()).collect();
        assert_eq!(is_partitioned, [true, false]);
        Subject { store: Store::new(Box::new(engine), 1 << 20), tree, _dir: dir }
    }

    fn paths(&self) -> Vec<PathBuf> {
        self.tree.tables().runs().flatten().map(|table| table.file().path()).collect()
    }

    fn evict(&self) {
        #[cfg(target_os = "linux")]
        for path in self.paths() {
            rustix::fs::fadvise(File::open(path).unwrap(), 0, None, rustix::fs::Advice::DontNeed).unwrap();
        }
    }

    fn cache(&self) {
        self.paths().iter().for_each(|path| drop(std::fs::read(path).unwrap()));
    }

    /// Whether this platform and file system evict pages, and announce waits.
    fn announces_waits(&self) -> bool {
        let file = File::open(&self.paths()[0]).unwrap();
        (0..EVICTIONS).any(|_| {
            self.evict();
            read_without_waiting(&file, &mut [0], 500_000).is_err_and(|e| e.kind() == ErrorKind::WouldBlock)
        })
    }

    fn departures(&self, read: impl FnOnce()) -> u64 {
        let before = self.store.cold_reads().departures();
        read();
        self.store.cold_reads().departures() - before
    }

    fn get(&self, n: u32) {
        assert_eq!(self.store.get(&key(n)).unwrap(), (n % 1_000 != 1).then(|| value(n)), "{n}");
    }

    fn chunk(&self, pairs: usize) {
        let limit = ChunkLimit { pairs, bytes: usize::MAX };
        let chunk = self.store.chunk(Included(&key(5_002)), Unbounded, Order::Ascending, limit).unwrap();
        assert!(chunk.into_iter().map(|(_, value)| value).eq((5_002..).take(pairs).map(value)));
    }
}

type Read = fn(&Subject);

const READS: [(&str, Read); 7] = [
    ("a get from the older run", |subject| subject.get(5_000)),
    ("a get from the newer run", |subject| subject.get(5_003)),
    ("a get that only the filters answer", |subject| subject.get(5_001)),
    ("a get of a large value", |subject| subject.get(6_002)),
    ("a gather", |subject| drop(subject.store.gather(&[&key(5_003), &key(9_000)]).unwrap())),
    ("a short chunk", |subject| subject.chunk(20)),
    ("a long chunk", |subject| subject.chunk(500)),
];

#[tokio::test(start_paused = true)]
async fn each_kind_of_read_leaves_the_runtime_only_if_it_needs_the_disk() {
    let subject = Subject::new();
    let announces_waits = subject.announces_waits();
    for (name, read) in READS {
        let has_left = (0..EVICTIONS).any(|_| {
            subject.evict();
            subject.departures(|| read(&subject)) > 0
        });
        assert_eq!(has_left, announces_waits, "{name}");

        subject.cache();
        assert_eq!(subject.departures(|| read(&subject)), 0, "{name}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_long_chunk_does_not_make_the_store_cold() {
    let subject = Subject::new();
    for _ in 0..EVICTIONS {
        subject.evict();
        subject.chunk(500);
    }
    assert_eq!(subject.store.cold_reads().count(), 0);
}

#[tokio::test(start_paused = true)]
async fn without_announcements_all_keys_are_read_on_the_calling_thread() {
    let subject = Subject::new();
    subject.tree.folder.reader.must_wait.store(true, Relaxed);
    subject.evict();
    assert_eq!(subject.departures(|| (0..2 * KEYS).for_each(|n| subject.get(n))), 0);
}

#[test]
fn a_truncated_table_is_reported_with_and_without_announcements() {
    for must_wait in [false, true] {
        let subject = Subject::new();
        subject.tree.folder.reader.must_wait.store(must_wait, Relaxed);
        let expected = Kind::of(&ErrorKind::UnexpectedEof.into());
        File::options().write(true).open(&subject.paths()[0]).unwrap().set_len(1_000).unwrap();
        assert_eq!(subject.store.get(&key(5_003)).unwrap_err().kind, expected);
    }
}
