//! The leader's end of a replication stream: one connection to one follower, for entries or for heartbeats.
//!
//! openraft cancels a heartbeat after a fixed time, which on a long link can be less than opening a connection
//! takes. The connection therefore outlives the call: a task of its own opens it, and the next call reads and discards
//! a late response. A request times out when it makes no progress, not after a total time.
//!
//! Responses arrive in the order of the requests, so several can be in flight: see `pipeline`.

use std::collections::VecDeque;
use std::io;
use std::sync::Arc;
use std::time::{Duration, Instant};

use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse};
use parking_lot::Mutex;
use tokio::task::JoinHandle;

use super::followers::Follower;
use super::types::TypeConfig;
use super::wire::{Envelope, write_append};
use crate::peers::{OwnLine, Peer, PeerError};
use crate::sys::task;

/// A request fails if no byte of it was written, and the follower answered nothing else, for this long.
const STALL: Duration = Duration::from_secs(5);
/// Written bytes wait in buffers where their progress cannot be seen. While the follower answers heartbeats, they are
/// given the time that this many bytes per second would need.
const MIN_BYTES_PER_SECOND: u64 = 32 << 10;
/// A connection whose oldest canceled request is still unanswered after this long is replaced. After a partition, a new
/// connection is faster than TCP's retransmission backoff.
const MAX_RESPONSE_DELAY: Duration = Duration::from_secs(2);

/// A connection to one follower, opened on first use.
#[derive(Default)]
pub(super) struct AppendStream {
    /// The URL that `state` is connected to.
    url: String,
    state: State,
}

#[derive(Default)]
enum State {
    #[default]
    Closed,
    Opening(JoinHandle<Result<OwnLine, PeerError>>),
    Open(Box<Open>),
}

struct Open {
    line: OwnLine,
    /// Whether a request is partly written. If a call is canceled in that state, the connection is unusable.
    is_writing: bool,
    /// When each request without a response was written, oldest first.
    unanswered: VecDeque<Instant>,
}

impl AppendStream {
    /// Closes the connection if the peer has moved or an earlier call has left it unusable. Call it with no request in flight.
    pub(super) fn reset_if_stale(&mut self, peer: &Peer) {
        if self.url != peer.target().url || matches!(&self.state, State::Open(open) if !open.is_usable()) {
            self.url.clone_from(&peer.target().url);
            self.state = State::Closed;
        }
    }

    /// Writes `request`, which carries `bytes` of commands. Cancel-safe.
    pub(super) async fn submit(
        &mut self,
        peer: &Arc<Peer>,
        head: &Envelope<()>,
        follower: &Follower,
        request: &AppendEntriesRequest<TypeConfig>,
        bytes: usize,
    ) -> Result<(), PeerError> {
        let written = loop {
            match &mut self.state {
                State::Closed => {
                    let (peer, head) = (peer.clone(), head.clone());
                    self.state =
                        State::Opening(task::spawn(async move { peer.connect("/raft/rpc/append", &head).await }));
                }
                State::Opening(task) => match task.await.unwrap_or_else(|e| Err(peer.broken(&e.into()))) {
                    Ok(line) => {
                        self.state =
                            State::Open(Box::new(Open { line, is_writing: false, unanswered: VecDeque::new() }))
                    }
                    Err(e) => break Err(e),
                },
                State::Open(open) => {
                    let progress = Mutex::new(Instant::now());
                    break unless_stalled(open.write(request, &progress), (peer, follower), &progress, bytes).await;
                }
            }
        };
        self.closed_on_error(written)
    }

    /// The response to the oldest of the last `in_flight` requests, which carries `bytes` of commands. The wait counts from
    /// `since`. Cancel-safe.
    pub(super) async fn receive(
        &mut self,
        peer: &Peer,
        follower: &Follower,
        in_flight: usize,
        (since, bytes): (Instant, usize),
    ) -> Result<AppendEntriesResponse<TypeConfig>, PeerError> {
        let State::Open(open) = &mut self.state else { return Err(peer.broken(&io::ErrorKind::NotConnected.into())) };
        let response =
            unless_stalled(open.read(follower, in_flight), (peer, follower), &Mutex::new(since), bytes).await;
        self.closed_on_error(response)
    }

    fn closed_on_error<T>(&mut self, result: Result<T, PeerError>) -> Result<T, PeerError> {
        if result.is_err() {
            self.state = State::Closed;
        }
        result
    }
}

async fn unless_stalled<T>(
    work: impl Future<Output = io::Result<T>>,
    (peer, follower): (&Peer, &Follower),
    progress: &Mutex<Instant>,
    bytes: usize,
) -> Result<T, PeerError> {
    let max_idle = STALL + Duration::from_secs(bytes as u64 / MIN_BYTES_PER_SECOND);
    tokio::select! {
        biased;
        done = work => done.map_err(|e| peer.broken(&e)),
        idle = follower.stalled(progress, STALL, max_idle) => Err(peer.silent(idle)),
    }
}

impl Open {
    fn is_usable(&self) -> bool {
        !self.is_writing && self.unanswered.front().is_none_or(|sent| sent.elapsed() < MAX_RESPONSE_DELAY)
    }

    async fn write(&mut self, request: &AppendEntriesRequest<TypeConfig>, progress: &Mutex<Instant>) -> io::Result<()> {
        self.is_writing = true;
        let note_progress = || *progress.lock() = Instant::now();
        self.line.sender.send_with_progress(|out| write_append(out, request), note_progress).await?;
        self.is_writing = false;
        self.unanswered.push_back(Instant::now());
        Ok(())
    }

    /// Discards the responses to canceled requests, which precede the last `in_flight` ones.
    async fn read(&mut self, follower: &Follower, in_flight: usize) -> io::Result<AppendEntriesResponse<TypeConfig>> {
        loop {
            let closed = || io::Error::new(io::ErrorKind::UnexpectedEof, "the follower closed the connection");
            let response = self.line.receiver.next().await?.ok_or_else(closed)?;
            follower.note_response();
            self.unanswered.pop_front();
            if self.unanswered.len() < in_flight {
                return Ok(serde_json::from_slice(&response)?);
            }
        }
    }
}
