//! The open tree: the current list of tables, and its atomic replacement.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use lsm_tree::SequenceNumberCounter;
use parking_lot::{Mutex, MutexGuard, RwLock};

use super::failure::{guarded, retrying};
use super::manifest::{self, Entries, Manifest, TableEntry};
use super::pace::Pace;
use super::policy::{Shape, TableSizes};
use super::run::Run;
use super::table::{Table, TableFile, TableFolder};
use super::tables::{self, Levels, Tables};
use crate::storage::probe::Point;
use crate::storage::{Backlog, Result, StorageError};

/// The cache starts at this size and grows with the data. Blocks of history and of replaced tables would fill any size.
const FIRST_CACHE_BYTES: u64 = 24 << 20;
/// How long the deletion of replaced tables waits for their readers. After that, the last reader deletes them.
const READER_TIMEOUT: Duration = Duration::from_secs(1);
const READER_POLL: Duration = Duration::from_millis(1);

/// The tree of one store.
pub(super) struct Tree {
    /// The store's directory.
    pub path: PathBuf,
    pub folder: Arc<TableFolder>,
    pub pace: Pace,
    pub max_cache_bytes: u64,
    pub next_table_id: AtomicU64,
    /// Orders the versions of a key. Each checkpoint takes one.
    pub next_seqno: AtomicU64,
    /// The size of all tables that were written since the store was opened.
    pub written_bytes: AtomicU64,
    sizes: TableSizes,
    /// Never held during I/O, so reads do not wait.
    tables: RwLock<Arc<Tables>>,
    edits: Mutex<Edits>,
}

/// The state that is locked while the list of tables changes.
pub(super) struct Edits {
    manifest: Manifest,
    /// Where the running merge will put its output.
    pub reserved: Option<Reservation>,
    /// Files that the manifest no longer lists.
    replaced: Vec<Arc<TableFile>>,
    /// The first permanent failure, after which the tree must not change.
    pub failure: Option<StorageError>,
}

/// A key range of one level.
pub(super) struct Reservation {
    pub level: usize,
    pub first: Vec<u8>,
    pub last: Vec<u8>,
}

impl Tree {
    /// Opens or creates the tree of the store in `path`, and removes the files that its manifest does not list.
    pub fn open(path: &Path, max_cache_bytes: u64, sizes: TableSizes) -> Result<Tree> {
        let counter = SequenceNumberCounter::default;
        // This cache stays empty. With the default size, the library logs a warning on a machine with many cores.
        let cache = || Arc::new(lsm_tree::Cache::with_capacity_bytes(1 << 30));
        let config = |dir: &Path| lsm_tree::Config::new(dir, counter(), counter()).use_cache(cache());
        let create = |dir: &Path| guarded(path, "opening", || config(dir).open());
        let (manifest, entries) = manifest::open(path, |dir| create(dir).map(drop))?;

        let folder = TableFolder::new(manifest.dir(), FIRST_CACHE_BYTES.min(max_cache_bytes));
        let tables = Tables::new(manifest.number(), open_tables(&folder, &entries)?, sizes, None);
        // Unlisted files are the output of interrupted work, or tables that were replaced. They are deleted only after
        // every listed table has opened, so a corrupt store keeps them.
        manifest.remove_unlisted_files(&entries).map_err(|e| StorageError::io(manifest.dir(), &e))?;

        let next = |number: fn(&Table) -> u64| tables.runs().flatten().map(number).max().unwrap_or(0) + 1;
        Ok(Tree {
            path: path.to_owned(),
            folder,
            pace: Pace::new(),
            max_cache_bytes,
            next_table_id: next(|table| table.id()).into(),
            next_seqno: next(|table| table.get_highest_seqno()).into(),
            written_bytes: AtomicU64::new(0),
            sizes,
            tables: RwLock::new(Arc::new(tables)),
            edits: Mutex::new(Edits { manifest, reserved: None, replaced: Vec::new(), failure: None }),
        })
    }

    pub fn tables(&self) -> Arc<Tables> {
        self.tables.read().clone()
    }

    pub fn shape(&self) -> Shape {
        self.tables.read().shape
    }

    pub fn backlog(&self) -> Backlog {
        self.tables.read().backlog
    }

    /// Runs a read on the current tables.
    pub fn read<T>(&self, doing: &str, read: impl Fn(&Tables) -> lsm_tree::Result<T>) -> Result<T> {
        retrying(&self.path, doing, || read(&self.tables()))
    }

    /// Reports `point` to the probe of a unit test.
    pub fn reach(&self, point: Point) -> Result<()> {
        self.folder.probe.reach(point).map_err(|e| StorageError::io(&self.path, &e))
    }

    /// The tables do not change while the result is held.
    pub fn lock_edits(&self) -> MutexGuard<'_, Edits> {
        self.edits.lock()
    }

    /// Changes the list of tables, atomically and durably. Tables that stay keep their cached blocks.
    pub fn edit(&self, change: impl FnOnce(&mut Levels, Option<&Reservation>)) -> Result<()> {
        self.reach(Point::Edit)?;
        let mut edits = self.edits.lock();
        edits.failure.clone().map_or(Ok(()), Err)?;

        let before = self.tables();
        debug_assert!(files(&before.levels).all(|file| file.is_listed()), "no table in use can be deleted");

        let mut levels = before.levels.clone();
        change(&mut levels, edits.reserved.as_ref());
        levels.iter_mut().for_each(|level| level.retain(|run| !run.is_empty()));
        if !tables::is_well_formed(&levels) {
            // Reads would miss keys for good. The manifest in use is intact, so a restart loses nothing.
            let what = "tables of one level would overlap, which is a bug in this program; the stored data is intact: \
                        start the node again";
            return Err(edits.failure.insert(StorageError::new(&self.path, what)).clone());
        }

        let run_entries = |run: &Run| run.iter().map(Table::entry).collect();
        let entries = levels.iter().map(|level| level.iter().map(run_entries).collect()).collect();
        if let Err(e) = edits.manifest.replace(&entries, &self.folder.probe) {
            let error = StorageError::io(&self.folder.dir, &e);
            if !edits.manifest.is_current() {
                // Either manifest may survive a crash, so the files of both stay.
                files(&levels).for_each(|file| file.set_listed(true));
                edits.failure = Some(error.clone());
            }
            return Err(error);
        }

        // The new manifest is on disk, so no restart needs the replaced tables. Current readers keep their files alive.
        files(&before.levels).for_each(|file| file.set_listed(false));
        files(&levels).for_each(|file| file.set_listed(true));
        edits.replaced.extend(files(&before.levels).filter(|file| !file.is_listed()).cloned());

        let after = Tables::new(edits.manifest.number(), levels, self.sizes, Some(before.shape));
        self.pace.set_rest_factor(after.shape.rest_factor());
        *self.tables.write() = Arc::new(after);
        Ok(())
    }

    /// Deletes the files of replaced tables, so that no read has to. The caller must hold none of them.
    pub fn delete_replaced(&self) {
        let replaced = std::mem::take(&mut self.edits.lock().replaced);
        let began = Instant::now();
        for file in replaced {
            debug_assert!(!file.is_listed(), "a replaced table never returns to the manifest");
            while Arc::strong_count(&file) > 1 && began.elapsed() < READER_TIMEOUT {
                std::thread::sleep(READER_POLL);
            }
        }
    }

    /// The size of the cache for `data_bytes`, unless all tables already use such a cache.
    pub fn larger_cache_bytes(&self, data_bytes: u64) -> Option<u64> {
        let capacity = self.folder.cache.lock().capacity();
        if capacity < data_bytes.min(self.max_cache_bytes) {
            return Some(data_bytes.saturating_mul(2).min(self.max_cache_bytes));
        }

        // A checkpoint that ran during the last growth keeps the previous cache alive.
        (self.tables().min_cache_bytes < capacity).then_some(capacity)
    }

    pub fn count_written(&self, table: &Table) {
        self.written_bytes.fetch_add(table.bytes(), Ordering::Relaxed);
        metrics::counter!("jettra_store_table_written_bytes_total").increment(table.bytes());
    }
}

fn files(levels: &Levels) -> impl Iterator<Item = &Arc<TableFile>> {
    levels.iter().flatten().flatten().map(Table::file)
}

fn open_tables(folder: &Arc<TableFolder>, entries: &Entries) -> Result<Levels> {
    let open = |entry: &TableEntry| {
        let file = TableFile::new(folder, entry.id);
        file.set_listed(true);
        retrying(&file.path(), "opening", || match Table::open(file.clone(), *entry) {
            Err(lsm_tree::Error::Io(e)) if e.kind() == std::io::ErrorKind::NotFound => {
                Err(lsm_tree::Error::Unrecoverable)
            }
            opened => opened,
        })
    };

    // The format allows several runs in any level. Level 0 takes them, and all newer ones, in their order.
    let last_unmerged = entries.iter().rposition(|runs| runs.len() > 1).unwrap_or(0);
    let mut levels = Levels::default();
    for (level, runs) in entries.iter().enumerate() {
        let level = if level <= last_unmerged { 0 } else { level };
        for run in runs {
            levels[level].push(run.iter().map(open).collect::<Result<_>>()?);
        }
    }
    Ok(levels)
}
