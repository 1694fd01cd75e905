//! An open table, and the lifetime of its file.

use std::borrow::Cow;
use std::fs::File;
use std::ops::Deref;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use lsm_tree::table::BlockHandle;
use lsm_tree::table::block::BlockType;
use lsm_tree::table::filter::block::FilterBlock;
use lsm_tree::{Cache, Checksum, CompressionType, DescriptorTable};
use parking_lot::Mutex;

use super::block::Block;
use super::key_index::KeyIndex;
use super::manifest::{self, TableEntry};
use super::outlines::Outlines;
use super::pinning::{PinBudget, PinnedBlocks};
use super::reader::BlockReader;
use crate::storage::probe::{Point, Probe};
use crate::sys::fd_limit;

/// Bytes that are read, verified and cached together. Scans and merges pay per block, and a single read per byte.
pub(super) const BLOCK_BYTES: u32 = 8 << 10;
/// Part of the library's cache keys. Each store has its own caches, so one value serves all.
const TREE_ID: u64 = 0;

/// Whether a read uses and fills the block cache.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Caching {
    Cached,
    /// For a large chunk, whose waits for the disk do not make the store [cold](crate::storage::cold).
    CachedScan,
    Uncached,
}

/// The directory and the caches that the tables of one store share.
pub(super) struct TableFolder {
    /// The directory of the manifests.
    pub dir: PathBuf,
    pins: PinBudget,
    /// The cache of the tables that are opened from now on.
    pub cache: Mutex<Arc<Cache>>,
    descriptors: Arc<DescriptorTable>,
    pub reader: BlockReader,
    pub probe: Probe,
}

impl TableFolder {
    pub fn new(dir: &Path, cache_bytes: u64) -> Arc<Self> {
        Arc::new(TableFolder {
            dir: dir.to_owned(),
            pins: PinBudget::new(),
            cache: Mutex::new(Arc::new(Cache::with_capacity_bytes(cache_bytes))),
            descriptors: Arc::new(DescriptorTable::new(fd_limit::table_files(fd_limit::limit()))),
            reader: BlockReader::default(),
            probe: Probe::default(),
        })
    }

    /// Returns a cache of at least `bytes`. A larger one starts empty, because the library cannot resize a cache.
    pub fn grow_cache(&self, bytes: u64) -> Arc<Cache> {
        let mut cache = self.cache.lock();
        if cache.capacity() < bytes {
            *cache = Arc::new(Cache::with_capacity_bytes(bytes));
        }
        cache.clone()
    }
}

/// A table's file. It is deleted with its last reference, unless the manifest lists it.
pub(super) struct TableFile {
    folder: Arc<TableFolder>,
    id: u64,
    is_listed: AtomicBool,
    /// See [`Table::garbage_bytes`].
    garbage_bytes: AtomicU64,
    outlines: Outlines,
}

impl TableFile {
    /// A file that no manifest lists yet.
    pub fn new(folder: &Arc<TableFolder>, id: u64) -> Arc<Self> {
        Arc::new(TableFile {
            folder: folder.clone(),
            id,
            is_listed: AtomicBool::new(false),
            garbage_bytes: AtomicU64::new(0),
            outlines: Outlines::default(),
        })
    }

    pub fn path(&self) -> PathBuf {
        manifest::table_path(&self.folder.dir, self.id)
    }

    pub fn set_listed(&self, is_listed: bool) {
        self.is_listed.store(is_listed, Ordering::Relaxed);
    }

    pub fn is_listed(&self) -> bool {
        self.is_listed.load(Ordering::Relaxed)
    }

    fn open(
        &self,
        entry: TableEntry,
        cache: Arc<Cache>,
        pinned: Option<&PinnedBlocks>,
    ) -> lsm_tree::Result<lsm_tree::Table> {
        debug_assert_eq!(entry.id, self.id);
        self.folder.probe.reach(Point::OpenTable)?;
        let path = self.path();
        manifest::check_section_count(&mut File::open(&path)?)?;

        let checksum = Checksum::from_raw(entry.checksum);
        let descriptors = Some(self.folder.descriptors.clone());
        let pins_filter = pinned.is_some_and(|pinned| pinned.has_filter);
        let pins_index = pinned.is_some_and(|pinned| pinned.has_index);
        let table = lsm_tree::Table::recover(
            path,
            checksum,
            entry.global_seqno,
            TREE_ID,
            cache,
            descriptors,
            pins_filter,
            pins_index,
        )?;
        if table.id() == self.id { Ok(table) } else { Err(lsm_tree::Error::Unrecoverable) }
    }
}

impl Drop for TableFile {
    fn drop(&mut self) {
        if !self.is_listed() {
            self.folder.descriptors.remove_for_table(&(TREE_ID, self.id).into());
            // If this fails, the next start removes the file.
            std::fs::remove_file(self.path()).ok();
        }
    }
}

/// An immutable sorted file. It dereferences to the library's handle.
#[derive(Clone)]
pub(super) struct Table(Arc<Shared>);

struct Shared {
    handle: lsm_tree::Table,
    /// The top level of a partitioned index, which is small, or a pinned index.
    root: OnceLock<Block>,
    /// The index of a partitioned filter, which is small. The library's copy is private.
    filter_index: OnceLock<Block>,
    /// Built by the first point lookup that finds an unpartitioned index in memory.
    key_index: OnceLock<(KeyIndex, PinnedBlocks)>,
    pinned: Option<PinnedBlocks>,
    file: Arc<TableFile>,
}

impl Table {
    pub fn open(file: Arc<TableFile>, entry: TableEntry) -> lsm_tree::Result<Table> {
        let cache = file.folder.cache.lock().clone();
        let mut handle = file.open(entry, cache.clone(), None)?;

        // The library pins only while it opens a table, and reports the sizes only afterwards.
        let pinned = file.folder.pins.reserve(&handle);
        if pinned.is_some() {
            handle = file.open(entry, cache, pinned.as_ref())?;
        }
        Ok(Table(Arc::new(Shared {
            handle,
            root: OnceLock::new(),
            filter_index: OnceLock::new(),
            key_index: OnceLock::new(),
            pinned,
            file,
        })))
    }

    /// The number of index blocks above a data block.
    pub fn index_levels(&self) -> usize {
        1 + usize::from(self.regions.index.is_some())
    }

    fn keeps_root(&self) -> bool {
        self.index_levels() > 1 || self.0.pinned.as_ref().is_some_and(|pinned| pinned.has_index)
    }

    /// The index block at depth 0.
    pub fn root(&self, caching: Caching) -> lsm_tree::Result<Cow<'_, Block>> {
        if self.keeps_root() {
            self.kept_index(&self.0.root, self.regions.tli, caching).map(Cow::Borrowed)
        } else {
            self.block(self.regions.tli, 0, caching).map(Cow::Owned)
        }
    }

    /// An index block that stays in `slot`, and so takes no room in the cache.
    fn kept_index<'a>(
        &self,
        slot: &'a OnceLock<Block>,
        handle: BlockHandle,
        caching: Caching,
    ) -> lsm_tree::Result<&'a Block> {
        if let Some(block) = slot.get() {
            return Ok(block);
        }
        self.file().folder.probe.reach(Point::ReadBlock)?;
        let block = self.read(handle, BlockType::Index, caching)?;
        Ok(slot.get_or_init(|| block.into()))
    }

    pub fn outlines(&self) -> &Outlines {
        &self.0.file.outlines
    }

    pub fn cached_block(&self, handle: BlockHandle) -> Option<Block> {
        self.cached_raw_block(handle).map(Block::from)
    }

    /// Like [`Table::cached_block`], without reading any of its bytes.
    pub fn cached_raw_block(&self, handle: BlockHandle) -> Option<lsm_tree::table::Block> {
        self.cache.get_block((TREE_ID, self.id()).into(), handle.offset())
    }

    /// Reads and verifies a block at this depth. An uncached read still takes an index block from the cache.
    pub fn block(&self, handle: BlockHandle, depth: usize, caching: Caching) -> lsm_tree::Result<Block> {
        let kind = if depth < self.index_levels() { BlockType::Index } else { BlockType::Data };
        self.load(handle, kind, caching).map(Block::from)
    }

    fn load(&self, handle: BlockHandle, kind: BlockType, caching: Caching) -> lsm_tree::Result<lsm_tree::table::Block> {
        self.file().folder.probe.reach(Point::ReadBlock)?;
        let is_cached = caching != Caching::Uncached;
        if (is_cached || kind == BlockType::Index)
            && let Some(block) = self.cached_raw_block(handle)
        {
            return Ok(block);
        }

        let block = self.read(handle, kind, caching)?;
        if is_cached {
            self.cache.insert_block((TREE_ID, self.id()).into(), handle.offset(), block.clone());
        }
        Ok(block)
    }

    fn read(&self, handle: BlockHandle, kind: BlockType, caching: Caching) -> lsm_tree::Result<lsm_tree::table::Block> {
        let id = (TREE_ID, self.id()).into();
        let TableFolder { descriptors, reader, .. } = &*self.file().folder;
        let file = match descriptors.access_for_table(&id) {
            Some(file) => file,
            None => {
                let file = Arc::new(reader.open(&self.path, caching)?);
                descriptors.insert_for_table(id, file.clone());
                file
            }
        };

        let compression = match kind {
            BlockType::Index => self.metadata.index_block_compression,
            BlockType::Data => self.metadata.data_block_compression,
            _ => CompressionType::None,
        };
        let block = reader.read(&file, handle, compression, caching)?;
        if block.header.block_type != kind {
            return Err(lsm_tree::Error::InvalidTag(("BlockType", block.header.block_type.into())));
        }
        Ok(block)
    }

    /// The data block in which `key` would be, unless the filter excludes the key with this `hash`. The key must be
    /// within the range of the table.
    pub fn block_of(&self, key: &[u8], hash: u64) -> lsm_tree::Result<Option<Block>> {
        debug_assert!(self.first_key() <= key && key <= self.last_key());
        if !self.may_contain(key, hash)? {
            return Ok(None);
        }

        let levels = self.index_levels();
        let handle = match self.locate(key)? {
            Some(handle) => handle,
            None if levels == 1 => self.root(Caching::Cached)?.child_for(key),
            None => self.block(self.root(Caching::Cached)?.child_for(key), 1, Caching::Cached)?.child_for(key),
        };
        self.block(handle, levels, Caching::Cached).map(Some)
    }

    fn may_contain(&self, key: &[u8], hash: u64) -> lsm_tree::Result<bool> {
        if let Some(filter) = &self.pinned_filter_block {
            return filter.maybe_contains_hash(hash);
        }

        let handle = match (self.regions.filter_tli, self.regions.filter) {
            (Some(index), _) => self.kept_index(&self.0.filter_index, index, Caching::Cached)?.child_for(key),
            (None, Some(whole)) => whole,
            (None, None) => return Ok(true),
        };
        FilterBlock::new(self.load(handle, BlockType::Filter, Caching::Cached)?).maybe_contains_hash(hash)
    }

    /// The data block in which `key` would be, if the cache has it. The key must be within the range of the table.
    pub fn cached_block_of(&self, key: &[u8]) -> lsm_tree::Result<Option<Block>> {
        Ok(self.locate(key)?.and_then(|handle| self.cached_block(handle)))
    }

    /// The location of the data block for a key within the range of the table, if its index is in memory.
    pub fn locate(&self, key: &[u8]) -> lsm_tree::Result<Option<BlockHandle>> {
        if let Some((index, _)) = self.0.key_index.get() {
            return Ok(Some(index.child_for(key)));
        }

        let child = |index: &Block| index.child_for(key);
        let index = match self.index_levels() {
            1 if self.keeps_root() => Some(self.root(Caching::Cached)?.into_owned()),
            1 => self.cached_block(self.regions.tli),
            _ => return Ok(self.cached_block(child(&*self.root(Caching::Cached)?)).as_ref().map(child)),
        };
        let Some(index) = index else { return Ok(None) };

        if let Some(memory) = self.file().folder.pins.reserve_key_index(self, index.data.len() as u64) {
            self.0.key_index.get_or_init(|| (KeyIndex::new(index.clone(), self.first_key()), memory));
        }
        Ok(Some(child(&index)))
    }

    pub fn file(&self) -> &Arc<TableFile> {
        &self.0.file
    }

    pub fn entry(&self) -> TableEntry {
        TableEntry { id: self.id(), checksum: self.checksum().into_u128(), global_seqno: self.global_seqno() }
    }

    /// The size on disk, without the index and the filter.
    pub fn bytes(&self) -> u64 {
        self.metadata.file_size
    }

    /// The size on disk with the index and the filter.
    pub fn file_bytes(&self) -> u64 {
        *self.regions.metadata.offset() + u64::from(self.regions.metadata.size())
    }

    /// The part of [`Table::file_bytes`] that the last survey found to be garbage; 0 before the first one.
    pub fn garbage_bytes(&self) -> u64 {
        self.file().garbage_bytes.load(Ordering::Relaxed)
    }

    pub fn set_garbage_bytes(&self, bytes: u64) {
        debug_assert!(bytes <= self.file_bytes());
        self.file().garbage_bytes.store(bytes, Ordering::Relaxed);
    }

    /// Whether its items take less than `bytes`, as far as its size and its number of full blocks tell.
    pub fn is_smaller_than(&self, bytes: u64) -> bool {
        self.bytes().max(self.metadata.data_block_count.saturating_sub(1) * u64::from(BLOCK_BYTES)) < bytes
    }

    pub fn first_key(&self) -> &[u8] {
        self.metadata.key_range.min()
    }

    pub fn last_key(&self) -> &[u8] {
        self.metadata.key_range.max()
    }

    pub fn is_compressed(&self) -> bool {
        self.metadata.data_block_compression != CompressionType::None
    }
}

impl Deref for Table {
    type Target = lsm_tree::Table;

    fn deref(&self) -> &lsm_tree::Table {
        &self.0.handle
    }
}
