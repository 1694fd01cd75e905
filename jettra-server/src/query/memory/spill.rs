//! The temporary file of a node's queries.
//!
//! All queries share one file and allocate blocks in it, so open cursors use no file descriptors. The file has no name:
//! other users cannot open it, and the kernel removes it when the process ends, however it ends.

use std::fs::File;
use std::io::{self, BufReader, Read};
use std::os::unix::fs::FileExt;
use std::path::PathBuf;
use std::sync::Arc;

use jettra_client::wire::ErrorCode;
use parking_lot::Mutex;

use super::record::Record;
use crate::error::{Error, Result};
use crate::sys::host_metrics::disk_space;
use crate::sys::platform::punch_hole;

const BLOCK_BYTES: u64 = 256 << 10;
const WRITE_BUFFER_BYTES: usize = 64 << 10;
/// Spilling stops at least this far above the disk reserve, so that writes continue.
const MIN_MARGIN_BYTES: u64 = 32 << 20;

/// Disk space for data that does not fit into memory.
pub struct SpillFile {
    directory: PathBuf,
    /// Returns the current disk reserve in bytes.
    reserve: Box<dyn Fn() -> u64 + Send + Sync>,
    blocks: Mutex<Blocks>,
}

#[derive(Default)]
struct Blocks {
    /// Open while any block is in use.
    file: Option<Arc<File>>,
    count: u64,
    /// The offsets of released blocks.
    free: Vec<u64>,
}

fn disk_full() -> Error {
    let message = "the query needs temporary disk space, and this node has none beyond its reserve: free disk space, \
                   narrow the query, or create an index for it";
    Error::new(ErrorCode::StorageFull, message)
}

fn failed(error: io::Error) -> Error {
    match error.kind() {
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => disk_full(),
        _ => Error::internal(format!("the query cannot use its temporary file: {error}")),
    }
}

impl SpillFile {
    /// The file is created in `directory` when it is first needed.
    pub fn new(directory: PathBuf, reserve: impl Fn() -> u64 + Send + Sync + 'static) -> Arc<SpillFile> {
        Arc::new(SpillFile { directory, reserve: Box::new(reserve), blocks: Mutex::default() })
    }

    /// The size of the blocks in use.
    pub fn used_bytes(&self) -> u64 {
        let blocks = self.blocks.lock();
        (blocks.count - blocks.free.len() as u64) * BLOCK_BYTES
    }

    pub fn writer(self: &Arc<Self>) -> RunWriter {
        RunWriter { run: Run { spill: self.clone(), blocks: Vec::new(), length: 0 }, buffer: Vec::new() }
    }

    pub(super) fn check_space(&self) -> Result<()> {
        let reserve = (self.reserve)();
        let needed = reserve.saturating_add(MIN_MARGIN_BYTES.max(reserve / 2));
        let is_low = disk_space(&self.directory).is_some_and(|(total, free)| total > 0 && free < needed);
        if is_low { Err(disk_full()) } else { Ok(()) }
    }

    fn allocate(&self) -> Result<Block> {
        self.check_space()?;
        let mut blocks = self.blocks.lock();
        let file = match &blocks.file {
            Some(file) => file.clone(),
            None => blocks.file.insert(Arc::new(tempfile::tempfile_in(&self.directory).map_err(failed)?)).clone(),
        };
        let offset = blocks.free.pop().unwrap_or_else(|| {
            blocks.count += 1;
            (blocks.count - 1) * BLOCK_BYTES
        });
        Ok(Block { file, offset })
    }

    fn release(&self, released: &[Block]) {
        for Block { file, offset } in released {
            // On a file system without holes, the space is reused, and is freed with the last block.
            punch_hole(file, *offset, BLOCK_BYTES).ok();
        }
        let mut blocks = self.blocks.lock();
        blocks.free.extend(released.iter().rev().map(|block| block.offset));
        if blocks.free.len() as u64 == blocks.count {
            *blocks = Blocks::default();
        }
    }
}

struct Block {
    file: Arc<File>,
    offset: u64,
}

/// A sequence of records on disk, each preceded by the lengths of its key and payload. Dropping it may block.
pub struct Run {
    spill: Arc<SpillFile>,
    blocks: Vec<Block>,
    length: u64,
}

impl Drop for Run {
    fn drop(&mut self) {
        self.spill.release(&self.blocks);
    }
}

impl Run {
    /// The records from `position` on, which is 0 or a [`RunWriter::position`].
    pub fn records(self: Arc<Self>, position: u64, buffer_bytes: usize) -> RunRecords {
        RunRecords {
            left: self.length - position,
            input: BufReader::with_capacity(buffer_bytes, RunBytes { run: self, position }),
        }
    }

    /// The file and offset of a position, and the number of bytes from there to the end of its block.
    fn locate(&self, position: u64) -> (&File, u64, usize) {
        let (block, within) = (&self.blocks[(position / BLOCK_BYTES) as usize], position % BLOCK_BYTES);
        (&block.file, block.offset + within, (BLOCK_BYTES - within) as usize)
    }

    fn append(&mut self, mut bytes: &[u8]) -> Result<()> {
        metrics::counter!("jettra_query_spilled_bytes_total").increment(bytes.len() as u64);
        while !bytes.is_empty() {
            if self.length.is_multiple_of(BLOCK_BYTES) {
                self.blocks.push(self.spill.allocate()?);
            }
            let (file, offset, room) = self.locate(self.length);
            let (part, rest) = bytes.split_at(room.min(bytes.len()));
            file.write_all_at(part, offset).map_err(failed)?;
            self.length += part.len() as u64;
            bytes = rest;
        }
        Ok(())
    }
}

/// Writes a [`Run`]. Its methods fail with `storage_full` if the disk is low.
pub struct RunWriter {
    run: Run,
    buffer: Vec<u8>,
}

impl RunWriter {
    /// The position of the next record.
    pub fn position(&self) -> u64 {
        self.run.length + self.buffer.len() as u64
    }

    pub fn push(&mut self, key: &[u8], payload: &[u8]) -> Result<()> {
        let lengths = [key, payload].map(|part| (part.len() as u32).to_le_bytes());
        for part in [lengths.as_flattened(), key, payload] {
            if self.buffer.len() + part.len() > WRITE_BUFFER_BYTES {
                self.run.append(&self.buffer)?;
                self.buffer.clear();
            }
            match part.len() > WRITE_BUFFER_BYTES {
                true => self.run.append(part)?,
                false => self.buffer.extend_from_slice(part),
            }
        }
        Ok(())
    }

    pub fn finish(mut self) -> Result<Arc<Run>> {
        self.run.append(&self.buffer)?;
        Ok(Arc::new(self.run))
    }
}

struct RunBytes {
    run: Arc<Run>,
    position: u64,
}

impl Read for RunBytes {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let wanted = (self.run.length - self.position).min(out.len() as u64) as usize;
        if wanted == 0 {
            return Ok(0);
        }
        let (file, offset, room) = self.run.locate(self.position);
        let count = file.read_at(&mut out[..wanted.min(room)], offset)?;
        self.position += count as u64;
        Ok(count)
    }
}

/// Reads a [`Run`].
pub struct RunRecords {
    input: BufReader<RunBytes>,
    left: u64,
}

impl RunRecords {
    pub fn is_empty(&self) -> bool {
        self.left == 0
    }

    fn read(&mut self) -> io::Result<Record> {
        let mut lengths = [[0; 4]; 2];
        self.input.read_exact(lengths.as_flattened_mut())?;
        let [key_length, payload_length] = lengths.map(|length| u32::from_le_bytes(length) as usize);
        let size = size_of_val(&lengths) + key_length + payload_length;
        self.left = self.left.checked_sub(size as u64).ok_or(io::ErrorKind::InvalidData)?;
        let mut bytes = vec![0; key_length + payload_length];
        self.input.read_exact(&mut bytes)?;
        Ok(Record { bytes: bytes.into(), key_length })
    }
}

impl Iterator for RunRecords {
    type Item = Result<Record>;

    fn next(&mut self) -> Option<Self::Item> {
        (!self.is_empty()).then(|| self.read().inspect_err(|_| self.left = 0).map_err(failed))
    }
}
