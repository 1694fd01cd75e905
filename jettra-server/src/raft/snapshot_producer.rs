//! Feeds the chunks of a snapshot to a connection, without holding a thread while the receiver is slow.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use tokio::sync::mpsc;

use super::snapshot::Writer;
use super::transfers::Transfer;
use crate::state::Halt;
use crate::sys::environment::Blocking;

/// Chunks that are encoded ahead of the connection.
const MAX_QUEUED_FRAMES: usize = 4;
/// Shorter rests are added up, because a timer oversleeps by about a millisecond.
const MIN_REST: Duration = Duration::from_millis(20);

/// The queue between a [`Producer`] and its connection.
pub fn channel() -> (mpsc::Sender<Bytes>, mpsc::Receiver<Bytes>) {
    mpsc::channel(MAX_QUEUED_FRAMES)
}

/// The source of one snapshot stream.
pub struct Producer {
    pub writer: Writer,
    pub frames: mpsc::Sender<Bytes>,
    /// Accounts for the chunks once it is set.
    pub transfer: Arc<OnceLock<Transfer>>,
}

impl Producer {
    /// Queues all chunks. It gives up if the connection closes or takes no chunk for `max_idle`, or if the state cannot
    /// be read. The stream then lacks its end marker, so the receiver discards it.
    pub async fn run(self, max_idle: Duration, blocking: Blocking) {
        let mut producer = self;
        let mut rest = Duration::ZERO;

        while producer.wait_for_capacity(max_idle).await {
            (producer, rest) = match blocking.spawn(move || producer.fill(rest)).await {
                Ok(Ok(Some(paused))) => paused,
                Ok(Ok(None)) => return,
                Ok(Err(cause @ Halt::Outdated)) => return tracing::info!(%cause, "abandoning a snapshot"),
                Ok(Err(error)) => return tracing::error!(%error, "reading the snapshot's view failed"),
                Err(error) => return tracing::error!(%error, "encoding the snapshot failed"),
            };

            if rest >= MIN_REST {
                tokio::time::sleep(std::mem::take(&mut rest)).await;
            }
        }
    }

    async fn wait_for_capacity(&mut self, max_idle: Duration) -> bool {
        matches!(tokio::time::timeout(max_idle, self.frames.reserve()).await, Ok(Ok(_)))
    }

    /// Encodes chunks until the queue is full or a rest is due. Returns the producer and the rest that it owes, or
    /// `None` at the end of the stream. Blocks.
    fn fill(mut self, mut rest: Duration) -> Result<Option<(Producer, Duration)>, Halt> {
        while rest < MIN_REST
            && let Ok(slot) = self.frames.try_reserve()
        {
            let Some(chunk) = self.writer.next_chunk()? else { return Ok(None) };
            if let Some(transfer) = self.transfer.get() {
                rest += transfer.account(&chunk);
            }
            slot.send(chunk.frame);
        }
        Ok(Some((self, rest)))
    }
}
