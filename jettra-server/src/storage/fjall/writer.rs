//! Writes ascending items into new tables. Their files are deleted again unless a manifest comes to list them.

use std::fs::File;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use lsm_tree::table::Writer;
use lsm_tree::{CompressionType, InternalValue};

use super::manifest::TableEntry;
use super::pace::SpaceGuard;
use super::run::Run;
use super::table::{BLOCK_BYTES, Table, TableFile};
use super::tree::Tree;
use crate::storage::probe::Point;

/// The bytes of items between two checks of a file's length.
const MEASURE_BYTES: u64 = 128 << 10;
/// A table's items take at most this multiple of the table size, which bounds the work on very compressible data.
const MAX_COMPRESSION: u64 = 4;

/// Writes one run.
pub(super) struct RunWriter<'a> {
    tree: &'a Tree,
    compression: CompressionType,
    /// Added to the sequence number of each item.
    seqno: u64,
    table_bytes: u64,
    /// Whether indexes and filters are split into blocks, so that a cache miss does not load a whole one.
    is_partitioned: bool,
    space: Option<SpaceGuard>,
    current: Option<Unfinished>,
    finished: Run,
}

struct Unfinished {
    writer: Writer,
    /// A second descriptor, because the library's writer neither syncs early nor reports its position.
    descriptor: File,
    file: Arc<TableFile>,
    item_bytes: u64,
    /// `item_bytes` at the last check of the length.
    measured_at: u64,
    synced_length: u64,
}

impl<'a> RunWriter<'a> {
    /// For the items of a checkpoint, which all get `seqno`. It may use the last free bytes of the disk.
    pub fn for_checkpoint(tree: &'a Tree, seqno: u64, is_compressed: bool) -> Self {
        let shape = tree.shape();
        RunWriter {
            tree,
            compression: if is_compressed { CompressionType::Lz4 } else { CompressionType::None },
            seqno,
            // A full write buffer fits into one table.
            table_bytes: 2 * shape.table_bytes,
            is_partitioned: shape.bytes() > tree.max_cache_bytes,
            space: None,
            current: None,
            finished: Run::new(),
        }
    }

    /// For items of other tables, which keep their sequence numbers.
    pub fn for_compaction(tree: &'a Tree) -> Self {
        let space = Some(SpaceGuard::new(&tree.folder.dir));
        RunWriter { space, table_bytes: tree.shape().table_bytes, ..Self::for_checkpoint(tree, 0, true) }
    }

    pub fn add(&mut self, item: InternalValue) -> lsm_tree::Result<()> {
        debug_assert!(self.seqno == 0 || item.key.seqno == 0, "a checkpoint has one sequence number");

        let bytes = item.key.user_key.len() + item.value.len();
        if let Some(space) = &mut self.space {
            space.add(bytes)?;
        }

        let table = match &mut self.current {
            Some(table) => table,
            None => self.current.insert(self.create()?),
        };
        self.tree.folder.probe.reach(Point::WriteItem)?;
        table.writer.write(item)?;
        table.item_bytes += bytes as u64;
        if table.item_bytes - table.measured_at < MEASURE_BYTES.min(self.table_bytes) {
            return Ok(());
        }

        table.measured_at = table.item_bytes;
        let length = table.descriptor.metadata()?.len();
        if length >= self.table_bytes || table.item_bytes >= MAX_COMPRESSION * self.table_bytes {
            return self.end_table();
        }
        if length - table.synced_length >= self.tree.pace.sync_bytes() {
            table.descriptor.sync_data()?;
            table.synced_length = length;
        }
        Ok(())
    }

    fn create(&self) -> lsm_tree::Result<Unfinished> {
        self.tree.folder.probe.reach(Point::CreateTable)?;
        let id = self.tree.next_table_id.fetch_add(1, Ordering::Relaxed);
        let file = TableFile::new(&self.tree.folder, id);

        let mut writer = Writer::new(file.path(), id, 0)?;
        if self.is_partitioned {
            writer = writer.use_partitioned_index().use_partitioned_filter();
        }
        writer = writer.use_data_block_size(BLOCK_BYTES).use_data_block_compression(self.compression);

        let descriptor = File::open(file.path())?;
        Ok(Unfinished { writer, descriptor, file, item_bytes: 0, measured_at: 0, synced_length: 0 })
    }

    /// Syncs the current table, if there is one. The next item begins another.
    pub fn end_table(&mut self) -> lsm_tree::Result<()> {
        let Some(Unfinished { writer, file, .. }) = self.current.take() else { return Ok(()) };
        self.tree.folder.probe.reach(Point::SyncTable)?;
        let Some((id, checksum)) = writer.finish()? else { return Ok(()) };

        let table = Table::open(file, TableEntry { id, checksum: checksum.into_u128(), global_seqno: self.seqno })?;
        self.tree.count_written(&table);
        self.finished.push(table);
        Ok(())
    }

    /// Returns the tables, which are on disk.
    pub fn finish(mut self) -> lsm_tree::Result<Run> {
        self.end_table()?;
        Ok(self.finished)
    }
}
