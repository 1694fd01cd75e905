//! Writes a large file without accumulating dirty pages. One sync of gigabytes would delay the log's syncs on the same
//! disk for seconds.

use std::fs::File;
use std::io::{self, Seek, SeekFrom, Write};
use std::time::Instant;

/// The bytes between two syncs on a fast disk, and on one whose syncs take longer than producing the data.
const MIN_UNSYNCED_BYTES: usize = 1 << 20;
const MAX_UNSYNCED_BYTES: usize = 32 << 20;

/// A file that is synced as it grows. The caller syncs the last part.
pub struct SyncingWriter<'a> {
    file: &'a File,
    unsynced_bytes: usize,
    /// Keeps syncs to about half of the time.
    next_sync: Instant,
}

impl<'a> SyncingWriter<'a> {
    pub fn new(file: &'a File) -> Self {
        SyncingWriter { file, unsynced_bytes: 0, next_sync: Instant::now() }
    }
}

impl Write for SyncingWriter<'_> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let now = Instant::now();
        let limit = if now >= self.next_sync { MIN_UNSYNCED_BYTES } else { MAX_UNSYNCED_BYTES };
        if self.unsynced_bytes >= limit {
            self.file.sync_data()?;
            self.unsynced_bytes = 0;
            self.next_sync = now + 2 * now.elapsed();
        }

        let written = self.file.write(&bytes[..bytes.len().min(MIN_UNSYNCED_BYTES)])?;
        self.unsynced_bytes += written;
        Ok(written)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

impl Seek for SyncingWriter<'_> {
    fn seek(&mut self, position: SeekFrom) -> io::Result<u64> {
        self.file.seek(position)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_large_write_is_synced_in_parts() {
        let file = tempfile::tempfile().unwrap();
        let mut writer = SyncingWriter::new(&file);
        writer.write_all(&vec![7; MIN_UNSYNCED_BYTES + 5]).unwrap();

        assert_eq!(writer.unsynced_bytes, 5);
        assert_eq!(file.metadata().unwrap().len(), MIN_UNSYNCED_BYTES as u64 + 5);
    }
}
