//! The open tree: the library's handle for writes and compactions, and the table list for reads.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use lsm_tree::config::{BlockSizePolicy, CompressionPolicy};
use lsm_tree::{AbstractTree as _, AnyTree, Cache, CompressionType, DescriptorTable, SequenceNumberCounter};
use parking_lot::{Mutex, RwLock};

use super::manifest::{self, Levels};
use super::pace::Pace;
use super::tables::Tables;
use super::{guarded, retrying};
use crate::storage::{Result, StorageError};

/// Tables that are kept open.
pub(super) const OPEN_TABLES: usize = 48;
/// What was written lately is merged again soon, and packing it takes more than the rest of a merge: only what has come to the
/// second level is packed, which is most of it.
const PACKED: [CompressionType; 3] = [CompressionType::None, CompressionType::None, CompressionType::Lz4];
/// Bytes that are read, checked and cached together. Scans and merges pay by the block, a lone read by its bytes.
pub(super) const BLOCK: u32 = 8 << 10;

/// The cache starts at this size and grows with the data. Blocks of history and of replaced tables would fill any size.
const FIRST_CACHE_BYTES: u64 = 24 << 20;

/// What stays the same when the tree is reopened.
pub(super) struct Settings {
    /// The store's directory, for messages.
    pub path: PathBuf,
    pub pace: Pace,
    /// The cache of the next opening.
    pub cache: Mutex<Arc<Cache>>,
    max_cache_bytes: u64,
    /// Whether all levels are compressed from the next opening on.
    pub compresses_writes: AtomicBool,
    next_seqno: SequenceNumberCounter,
    visible_seqno: SequenceNumberCounter,
}

impl Settings {
    pub fn new(path: &Path, cache_bytes: usize) -> Settings {
        Settings {
            path: path.to_owned(),
            pace: Pace::new(path.join("tree/tables")),
            cache: Mutex::new(Arc::new(Cache::with_capacity_bytes(FIRST_CACHE_BYTES.min(cache_bytes as u64)))),
            max_cache_bytes: cache_bytes as u64,
            compresses_writes: AtomicBool::new(false),
            next_seqno: SequenceNumberCounter::default(),
            visible_seqno: SequenceNumberCounter::default(),
        }
    }

    /// The size to which the cache should grow, if `data_bytes` no longer fit and the limit allows more.
    pub fn larger_cache_bytes(&self, data_bytes: u64) -> Option<u64> {
        let is_outgrown = self.cache.lock().capacity() < data_bytes.min(self.max_cache_bytes);
        is_outgrown.then(|| data_bytes.saturating_mul(2).min(self.max_cache_bytes))
    }

    /// Opens or creates the tree in `dir`. The library removes every table and manifest that is not in use.
    pub fn open(&self, dir: &Path) -> lsm_tree::Result<AnyTree> {
        let cache = self.cache.lock().clone();
        let compression =
            if self.compresses_writes.load(Ordering::Relaxed) { [CompressionType::Lz4; 3] } else { PACKED };
        let tree = lsm_tree::Config::new(dir, self.next_seqno.clone(), self.visible_seqno.clone())
            .use_cache(cache)
            .data_block_size_policy(BlockSizePolicy::all(BLOCK))
            .data_block_compression_policy(CompressionPolicy::new(compression))
            .use_descriptor_table(Some(Arc::new(DescriptorTable::new(OPEN_TABLES))))
            .with_compaction_filter_factory(Some(Arc::new(self.pace.clone())))
            .open()?;
        if let Some(highest) = tree.get_highest_seqno() {
            self.next_seqno.fetch_max(highest + 1);
            self.visible_seqno.fetch_max(highest + 1);
        }
        Ok(tree)
    }
}

/// The tree of one store.
pub(super) struct Tree {
    pub settings: Settings,
    /// The directory of the manifests.
    pub dir: PathBuf,
    library: Mutex<AnyTree>,
    tables: RwLock<Arc<Tables>>,
    /// Held while `tables` is renewed, so that an older list never replaces a newer one.
    refreshing: Mutex<()>,
    /// Shared during a read and exclusive while the tree is reopened, which deletes table files.
    reading: RwLock<()>,
}

impl Tree {
    pub fn open(settings: Settings, dir: PathBuf) -> Result<Tree> {
        let library = guarded(&settings.path, "opening", || settings.open(&dir))?;
        let tables = RwLock::new(Arc::new(Tables::of(&library)));
        let (refreshing, reading) = (Mutex::default(), RwLock::default());
        Ok(Tree { settings, dir, library: Mutex::new(library), tables, refreshing, reading })
    }

    /// The store's directory.
    pub fn path(&self) -> &Path {
        &self.settings.path
    }

    /// The library's handle. The caller must exclude [`Tree::install`] for as long as it uses the handle.
    pub fn library(&self) -> AnyTree {
        self.library.lock().clone()
    }

    /// The tables as of the last [`Tree::refresh`]. To read their files, exclude [`Tree::install`] or use [`Tree::read`].
    pub fn tables(&self) -> Arc<Tables> {
        self.tables.read().clone()
    }

    /// The number of runs in level 0.
    pub fn runs(&self) -> usize {
        self.tables.read().level_zero().len()
    }

    /// Runs a read on the current tables.
    pub fn read<T>(&self, doing: &str, read: impl Fn(&Tables) -> lsm_tree::Result<T>) -> Result<T> {
        retrying(self.path(), doing, || {
            let _not_reopened = self.reading.read();
            read(&self.tables())
        })
    }

    /// Whether reads would wait at the moment.
    pub fn is_reopening(&self) -> bool {
        self.reading.is_locked_exclusive()
    }

    /// Makes the result of a write or compaction of the library visible to reads.
    pub fn refresh(&self) {
        let _one = self.refreshing.lock();
        let tables = Arc::new(Tables::of(&self.library()));
        let replaced = std::mem::replace(&mut *self.tables.write(), tables);
        // This may delete the input files of a compaction, so it happens outside the readers' lock.
        drop(replaced);
    }

    /// Reserves the number of a new table.
    pub fn new_table_id(&self) -> Result<u64> {
        match self.library() {
            AnyTree::Standard(tree) => Ok(tree.table_id_counter.next()),
            AnyTree::Blob(_) => Err(StorageError::damage(self.path(), "the tree has the wrong type")),
        }
    }

    /// Whether the manifest on disk is still the one that this process has open.
    pub fn is_current(&self) -> std::io::Result<bool> {
        Ok(manifest::number(&self.dir)? == self.tables().version)
    }

    /// Writes a manifest that lists `levels` and reopens the tree on it, which deletes the tables that it no longer lists. The
    /// library has no other way to replace chosen tables. The caller must exclude writes and compactions.
    pub fn install(&self, levels: &Levels) -> Result<()> {
        manifest::replace_tables(&self.dir, levels).map_err(|e| StorageError::io(&self.dir, &e))?;
        let _no_reads = self.reading.write();
        let library = retrying(self.path(), "opening", || self.settings.open(&self.dir))?;
        *self.library.lock() = library;
        self.refresh();
        Ok(())
    }
}
