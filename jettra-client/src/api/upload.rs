//! Request bodies that are read from a file or a pipe while they are sent.

use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, PoisonError};

use bytes::Bytes;
use tokio::sync::mpsc;

use crate::error::{Error, Result};
use crate::request::Source;

const CHUNK_BYTES: usize = 256 << 10;
const QUEUED_CHUNKS: usize = 4;
/// The start of a pipe is retained for another attempt. A node rejects a request before its socket has buffered this much.
const MAX_REPLAY_BYTES: usize = 16 << 20;

/// Receives the number of bytes that have been sent.
pub(super) trait Progress: Fn(u64) + Clone + Send + Sync + 'static {}

impl<F: Fn(u64) + Clone + Send + Sync + 'static> Progress for F {}

/// Fails early if a file cannot be sent. During the request, it would look like a lost connection.
pub(super) fn readable(path: &Path) -> Result<()> {
    let opened = File::open(path).and_then(|file| file.metadata());
    match opened {
        Ok(found) if found.is_file() => Ok(()),
        Ok(_) => Err(Error::invalid(format!("{} is not a regular file", path.display()))),
        Err(error) => Err(Error::invalid(format!("{}: {error}", path.display()))),
    }
}

/// A body that each attempt reads from the file.
pub(super) fn reading(path: PathBuf, progress: impl Progress) -> Source {
    source(move || File::open(&path), progress)
}

/// A body that can be read only once. An attempt fails if an earlier one has read more than [`MAX_REPLAY_BYTES`].
pub(super) fn reading_once(reader: impl Read + Send + 'static, progress: impl Progress) -> Source {
    let recording = Arc::new(Mutex::new(Recording { reader, length: 0, retained: Vec::new() }));
    source(move || Ok(Replay { recording: recording.clone(), position: 0 }), progress)
}

fn source<R: Read>(
    open: impl Fn() -> io::Result<R> + Clone + Send + Sync + 'static,
    progress: impl Progress,
) -> Source {
    let taken = Arc::new(AtomicU64::new(0));
    Source::new(taken.clone(), move || {
        let (sender, mut chunks) = mpsc::channel(QUEUED_CHUNKS);
        let open = open.clone();
        let progress = progress.clone();
        let taken = taken.clone();
        let failures = sender.clone();

        // A read from a pipe may block for ever, and a runtime waits for its own blocking threads when it shuts down.
        let spawned = std::thread::Builder::new().name("jettra-upload".into()).spawn(move || {
            if let Err(error) = open().and_then(|reader| send_chunks(reader, &sender, &taken, progress)) {
                sender.blocking_send(Err(error)).ok();
            }
        });
        if let Err(error) = spawned {
            failures.try_send(Err(error)).ok();
        }
        reqwest::Body::wrap_stream(futures_util::stream::poll_fn(move |context| chunks.poll_recv(context)))
    })
}

/// Ends with the input, or when the attempt has dropped its body.
fn send_chunks(
    mut reader: impl Read,
    sender: &mpsc::Sender<io::Result<Bytes>>,
    taken: &AtomicU64,
    progress: impl Progress,
) -> io::Result<()> {
    let mut total = 0;
    loop {
        let mut chunk = vec![0; CHUNK_BYTES];
        let length = match reader.read(&mut chunk) {
            Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
            length => length?,
        };
        chunk.truncate(length);
        if length == 0 || sender.blocking_send(Ok(chunk.into())).is_err() {
            return Ok(());
        }

        total += length as u64;
        taken.fetch_add(length as u64, Ordering::Relaxed);
        progress(total);
    }
}

/// A reader, and the bytes that it has returned.
struct Recording<R> {
    reader: R,
    length: u64,
    /// All bytes so far, or none once they exceed the limit.
    retained: Vec<u8>,
}

/// One attempt's position in a [`Recording`].
struct Replay<R> {
    recording: Arc<Mutex<Recording<R>>>,
    position: u64,
}

impl<R: Read> Read for Replay<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let mut recording = self.recording.lock().unwrap_or_else(PoisonError::into_inner);
        debug_assert!(self.position <= recording.length);

        if self.position < recording.length {
            let unread = usize::try_from(self.position).ok().and_then(|start| recording.retained.get(start..));
            let Some(mut unread) = unread.filter(|unread| !unread.is_empty()) else {
                return Err(io::Error::other("the input cannot be read a second time"));
            };
            let length = unread.read(buffer)?;
            self.position += length as u64;
            return Ok(length);
        }

        let length = recording.reader.read(buffer)?;
        recording.length += length as u64;
        self.position = recording.length;
        if recording.length <= MAX_REPLAY_BYTES as u64 {
            recording.retained.extend_from_slice(&buffer[..length]);
        } else {
            recording.retained = Vec::new();
        }
        Ok(length)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_second_attempt_gets_all_bytes_or_an_error() {
        for first_attempt in [0, 1_000, MAX_REPLAY_BYTES, MAX_REPLAY_BYTES + 1] {
            let input = b"0123456789".repeat(MAX_REPLAY_BYTES / 8);
            let recording = Arc::new(Mutex::new(Recording { reader: &input[..], length: 0, retained: Vec::new() }));
            let attempt = || Replay { recording: recording.clone(), position: 0 };
            attempt().read_exact(&mut vec![0; first_attempt]).unwrap();

            let mut second = Vec::new();
            let is_complete = attempt().read_to_end(&mut second).is_ok();
            assert_eq!(is_complete, first_attempt <= MAX_REPLAY_BYTES);
            assert!(if is_complete { second == input } else { second.is_empty() });
        }
    }
}
