//! Reads that bypass the page cache, so that they see the disk's content and evict nothing.

use std::fs::File;
use std::io::{self, Read, Seek, SeekFrom};
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};

use crate::sys::fd_limit::retry_open;
use crate::sys::platform::open_direct;

/// `O_DIRECT` needs the buffer, the offset and the length to be multiples of the sector size.
const ALIGNMENT: usize = 4096;
const MAX_READ_BYTES: usize = 1 << 20;

/// A file that is read with `O_DIRECT`, or in the ordinary way if its file system rejects that.
pub(super) struct DirectFile {
    path: PathBuf,
    file: File,
    position: u64,
}

impl DirectFile {
    pub fn open(path: &Path) -> io::Result<DirectFile> {
        let file = match retry_open(|| open_direct(path)) {
            Err(e) if is_rejected(&e) => retry_open(|| File::open(path))?,
            opened => opened?,
        };
        Ok(DirectFile { path: path.to_owned(), file, position: 0 })
    }

    /// Exactly `length` bytes from `offset` on.
    pub fn bytes_at(&mut self, offset: u64, length: usize) -> io::Result<Vec<u8>> {
        let mut bytes = vec![0; length];
        self.position = offset;
        self.read_exact(&mut bytes)?;
        Ok(bytes)
    }

    /// All bytes from `offset` on.
    pub fn bytes_from(&mut self, offset: u64) -> io::Result<Vec<u8>> {
        let length = self.file.metadata()?.len().saturating_sub(offset);
        self.bytes_at(offset, length as usize)
    }
}

fn is_rejected(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::InvalidInput | io::ErrorKind::Unsupported)
}

impl Read for DirectFile {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let skipped = (self.position % ALIGNMENT as u64) as usize;
        let offset = self.position - skipped as u64;
        let length = (skipped + out.len()).next_multiple_of(ALIGNMENT).min(MAX_READ_BYTES);

        let mut memory = vec![0_u8; length + ALIGNMENT];
        let start = memory.as_ptr().align_offset(ALIGNMENT);
        let aligned = &mut memory[start..start + length];
        let read = match self.file.read_at(aligned, offset) {
            Err(e) if is_rejected(&e) => {
                self.file = retry_open(|| File::open(&self.path))?;
                self.file.read_at(aligned, offset)?
            }
            read => read?,
        };

        let count = read.saturating_sub(skipped).min(out.len());
        out[..count].copy_from_slice(&aligned[skipped..skipped + count]);
        self.position += count as u64;
        Ok(count)
    }
}

impl Seek for DirectFile {
    fn seek(&mut self, to: SeekFrom) -> io::Result<u64> {
        let position = match to {
            SeekFrom::Start(position) => Some(position),
            SeekFrom::Current(distance) => self.position.checked_add_signed(distance),
            SeekFrom::End(distance) => self.file.metadata()?.len().checked_add_signed(distance),
        };
        self.position = position.ok_or(io::ErrorKind::UnexpectedEof)?;
        Ok(self.position)
    }
}
