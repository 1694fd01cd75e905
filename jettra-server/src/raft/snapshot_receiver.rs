//! Imports a snapshot stream into a new store.
//!
//! The caller's task reads the network, and a second task imports concurrently. That task takes a blocking thread only
//! while pieces are waiting, so no thread waits for the sender.

use std::fmt::Display;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt};
use tokio::sync::{OwnedSemaphorePermit, mpsc};

use super::snapshot::Reader;
use super::store::{Fresh, StateStore};
use crate::peers::StreamKey;
use crate::state::{Importer, State};
use crate::sys::task;

const IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// Pieces that are received ahead of the import.
const MAX_QUEUED_PIECES: usize = 8;
/// Disk space that a transfer leaves free for the log and the current state.
const KEPT_FREE: u64 = 64 << 20;
/// Bytes imported between two checks of the free space.
const SPACE_CHECK_BYTES: usize = 8 << 20;

/// Why an import has failed. The current state is untouched.
#[derive(Debug, thiserror::Error)]
pub enum ImportError {
    /// The connection has failed or stalled.
    #[error("{0}")]
    Transfer(String),
    /// The stream is invalid or incomplete, or this node cannot store it.
    #[error("{0}")]
    Rejected(String),
}

/// The next piece of `body`, or `None` at its end.
///
/// # Errors
/// The connection fails or stalls.
pub async fn next_piece<S, E>(body: &mut S) -> Result<Option<Bytes>, String>
where
    S: Stream<Item = Result<Bytes, E>> + Unpin,
    E: Display,
{
    let Ok(piece) = tokio::time::timeout(IDLE_TIMEOUT, body.next()).await else {
        return Err(format!("the snapshot transfer stalled for {} s", IDLE_TIMEOUT.as_secs()));
    };
    piece.transpose().map_err(|e| format!("the snapshot transfer was interrupted: {e}"))
}

/// Writes the records in `reader` and `body` into a new store, verifies them and makes them durable. `expected_bytes`
/// is the sender's estimate of their size. If this future is dropped, the import ends and the store is removed.
pub async fn import<S, E>(
    store: &Arc<StateStore>,
    reader: Reader,
    key: StreamKey,
    expected_bytes: Option<u64>,
    mut body: S,
) -> Result<(Fresh, State), ImportError>
where
    S: Stream<Item = Result<Bytes, E>> + Unpin,
    E: Display,
{
    let (sender, pieces) = mpsc::channel(MAX_QUEUED_PIECES);
    let importing = task::spawn(run(store.clone(), Input { pieces, reader, key, expected_bytes }));

    while let Some(piece) = next_piece(&mut body).await.map_err(ImportError::Transfer)? {
        if sender.send(piece).await.is_err() {
            // The import has failed, and its result has the reason.
            break;
        }
    }
    drop(sender);

    let imported = importing.await.unwrap_or_else(|e| Err(e.to_string()));
    let (state, fresh) = imported.map_err(ImportError::Rejected)?;
    Ok((fresh, state))
}

/// Each step owns the import, so the files of a failed one are removed on a thread that may block.
async fn run(store: Arc<StateStore>, input: Input) -> Result<(State, Fresh), String> {
    let blocking = store.environment().blocking.clone();
    let permit = store.import_permit().await.map_err(text)?;
    let mut import = blocking.spawn_write(move || Import::begin(store, permit, input)).await.map_err(text)??;

    while let Some(piece) = import.input.pieces.recv().await {
        import = blocking.spawn(move || import.add_pieces(&piece)).await.map_err(text)??;
    }
    blocking.spawn_write(move || import.finish()).await.map_err(text)?
}

/// A stream after its head.
struct Input {
    pieces: mpsc::Receiver<Bytes>,
    reader: Reader,
    key: StreamKey,
    expected_bytes: Option<u64>,
}

/// An import in progress. All methods block.
struct Import {
    input: Input,
    /// Declared before `fresh`, so that the store closes before its directory is removed.
    importer: Importer,
    fresh: Fresh,
    store: Arc<StateStore>,
    /// The bytes imported since the last check of the free space.
    unchecked_bytes: usize,
}

impl Import {
    fn begin(store: Arc<StateStore>, permit: OwnedSemaphorePermit, input: Input) -> Result<Import, String> {
        check_space(&store, input.expected_bytes.unwrap_or(0))?;
        let fresh = store.fresh_with(permit).map_err(text)?;
        let importer = fresh.store().and_then(Importer::new).map_err(text)?;

        // Chunks may have arrived together with the head.
        let mut import = Import { input, importer, fresh, store, unchecked_bytes: 0 };
        import.add(&[])?;
        Ok(import)
    }

    /// Imports `first`, and further pieces for as long as they are waiting.
    fn add_pieces(mut self, first: &[u8]) -> Result<Import, String> {
        self.add(first)?;
        while let Ok(piece) = self.input.pieces.try_recv() {
            self.add(&piece)?;
        }
        Ok(self)
    }

    fn add(&mut self, piece: &[u8]) -> Result<(), String> {
        self.input.reader.push(piece);
        while let Some(bytes) = self.input.reader.open_chunk(&self.input.key)? {
            self.check_remaining_space(bytes)?;
            while let Some((key, value)) = self.input.reader.pop_record()? {
                self.importer.put(key, value).map_err(text)?;
            }
        }
        Ok(())
    }

    /// Aborts a transfer that would fill the disk and so stop the node.
    fn check_remaining_space(&mut self, bytes: usize) -> Result<(), String> {
        self.unchecked_bytes += bytes;
        if self.unchecked_bytes < SPACE_CHECK_BYTES {
            return Ok(());
        }

        self.unchecked_bytes = 0;
        match self.store.environment().disk.space(self.store.dir()) {
            Some((_, free)) if free < KEPT_FREE => Err(format!(
                "the disk that holds {} has {free} bytes free, too little for a second copy of the documents: free \
                 disk space",
                self.store.dir().display()
            )),
            _ => Ok(()),
        }
    }

    /// The state comes first, so that it closes first if the caller is gone.
    fn finish(self) -> Result<(State, Fresh), String> {
        if !self.input.reader.is_complete() {
            return Err("the snapshot transfer was interrupted".to_owned());
        }

        self.importer.finish().map_err(text)?;
        let state = self.fresh.store().and_then(State::open).map_err(text)?;
        Ok((state, self.fresh))
    }
}

/// Rejects a snapshot of `bytes` that does not fit on the disk, before any of it is written.
fn check_space(store: &StateStore, bytes: u64) -> Result<(), String> {
    let needed = bytes.saturating_add(KEPT_FREE);
    match store.environment().disk.space(store.dir()) {
        Some((_, free)) if free < needed => Err(format!(
            "the disk that holds {} has {} MiB free, but a snapshot needs {} MiB: free disk space",
            store.dir().display(),
            free >> 20,
            needed.div_ceil(1 << 20)
        )),
        _ => Ok(()),
    }
}

fn text(error: impl Display) -> String {
    error.to_string()
}
