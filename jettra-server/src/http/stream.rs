//! Answers that are written while they are sent.
//!
//! A body that breaks off must never look like a whole one: half an array, or a stream of events that stops in the
//! middle of one, would be taken for everything. So a body has only one good end, [`Piece::End`], which the writer
//! has to say. Whatever else becomes of the writer (an error, a client that takes nothing, a panic) breaks the
//! connection, which every HTTP client sees.
//!
//! - [`body`]: pieces as a body
//! - [`Writer`]: puts pieces in as they come, for tasks
//! - [`written`]: the same for what reads a collection on a thread that may block: it waits for its turn, and is
//!   bounded in time

use std::sync::Arc;
use std::time::{Duration, Instant};

use axum::body::Body;
use bytes::{Bytes, BytesMut};
use futures_util::{Stream, StreamExt as _};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc, oneshot};

use super::answer::Answer;
use super::lanes::Lanes;
use super::room::Room;
use crate::error::{Error, Result};
use crate::state::Halt;

/// Pieces that wait for the client.
const QUEUED: usize = 2;
/// Bytes of such an answer that are held at once: here, and by HTTP on its way to the kernel.
const HELD: usize = 2 * QUEUED * PIECE;
/// Bytes that are written before they are sent on: each piece wakes two threads. A client shows that it takes something once in so
/// many bytes.
const PIECE: usize = 64 << 10;

/// What comes next of a body.
#[derive(Debug)]
pub(super) enum Piece {
    /// These bytes.
    Bytes(Bytes),
    /// Nothing: this was all of it.
    End,
    /// Nothing, though there should be more.
    Broken(&'static str),
}

/// How long things may take.
#[derive(Debug, Clone, Copy)]
pub(super) struct Limits {
    /// Waiting for one's turn.
    pub(super) turn: Duration,
    /// A client that takes nothing.
    pub(super) idle: Duration,
}

/// These pieces as a body, which is whole only where they end with [`Piece::End`].
pub(super) fn body(pieces: impl Stream<Item = Piece> + Send + 'static) -> Body {
    let pieces = futures_util::stream::unfold(Some(pieces.boxed()), |pieces| async move {
        let mut pieces = pieces?;
        let broken = match pieces.next().await {
            Some(Piece::Bytes(bytes)) => return Some((Ok(bytes), Some(pieces))),
            Some(Piece::End) => return None,
            Some(Piece::Broken(why)) => why,
            None => "the answer broke off",
        };
        Some((Err(std::io::Error::other(broken)), None))
    });
    Body::from_stream(pieces)
}

/// The client is gone, or takes nothing.
#[derive(Debug)]
pub(super) struct Lost;

/// The end where pieces are put in. Dropping it breaks the body off.
pub(super) struct Writer {
    pieces: mpsc::Sender<Piece>,
    idle: Duration,
}

impl Writer {
    /// A writer and its body. A client that takes nothing for `idle` is [`Lost`].
    ///
    /// No more than `queued` pieces wait, and what is `kept` lives as long as the body.
    pub(super) fn new(idle: Duration, queued: usize, kept: impl Send + 'static) -> (Self, Body) {
        let (pieces, receiver) = mpsc::channel(queued);
        let body = body(futures_util::stream::unfold((receiver, kept), |(mut receiver, kept)| async move {
            Some((receiver.recv().await?, (receiver, kept)))
        }));
        (Writer { pieces, idle }, body)
    }

    /// Puts bytes in, once there is room.
    pub(super) async fn put(&self, bytes: Bytes) -> Result<(), Lost> {
        self.send(Piece::Bytes(bytes)).await
    }

    /// Says that this was all of it.
    pub(super) async fn end(self) -> Result<(), Lost> {
        self.send(Piece::End).await
    }

    /// Returns when the client has gone.
    pub(super) async fn lost(&self) {
        self.pieces.closed().await;
    }

    fn is_lost(&self) -> bool {
        self.pieces.is_closed()
    }

    async fn send(&self, piece: Piece) -> Result<(), Lost> {
        match tokio::time::timeout(self.idle, self.pieces.send(piece)).await {
            Ok(Ok(())) => Ok(()),
            _ => Err(Lost),
        }
    }
}

/// Why an answer breaks off.
#[derive(Debug)]
pub(super) enum Broken {
    /// The client is gone, or takes nothing.
    Lost,
    /// It could not be read.
    Failed(String),
}

impl From<Error> for Broken {
    fn from(error: Error) -> Self {
        Broken::Failed(error.to_string())
    }
}

impl From<Halt> for Broken {
    fn from(halt: Halt) -> Self {
        Broken::Failed(halt.to_string())
    }
}

/// Where [`written`] writes, on a thread that may block.
pub(super) struct Out<Head> {
    writer: Writer,
    /// Waits for the head until it is told, and with it for a body that is whole already.
    head: Option<oneshot::Sender<(Head, Option<BytesMut>)>>,
    is_whole: bool,
    buffer: BytesMut,
    _turn: OwnedSemaphorePermit,
}

impl<Head> Out<Head> {
    /// Tells what goes before the body. Its status is 200 from now on.
    pub(super) fn begin(&mut self, head: Head) {
        if let Some(waiting) = self.head.take() {
            // The caller may be gone; then the first piece finds nobody.
            waiting.send((head, None)).ok();
        }
    }

    /// Tells the head and all of the body, and so ends the answer. A short one is passed on at once, not in pieces.
    ///
    /// # Errors
    /// [`Broken::Lost`].
    pub(super) fn whole(&mut self, head: Head, text: BytesMut) -> Result<(), Broken> {
        if text.len() <= HELD
            && let Some(waiting) = self.head.take()
        {
            self.is_whole = true;
            return waiting.send((head, Some(text))).map_err(|_| Broken::Lost);
        }
        self.begin(head);
        self.write(|buffer| buffer.unsplit(text))
    }

    /// Whether it was told already what goes before the body.
    pub(super) fn has_begun(&self) -> bool {
        self.head.is_none()
    }

    /// Tells a long step, whenever it asks, whether anybody still waits for the answer, and whether it is late by `until`.
    pub(super) fn watch(&self, until: Instant) -> impl Fn() -> Result<()> + use<Head> {
        let pieces = self.writer.pieces.downgrade();
        move || match pieces.upgrade() {
            Some(pieces) if pieces.is_closed() => Err(Error::timeout("nobody waits for the answer any more")),
            Some(_) if Instant::now() <= until => Ok(()),
            _ => Err(Error::timeout(
                "the query took too long and was given up; nothing was written: narrow it, make an index for it \
                 (GET /api/explain says which), or give it longer with timeout=",
            )),
        }
    }

    /// Writes something, which is sent on once there is enough of it. Blocks while the client takes nothing.
    ///
    /// # Errors
    /// [`Broken::Lost`].
    pub(super) fn write(&mut self, write: impl FnOnce(&mut BytesMut)) -> Result<(), Broken> {
        write(&mut self.buffer);
        while self.buffer.len() >= PIECE {
            let piece = if self.buffer.len() < 2 * PIECE { self.buffer.split() } else { self.buffer.split_to(PIECE) };
            self.send(piece)?;
            if self.buffer.is_empty() {
                // Room for the next piece and the document that fills it, so that it is not copied as it grows.
                self.buffer.reserve(PIECE + PIECE / 8);
            }
        }
        Ok(())
    }

    fn send(&self, piece: BytesMut) -> Result<(), Broken> {
        let put = self.writer.put(piece.freeze());
        tokio::runtime::Handle::current().block_on(put).map_err(|Lost| Broken::Lost)
    }

    fn finish(mut self, written: Result<(), Broken>) {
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
        let runtime = tokio::runtime::Handle::current();
        let ended = ended.and_then(|()| runtime.block_on(self.writer.end()).map_err(|Lost| Broken::Lost));
        // Where it is not ended, the writer has been dropped, and so the client sees the connection break.
        match ended {
            Ok(()) => {}
            Err(Broken::Lost) => tracing::debug!("an answer was broken off: its client takes nothing, or is gone"),
            Err(Broken::Failed(_)) if is_lost => tracing::debug!("an answer was broken off: its client is gone"),
            Err(Broken::Failed(e)) => tracing::error!(error = e, "an answer broke off"),
        }
    }
}

/// The answer that `write` writes on a thread that may block, and what it told with it.
///
/// # Errors
/// `busy` where its turn among the `turns`, or `room` for it, does not come in time; `internal` where nothing was begun.
pub(super) async fn written<Head: Send + 'static>(
    (turns, lanes, room): (&Arc<Semaphore>, &Lanes, &Room),
    limits: Limits,
    write: impl FnOnce(&mut Out<Head>) -> Result<(), Broken> + Send + 'static,
) -> Result<(Head, Answer)> {
    let turn = tokio::time::timeout(limits.turn, turns.clone().acquire_owned()).await;
    let turn = turn
        .ok()
        .and_then(Result::ok)
        .ok_or_else(|| Error::busy("too many queries are being answered: try again in a moment"))?;
    let held = room.wait(HELD, limits.turn).await?;
    let (writer, body) = Writer::new(limits.idle, QUEUED, held);
    let (head, begun) = oneshot::channel();
    let mut out = Out { writer, head: Some(head), is_whole: false, buffer: BytesMut::new(), _turn: turn };
    let job = move || {
        let written = write(&mut out);
        out.finish(written);
    };
    let (head, whole) =
        lanes.run(job, begun).await.map_err(|_| Error::internal("an answer broke off before it began"))?;
    Ok((head, whole.map_or_else(|| Answer::stream(body), |text| Answer::raw_json(text.freeze()))))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used)]

    use super::*;

    const LIMITS: Limits = Limits { turn: Duration::from_millis(50), idle: Duration::from_millis(100) };
    /// For those who take what comes, on a machine that may stand still for a moment.
    const PATIENT: Limits = Limits { idle: Duration::from_secs(10), ..LIMITS };

    /// A body to its end: its bytes, and whether the end was a good one.
    async fn read(body: Body) -> (Vec<u8>, bool) {
        let mut stream = body.into_data_stream();
        let mut all = Vec::new();
        while let Some(piece) = stream.next().await {
            match piece {
                Ok(piece) => all.extend_from_slice(&piece),
                Err(_) => {
                    assert!(stream.next().await.is_none(), "nothing follows");
                    return (all, false);
                }
            }
        }
        (all, true)
    }

    fn one() -> (Arc<Semaphore>, Room) {
        (Arc::new(Semaphore::new(1)), Room::new(HELD))
    }

    /// Writes as a query does, alone.
    async fn written<Head: Send + 'static>(
        (turns, room): &(Arc<Semaphore>, Room),
        limits: Limits,
        write: impl FnOnce(&mut Out<Head>) -> Result<(), Broken> + Send + 'static,
    ) -> Result<(Head, Body)> {
        let (head, answer) = super::written((turns, &Lanes::default(), room), limits, write).await?;
        Ok((head, answer.into_response().into_body()))
    }

    /// Writes `count` lines of 10 bytes.
    fn lines(out: &mut Out<u64>, count: usize) -> Result<(), Broken> {
        out.begin(7);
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
        let failing = |out: &mut Out<u64>| {
            lines(out, 100)?;
            Err(Broken::Failed("the disk".to_owned()))
        };
        let (_, body) = written(&one(), PATIENT, failing).await.unwrap();
        assert!(!read(body).await.1);
        let panicking = |out: &mut Out<u64>| {
            lines(out, 100)?;
            panic!("a bug");
        };
        let (_, body) = written(&one(), PATIENT, panicking).await.unwrap();
        assert!(!read(body).await.1);
    }

    #[tokio::test]
    async fn what_is_whole_at_once_arrives_whole() {
        for bytes in [0, 10, HELD, HELD + 1] {
            let whole = move |out: &mut Out<u64>| out.whole(7, BytesMut::from(&vec![b'x'; bytes][..]));
            let (head, body) = written(&one(), PATIENT, whole).await.unwrap();
            assert_eq!((head, read(body).await), (7, (vec![b'x'; bytes], true)));
        }
    }

    #[tokio::test]
    async fn who_takes_nothing_for_too_long_finds_a_broken_answer_and_frees_its_turn() {
        let turns = one();
        // All but the last piece fit before the client has taken anything: the end has to be told as well.
        for count in [QUEUED * PIECE / 10, 100_000] {
            let (_, body) = written(&turns, LIMITS, move |out| lines(out, count)).await.unwrap();
            let turn =
                tokio::time::timeout(Duration::from_secs(10), turns.0.acquire()).await.expect("the turn is free");
            drop(turn);
            let (bytes, is_whole) = read(body).await;
            assert!(!is_whole, "{} bytes of {count} lines", bytes.len());
        }
    }

    #[tokio::test]
    async fn who_takes_a_little_now_and_then_gets_everything() {
        let (_, body) = written(&one(), PATIENT, |out| lines(out, 30_000)).await.unwrap();
        let mut stream = body.into_data_stream();
        let mut bytes = 0;
        while let Some(piece) = stream.next().await {
            bytes += piece.unwrap().len();
            tokio::time::sleep(LIMITS.idle / 4).await;
        }
        assert_eq!(bytes, 300_000);
    }

    #[tokio::test]
    async fn what_takes_too_long_is_broken_off_and_what_nobody_reads_ends() {
        let endless = |limit: Duration| {
            move |out: &mut Out<()>| {
                out.begin(());
                let go_on = out.watch(Instant::now() + limit);
                loop {
                    go_on()?;
                }
            }
        };
        let (_, body) = written(&one(), PATIENT, endless(Duration::ZERO)).await.unwrap();
        assert!(!read(body).await.1);

        let turns = one();
        let endless = endless(Duration::from_secs(60));
        let (_, body) = written(&turns, PATIENT, endless).await.unwrap();
        assert!(written::<()>(&turns, PATIENT, |_| Ok(())).await.is_err(), "its turn does not come");
        drop(body);
        drop(
            tokio::time::timeout(Duration::from_secs(10), turns.0.acquire()).await.expect("the turn is free").unwrap(),
        );
    }

    #[tokio::test]
    async fn what_panics_before_its_beginning_is_an_error() {
        assert!(written::<()>(&one(), PATIENT, |_| panic!("a bug")).await.is_err());
    }
}
