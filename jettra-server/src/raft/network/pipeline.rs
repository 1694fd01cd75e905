//! Keeps several small append requests in flight on a long link, so that a write waits for one round trip and not two.
//!
//! On a short link, and for probes and large requests, one request is in flight at a time, and the entries that arrive
//! meanwhile share the next one.

use std::collections::VecDeque;
use std::time::Duration;

use futures_util::stream::BoxStream;
use futures_util::{Stream, StreamExt};
use openraft::RaftNetworkV2;
use openraft::network::RPCOption;
use openraft::raft::{AppendEntriesRequest, AppendResult};
use tokio::time::Instant;

use super::commit_notices::CommitNotices;
use super::{Connection, LONG_LINK, LogId, RpcError, Sent, TypeConfig};

type Request = AppendEntriesRequest<TypeConfig>;

/// The requests with entries that are sent within one round trip.
const REQUESTS_PER_ROUND_TRIP: u32 = 8;
/// A slow disk makes responses late, and then batches should grow instead.
const MAX_IN_FLIGHT: usize = 10;
const MAX_BYTES: usize = 60 << 10;
/// The interval at which the log is checked for new entries while requests are in flight.
const POLL: Duration = Duration::from_millis(1);

/// The result of a request that openraft made for the entries up to `requested`.
struct Completion {
    requested: Option<LogId>,
    result: AppendResult<TypeConfig>,
}

enum Event {
    Request(Request),
    Response(Completion),
    InputEnded,
}

struct Pipeline<'s, S> {
    connection: &'s mut Connection,
    input: futures_util::stream::Fuse<S>,
    option: RPCOption,
    in_flight: VecDeque<Sent>,
    notices: CommitNotices,
    /// A request that must go alone, once those in flight are answered.
    held: Option<Request>,
    /// The earliest time for the next request.
    next_send: Instant,
    /// Since when the oldest request has been the next to be answered.
    waiting_since: Instant,
}

/// Sends the requests of `input`, and yields their results until one is not a complete success.
pub(super) fn run<'s, S>(
    connection: &'s mut Connection,
    input: S,
    option: RPCOption,
) -> BoxStream<'s, Result<AppendResult<TypeConfig>, RpcError>>
where
    S: Stream<Item = Request> + Send + Unpin + 'static,
{
    let now = Instant::now();
    let pipeline = Pipeline {
        connection,
        input: input.fuse(),
        option,
        in_flight: VecDeque::new(),
        notices: CommitNotices::default(),
        held: None,
        next_send: now,
        waiting_since: now,
    };
    Box::pin(futures_util::stream::unfold(Some(pipeline), |pipeline| async {
        let mut pipeline = pipeline?;
        match pipeline.next_completion().await {
            Ok(Some(Completion { requested, result })) => {
                // Each request continues the previous one, so the follower would reject all that follow a gap.
                let is_complete = result == Ok(requested);
                Some((Ok(result), is_complete.then_some(pipeline)))
            }
            Ok(None) => None,
            Err(error) => Some((Err(error), None)),
        }
    }))
}

impl<S: Stream<Item = Request> + Unpin> Pipeline<'_, S> {
    /// Sends requests until the oldest one has a result. Returns `None` after the last result.
    async fn next_completion(&mut self) -> Result<Option<Completion>, RpcError> {
        loop {
            let request = if !self.in_flight.is_empty() {
                match self.response_or_request().await? {
                    Event::Request(request) => request,
                    Event::Response(completion) => return Ok(Some(completion)),
                    Event::InputEnded => continue,
                }
            } else if let Some(request) = self.held.take() {
                request
            } else if let Some(request) = self.notices.next(&mut self.input).await {
                request
            } else {
                return Ok(None);
            };
            debug_assert!(self.held.is_none(), "requests must be sent in order");

            match self.pacing(&request) {
                Some((interval, bytes)) => self.submit(&request, interval, bytes).await?,
                None if self.in_flight.is_empty() => {
                    let requested = request.last_log_id();
                    let result = self.connection.append_entries(request, self.option.clone()).await?;
                    return Ok(Some(Completion { requested, result }));
                }
                None => self.held = Some(request),
            }
        }
    }

    /// The interval between requests and the size of this one, if it may share the link with others.
    fn pacing(&self, request: &Request) -> Option<(Duration, usize)> {
        let connection = &self.connection;
        let round_trip =
            connection.network.peers.round_trips.get(connection.head.to).filter(|time| *time >= LONG_LINK)?;
        let (count, bytes) = connection.batch_limit.fit(&request.entries);
        let continues = request.prev_log_id == self.in_flight.back().map_or(connection.reported, |sent| sent.last);
        (continues && count == request.entries.len() && bytes <= MAX_BYTES)
            .then_some((round_trip / REQUESTS_PER_ROUND_TRIP, bytes))
    }

    async fn submit(&mut self, request: &Request, interval: Duration, bytes: usize) -> Result<(), RpcError> {
        let connection = &mut *self.connection;
        let peer = connection.peer();
        if self.in_flight.is_empty() {
            connection.stream.get_mut().reset_if_stale(&peer);
        }

        let sent = connection.describe(request, bytes);
        let written = connection.stream.get_mut().submit(&peer, &connection.head, request, bytes).await;
        written.map_err(|e| connection.failed(&peer, e))?;

        if self.in_flight.is_empty() {
            self.waiting_since = Instant::now();
        }
        if !request.entries.is_empty() {
            self.next_send = Instant::now() + interval;
        }
        self.in_flight.push_back(sent);
        Ok(())
    }

    /// Waits for the oldest response, or for a request that may follow those in flight.
    async fn response_or_request(&mut self) -> Result<Event, RpcError> {
        let connection = &mut *self.connection;
        let peer = connection.peer();

        // Without new entries, a request would only carry the commit index and take a place in the pipeline.
        let next_index = self.in_flight.back().and_then(|sent| sent.last).map_or(0, |last| last.index + 1);
        let may_send = self.held.is_none() && self.in_flight.len() < MAX_IN_FLIGHT && !self.input.is_done();
        let request = async {
            tokio::time::sleep_until(self.next_send).await;
            while connection.network.log.bounds().1 <= next_index {
                tokio::time::sleep(POLL).await;
            }
            self.input.next().await
        };

        let bytes = self.in_flight.front().map_or(0, |sent| sent.bytes);
        let response = tokio::select! {
            biased;
            response = connection.stream.get_mut().receive(&peer, self.waiting_since, bytes) => response,
            request = request, if may_send => return Ok(request.map_or(Event::InputEnded, Event::Request)),
        };
        let response = response.map_err(|e| connection.failed(&peer, e))?;

        // The follower responds in the order of the requests.
        let Some(sent) = self.in_flight.pop_front() else { unreachable!("a response needs a request") };
        self.waiting_since = Instant::now();
        Ok(Event::Response(Completion { requested: sent.last, result: connection.complete(&sent, response)? }))
    }
}
