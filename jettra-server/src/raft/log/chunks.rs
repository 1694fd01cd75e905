//! Waits for file descriptors when the log needs a new chunk (a segment file).
//!
//! This relies on the following behaviour of raft-log 0.4.6 and chunked-wal 0.2.3:
//!
//! - The call that fills a chunk also opens the next one. If that fails, the call returns an error although its record is
//!   written. The full chunk stays in use, and the next record tries again.
//! - It opens the chunk and then its directory. If only the first succeeds, an empty chunk with a stale offset remains and
//!   must be removed.
//! - Each attempt costs an fsync, so the log waits for descriptors before each one.
//! - The writer thread opens the directory to remove chunks, and exits if it cannot: see [`Chunks::ready_for_removal`].

use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::atomic::{AtomicBool, Ordering};

use raft_log::{ChunkId, RaftLog, Segment};

use super::LogTypes;
use crate::sys::fd_limit;
use crate::sys::task;

/// File descriptors needed to create a chunk.
const FILES: usize = 2;

/// Whether the log waits for a new chunk.
#[derive(Default)]
pub struct Chunks {
    /// The chunk in use is full and the next one could not be opened.
    awaited: AtomicBool,
}

impl Chunks {
    /// Writes one record. A lack of descriptors for the next chunk is not an error.
    ///
    /// # Errors
    /// Other I/O errors.
    pub fn write(
        &self,
        log: &mut RaftLog<LogTypes>,
        record: impl FnOnce(&mut RaftLog<LogTypes>) -> io::Result<Segment>,
    ) -> io::Result<()> {
        let Err(e) = record(log) else { return Ok(()) };
        if fd_limit::shortage(&e).is_none() {
            return Err(e);
        }
        remove_empty(log)?;
        if !self.awaited.swap(true, Ordering::Relaxed) {
            tracing::warn!(
                error = %e,
                limit = ?fd_limit::PATIENCE,
                "the log needs a new file and none can be opened: writes wait, and the node exits if no file descriptor becomes free within the limit"
            );
        }
        Ok(())
    }

    /// Whether the next write must first call [`Chunks::ready`].
    pub fn are_awaited(&self) -> bool {
        self.awaited.load(Ordering::Relaxed)
    }

    /// Waits until the next chunk can be opened, where the log needs one, for 10 s at most.
    ///
    /// # Errors
    /// The wait times out.
    pub async fn ready(&self, dir: &Path) -> io::Result<()> {
        if !self.are_awaited() {
            return Ok(());
        }
        wait_for(FILES).await?;
        // An empty chunk may have been removed. If a power cut restored it after further writes, the log would seem to have a
        // gap.
        let dir = dir.to_owned();
        let synced = task::spawn_blocking(move || fd_limit::patiently(|| File::open(&dir))?.sync_all());
        synced.await.map_err(io::Error::other)??;
        self.awaited.store(false, Ordering::Relaxed);
        Ok(())
    }

    /// Waits until the writer can remove chunks, for 10 s at most.
    ///
    /// # Errors
    /// The wait times out.
    pub async fn ready_for_removal(&self, dir: &Path) -> io::Result<()> {
        self.ready(dir).await?;
        wait_for(1).await
    }
}

async fn wait_for(files: usize) -> io::Result<()> {
    task::spawn_blocking(move || fd_limit::wait_for(files)).await.map_err(io::Error::other)?
}

/// Removes the empty chunk that a failed attempt has left after the open one.
fn remove_empty(log: &RaftLog<LogTypes>) -> io::Result<()> {
    let next = ChunkId(log.stat().open_chunk.global_end);
    let path = log.config().wal.chunk_path(next);
    match std::fs::metadata(&path) {
        Ok(found) if found.len() == 0 => std::fs::remove_file(&path),
        Ok(_) => Err(io::Error::other(format!("{path} should be empty and is not"))),
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(e) => Err(e),
    }
}
