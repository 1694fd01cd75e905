//! Receives the body of a request within the node's memory.
//!
//! A large body waits for all of its memory before it is read, so two of them cannot wait for each other's. If it then
//! arrives slowly while others need that memory, the rest of it goes to disk.

use std::time::Duration;

use bytes::{Bytes, BytesMut};
use futures_util::{FutureExt as _, Stream, StreamExt as _};
use tokio::time::Instant;

use super::permit::{Payer, Permit};
use crate::error::{Error, Result};
use crate::limits;
use crate::query::memory::RunWriter;
use crate::service::shared::internal;
use crate::sys::memory::Class;

/// This much of a body must arrive before it is charged in full, so announcing a large one costs others nothing. It
/// does not count against the user's quota, unless the sender is unknown.
const HEAD_BYTES: usize = 16 << 10;
/// The first charge of a body of unknown length, which grows by [`GROWTH`].
const FIRST_GUESS_BYTES: usize = 256 << 10;
const GROWTH: usize = 4;
/// A body that has had its memory for this long counts as slow.
const SLOW: Duration = Duration::from_millis(250);
const DISK_BUFFER_BYTES: usize = 64 << 10;

/// The rest of a rejected body is read and discarded up to this size. A socket that closes with unread data is reset,
/// and a client that is still sending would then lose the error.
pub const MAX_DISCARDED_BYTES: u64 = 256 << 20;
/// The time limit for discarding the rest of a body.
pub const MAX_DISCARD_TIME: Duration = Duration::from_secs(10);

/// The body of a request that is about to be read.
pub struct Upload<'a> {
    pub payer: Payer<'a>,
    /// Its length, if the client has stated one.
    pub declared: Option<usize>,
    pub max_bytes: usize,
    /// The longest wait for memory.
    pub max_wait: Duration,
}

/// A body that has arrived.
pub struct Received {
    pub bytes: Bytes,
    /// The request must hold it until its response.
    pub permit: Permit,
    /// The time in which the node waited for the client, which no time limit of the request covers.
    pub upload_time: Duration,
}

/// The pieces of a body, with the limits on its size and its time.
struct Pieces<S> {
    stream: S,
    received: usize,
    max_bytes: usize,
    deadline: Instant,
    upload_time: Duration,
    /// Set while a piece is awaited.
    awaited_since: Option<Instant>,
}

impl<S: Stream<Item = Result<Bytes>> + Unpin> Pieces<S> {
    /// Cancel-safe.
    async fn next(&mut self) -> Result<Option<Bytes>> {
        let since = *self.awaited_since.get_or_insert_with(Instant::now);
        let piece = tokio::time::timeout_at(self.deadline, self.stream.next()).await;
        self.upload_time += since.elapsed();
        self.awaited_since = None;

        let piece = piece.map_err(|_| Error::bad_request("the body did not arrive within 60 s"))?.transpose()?;

        self.received += piece.as_ref().map_or(0, Bytes::len);
        if self.received > self.max_bytes { Err(too_large(self.max_bytes)) } else { Ok(piece) }
    }
}

/// The error for a body beyond `limit`.
pub fn too_large(limit: usize) -> Error {
    Error::too_large(format!("the body exceeds {limit} bytes: send less per request, or raise MaxBodyBytes"))
        .with("limit", limit as u64)
}

impl Upload<'_> {
    /// Reads the whole body.
    ///
    /// # Errors
    /// Those of the stream; `too_large`; `busy`; `bad_request` if the body takes too long.
    pub async fn receive(&self, stream: impl Stream<Item = Result<Bytes>> + Unpin + Send) -> Result<Received> {
        let mut pieces = Pieces {
            stream,
            received: 0,
            max_bytes: self.max_bytes,
            deadline: Instant::now() + limits::BODY,
            upload_time: Duration::ZERO,
            awaited_since: None,
        };
        let first = pieces.next().await?.unwrap_or_default();

        let (permit, bytes) = if Some(first.len()) == self.declared {
            (self.reserve(first.len()).await?, first)
        } else {
            let (bytes, permit) = self.receive_pieces(BytesMut::from(&first[..]), &mut pieces).boxed().await?;
            (permit, bytes)
        };
        Ok(Received { bytes, permit, upload_time: pieces.upload_time })
    }

    async fn receive_pieces<S: Stream<Item = Result<Bytes>> + Unpin>(
        &self,
        mut body: BytesMut,
        pieces: &mut Pieces<S>,
    ) -> Result<(Bytes, Permit)> {
        let head_permit = self.reserve(self.declared.unwrap_or(self.max_bytes).min(HEAD_BYTES)).await?;
        while body.len() <= HEAD_BYTES {
            match pieces.next().await? {
                Some(piece) => body.extend_from_slice(&piece),
                None => return Ok((body.freeze(), head_permit)),
            }
        }
        drop(head_permit);

        let mut covered = self.declared.unwrap_or(FIRST_GUESS_BYTES.max(body.len()).min(self.max_bytes));
        let mut permit = self.reserve(covered).await?;
        body.reserve(covered.saturating_sub(body.len()));
        pieces.deadline = Instant::now() + limits::BODY;

        let mut tick = tokio::time::interval_at(Instant::now() + SLOW, SLOW);
        loop {
            tokio::select! {
                biased;
                _ = tick.tick() => if self.payer.service.memory().is_short() && self.payer.service.can_park() { break },
                piece = pieces.next() => match piece? {
                    Some(piece) => body.extend_from_slice(&piece),
                    None => return Ok((body.freeze(), permit)),
                },
            }

            // A body that cannot grow must not wait while it holds memory.
            if body.len() > covered {
                covered = (GROWTH * body.len()).min(self.max_bytes);
                let Some(larger) = self.payer.try_reserve(covered) else { break };
                permit = larger;
            }
        }

        let parked = self.append(self.payer.service.spill.writer(), body.freeze()).await?;
        drop(permit);
        self.receive_on_disk(parked, pieces).await
    }

    async fn receive_on_disk<S: Stream<Item = Result<Bytes>> + Unpin>(
        &self,
        mut parked: RunWriter,
        pieces: &mut Pieces<S>,
    ) -> Result<(Bytes, Permit)> {
        metrics::counter!("jettra_bodies_parked_total", "kind" => "request").increment(1);
        while let Some(piece) = pieces.next().await? {
            parked = self.append(parked, piece).await?;
        }

        let length = pieces.received;
        let permit = self.reserve(length).await?;
        let load = self.payer.service.blocking(move || {
            let mut body = Vec::with_capacity(length);
            for record in parked.finish()?.records(0, DISK_BUFFER_BYTES) {
                body.extend_from_slice(record?.payload());
            }
            Ok(Bytes::from(body))
        });
        Ok((load.await?, permit))
    }

    async fn append(&self, mut parked: RunWriter, bytes: Bytes) -> Result<RunWriter> {
        let write = self.payer.service.environment().blocking.spawn_write(move || {
            bytes.chunks(DISK_BUFFER_BYTES).try_for_each(|chunk| parked.push(&[], chunk)).map(|()| parked)
        });
        write.await.map_err(internal)?
    }

    async fn reserve(&self, bytes: usize) -> Result<Permit> {
        let is_free = bytes <= HEAD_BYTES && self.payer.class != Class::Login;
        let payer = Payer { quota: self.payer.quota.filter(|_| !is_free), ..self.payer };
        payer.reserve(bytes, self.max_wait).await
    }
}
