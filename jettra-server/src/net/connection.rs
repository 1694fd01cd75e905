//! One connection: its bytes, what its client has shown, and what it has to take.

use std::collections::BTreeMap;
use std::io::{Error, ErrorKind, IoSlice, Result};
use std::net::SocketAddr;
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU8, AtomicU32, AtomicU64, Ordering};
use std::task::{Context, Poll, ready};
use std::time::Duration;

use parking_lot::Mutex;
use smallvec::SmallVec;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio::sync::Notify;
use tokio::time::{Instant, Sleep};

use crate::auth::Principal;
use crate::error;
use crate::service::budgets::quotas::{Quota, QuotaPermit};

/// The parts of a write up to this size are copied into one buffer.
const MAX_JOINED_BYTES: usize = 2048;

/// What the client of a connection has shown of itself.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum AuthLevel {
    /// Nothing that anybody else could not.
    Nothing,
    /// A user's credentials, or that it is on this machine while no password is set.
    User,
    /// An administrator's credentials.
    Admin,
    /// Another node's proof.
    Node,
}

/// What is known of a connection while it lasts.
pub struct Connection {
    pub peer: SocketAddr,
    /// A [`AuthLevel`]; it only rises.
    shown: AtomicU8,
    /// Whether it has one of the places that are kept for few.
    is_extra: AtomicBool,
    began: Instant,
    /// Whether there was a request.
    has_asked: AtomicBool,
    /// Requests that are being answered.
    asking: AtomicU32,
    /// How many there were.
    asked: AtomicU64,
    /// How many bytes the last one has behind its head; the highest number where that is not told.
    length: AtomicU64,
    /// When the last byte came or went, in microseconds since `began`.
    last_byte: AtomicU64,
    cut: Notify,
    /// Whether it carries several requests at once, each as a stream (HTTP/2).
    has_streams: AtomicBool,
    /// Whether it is HTTP/1.0, where the end of an answer and of its connection are one.
    is_old: AtomicBool,
    /// Whose it is, with its place among his.
    owner: Mutex<Option<(String, QuotaPermit)>>,
    /// What waits for the client, by number, and since when. Only where there are streams.
    waiting: Mutex<BTreeMap<u64, Instant>>,
    numbers: AtomicU64,
}

impl Connection {
    pub fn new(peer: SocketAddr, is_extra: bool) -> Self {
        Connection {
            peer,
            shown: AtomicU8::new(AuthLevel::Nothing as u8),
            is_extra: AtomicBool::new(is_extra),
            began: Instant::now(),
            has_asked: AtomicBool::new(false),
            asking: AtomicU32::new(0),
            asked: AtomicU64::new(0),
            length: AtomicU64::new(0),
            last_byte: AtomicU64::new(0),
            cut: Notify::new(),
            has_streams: AtomicBool::new(false),
            is_old: AtomicBool::new(false),
            owner: Mutex::default(),
            waiting: Mutex::default(),
            numbers: AtomicU64::new(0),
        }
    }

    /// Notes what the client has shown.
    pub fn shows(&self, shown: AuthLevel) {
        self.shown.fetch_max(shown as u8, Ordering::Relaxed);
    }

    /// Counts it among those of a user, unless it is one already.
    ///
    /// # Errors
    /// `busy` where he has too many.
    pub fn belongs_to(&self, user: &Principal, all: &Quota) -> error::Result<()> {
        let mut owner = self.owner.lock();
        if owner.as_ref().is_none_or(|(known, _)| *known != user.name) {
            *owner = Some((user.name.clone(), all.try_acquire(user, 1)?));
        }
        Ok(())
    }

    /// Counts the connection against its user's quota and raises its priority. `has_credentials` is false in protected mode.
    ///
    /// # Errors
    /// `busy` if the user has too many connections, or if this one has a slot that is reserved for administrators.
    pub fn admit(&self, user: &Principal, quota: &Quota, has_credentials: bool) -> error::Result<()> {
        let is_admin = user.roles.is_admin();
        self.belongs_to(user, quota)?;
        if self.is_extra() && !is_admin {
            return Err(error::Error::busy("too many connections: try again in a moment, or raise MaxConnections"));
        }
        self.shows(if is_admin && has_credentials { AuthLevel::Admin } else { AuthLevel::User });
        Ok(())
    }

    /// The user of the latest authenticated request.
    pub fn user(&self) -> Option<String> {
        self.owner.lock().as_ref().map(|(name, _)| name.clone())
    }

    /// The most that the client has shown.
    pub fn shown(&self) -> AuthLevel {
        match self.shown.load(Ordering::Relaxed) {
            0 => AuthLevel::Nothing,
            1 => AuthLevel::User,
            2 => AuthLevel::Admin,
            _ => AuthLevel::Node,
        }
    }

    /// Whether it has one of the places that are kept for nodes, administrators and probes.
    pub fn is_extra(&self) -> bool {
        self.is_extra.load(Ordering::Relaxed)
    }

    /// Gives it a place like any other.
    pub fn is_no_longer_extra(&self) {
        self.is_extra.store(false, Ordering::Relaxed);
    }

    /// Notes a request, until what this returns is dropped. `length`: of its body, where that is known.
    pub fn asks(self: &Arc<Self>, length: Option<u64>) -> Asking {
        self.has_asked.store(true, Ordering::Relaxed);
        self.length.store(length.unwrap_or(u64::MAX), Ordering::Relaxed);
        self.asked.fetch_add(1, Ordering::Relaxed);
        self.asking.fetch_add(1, Ordering::Relaxed);
        Asking(self.clone())
    }

    /// Whether a request is being answered; its answer may still be on its way when it no longer is.
    pub fn is_asking(&self) -> bool {
        self.asking.load(Ordering::Relaxed) > 0
    }

    /// Whether this many requests are answered, and `came` is the whole body of the last one.
    pub fn has_whole(&self, requests: u64, came: u64) -> bool {
        !self.is_asking()
            && self.asked.load(Ordering::Relaxed) == requests
            && self.length.load(Ordering::Relaxed) == came
    }

    /// Notes that a byte came or went.
    pub fn touch(&self) {
        let elapsed_us = u64::try_from(self.began.elapsed().as_micros()).unwrap_or(u64::MAX);
        self.last_byte.store(elapsed_us, Ordering::Relaxed);
    }

    /// When the last byte came or went.
    pub fn last_byte(&self) -> Instant {
        self.began + Duration::from_micros(self.last_byte.load(Ordering::Relaxed))
    }

    /// How long no byte has come or gone.
    pub fn idle(&self) -> Duration {
        self.last_byte().elapsed()
    }

    /// Ends it.
    pub fn cut(&self) {
        self.cut.notify_one();
    }

    /// Returns when it has to end.
    pub async fn is_cut(&self) {
        self.cut.notified().await;
    }

    /// Says that it is HTTP/2.
    pub fn carries_streams(&self) {
        self.has_streams.store(true, Ordering::Relaxed);
    }

    /// Notes whether it is HTTP/1.0.
    pub fn is_of_old(&self, is_old: bool) {
        self.is_old.store(is_old, Ordering::Relaxed);
    }

    /// Whether a long answer that breaks off shows: not over HTTP/1.0.
    pub fn shows_breaks(&self) -> bool {
        !self.is_old.load(Ordering::Relaxed)
    }

    /// Whether it is HTTP/2.
    pub fn has_streams(&self) -> bool {
        self.has_streams.load(Ordering::Relaxed)
    }

    /// Notes that something waits for the client from now on: what has this number already, or gets one.
    pub fn waits_for_client(&self, number: Option<u64>) -> u64 {
        let number = number.unwrap_or_else(|| self.numbers.fetch_add(1, Ordering::Relaxed));
        self.waiting.lock().insert(number, Instant::now());
        number
    }

    /// Notes that this no longer waits for the client.
    pub fn does_not_wait(&self, number: u64) {
        self.waiting.lock().remove(&number);
    }

    /// Why it should not last any longer: no request arrived within `head` since it began, or nothing of a stream was
    /// taken for `send`.
    pub fn is_overdue(&self, head: Duration, send: Duration) -> Option<&'static str> {
        if !self.has_asked.load(Ordering::Relaxed) && self.began.elapsed() >= head {
            return Some("no request arrived");
        }
        let oldest = self.waiting.lock().values().min().copied();
        oldest.is_some_and(|since| since.elapsed() > send).then_some("a stream is stalled")
    }
}

/// A request that is being answered.
pub struct Asking(Arc<Connection>);

impl Drop for Asking {
    fn drop(&mut self) {
        self.0.asking.fetch_sub(1, Ordering::Relaxed);
    }
}

/// A connection's bytes. Fails where the other end takes nothing for too long of what is written.
pub struct Wire<S> {
    stream: S,
    connection: Arc<Connection>,
    limit: Duration,
    /// Runs while there is something to write that nobody takes.
    stands_still: Option<Pin<Box<Sleep>>>,
}

impl<S> Wire<S> {
    /// `limit` is how long the other end may take nothing.
    pub fn new(stream: S, connection: Arc<Connection>, limit: Duration) -> Self {
        Wire { stream, connection, limit, stands_still: None }
    }

    /// The stream itself, which nobody watches over any more.
    pub fn into_stream(self) -> S {
        self.stream
    }

    /// What a try to write came to, and whether it was the last one.
    fn written<T>(&mut self, context: &mut Context<'_>, written: Poll<Result<T>>) -> Poll<Result<T>> {
        if written.is_ready() {
            self.stands_still = None;
            self.connection.touch();
            return written;
        }
        let limit = self.limit;
        let timer = self.stands_still.get_or_insert_with(|| Box::pin(tokio::time::sleep(limit)));
        ready!(timer.as_mut().poll(context));
        Poll::Ready(Err(Error::new(ErrorKind::TimedOut, "the client has stopped reading the response")))
    }
}

impl<S: AsyncRead + Unpin> AsyncRead for Wire<S> {
    fn poll_read(mut self: Pin<&mut Self>, context: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<Result<()>> {
        let read = Pin::new(&mut self.stream).poll_read(context, buffer);
        if read.is_ready() {
            self.connection.touch();
        }
        read
    }
}

impl<S: AsyncWrite + Unpin> AsyncWrite for Wire<S> {
    fn poll_write(mut self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<Result<usize>> {
        let written = Pin::new(&mut self.stream).poll_write(context, bytes);
        self.written(context, written)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<Result<usize>> {
        // A short copy and `send` cost less than `writev`, which passes through the kernel's file layer.
        if slices.iter().map(|slice| slice.len()).sum::<usize>() <= MAX_JOINED_BYTES {
            let mut joined = SmallVec::<[u8; MAX_JOINED_BYTES]>::new();
            slices.iter().for_each(|slice| joined.extend_from_slice(slice));
            return self.poll_write(context, &joined);
        }

        let written = Pin::new(&mut self.stream).poll_write_vectored(context, slices);
        self.written(context, written)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, clippy::expect_used)]

    use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

    use super::*;

    const LIMIT: Duration = Duration::from_secs(1);

    fn connection() -> Arc<Connection> {
        Arc::new(Connection::new(SocketAddr::from(([127, 0, 0, 1], 1)), false))
    }

    #[tokio::test]
    async fn who_takes_nothing_is_cut_off_and_who_takes_a_little_is_not() {
        let (near, mut far) = tokio::io::duplex(1000);
        let mut wire = Wire::new(near, connection(), LIMIT);
        let slow = tokio::spawn(async move {
            let mut taken = vec![0; 100];
            for _ in 0..20 {
                tokio::time::sleep(LIMIT / 10).await;
                far.read_exact(&mut taken).await.unwrap();
            }
            far
        });
        wire.write_all(&[7; 3000]).await.expect("it takes something now and then");
        let _far = slow.await.unwrap();
        let refused = wire.write_all(&[7; 3000]).await.unwrap_err();
        assert_eq!(refused.kind(), ErrorKind::TimedOut);
    }

    #[test]
    fn who_asks_nothing_and_whose_stream_stands_still_is_overdue() {
        let long = Duration::from_secs(60);
        let connection = connection();
        assert_eq!(connection.is_overdue(Duration::ZERO, long), Some("no request arrived"));
        drop(connection.asks(None));
        assert_eq!(connection.is_overdue(Duration::ZERO, long), None);
        let number = connection.waits_for_client(None);
        let since = Instant::now();
        std::thread::sleep(Duration::from_millis(20));
        assert_eq!(connection.is_overdue(long, Duration::from_millis(10)), Some("a stream is stalled"));
        connection.waits_for_client(Some(number));
        assert_eq!(connection.is_overdue(long, since.elapsed()), None, "something was taken");
        connection.does_not_wait(number);
        assert_eq!(connection.is_overdue(long, Duration::ZERO), None);
    }
}
