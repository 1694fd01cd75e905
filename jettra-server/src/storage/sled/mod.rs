//! The engine on sled 1.0 alpha, with a single tree. No other module uses the library.
//!
//! - `mod`: the engine and its pool of sled handles
//! - `values`, `large`: read values, and store large ones in separate chunks
//! - `files`: verifies sled's metadata files
//! - `leaves`, `uncached`: reads of those files that bypass the library and its cache
//! - `failure`: what the library's errors and panics mean; `salvage`: reads a corrupt store
//!
//! The design follows from these properties of sled's source code (1.0.0-alpha.124):
//!
//! - `apply_batch` locks every leaf that it touches and marks all of them dirty in one flush epoch. A flush writes whole
//!   epochs to unused slots, syncs them, and then commits them by appending one checksummed frame. All writes between
//!   two flushes are thus atomic across a crash. A checkpoint can therefore apply its batch in small parts, each of
//!   which blocks readers only briefly.
//! - If the periodic flusher is disabled, *every* drop of a handle or an iterator flushes. It is therefore enabled, with
//!   an interval that never elapses, and flushes only when the last handle is dropped.
//! - Handles are `Send` but not `Sync`, so each call takes a clone from a small pool.
//! - A range iterator that has reached its upper bound walks to the end of the tree before it returns `None`. Ascending
//!   scans therefore pass no upper bound to sled, and check it themselves.
//! - `apply_batch` does not remove empty leaves. A compare-and-swap from `None` to `None` merges the leaf of its key if
//!   that leaf is empty, so one follows each delete. Merges lock leaves from right to left and batches from left to
//!   right, so only one writer may run at a time.
//! - A failed flush never closes its epoch, and the next flush would hang. After any failure, no handle is therefore
//!   used or dropped.
//! - A leaf that was written is never evicted, whatever the size of the cache, because its `max_unflushed_epoch` is never
//!   cleared. Once many bytes have been written, a checkpoint therefore closes and reopens the store. That takes about a
//!   second, nearly all of it for closing.
//! - A flush rewrites whole leaves, so large values are stored separately: see `large`.
//! - Each flush moves some leaves into free slots, frees the slots that earlier flushes left, and truncates files with a free end.
//!   A flush with nothing to write does none of this, so the space of deleted data returns only after several more writes.
//! - The thread that compacts its metadata may acknowledge a close before it releases the lock of the directory.
//! - An unreadable frame silently ends a metadata log: see `files`.

mod failure;
mod files;
mod large;
mod leaves;
pub(super) mod salvage;
mod uncached;
mod values;

use std::fs;
use std::io;
use std::ops::Bound;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::{Duration, Instant};

use ::sled::InlineArray;
use bytes::Bytes;
use parking_lot::{FairMutex, Mutex, RwLock};

use self::failure::{kind_of, panicked, without_locations};
use self::files::Mark;
use self::large::{Head, Stored};
use self::leaves::LeafMap;
use self::values::read_value;
use super::batch::Write;
use super::{
    Batch, ChunkLimit, Engine, FileCheck, Order, Pair, Result, StorageError, Urgency, is_empty_range, mark_path,
};
use crate::sys::fatal::Kind;
use crate::sys::fd_limit;

/// The entries per leaf, which is part of the file format. A flush rewrites whole leaves, so small ones suit random writes.
const LEAF_FANOUT: usize = 256;
/// A flush interval that no process reaches, but that cannot overflow in clock arithmetic.
const NEVER_MS: usize = 1 << 40;
/// The maximum number of idle handles. Further concurrent calls create temporary ones.
const POOLED_HANDLES: usize = 16;
/// A batch is applied in parts of about this many bytes, because each part blocks the readers of its leaves.
const PIECE_BYTES: usize = 256 << 10;
/// Before a reopen, the store is flushed until a flush takes less than this time, up to the following number of times.
const FAST_FLUSH: Duration = Duration::from_millis(50);
const MAX_FLUSHES_BEFORE_REOPEN: usize = 4;
/// Flushes after a delete by which its space has returned to the file system.
const RELEASING_FLUSHES: u64 = 16;
/// How long opening waits for the lock of the directory, and how often it tries.
const LOCK_TIMEOUT: Duration = Duration::from_secs(5);
const LOCK_RETRY: Duration = Duration::from_millis(20);
type Db = ::sled::Db<LEAF_FANOUT>;
type Tree = ::sled::Tree<LEAF_FANOUT>;

/// The options for opening a sled store.
#[derive(Debug, Clone)]
pub struct SledConfig {
    /// The store's directory, which is created if it is missing.
    pub path: PathBuf,
    /// The size of the read cache, in bytes.
    pub cache_bytes: usize,
    /// The store is reopened after this many written bytes, because written leaves stay in memory in addition to the cache.
    pub written_bytes: u64,
}

impl SledConfig {
    /// The options for a store at `path`, with a cache of 256 MiB and a reopen after every 256 MiB of writes.
    pub fn new(path: impl Into<PathBuf>) -> Self {
        SledConfig { path: path.into(), cache_bytes: 256 << 20, written_bytes: 256 << 20 }
    }
}

/// The [`Engine`] on sled.
pub struct SledEngine {
    config: SledConfig,
    /// Locked for reading during each call to sled, and for writing during a reopen. `None` after a failed reopen.
    handles: RwLock<Option<Handles>>,
    /// Serializes writes and flushes. It is fair, so that a scan of the files cannot starve them.
    writer: FairMutex<()>,
    /// Whether a batch may be partly applied. If so, the handles must be leaked, because dropping the last one flushes.
    is_torn: AtomicBool,
    /// Bytes written since the store was opened.
    written_bytes: AtomicU64,
    /// How many of the [`RELEASING_FLUSHES`] are still due. Changed under `writer`.
    flushes_due: AtomicU64,
    /// The number for the next large value.
    next_number: AtomicU64,
    /// Whether the store may contain a large value. If not, a write need not read the old value to delete its chunks.
    has_large: AtomicBool,
    failure: RwLock<Option<StorageError>>,
    /// The checkpoint marker that this process last wrote.
    mark: Mutex<Option<Mark>>,
    /// Filled by the first uncached read; locked after `writer`.
    leaves: Mutex<LeafMap>,
}

struct Handles {
    pool: Mutex<Vec<Tree>>,
    /// The source of new handles. It needs the mutex because it is not `Sync`.
    db: Mutex<Db>,
}

impl SledEngine {
    /// Opens the store, or creates an empty one.
    pub fn open(config: &SledConfig) -> Result<Self> {
        make_tree(config)?;
        files::check(&config.path, &config.path.join("tree"))?;
        let handles = open_handles(config)?;
        let engine = SledEngine {
            config: config.clone(),
            handles: RwLock::new(Some(handles)),
            writer: FairMutex::new(()),
            is_torn: AtomicBool::new(false),
            written_bytes: AtomicU64::new(0),
            flushes_due: AtomicU64::new(RELEASING_FLUSHES),
            next_number: AtomicU64::new(0),
            has_large: AtomicBool::new(false),
            failure: RwLock::new(None),
            mark: Mutex::new(None),
            leaves: Mutex::default(),
        };
        // Chunk keys sort last, so the last key has the highest number in use.
        let last = engine.with("last", |tree| tree.last())?;
        if let Some(number) = last.and_then(|(key, _)| large::piece_number(&key)) {
            engine.next_number.store(number + 1, Ordering::Relaxed);
            engine.has_large.store(true, Ordering::Relaxed);
        }
        Ok(engine)
    }

    /// Runs `call` with a handle from the pool. After an error or a panic, every later call fails.
    fn with<T>(&self, doing: &str, call: impl FnOnce(&Tree) -> io::Result<T>) -> Result<T> {
        if let Some(failure) = &*self.failure.read() {
            return Err(failure.clone());
        }
        let handles = self.handles.read();
        let Some(handles) = &*handles else {
            return Err(StorageError::new(&self.config.path, "the store is closed"));
        };
        let taken = handles.pool.lock().pop();
        let tree = match taken {
            Some(tree) => tree,
            None => (**handles.db.lock()).clone(),
        };
        let path = &self.config.path;
        let error = match catch_unwind(AssertUnwindSafe(|| call(&tree))) {
            Ok(Ok(value)) => {
                let mut pool = handles.pool.lock();
                if pool.len() < POOLED_HANDLES {
                    pool.push(tree);
                }
                return Ok(value);
            }
            Ok(Err(error)) => {
                StorageError::of_kind(path, kind_of(&error), format!("{doing} failed: {}", without_locations(&error)))
            }
            Err(panic) => panicked(path, &format!("sled panicked in {doing}"), &*panic),
        };
        std::mem::forget(tree);
        Err(self.fail(error))
    }

    fn flush(&self) -> Result<()> {
        // A flush may create a metadata file, and sled does not retry if it gets no file descriptor.
        fd_limit::wait_for_one();
        self.with("flush", |tree| tree.flush().map(drop))
    }

    /// Records the first failure, which every later call returns.
    fn fail(&self, error: StorageError) -> StorageError {
        self.failure.write().get_or_insert(error).clone()
    }

    /// Closes and reopens the store to free the memory of written leaves. All reads and writes wait meanwhile.
    fn reopen(&self) -> Result<()> {
        // Closing flushes while readers are blocked, so do as much of that work as possible beforehand.
        for _ in 0..MAX_FLUSHES_BEFORE_REOPEN {
            let began = Instant::now();
            self.flush()?;
            self.write_mark()?;
            if began.elapsed() < FAST_FLUSH {
                break;
            }
        }
        let mut handles = self.handles.write();
        let began = Instant::now();
        drop(handles.take());
        let closed = Instant::now();
        *handles = Some(open_handles(&self.config).map_err(|error| self.fail(error))?);
        self.written_bytes.store(0, Ordering::Relaxed);
        // Closing flushed once more.
        self.write_mark()?;
        drop(handles);
        metrics::histogram!("jettra_store_reopen_seconds", "step" => "close").record(closed - began);
        metrics::histogram!("jettra_store_reopen_seconds", "step" => "open").record(closed.elapsed());
        Ok(())
    }

    /// Updates the checkpoint marker after a flush, so that the next start detects lost metadata.
    fn write_mark(&self) -> Result<()> {
        let mut kept = self.mark.lock();
        let write = || -> io::Result<Option<Mark>> {
            let tree = self.config.path.join("tree");
            let mark = Mark::of(&tree)?;
            if let Some(mark) = mark.filter(|_| mark != *kept) {
                mark.store(&self.config.path, &tree)?;
            }
            Ok(mark)
        };
        let written = write();
        let failed = |e: io::Error| StorageError::io(&mark_path(&self.config.path), &e);
        *kept = written.map_err(|e| self.fail(failed(e)))?;
        Ok(())
    }

    /// Applies a part of a batch atomically. It is visible immediately, and durable after the next flush.
    fn apply<'a>(&self, tree: &Tree, piece: impl Iterator<Item = (&'a [u8], &'a Write)>) -> io::Result<()> {
        let replaces_large = self.has_large.load(Ordering::Relaxed);
        let mut deleted = Vec::new();
        let mut writes = ::sled::Batch::default();
        for (key, write) in piece {
            if key.first() == Some(&large::SPACE) {
                return Err(io::Error::other("a key starts with the byte 255, which the engine reserves"));
            }
            let key = InlineArray::from(key);
            if replaces_large
                && let Some(Stored::Large(head)) = tree.get(&key)?.and_then(|stored| large::decode(&stored))
            {
                for piece in head.keys() {
                    deleted.push(InlineArray::from(&*piece));
                    writes.remove(InlineArray::from(piece));
                }
            }
            match write.value() {
                Some(value) => self.put(&mut writes, key, value),
                None => {
                    deleted.push(key.clone());
                    writes.remove(key);
                }
            }
        }
        tree.apply_batch(writes)?;
        for key in deleted {
            // This changes no data, but makes sled merge the leaf if it is empty.
            if tree.compare_and_swap(key, None::<&[u8]>, None::<&[u8]>)?.is_err() {
                return Err(io::Error::other("a deleted key is still present"));
            }
        }
        Ok(())
    }

    /// Adds a value to `writes`, in chunks if it is large.
    fn put(&self, writes: &mut ::sled::Batch, key: InlineArray, value: &[u8]) {
        if value.len() <= large::INLINE {
            writes.insert(key, InlineArray::from(large::inline(value)));
            return;
        }
        self.has_large.store(true, Ordering::Relaxed);
        let number = self.next_number.fetch_add(1, Ordering::Relaxed);
        let head = Head { number, length: value.len() as u64 };
        for (key, piece) in head.keys().zip(value.chunks(large::PIECE)) {
            writes.insert(InlineArray::from(key), InlineArray::from(piece));
        }
        writes.insert(key, InlineArray::from(head.encode()));
    }
}

impl Drop for SledEngine {
    fn drop(&mut self) {
        if self.failure.get_mut().is_some() || *self.is_torn.get_mut() {
            // Dropping the last handle flushes, which would persist a partial batch, or hang or abort after a failure.
            // The process is about to exit, so leak the handles.
            std::mem::forget(self.handles.get_mut().take());
        }
    }
}

impl Engine for SledEngine {
    fn is_busy(&self) -> bool {
        // The lock is exclusive only during a reopen.
        self.handles.try_read().is_none()
    }

    fn get(&self, key: &[u8]) -> Result<Option<Bytes>> {
        self.with("get", |tree| match tree.get(key)? {
            Some(stored) => read_value(tree, key, &stored),
            None => Ok(None),
        })
    }

    fn write(&self, batch: &Batch) -> Result<()> {
        let _one_writer = self.writer.lock();
        self.written_bytes.fetch_add(batch.size() as u64, Ordering::Relaxed);
        if batch.iter().any(|(_, write)| write.value().is_none()) {
            self.flushes_due.store(RELEASING_FLUSHES, Ordering::Relaxed);
        }
        // Nothing flushes between the parts, so they reach the disk together or not at all.
        self.is_torn.store(true, Ordering::Relaxed);
        let mut writes = batch.iter().peekable();
        while writes.peek().is_some() {
            let mut bytes = 0;
            let piece = std::iter::from_fn(|| {
                let (key, write) = writes.next_if(|_| bytes < PIECE_BYTES)?;
                bytes += key.len() + write.value().map_or(0, Bytes::len);
                Some((key, write))
            });
            self.with("apply", |tree| self.apply(tree, piece))?;
        }
        self.flush()?;
        self.is_torn.store(false, Ordering::Relaxed);
        // The marker follows the flush, so it never covers a frame that a crash could tear.
        self.write_mark()?;
        if self.written_bytes.load(Ordering::Relaxed) > self.config.written_bytes {
            self.reopen()?;
        }
        Ok(())
    }

    fn release_space(&self, _: Urgency) -> Result<bool> {
        let _one_writer = self.writer.lock();
        let Some(due) = self.flushes_due.load(Ordering::Relaxed).checked_sub(1) else { return Ok(false) };
        self.flushes_due.store(due, Ordering::Relaxed);
        // Gives the flush something to write. No other key is the bare prefix of the pieces.
        self.with("release", |tree| {
            tree.insert([large::SPACE], &[0][..])?;
            tree.remove([large::SPACE]).map(drop)
        })?;
        self.flush()?;
        self.write_mark()?;
        // A handle keeps the slots that its flushes have freed until it is used again or dropped.
        let idle = self.handles.read().as_ref().map(|handles| std::mem::take(&mut *handles.pool.lock()));
        drop(idle);
        Ok(due > 0)
    }

    fn chunk_uncached(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        order: Order,
        limit: ChunkLimit,
    ) -> Result<Vec<Pair>> {
        if order == Order::Ascending { self.scan_leaves(from, to, limit) } else { self.chunk(from, to, order, limit) }
    }

    fn check_files(&self, position: &[u8], max_bytes: usize) -> Result<FileCheck> {
        self.check_leaves(position, max_bytes)
    }

    fn path(&self) -> &Path {
        &self.config.path
    }

    fn chunk(&self, from: Bound<&[u8]>, to: Bound<&[u8]>, order: Order, limit: ChunkLimit) -> Result<Vec<Pair>> {
        let to = match to {
            Bound::Included(key) | Bound::Excluded(key) if *key < [large::SPACE][..] => to,
            _ => Bound::Excluded(&[large::SPACE][..]),
        };
        if is_empty_range(from, to) {
            return Ok(Vec::new());
        }
        self.with("scan", |tree| {
            let mut chunk: Vec<Pair> = Vec::new();
            let mut bytes = 0;
            // Adds a pair, and returns whether the chunk is still below its limit.
            let mut take = |(key, stored): (InlineArray, InlineArray)| -> io::Result<bool> {
                if let Some(value) = read_value(tree, &key, &stored)? {
                    bytes += key.len() + value.len();
                    chunk.push((Bytes::copy_from_slice(&key), value));
                }
                Ok(chunk.len() < limit.pairs && (bytes < limit.bytes || chunk.is_empty()))
            };
            match order {
                Order::Ascending => {
                    for pair in tree.range::<&[u8], _>((from, Bound::Unbounded)) {
                        let pair = pair?;
                        let within = match to {
                            Bound::Included(to) => &*pair.0 <= to,
                            Bound::Excluded(to) => &*pair.0 < to,
                            Bound::Unbounded => true,
                        };
                        if !within || !take(pair)? {
                            break;
                        }
                    }
                }
                Order::Descending => {
                    for pair in tree.range::<&[u8], _>((from, to)).rev() {
                        if !take(pair?)? {
                            break;
                        }
                    }
                }
            }
            Ok(chunk)
        })
    }
}

fn open_handles(config: &SledConfig) -> Result<Handles> {
    let db = open_db(config, "tree")?;
    Ok(Handles { pool: Mutex::new(Vec::new()), db: Mutex::new(db) })
}

/// Creates the files of an empty store, unless they exist. sled syncs only some of its initial files: a power failure could
/// leave its settings file empty, or lose the metadata directory with all later commits. The files are therefore created
/// in a temporary directory, which is renamed once they are synced.
fn make_tree(config: &SledConfig) -> Result<()> {
    let (fresh, tree) = (config.path.join("tree.new"), config.path.join("tree"));
    // A checkpoint marker without a tree means that the tree was lost. `files::check` reports that as corruption.
    if tree.exists() || mark_path(&config.path).exists() {
        return Ok(());
    }
    let failed = |e: io::Error| StorageError::io(&fresh, &e);
    if fresh.exists() {
        fs::remove_dir_all(&fresh).map_err(failed)?;
    }
    drop(open_db(config, "tree.new")?);
    crate::sys::files::sync_tree(&fresh).and_then(|()| crate::sys::files::replace(&fresh, &tree)).map_err(failed)
}

fn open_db(config: &SledConfig, name: &str) -> Result<Db> {
    when_unlocked(|| try_open_db(config, name))
}

/// Waits for the lock of the directory, which on a busy machine can outlast the handle that was just dropped.
fn when_unlocked<T>(open: impl Fn() -> Result<T>) -> Result<T> {
    let deadline = Instant::now() + LOCK_TIMEOUT;
    loop {
        match open() {
            Err(error) if error.kind == Kind::InUse && Instant::now() < deadline => std::thread::sleep(LOCK_RETRY),
            result => return result,
        }
    }
}

fn try_open_db(config: &SledConfig, name: &str) -> Result<Db> {
    let path = &config.path;
    let sled_config = ::sled::Config::new()
        .path(path.join(name))
        .cache_capacity_bytes(config.cache_bytes)
        .flush_every_ms(Some(NEVER_MS));
    catch_unwind(|| sled_config.open::<LEAF_FANOUT>())
        .map_err(|panic| panicked(path, "sled panicked while opening", &*panic))?
        .map_err(|error| {
            StorageError::of_kind(path, kind_of(&error), format!("cannot open: {}", without_locations(&error)))
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_store_that_was_half_made_is_made_anew_and_one_that_is_gone_is_not() {
        let dir = tempfile::tempdir().unwrap();
        let config = SledConfig::new(dir.path());
        fs::create_dir_all(dir.path().join("tree.new/slabs")).unwrap();
        fs::write(dir.path().join("tree.new/durability_cookie"), "").unwrap();
        let engine = SledEngine::open(&config).unwrap();
        put(&engine, b"k", vec![1]);
        drop(engine);
        assert!(!dir.path().join("tree.new").exists());
        assert_eq!(SledEngine::open(&config).unwrap().get(b"k").unwrap().unwrap(), vec![1]);
        fs::rename(dir.path().join("tree"), dir.path().join("elsewhere")).unwrap();
        assert!(SledEngine::open(&config).err().unwrap().what.contains("missing"));
        assert!(!dir.path().join("tree").exists());
    }

    #[test]
    fn opening_waits_for_a_lock_that_is_released_late() {
        let dir = tempfile::tempdir().unwrap();
        let config = SledConfig::new(dir.path());
        drop(SledEngine::open(&config).unwrap());
        let lock = fs::File::open(dir.path().join("tree")).unwrap();
        lock.lock().unwrap();
        assert_eq!(try_open_db(&config, "tree").err().unwrap().kind, Kind::InUse);
        std::thread::scope(|scope| {
            scope.spawn(move || {
                std::thread::sleep(5 * LOCK_RETRY);
                drop(lock);
            });
            SledEngine::open(&config).unwrap();
        });
    }

    fn put(engine: &SledEngine, key: &[u8], value: Vec<u8>) {
        let mut batch = Batch::default();
        batch.put(key, value.into());
        engine.write(&batch).unwrap();
    }

    fn piece_count(engine: &SledEngine) -> usize {
        engine.with("count", |tree| Ok(tree.range::<&[u8], _>(&[large::SPACE][..]..).count())).unwrap()
    }

    #[test]
    fn the_pieces_of_a_large_value_go_with_it() {
        let dir = tempfile::tempdir().unwrap();
        let config = SledConfig::new(dir.path());
        {
            let engine = SledEngine::open(&config).unwrap();
            put(&engine, b"k", vec![1; 8 << 20]);
            assert_eq!(piece_count(&engine), 2048);
        }
        let engine = SledEngine::open(&config).unwrap();
        put(&engine, b"k", vec![2; 5000]);
        put(&engine, b"l", vec![3; 5000]);
        assert_eq!(piece_count(&engine), 4);
        put(&engine, b"k", vec![4; 5]);
        let mut batch = Batch::default();
        batch.delete(b"l".to_vec());
        engine.write(&batch).unwrap();
        assert_eq!(piece_count(&engine), 0);
        assert_eq!(engine.get(b"k").unwrap().unwrap(), vec![4; 5]);
    }

    #[test]
    fn after_a_failure_everything_is_refused_and_closing_does_not_hang() {
        let dir = tempfile::tempdir().unwrap();
        let engine = SledEngine::open(&SledConfig::new(dir.path())).unwrap();
        put(&engine, b"k", vec![1]);
        let error = engine.with::<()>("test", |_| panic!("broken {}", 7)).unwrap_err();
        assert!(error.what.contains("broken 7"), "{error}");
        assert_eq!(engine.get(b"k").unwrap_err(), error);
        assert_eq!(engine.write(&Batch::default()).unwrap_err(), error);
    }

    #[test]
    fn a_broken_large_value_is_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let engine = SledEngine::open(&SledConfig::new(dir.path())).unwrap();
        put(&engine, b"k", vec![1; 5000]);
        engine.with("damage", |tree| tree.remove(large::piece_key(0, 1))).unwrap();
        assert!(engine.get(b"k").is_err());
    }
}
