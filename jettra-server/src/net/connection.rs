//! The state of one client connection: its authentication level, its activity and its send timeout.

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

/// How the client of a connection has authenticated, from the lowest priority to the highest.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum AuthLevel {
    /// The client has not authenticated.
    Nothing,
    /// A user's credentials, or a local client in protected mode.
    User,
    /// An administrator's credentials.
    Admin,
    /// Another node's proof of the cluster secret.
    Node,
}

/// The state of a connection, shared by its task, its requests and the slot table.
pub struct Connection {
    pub peer: SocketAddr,
    /// An [`AuthLevel`], which never decreases.
    shown: AtomicU8,
    /// Whether the connection occupies a reserved slot beyond `MaxConnections`.
    is_extra: AtomicBool,
    began: Instant,
    /// Whether any request has arrived.
    has_asked: AtomicBool,
    /// The number of requests in progress.
    asking: AtomicU32,
    /// The total number of requests.
    asked: AtomicU64,
    /// The body length of the latest request, or `u64::MAX` if it is unknown.
    length: AtomicU64,
    /// When the last byte came or went, in microseconds since `began`.
    last_byte: AtomicU64,
    cut: Notify,
    /// Whether the connection multiplexes requests as HTTP/2 streams.
    has_streams: AtomicBool,
    /// Whether the client uses HTTP/1.0, in which closing the connection marks the end of a streamed response.
    is_old: AtomicBool,
    /// The authenticated user's name, and the permit from that user's connection quota.
    owner: Mutex<Option<(String, QuotaPermit)>>,
    /// The HTTP/2 responses that wait for the client to read, by id, with the time at which each began to wait.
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

    /// Raises the authentication level to at least `auth_level`.
    pub fn raise_auth_level(&self, shown: AuthLevel) {
        self.shown.fetch_max(shown as u8, Ordering::Relaxed);
    }

    /// Counts the connection against the quota of `user`, unless it already counts for that user.
    ///
    /// # Errors
    /// `busy` if the user has too many connections.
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
        self.raise_auth_level(if is_admin && has_credentials { AuthLevel::Admin } else { AuthLevel::User });
        Ok(())
    }

    /// The user of the latest authenticated request.
    pub fn user(&self) -> Option<String> {
        self.owner.lock().as_ref().map(|(name, _)| name.clone())
    }

    /// The highest authentication level that the client has reached.
    pub fn auth_level(&self) -> AuthLevel {
        match self.shown.load(Ordering::Relaxed) {
            0 => AuthLevel::Nothing,
            1 => AuthLevel::User,
            2 => AuthLevel::Admin,
            _ => AuthLevel::Node,
        }
    }

    pub fn age(&self) -> Duration {
        self.began.elapsed()
    }

    /// Whether the connection occupies one of the slots reserved for nodes, administrators and probes.
    pub fn is_extra(&self) -> bool {
        self.is_extra.load(Ordering::Relaxed)
    }

    /// Moves the connection from a reserved slot to an ordinary one.
    pub fn is_no_longer_extra(&self) {
        self.is_extra.store(false, Ordering::Relaxed);
    }

    /// Counts a request as in progress until the guard is dropped. `length` is the size of its body, if known.
    pub fn begin_request(self: &Arc<Self>, length: Option<u64>) -> RequestGuard {
        self.has_asked.store(true, Ordering::Relaxed);
        self.length.store(length.unwrap_or(u64::MAX), Ordering::Relaxed);
        self.asked.fetch_add(1, Ordering::Relaxed);
        self.asking.fetch_add(1, Ordering::Relaxed);
        RequestGuard(self.clone())
    }

    /// Whether a request is in progress. A response may still be in transit after this becomes false.
    pub fn is_asking(&self) -> bool {
        self.asking.load(Ordering::Relaxed) > 0
    }

    /// Whether exactly `requests` requests have been handled, and the body length of the last one was `came` bytes.
    pub fn has_whole(&self, requests: u64, came: u64) -> bool {
        !self.is_asking()
            && self.asked.load(Ordering::Relaxed) == requests
            && self.length.load(Ordering::Relaxed) == came
    }

    /// Records read or write activity.
    pub fn touch(&self) {
        let elapsed_us = u64::try_from(self.began.elapsed().as_micros()).unwrap_or(u64::MAX);
        self.last_byte.store(elapsed_us, Ordering::Relaxed);
    }

    /// When the last byte came or went.
    pub fn last_byte(&self) -> Instant {
        self.began + Duration::from_micros(self.last_byte.load(Ordering::Relaxed))
    }

    /// The time since the last read or write.
    pub fn idle(&self) -> Duration {
        self.last_byte().elapsed()
    }

    /// Signals the connection's task to close it.
    pub fn cut(&self) {
        self.cut.notify_one();
    }

    /// Waits until [`Self::cut`] is called.
    pub async fn is_cut(&self) {
        self.cut.notified().await;
    }

    /// Marks the connection as HTTP/2.
    pub fn carries_streams(&self) {
        self.has_streams.store(true, Ordering::Relaxed);
    }

    /// Records whether the client uses HTTP/1.0.
    pub fn set_http_10(&self, is_old: bool) {
        self.is_old.store(is_old, Ordering::Relaxed);
    }

    /// Whether the client can detect that a streamed response was truncated. HTTP/1.0 clients cannot.
    pub fn detects_truncation(&self) -> bool {
        !self.is_old.load(Ordering::Relaxed)
    }

    /// Whether it is HTTP/2.
    pub fn has_streams(&self) -> bool {
        self.has_streams.load(Ordering::Relaxed)
    }

    /// Starts or restarts the stall timer of the response `number`. Returns that id, or a new one for `None`.
    pub fn waits_for_client(&self, number: Option<u64>) -> u64 {
        let number = number.unwrap_or_else(|| self.numbers.fetch_add(1, Ordering::Relaxed));
        self.waiting.lock().insert(number, Instant::now());
        number
    }

    /// Stops the stall timer of the response `number`.
    pub fn does_not_wait(&self, number: u64) {
        self.waiting.lock().remove(&number);
    }

    /// Returns a reason to close the connection: its first request did not arrive within `head`, or the client has not read
    /// from one of its streams for `send`.
    pub fn is_overdue(&self, head: Duration, send: Duration) -> Option<&'static str> {
        if !self.has_asked.load(Ordering::Relaxed) && self.began.elapsed() >= head {
            return Some("no request arrived");
        }
        let oldest = self.waiting.lock().values().min().copied();
        oldest.is_some_and(|since| since.elapsed() > send).then_some("a stream is stalled")
    }
}

/// A guard that counts a request as in progress.
pub struct RequestGuard(Arc<Connection>);

impl Drop for RequestGuard {
    fn drop(&mut self) {
        self.0.asking.fetch_sub(1, Ordering::Relaxed);
    }
}

/// A socket wrapper that records activity, and fails a write if the peer stops reading for too long.
pub struct Wire<S> {
    stream: S,
    connection: Arc<Connection>,
    limit: Duration,
    /// The timer that runs while a write is blocked.
    stands_still: Option<Pin<Box<Sleep>>>,
}

impl<S> Wire<S> {
    /// Wraps `stream`. A write fails after it has been blocked for `limit`.
    pub fn new(stream: S, connection: Arc<Connection>, limit: Duration) -> Self {
        Wire { stream, connection, limit, stands_still: None }
    }

    /// Returns the underlying stream, without the send timeout and the activity tracking.
    pub fn into_stream(self) -> S {
        self.stream
    }

    /// Passes on the result of a write attempt, or fails if writes have been blocked for the time limit.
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
            let mut joined = SmallVec::<u8, MAX_JOINED_BYTES>::new();
            slices.iter().for_each(|slice| joined.extend_from_slice_copy(slice));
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
        drop(connection.begin_request(None));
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
