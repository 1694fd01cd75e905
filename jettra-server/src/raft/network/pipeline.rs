//! Keeps several small append requests in flight on a long link, so that a write waits for one round trip and not two.
//!
//! On a short link, and for probes and large requests, one request is in flight at a time, and the entries that arrive
//! meanwhile share the next one.
//!
//! openraft credits a response to the latest request that ends at the same entry, and confirms reads with that request's
//! sending time. A further request is therefore taken only when the log has new entries. If it has none after all, the
//! earlier response is withheld and the later one stands for both.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

use futures_util::stream::BoxStream;
use futures_util::{Stream, StreamExt};
use openraft::RaftNetworkV2;
use openraft::network::RPCOption;
use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse, StreamAppendResult};

use super::commit_notices::CommitNotices;
use super::{Connection, LogId, RpcError, TypeConfig, Vote};

type Request = AppendEntriesRequest<TypeConfig>;

/// Below this round trip, larger batches save more than a pipeline does.
const LONG_LINK: Duration = Duration::from_millis(8);
/// The requests with entries that are sent within one round trip.
const REQUESTS_PER_ROUND_TRIP: u32 = 8;
/// A slow disk makes responses late, and then batches should grow instead.
const MAX_IN_FLIGHT: usize = 10;
const MAX_BYTES: usize = 60 << 10;
/// The interval at which the log is checked for new entries while requests are in flight.
const POLL: Duration = Duration::from_millis(1);

/// A request that waits for its response.
struct Sent {
    vote: Vote,
    prev: Option<LogId>,
    last: Option<LogId>,
    bytes: usize,
}

impl Sent {
    fn of(request: &Request, bytes: usize) -> Sent {
        let last = request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id);
        Sent { vote: request.vote, prev: request.prev_log_id, last, bytes }
    }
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
) -> BoxStream<'s, Result<StreamAppendResult<TypeConfig>, RpcError>>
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
        Some(match pipeline.next_response().await? {
            Ok((sent, response)) => {
                let result = response.into_stream_result(sent.prev, sent.last);
                let goes_on = result.as_ref().is_ok_and(|matching| *matching == sent.last);
                (Ok(result), goes_on.then_some(pipeline))
            }
            Err(error) => (Err(error), None),
        })
    }))
}

impl<S: Stream<Item = Request> + Unpin> Pipeline<'_, S> {
    async fn next_response(&mut self) -> Option<Result<(Sent, AppendEntriesResponse<TypeConfig>), RpcError>> {
        loop {
            let request = match (self.in_flight.is_empty(), self.held.take_if(|_| self.in_flight.is_empty())) {
                (_, Some(request)) => request,
                (true, None) => self.notices.next(&mut self.input).await?,
                (false, None) => match self.response_or_request().await {
                    Ok(Event::Request(request)) => request,
                    Ok(Event::Response(sent, response)) => return Some(Ok((sent, response))),
                    Ok(Event::None) => continue,
                    Err(error) => return Some(Err(error)),
                },
            };
            match self.pacing(&request) {
                Some((interval, bytes)) => {
                    if let Err(error) = self.submit(&request, interval, bytes).await {
                        return Some(Err(error));
                    }
                }
                None if self.in_flight.is_empty() => {
                    let sent = Sent::of(&request, 0);
                    return Some(
                        self.connection
                            .append_entries(request, self.option.clone())
                            .await
                            .map(|response| (sent, response)),
                    );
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
        let (peer, connection) = (self.connection.peer(), &mut *self.connection);
        if self.in_flight.is_empty() {
            connection.stream.get_mut().reset_if_stale(&peer);
        }
        let written =
            connection.stream.get_mut().submit(&peer, &connection.head, &connection.follower, request, bytes).await;
        written.map_err(|e| connection.failed(&peer, e))?;
        if self.in_flight.is_empty() {
            self.waiting_since = Instant::now();
        }
        if !request.entries.is_empty() {
            self.next_send = Instant::now() + interval;
        }
        self.in_flight.push_back(Sent::of(request, bytes));
        Ok(())
    }

    /// Waits for the oldest response, or for a request that may follow those in flight.
    async fn response_or_request(&mut self) -> Result<Event, RpcError> {
        let (peer, connection) = (self.connection.peer(), &mut *self.connection);
        let next_index = self.in_flight.back().and_then(|sent| sent.last).map_or(0, |last| last.index + 1);
        let may_send = self.held.is_none() && self.in_flight.len() < MAX_IN_FLIGHT && !self.input.is_done();
        let request = async {
            tokio::time::sleep_until(self.next_send.into()).await;
            while connection.network.log.bounds().1 <= next_index {
                tokio::time::sleep(POLL).await;
            }
            self.input.next().await
        };
        let wait = (self.waiting_since, self.in_flight.front().map_or(0, |sent| sent.bytes));
        let response = tokio::select! {
            biased;
            response = connection.stream.get_mut().receive(&peer, &connection.follower, self.in_flight.len(), wait) => response,
            request = request, if may_send => return Ok(request.map_or(Event::None, Event::Request)),
        };
        let response = response.map_err(|e| connection.failed(&peer, e))?;
        let Some(sent) = self.in_flight.pop_front() else { return Ok(Event::None) };
        self.waiting_since = Instant::now();
        connection.network.peers.hearing.note(connection.head.to);
        connection.note(
            &response,
            (sent.vote, sent.last),
            sent.prev <= connection.follower.matched(*sent.vote.leader_id()),
        );
        let next_last =
            self.in_flight.front().map(|next| next.last).or(self.held.as_ref().map(|next| Sent::of(next, 0).last));
        Ok(if response.is_success() && next_last == Some(sent.last) {
            Event::None
        } else {
            Event::Response(sent, response)
        })
    }
}

enum Event {
    Request(Request),
    Response(Sent, AppendEntriesResponse<TypeConfig>),
    None,
}
