//! Results that are produced while they are sent.
//!
//! A truncated result must never look complete. A stream therefore has only one successful end, [`Chunk::End`], which the
//! producer must send. If the producer fails, panics or gives up on a stalled client, the stream ends without it, and the
//! protocol breaks the connection.
//!
//! Async tasks produce chunks through a [`Writer`]. Code that reads a collection on a blocking thread uses a [`Sink`].

use std::sync::Arc;
use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::StreamExt as _;
use futures_util::stream::BoxStream;
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use crate::error::{Error, Result};
use crate::query::Budget;
use crate::service::budgets::query_pool::QueryPool;
use crate::service::budgets::query_slots::{QuerySlots, Slot};
use crate::service::budgets::quotas::QuotaPermit;
use crate::service::budgets::work::READ_COPIES;
use crate::state::Halt;
use crate::sys::memory::{Charge, Class, Memory};

/// The maximum number of chunks that wait for the client.
const MAX_QUEUED_CHUNKS: usize = 2;
/// The memory that a streamed response holds, in this queue and in the HTTP layer's buffers.
pub(super) const MAX_BUFFERED_BYTES: usize = 2 * MAX_QUEUED_CHUNKS * CHUNK_BYTES;
/// The size of a chunk. Smaller chunks cost more, because each wakes two threads. Larger ones make a slow client look
/// stalled, because its progress is visible only once per chunk.
const CHUNK_BYTES: usize = 64 << 10;
/// A client that reads no chunk for this long has stalled.
const STALL: Duration = Duration::from_millis(250);

/// An item of a streamed body.
#[derive(Debug)]
pub enum Chunk {
    /// The next bytes of the body.
    Bytes(Bytes),
    /// The body is complete.
    End,
    /// The body is truncated, for this reason.
    Aborted(&'static str),
}

/// The time limits of a streamed response.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    /// The maximum wait for a query slot and for memory.
    pub(super) admission: Duration,
    /// The maximum wait for the client to read a chunk.
    pub(super) idle: Duration,
}

/// A stream of chunks. It is complete only if its last item is [`Chunk::End`].
pub type ChunkStream = BoxStream<'static, Chunk>;

/// The bytes of a result.
pub enum Output {
    Complete(Bytes),
    Stream(ChunkStream),
}

/// The client has disconnected or stalled.
#[derive(Debug)]
pub struct Disconnected;

/// The sending end of a streamed body. Dropping it without [`Writer::end`] aborts the body.
pub struct Writer {
    chunks: mpsc::Sender<Chunk>,
    idle: Duration,
}

impl Writer {
    /// Creates a writer and its body. A client that reads nothing for `idle` counts as [`Disconnected`].
    ///
    /// The queue holds at most `queued` chunks, and `kept` is dropped together with the body.
    pub fn new(idle: Duration, queued: usize, kept: impl Send + 'static) -> (Self, ChunkStream) {
        let (chunks, receiver) = mpsc::channel(queued);
        let body = futures_util::stream::unfold((receiver, kept), |(mut receiver, kept)| async move {
            Some((receiver.recv().await?, (receiver, kept)))
        });
        (Writer { chunks, idle }, body.boxed())
    }

    /// Sends `bytes`, waiting for space in the queue.
    pub async fn put(&self, bytes: Bytes) -> Result<(), Disconnected> {
        self.send(Chunk::Bytes(bytes)).await
    }

    /// Marks the body as complete.
    pub async fn end(self) -> Result<(), Disconnected> {
        self.send(Chunk::End).await
    }

    /// Waits until the client disconnects.
    pub async fn disconnected(&self) {
        self.chunks.closed().await;
    }

    fn is_lost(&self) -> bool {
        self.chunks.is_closed()
    }

    /// Sends from synchronous code. Blocks only if the queue is full, which a result of one chunk never causes.
    #[allow(clippy::disallowed_methods, reason = "results of several chunks are not simulated")]
    fn send_blocking(&self, chunk: Chunk) -> Result<(), StreamError> {
        let Err(unsent) = self.chunks.try_send(chunk) else { return Ok(()) };
        let sent = tokio::runtime::Handle::current().block_on(self.send(unsent.into_inner()));
        sent.map_err(|Disconnected| StreamError::Disconnected)
    }

    async fn send(&self, chunk: Chunk) -> Result<(), Disconnected> {
        match tokio::time::timeout(self.idle, self.chunks.send(chunk)).await {
            Ok(Ok(())) => Ok(()),
            _ => Err(Disconnected),
        }
    }
}

/// The reason why a streamed response was aborted.
#[derive(Debug)]
pub enum StreamError {
    /// The client has disconnected or stalled.
    Disconnected,
    /// Producing the result failed.
    Failed(String),
}

impl From<Error> for StreamError {
    fn from(error: Error) -> Self {
        StreamError::Failed(error.to_string())
    }
}

impl From<Halt> for StreamError {
    fn from(halt: Halt) -> Self {
        StreamError::Failed(halt.to_string())
    }
}

/// Where [`run`] writes, on a thread that may block.
pub struct Sink<Head> {
    writer: Writer,
    /// Sends the head to the caller, along with the body if that is already complete. `None` once the head is sent.
    head: Option<oneshot::Sender<(Head, Option<BytesMut>)>>,
    is_whole: bool,
    buffer: BytesMut,
    slot: Arc<Slot>,
    /// The query that leaves its core to others while the client is slow.
    budget: Option<Budget>,
    /// The query's charge for documents whose size it does not know yet.
    documents: Option<Charge>,
}

impl<Head> Sink<Head> {
    /// Names the query that writes here, the quota that it holds until it has run for long, and its charge for documents.
    pub fn attach(&mut self, budget: Budget, quota: QuotaPermit, documents: Option<Charge>) {
        self.budget = Some(budget);
        self.documents = documents;
        self.slot.attach(quota);
    }

    /// Sends the head. From here on, a failure can only abort the body, not change the status.
    pub fn start(&mut self, head: Head) {
        if let Some(waiting) = self.head.take() {
            // If the caller is gone, sending the first chunk detects it.
            waiting.send((head, None)).ok();
        }
    }

    /// Sends the head and the entire body. A short body is passed on in one piece instead of being streamed.
    pub fn complete(&mut self, head: Head, text: BytesMut) -> Result<(), StreamError> {
        if text.len() <= MAX_BUFFERED_BYTES
            && let Some(waiting) = self.head.take()
        {
            self.is_whole = true;
            return waiting.send((head, Some(text))).map_err(|_| StreamError::Disconnected);
        }
        self.start(head);
        self.write(|buffer| buffer.unsplit(text))
    }

    /// Whether the head has been sent.
    pub fn has_started(&self) -> bool {
        self.head.is_none()
    }

    pub fn is_disconnected(&self) -> bool {
        self.writer.is_lost()
    }

    /// Returns a check for long-running work, which fails once the client has disconnected or `until` has passed.
    pub fn cancellation_check(&self, until: Instant) -> impl Fn() -> Result<()> + use<Head> {
        let chunks = self.writer.chunks.downgrade();
        let slot = Arc::downgrade(&self.slot);
        move || match (chunks.upgrade().zip(slot.upgrade()), Instant::now()) {
            (Some((chunks, _)), _) if chunks.is_closed() => Err(Error::timeout("the client has disconnected")),
            (Some((_, slot)), now) if now <= until => {
                slot.note_time(now);
                Ok(())
            }
            _ => Err(Error::timeout(
                "the query timed out; nothing was written: narrow it, create an index for it (see GET /api/explain), \
                 or allow more time with timeout=",
            )),
        }
    }

    /// Appends to the body and sends each full chunk. Blocks while the queue is full.
    pub fn write(&mut self, write: impl FnOnce(&mut BytesMut)) -> Result<(), StreamError> {
        write(&mut self.buffer);
        while self.buffer.len() >= CHUNK_BYTES {
            let chunk = if self.buffer.len() < 2 * CHUNK_BYTES {
                self.buffer.split()
            } else {
                self.buffer.split_to(CHUNK_BYTES)
            };
            self.send(chunk)?;
            if self.buffer.is_empty() {
                // Reserve a chunk plus the document that overflows it, to avoid reallocating as the buffer grows.
                self.buffer.reserve(CHUNK_BYTES + CHUNK_BYTES / 8);
            }
        }
        Ok(())
    }

    fn send(&mut self, chunk: BytesMut) -> Result<(), StreamError> {
        if self.writer.chunks.capacity() == 0 {
            self.slot.make_long();
            self.budget.iter().for_each(Budget::end_turn);
            self.shrink_if_stalled();
        }
        self.writer.send_blocking(Chunk::Bytes(chunk.freeze()))
    }

    /// Keeps only the memory for the documents that the query has met, if the client does not read.
    #[allow(clippy::disallowed_methods, reason = "results of several chunks are not simulated")]
    fn shrink_if_stalled(&mut self) {
        let (Some(documents), Some(budget)) = (&mut self.documents, &self.budget) else { return };
        let has_room = async { tokio::time::timeout(STALL, self.writer.chunks.reserve()).await.is_ok() };
        if !tokio::runtime::Handle::current().block_on(has_room) {
            documents.shrink_to(READ_COPIES * budget.largest_document_bytes());
        }
    }

    fn finish(mut self, written: Result<(), StreamError>) {
        let is_lost = self.writer.is_lost();
        if self.is_whole && written.is_ok() {
            return;
        }
        let ended = written.and_then(|()| {
            let rest = self.buffer.split();
            if !rest.is_empty() {
                self.send(rest)?;
            }
            Ok(())
        });
        let ended = ended.and_then(|()| self.writer.send_blocking(Chunk::End));
        // Without the end, dropping the writer breaks the client's connection.
        match ended {
            Ok(()) => {}
            Err(StreamError::Disconnected) => tracing::debug!("aborted a response: the client stalled or disconnected"),
            Err(StreamError::Failed(_)) if is_lost => tracing::debug!("aborted a response: the client disconnected"),
            Err(StreamError::Failed(e)) => tracing::error!(error = e, "aborted a response"),
        }
    }
}

/// Runs `write` on the query pool, and returns the head and the body that it produces.
///
/// # Errors
/// `busy` if no slot or memory becomes available in time; `internal` if `write` ends without sending a head.
pub(super) async fn run<Head: Send + 'static>(
    (slots, pool, memory): (&Arc<QuerySlots>, &QueryPool, &Arc<Memory>),
    limits: Limits,
    write: impl FnOnce(&mut Sink<Head>) -> Result<(), StreamError> + Send + 'static,
) -> Result<(Head, Output)> {
    let deadline = Instant::now() + limits.admission;
    let slot = Arc::new(slots.acquire(limits.admission).await?);
    let held =
        memory.acquire(Class::Response, MAX_BUFFERED_BYTES, deadline.saturating_duration_since(Instant::now())).await?;
    let (writer, body) = Writer::new(limits.idle, MAX_QUEUED_CHUNKS, held);
    let (head, begun) = oneshot::channel();
    let mut out = Sink {
        writer,
        head: Some(head),
        is_whole: false,
        buffer: BytesMut::new(),
        slot,
        budget: None,
        documents: None,
    };
    let job = move || {
        let written = write(&mut out);
        out.finish(written);
    };
    let (head, whole) =
        pool.run(job, begun).await.map_err(|_| Error::internal("the query was aborted before it produced a result"))?;
    Ok((head, whole.map_or(Output::Stream(body), |text| Output::Complete(text.freeze()))))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sys::environment::Environment;

    const LIMITS: Limits = Limits { admission: Duration::from_millis(50), idle: Duration::from_millis(100) };
    /// Limits for tests whose client keeps reading, with slack for a machine that pauses.
    const PATIENT: Limits = Limits { idle: Duration::from_secs(10), ..LIMITS };

    /// Reads a body to its end. Returns its bytes and whether it was complete.
    async fn read(mut body: ChunkStream) -> (Vec<u8>, bool) {
        let mut all = Vec::new();
        loop {
            match body.next().await {
                Some(Chunk::Bytes(bytes)) => all.extend_from_slice(&bytes),
                end => return (all, matches!(end, Some(Chunk::End))),
            }
        }
    }

    fn one() -> (Arc<QuerySlots>, Arc<Memory>) {
        (QuerySlots::new(1, Memory::of(0)), Memory::of(MAX_BUFFERED_BYTES))
    }

    /// Runs `write` like a query, on its own pool.
    async fn written<Head: Send + 'static>(
        (permits, budget): &(Arc<QuerySlots>, Arc<Memory>),
        limits: Limits,
        write: impl FnOnce(&mut Sink<Head>) -> Result<(), StreamError> + Send + 'static,
    ) -> Result<(Head, ChunkStream)> {
        let (head, answer) =
            super::run((permits, &QueryPool::new(&Environment::system()), budget), limits, write).await?;
        Ok(match answer {
            Output::Complete(bytes) => (head, futures_util::stream::iter([Chunk::Bytes(bytes), Chunk::End]).boxed()),
            Output::Stream(chunks) => (head, chunks),
        })
    }

    /// Writes `count` lines of 10 bytes.
    fn lines(out: &mut Sink<u64>, count: usize) -> Result<(), StreamError> {
        out.start(7);
        for _ in 0..count {
            out.write(|text| text.extend_from_slice(b"123456789\n"))?;
        }
        Ok(())
    }

    #[tokio::test]
    async fn only_what_was_written_to_its_end_looks_whole() {
        for count in [0, 1, 100_000] {
            let (head, body) = written(&one(), PATIENT, move |out| lines(out, count)).await.unwrap();
            assert_eq!((head, read(body).await), (7, (b"123456789\n".repeat(count), true)));
        }
        let failing = |out: &mut Sink<u64>| {
            lines(out, 100)?;
            Err(StreamError::Failed("the disk".to_owned()))
        };
        let (_, body) = written(&one(), PATIENT, failing).await.unwrap();
        assert!(!read(body).await.1);
        let panicking = |out: &mut Sink<u64>| {
            lines(out, 100)?;
            panic!("a bug");
        };
        let (_, body) = written(&one(), PATIENT, panicking).await.unwrap();
        assert!(!read(body).await.1);
    }

    #[tokio::test]
    async fn what_is_whole_at_once_arrives_whole() {
        for bytes in [0, 10, MAX_BUFFERED_BYTES, MAX_BUFFERED_BYTES + 1] {
            let whole = move |out: &mut Sink<u64>| out.complete(7, BytesMut::from(&vec![b'x'; bytes][..]));
            let (head, body) = written(&one(), PATIENT, whole).await.unwrap();
            assert_eq!((head, read(body).await), (7, (vec![b'x'; bytes], true)));
        }
    }

    #[tokio::test]
    async fn who_takes_nothing_for_too_long_finds_a_broken_answer_and_frees_its_turn() {
        let permits = one();
        // With the smaller count, all data fits in the queue and only the end marker blocks.
        for count in [MAX_QUEUED_CHUNKS * CHUNK_BYTES / 10, 100_000] {
            let (_, body) = written(&permits, LIMITS, move |out| lines(out, count)).await.unwrap();
            let is_free = async {
                while permits.0.running() > 0 {
                    tokio::time::sleep(Duration::from_millis(1)).await;
                }
            };
            tokio::time::timeout(Duration::from_secs(10), is_free).await.expect("the turn is free");
            let (bytes, is_whole) = read(body).await;
            assert!(!is_whole, "{} bytes of {count} lines", bytes.len());
        }
    }

    #[tokio::test]
    async fn who_takes_a_little_now_and_then_gets_everything() {
        let (_, body) = written(&one(), PATIENT, |out| lines(out, 30_000)).await.unwrap();
        let mut stream = body;
        let mut bytes = 0;
        while let Some(Chunk::Bytes(chunk)) = stream.next().await {
            bytes += chunk.len();
            tokio::time::sleep(LIMITS.idle / 4).await;
        }
        assert_eq!(bytes, 300_000);
    }

    #[tokio::test]
    async fn what_takes_too_long_is_broken_off_and_what_nobody_reads_ends() {
        let endless = |limit: Duration| {
            move |out: &mut Sink<()>| {
                out.start(());
                let check_canceled = out.cancellation_check(Instant::now() + limit);
                loop {
                    check_canceled()?;
                }
            }
        };
        let (_, body) = written(&one(), PATIENT, endless(Duration::ZERO)).await.unwrap();
        assert!(!read(body).await.1);

        let permits = one();
        let endless = endless(Duration::from_secs(60));
        let (_, body) = written(&permits, PATIENT, endless).await.unwrap();
        assert!(written::<()>(&permits, PATIENT, |_| Ok(())).await.is_err(), "its turn does not come");
        drop(body);
        drop(
            tokio::time::timeout(Duration::from_secs(10), permits.0.acquire(Duration::from_secs(20)))
                .await
                .expect("the turn is free")
                .unwrap(),
        );
    }

    #[tokio::test]
    async fn what_panics_before_its_beginning_is_an_error() {
        assert!(written::<()>(&one(), PATIENT, |_| panic!("a bug")).await.is_err());
    }
}
