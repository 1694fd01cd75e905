//! The leader's end of a replication stream: one connection to one follower, for entries, heartbeats or confirmations.
//!
//! Responses arrive in the order of the requests, so several can be in flight: see `pipeline`. A request times out when it
//! makes no progress, not after a total time.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use openraft::raft::AppendEntriesRequest;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::followers::Follower;
use super::leaderships::Leaderships;
use super::messages::AppendResponse;
use super::types::TypeConfig;
use super::wire::{CallWithHistory, Envelope, write_append};
use crate::peers::{OwnLine, Peer, PeerError};

/// Entries fail if no byte of them was written, and the follower answered nothing else, for this long.
pub(super) const ENTRIES_TIMEOUT: Duration = Duration::from_secs(5);
/// A heartbeat fails after this long, and no other is sent meanwhile. After a partition, a new connection is faster than
/// TCP's retransmission backoff.
pub(super) const HEARTBEAT_TIMEOUT: Duration = Duration::from_secs(2);
/// Written bytes wait in buffers where their progress cannot be seen. While the follower answers heartbeats, they are
/// given the time that this many bytes per second would need.
const MIN_BYTES_PER_SECOND: u64 = 32 << 10;
/// The size of the header of a request, and of that of each entry, at most.
const MAX_HEADER_BYTES: usize = 64;

/// A connection to one follower, opened on first use.
pub(super) struct AppendStream {
    watchdog: Watchdog,
    leaderships: Arc<Leaderships>,
    open: Option<Box<Open>>,
}

struct Open {
    line: OwnLine,
    url: String,
    /// The leader's term when it sent its history.
    term: u64,
    /// The requests that are written and have no response yet.
    in_flight: usize,
}

impl AppendStream {
    pub(super) fn new(follower: Arc<Follower>, leaderships: Arc<Leaderships>, timeout: Duration) -> Self {
        AppendStream { watchdog: Watchdog { follower, timeout }, leaderships, open: None }
    }

    /// Prepares for a request when the caller awaits no response.
    pub(super) fn reset_if_stale(&mut self, peer: &Peer) {
        // The response to an abandoned request would be mistaken for that of the next one.
        self.open.take_if(|open| open.in_flight > 0 || open.url != peer.target().url);
    }

    /// Writes `request`, which carries `bytes` of commands. An error or a cancellation closes the connection.
    pub(super) async fn submit(
        &mut self,
        peer: &Arc<Peer>,
        head: &Envelope<()>,
        request: &AppendEntriesRequest<TypeConfig>,
        bytes: usize,
    ) -> Result<(), PeerError> {
        let term = request.vote.leader_id().term;
        let open = self.open.take().filter(|open| open.term == term);
        peer.check_not_cut_off()?;
        let mut open = match open {
            Some(open) => open,
            // Boxed, so that the handshake does not enlarge the future of every append.
            None => Box::pin(Open::connect(peer, head, &self.leaderships, term)).await?,
        };

        let progress = Mutex::new(Instant::now());
        let note_progress = || *progress.lock() = Instant::now();
        let expected_bytes = bytes + (1 + request.entries.len()) * MAX_HEADER_BYTES;
        let write =
            open.line.sender.send_with_progress(expected_bytes, |out| write_append(out, request), note_progress);
        self.watchdog.run(write, peer, &progress, bytes).await?;

        open.in_flight += 1;
        self.open = Some(open);
        Ok(())
    }

    /// Reads the response to the oldest request in flight, which carries `bytes` of commands. The wait counts from `since`.
    /// Cancel-safe. An error closes the connection.
    pub(super) async fn receive(
        &mut self,
        peer: &Peer,
        since: Instant,
        bytes: usize,
    ) -> Result<AppendResponse, PeerError> {
        let Some(open) = &mut self.open else { return Err(peer.broken(&io::ErrorKind::NotConnected.into())) };
        let response = self.watchdog.run(open.read(), peer, &Mutex::new(since), bytes).await;

        match response {
            Ok(_) => self.watchdog.follower.note_response(),
            Err(_) => self.open = None,
        }
        response
    }
}

impl Open {
    async fn connect(
        peer: &Peer,
        head: &Envelope<()>,
        leaderships: &Leaderships,
        term: u64,
    ) -> Result<Box<Open>, PeerError> {
        let history = leaderships.history_as_leader(term).await.map_err(|e| peer.broken(&e))?;
        let line = peer.connect("/raft/rpc/append", &CallWithHistory::new(head, history)).await?;
        Ok(Box::new(Open { line, url: peer.target().url.clone(), term, in_flight: 0 }))
    }

    async fn read(&mut self) -> io::Result<AppendResponse> {
        debug_assert!(self.in_flight > 0, "a response needs a request");
        let closed = || io::Error::new(io::ErrorKind::UnexpectedEof, "the follower closed the connection");
        let response = self.line.receiver.next().await?.ok_or_else(closed)?;

        self.in_flight -= 1;
        Ok(serde_json::from_slice(&response)?)
    }
}

/// Fails reads and writes that make no progress.
struct Watchdog {
    follower: Arc<Follower>,
    timeout: Duration,
}

impl Watchdog {
    async fn run<T>(
        &self,
        work: impl Future<Output = io::Result<T>>,
        peer: &Peer,
        progress: &Mutex<Instant>,
        bytes: usize,
    ) -> Result<T, PeerError> {
        let max_idle = self.timeout + Duration::from_secs(bytes as u64 / MIN_BYTES_PER_SECOND);
        tokio::select! {
            biased;
            done = work => done.map_err(|e| peer.broken(&e)),
            idle = self.follower.stalled(progress, self.timeout, max_idle) => Err(peer.silent(idle)),
        }
    }
}
