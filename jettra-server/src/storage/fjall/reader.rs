//! Reads a block from its file, and leaves the async runtime only if the page cache lacks it.
//!
//! The library has no hook for its own I/O, so gets and scans load all of their blocks through this module.

use std::fs::File;
use std::io::{self, BufReader, ErrorKind, Read};
use std::os::unix::fs::FileExt as _;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering::Relaxed};

use lsm_tree::CompressionType;
use lsm_tree::table::{Block, BlockHandle};

use super::table::{BLOCK_BYTES, Caching};
use crate::storage::cold::ColdReads;
use crate::sys::platform::read_without_waiting;

/// An ordinary block takes one system call. The rest of a larger block is read without a copy.
const MAX_BUFFER_BYTES: usize = 2 * BLOCK_BYTES as usize;

/// The access of one store to its table files.
#[derive(Default)]
pub(super) struct BlockReader {
    pub cold_reads: Arc<ColdReads>,
    /// Set once the platform or the file system has rejected a read that must not wait.
    pub must_wait: AtomicBool,
}

impl BlockReader {
    pub fn open(&self, path: &Path, caching: Caching) -> io::Result<File> {
        self.guard(caching, || File::open(path))
    }

    /// Reads a block, verifies its checksum and decompresses it.
    pub fn read(
        &self,
        file: &File,
        handle: BlockHandle,
        compression: CompressionType,
        caching: Caching,
    ) -> lsm_tree::Result<Block> {
        // Compactions and long scans have their own threads.
        if caching == Caching::Uncached {
            return Block::from_file(file, handle, compression);
        }

        let source = Source { reader: self, file, offset: *handle.offset(), caching }.take(handle.size().into());
        let capacity = MAX_BUFFER_BYTES.min(handle.size() as usize);
        Block::from_reader(&mut BufReader::with_capacity(capacity, source), compression)
    }

    fn read_at(&self, file: &File, out: &mut [u8], offset: u64, caching: Caching) -> io::Result<usize> {
        // The attempt may start the disk's read, and so can itself wait for room in the disk's queue.
        if let Some(count) = self.guard(caching, || self.attempt(file, out, offset))? {
            return Ok(count);
        }

        if caching == Caching::Cached {
            self.cold_reads.note_wait();
        }
        self.cold_reads.leave_runtime(|| file.read_at(out, offset))
    }

    /// Reads some bytes, unless the kernel announces a wait.
    fn attempt(&self, file: &File, out: &mut [u8], offset: u64) -> io::Result<Option<usize>> {
        if !self.must_wait.load(Relaxed) {
            match read_without_waiting(file, out, offset) {
                // Linux 5.9 and 5.10 may return 0 before the end of the file.
                Ok(count) => return Ok((count > 0).then_some(count)),
                Err(e) if matches!(e.kind(), ErrorKind::WouldBlock | ErrorKind::Interrupted) => return Ok(None),
                // Kernels, file systems and sandboxes reject the call with various codes. A real error recurs below.
                Err(_) => self.must_wait.store(true, Relaxed),
            }
        }
        file.read_at(out, offset).map(Some)
    }

    fn guard<T>(&self, caching: Caching, io: impl FnOnce() -> T) -> T {
        if caching == Caching::Cached { self.cold_reads.guard(io) } else { io() }
    }
}

/// The bytes of a file from an offset on.
struct Source<'a> {
    reader: &'a BlockReader,
    file: &'a File,
    offset: u64,
    caching: Caching,
}

impl Read for Source<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let count = self.reader.read_at(self.file, out, self.offset, self.caching)?;
        self.offset += count as u64;
        Ok(count)
    }
}
