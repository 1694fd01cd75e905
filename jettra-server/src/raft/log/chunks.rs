//! Waits for file descriptors when the log needs a new chunk (a segment file).
//!
//! This relies on the following behaviour of raft-log 0.4.6 and chunked-wal 0.2.3:
//!
//! - The call that fills a chunk also opens the next one. If that fails, the call returns an error although its record is
//!   written. The full chunk stays in use, and the next record tries again.
//! - It opens the chunk and then its directory. If only the first succeeds, an empty chunk with a stale offset remains and
//!   must be removed.
//! - Each attempt costs an fsync, so the log waits for descriptors before each one.
//! - The writer thread opens the directory to remove chunks, and exits if it cannot: a purge waits for a descriptor first.

use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use super::wal::{Wal, WalRecord};
use crate::sys::environment::Environment;
use crate::sys::fd_limit;

/// File descriptors needed to create a chunk.
const FILES: usize = 2;

/// Tracks whether the log is waiting for a new chunk file.
#[derive(Default)]
pub struct Chunks {
    /// Set while the current chunk is full and the next one cannot be opened.
    awaited: AtomicBool,
}

impl Chunks {
    /// Writes one record. A lack of descriptors for the next chunk is not an error.
    pub fn write(&self, log: &mut dyn Wal, record: WalRecord) -> io::Result<()> {
        self.allow_shortage(log.write(record))
    }

    /// The result of a write, unless it only lacked the descriptors for the next chunk.
    pub fn allow_shortage(&self, written: io::Result<()>) -> io::Result<()> {
        let Err(e) = written else { return Ok(()) };
        if fd_limit::shortage(&e).is_none() {
            return Err(e);
        }

        if !self.awaited.swap(true, Ordering::Relaxed) {
            tracing::warn!(
                error = %e,
                limit = ?fd_limit::OPEN_TIMEOUT,
                "the log needs a new file and none can be opened: writes wait, and the node exits if no file descriptor becomes free within the limit"
            );
        }
        Ok(())
    }

    /// Whether the next write must first call [`Chunks::wait`].
    pub fn are_awaited(&self) -> bool {
        self.awaited.load(Ordering::Relaxed)
    }

    /// If the log needs a new chunk, blocks until one can be opened, for 10 s at most.
    ///
    /// # Errors
    /// The wait times out.
    pub fn wait(&self, dir: &Path, environment: &Environment) -> io::Result<()> {
        if !self.are_awaited() {
            return Ok(());
        }
        environment.host.wait_for_files(FILES)?;

        // An empty chunk may have been removed. If a power cut restored it after further writes, the log would seem to
        // have a gap.
        environment.disk.sync_directories(dir)?;
        self.awaited.store(false, Ordering::Relaxed);
        Ok(())
    }
}
