//! The bounded queue between a watcher and its client, which distinguishes a slow client from a stalled one.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::Notify;
use tokio::time::Instant;

use crate::service::stream::Chunk;

/// The maximum size of the queue, unless it holds a single event.
const MAX_QUEUED_BYTES: usize = 128 << 10;
/// Large events are sent in chunks of this size, so that a slow client's progress is visible.
const CHUNK_BYTES: usize = 64 << 10;

/// The queued events of one client.
#[derive(Default)]
pub(super) struct Outbox {
    inner: Mutex<Inner>,
    /// Notified when an event is queued or the stream ends.
    filled: Notify,
    /// Notified when the client reads a chunk.
    taken: Notify,
    /// Notified when the client disconnects.
    gone: Notify,
}

#[derive(Default)]
struct Inner {
    /// The events, each with the time at which it was queued.
    events: VecDeque<(Bytes, Instant)>,
    bytes: usize,
    /// Whether the first event has been partly sent.
    is_begun: bool,
    ended: Option<Ended>,
}

/// How the stream ends after the queued events.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Ended {
    /// Cleanly, after a complete event.
    Whole,
    /// With an abort, because an event is incomplete or the watcher failed.
    Broken,
}

impl Outbox {
    /// Queues an event, waiting for space. Returns false if the client reads nothing for `idle`.
    pub async fn put(&self, event: Bytes, idle: Duration) -> bool {
        loop {
            {
                let mut inner = self.inner.lock();
                if inner.bytes == 0 || inner.bytes + event.len() <= MAX_QUEUED_BYTES {
                    inner.bytes += event.len();
                    inner.events.push_back((event, Instant::now()));
                    self.filled.notify_one();
                    return true;
                }
            }
            if tokio::time::timeout(idle, self.taken.notified()).await.is_err() {
                return false;
            }
        }
    }

    /// Ends the stream cleanly after the queued events and `last`, which may be empty.
    pub fn end(&self, last: Bytes) {
        let mut inner = self.inner.lock();
        inner.events.extend(Some((last, Instant::now())).filter(|(last, _)| !last.is_empty()));
        inner.ended = inner.ended.or(Some(Ended::Whole));
        self.filled.notify_one();
    }

    /// Aborts the stream after the queued events, unless it has already ended.
    pub fn break_off(&self) {
        let mut inner = self.inner.lock();
        inner.ended = inner.ended.or(Some(Ended::Broken));
        self.filled.notify_one();
    }

    /// Discards the queued events to free their memory, and ends the stream with `last`. If an event is partly sent, the
    /// client would read `last` as part of it, so the stream is aborted instead.
    pub fn cut(&self, last: Bytes) {
        let mut inner = self.inner.lock();
        inner.events.clear();
        if inner.is_begun {
            inner.ended = Some(Ended::Broken);
        } else {
            inner.events.push_back((last, Instant::now()));
            inner.ended = Some(Ended::Whole);
        }
        self.filled.notify_one();
    }

    /// How long the oldest event has been queued.
    pub fn waits_for(&self) -> Duration {
        self.inner.lock().events.front().map_or(Duration::ZERO, |(_, since)| since.elapsed())
    }

    /// Waits until the client disconnects.
    pub async fn abandoned(&self) {
        self.gone.notified().await;
    }

    fn take_now(&self) -> Option<Chunk> {
        let mut inner = self.inner.lock();
        let Some((first, _)) = inner.events.front_mut() else {
            return inner.ended.map(|ended| match ended {
                Ended::Whole => Chunk::End,
                Ended::Broken => Chunk::Aborted("the change stream was aborted"),
            });
        };
        let mut piece = first.split_to(first.len().min(CHUNK_BYTES));
        if !first.is_empty() {
            // Copy the chunk, so that one stuck in a send buffer does not keep the entire event in memory.
            piece = Bytes::copy_from_slice(&piece);
        }
        inner.is_begun = !first.is_empty();
        if !inner.is_begun {
            inner.events.pop_front();
        }
        inner.bytes = inner.bytes.saturating_sub(piece.len());
        self.taken.notify_one();
        Some(Chunk::Bytes(piece))
    }
}

/// The client's end of an outbox. Dropping it signals a disconnect.
pub(super) struct Reader(Arc<Outbox>);

impl Reader {
    pub fn new(outbox: Arc<Outbox>) -> Self {
        Reader(outbox)
    }

    /// Waits for the next chunk.
    pub async fn take(&self) -> Chunk {
        loop {
            if let Some(taken) = self.0.take_now() {
                return taken;
            }
            self.0.filled.notified().await;
        }
    }
}

impl Drop for Reader {
    fn drop(&mut self) {
        self.0.gone.notify_one();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const IDLE: Duration = Duration::from_millis(100);
    const LONG: Duration = Duration::from_secs(60);

    fn outbox() -> (Arc<Outbox>, Reader) {
        let outbox = Arc::new(Outbox::default());
        (outbox.clone(), Reader::new(outbox))
    }

    /// Returns the next bytes, or `None` at a clean end.
    async fn next(reader: &Reader) -> Option<Bytes> {
        match reader.take().await {
            Chunk::Bytes(bytes) => Some(bytes),
            Chunk::End => None,
            Chunk::Aborted(why) => panic!("{why}"),
        }
    }

    fn event(letter: u8, bytes: usize) -> Bytes {
        vec![letter; bytes].into()
    }

    #[tokio::test]
    async fn who_takes_nothing_is_cut_and_frees_what_waits() {
        let (outbox, reader) = outbox();
        let mut put = 0;
        while outbox.put(event(b'x', 50_000), IDLE).await {
            put += 1;
        }
        assert_eq!(put, 2, "the bound is 128 KiB");
        outbox.cut(Bytes::from_static(b"lagging"));
        assert_eq!(next(&reader).await.unwrap(), "lagging");
        assert_eq!(next(&reader).await, None);
    }

    #[tokio::test]
    async fn who_takes_piece_by_piece_gets_everything() {
        let (outbox, reader) = outbox();
        let filler = outbox.clone();
        let filling = tokio::spawn(async move {
            for letter in *b"abc" {
                assert!(filler.put(event(letter, 1 << 20), LONG).await, "it takes a piece now and then");
            }
            filler.end(Bytes::from_static(b"end"));
        });
        let mut all = Vec::new();
        while let Some(piece) = next(&reader).await {
            assert!(piece.len() <= CHUNK_BYTES);
            all.extend_from_slice(&piece);
        }
        filling.await.unwrap();
        assert_eq!((all.len(), &all[all.len() - 3..]), (3 * (1 << 20) + 3, &b"end"[..]));
    }

    #[tokio::test]
    async fn how_long_an_event_waits_counts_until_all_of_it_is_taken() {
        let (outbox, reader) = outbox();
        assert_eq!(outbox.waits_for(), Duration::ZERO);
        assert!(outbox.put(event(b'x', 2 * CHUNK_BYTES), IDLE).await);
        let before = Instant::now();
        next(&reader).await.unwrap();
        // Both sides read the clock, so the side that must be smaller is evaluated first.
        assert!(before.elapsed() <= outbox.waits_for(), "half of it is there since before");
        next(&reader).await.unwrap();
        assert_eq!(outbox.waits_for(), Duration::ZERO);
    }

    #[tokio::test]
    async fn half_an_event_is_followed_by_nothing_and_is_no_good_end() {
        let (outbox, reader) = outbox();
        assert!(outbox.put(event(b'x', 1 << 20), IDLE).await);
        next(&reader).await.unwrap();
        outbox.cut(Bytes::from_static(b"lagging"));
        assert!(matches!(reader.take().await, Chunk::Aborted(_)));
    }

    #[tokio::test]
    async fn what_breaks_off_has_no_good_end_and_what_ended_keeps_its_own() {
        let (outbox, reader) = outbox();
        assert!(outbox.put(event(b'x', 10), IDLE).await);
        outbox.break_off();
        assert_eq!(next(&reader).await.unwrap().len(), 10);
        assert!(matches!(reader.take().await, Chunk::Aborted(_)));

        let (outbox, reader) = self::outbox();
        outbox.end(Bytes::from_static(b"end"));
        outbox.break_off();
        assert_eq!(next(&reader).await.unwrap(), "end");
        assert_eq!(next(&reader).await, None);
    }
}
