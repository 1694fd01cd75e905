//! Implements openraft's outgoing calls on [`crate::peers`].

mod commit_notices;
mod confirmations;
mod pipeline;
mod quorum_loss;

use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use futures_util::Stream;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use jettra_client::wire::ErrorCode;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendError, AppendResult, ConflictHint, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{OptionalSend, RaftNetworkFactory, RaftNetworkV2};
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::time::Instant;

pub(super) use self::confirmations::Confirmations;
pub(super) use self::quorum_loss::QuorumLoss;
use super::append_stream::{AppendStream, ENTRIES_TIMEOUT, HEARTBEAT_TIMEOUT};
use super::batch_limit::BatchLimit;
use super::candidates::Candidates;
use super::cold_start::ColdStart;
use super::followers::{Follower, Followers};
use super::leaderships::Leaderships;
use super::log::{LeaderId, LogId, LogStore, Member, Vote};
use super::machine::{SnapshotData, SnapshotOf};
use super::messages::{self, AppendResponse};
use super::snapshot;
use super::snapshot_sender::SnapshotSender;
use super::types::TypeConfig;
use super::wire::{CallWithHistory, Envelope};
use crate::peers::{Peer, PeerError, Peers, Target};
use crate::probes::probe;

type RpcError = RPCError<TypeConfig>;

/// From this round trip on, several requests share a link. Below it, larger batches save more than a pipeline does.
pub(super) const LONG_LINK: Duration = Duration::from_millis(8);

/// The pause after a snapshot that failed midway doubles from this value, because every attempt is expensive.
const MIN_SNAPSHOT_PAUSE: Duration = Duration::from_millis(250);
const MAX_SNAPSHOT_PAUSE: Duration = Duration::from_secs(8);

/// A vote waits for an fsync, and counts for as long as the campaign lasts. It may take this many election timeouts.
const VOTE_TIMEOUT_FACTOR: u32 = 4;

/// Creates openraft's connection to each peer.
#[derive(Clone)]
pub(super) struct Network {
    pub peers: Arc<Peers>,
    pub cluster: String,
    /// This node's Raft id.
    pub id: u64,
    pub followers: Arc<Followers>,
    pub candidates: Arc<Candidates>,
    pub cold_start: Arc<ColdStart>,
    pub leaderships: Arc<Leaderships>,
    pub snapshots: SnapshotSender,
    pub log: LogStore,
    pub quorum_loss: Arc<QuorumLoss>,
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Connection;

    async fn new_client(&mut self, target: u64, node: &Member) -> Connection {
        self.connection(target, node, ENTRIES_TIMEOUT)
    }

    async fn new_heartbeat_client(&mut self, target: u64, node: &Member) -> Connection {
        Connection { heartbeats_since: Some(Instant::now()), ..self.connection(target, node, HEARTBEAT_TIMEOUT) }
    }
}

impl Network {
    fn connection(&self, target: u64, node: &Member, append_timeout: Duration) -> Connection {
        let follower = self.followers.get(target);
        Connection {
            network: self.clone(),
            peer: self.peers.get(&Target { url: node.url.clone(), raft_id: target }),
            head: Envelope { cluster: self.cluster.clone(), from: self.id, to: target, body: () },
            stream: Mutex::new(AppendStream::new(follower.clone(), self.leaderships.clone(), append_timeout)),
            follower,
            batch_limit: BatchLimit::new(self.peers.environment().tunables.append_bytes),
            reported: None,
            snapshot_pause: Duration::ZERO,
            heartbeats_since: None,
        }
    }
}

/// The client of one peer. openraft makes separate ones for entries, heartbeats, snapshots and votes.
pub(super) struct Connection {
    network: Network,
    /// The client for the URL that the peer had when this connection was created.
    peer: Arc<Peer>,
    head: Envelope<()>,
    follower: Arc<Follower>,
    /// Never locked: openraft requires `Sync`, and a stream is only `Send`.
    stream: Mutex<AppendStream>,
    batch_limit: BatchLimit,
    /// The last matching entry that this connection has reported to openraft.
    reported: Option<LogId>,
    snapshot_pause: Duration,
    /// When this connection was created, if it carries heartbeats.
    heartbeats_since: Option<Instant>,
}

/// An append request that waits for its response.
struct Sent {
    leader: LeaderId,
    prev: Option<LogId>,
    last: Option<LogId>,
    /// The size of its commands.
    bytes: usize,
    /// Whether the follower had acknowledged `prev` when the request was sent.
    follows_match: bool,
}

impl Connection {
    /// The client for the peer's current URL, which may have changed since this connection was created.
    fn peer(&self) -> Arc<Peer> {
        match self.network.peers.moved_from(self.head.to, &self.peer.target().url) {
            Some(url) => self.network.peers.get(&Target { url, raft_id: self.head.to }),
            None => self.peer.clone(),
        }
    }

    fn envelope<T>(&self, body: T) -> Envelope<T> {
        Envelope { cluster: self.head.cluster.clone(), from: self.head.from, to: self.head.to, body }
    }

    async fn request_vote(
        &self,
        path: &str,
        request: messages::VoteRequest,
        ttl: Duration,
    ) -> Result<messages::VoteResponse, RpcError> {
        self.call(path, CallWithHistory::new(&self.envelope(request), self.network.leaderships.history()), ttl).await
    }

    async fn call<T: DeserializeOwned>(&self, path: &str, call: impl Serialize, ttl: Duration) -> Result<T, RpcError> {
        let peer = self.peer();
        peer.call_json(path, &call, ttl).await.map_err(|e| self.failed(&peer, e))
    }

    /// Converts an error. A member that is unreachable at its new URL may be back at its previous one.
    fn failed(&self, peer: &Peer, e: PeerError) -> RpcError {
        if peer.target().url != self.peer.target().url && !matches!(e, PeerError::NoAnswer { .. }) {
            self.network.peers.forget_move(self.head.to, &peer.target().url);
        }
        rpc_error(e)
    }

    /// Describes `request`, which carries `bytes` of commands and is about to be sent.
    fn describe(&self, request: &AppendEntriesRequest<TypeConfig>, bytes: usize) -> Sent {
        let leader = *request.vote.leader_id();
        let prev = request.prev_log_id;
        Sent { leader, prev, last: request.last_log_id(), bytes, follows_match: prev <= self.follower.matched(leader) }
    }

    /// Records the follower's response to `sent`, and converts it for openraft.
    ///
    /// openraft counts every result as contact with the follower, and confirms reads with it. A result must therefore never
    /// be inferred without a response.
    fn complete(&mut self, sent: &Sent, response: AppendResponse) -> Result<AppendResult<TypeConfig>, RpcError> {
        self.network.peers.hearing.note(self.head.to);
        let mut result =
            response.into_result(sent.prev, sent.last).map_err(|e| RPCError::Unreachable(Unreachable::new(&e)))?;

        match &mut result {
            Ok(_) => {
                self.reported = sent.last;
                self.follower.note_match(sent.leader, sent.last);
            }
            Err(AppendError::Conflict { .. }) if sent.follows_match => {
                tracing::error!(
                    raft_id = self.head.to,
                    "a member has lost log entries that it had acknowledged; they are being replicated again"
                );
                self.follower.note_reversion();
            }
            // The follower's vote has shown where its log ends, which saves a binary search with a round trip per step. A
            // hint only selects the next probe, so an outdated one is safe.
            Err(AppendError::Conflict { hint, .. }) => {
                *hint = self.follower.take_log_end(sent.leader).map(|end| ConflictHint::new(vec![end]));
            }
            Err(AppendError::HigherVote(_)) => {}
        }
        Ok(result)
    }

    /// Sends `request`, which carries `bytes` of commands. Fails as soon as its entries are to be purged, which makes
    /// openraft purge them and send a snapshot.
    async fn send(
        &mut self,
        request: &AppendEntriesRequest<TypeConfig>,
        bytes: usize,
    ) -> Result<AppendResponse, RpcError> {
        let peer = self.peer();
        let started = Instant::now();
        let stream = self.stream.get_mut();
        let exchange = async {
            stream.reset_if_stale(&peer);
            stream.submit(&peer, &self.head, request, bytes).await?;
            stream.receive(&peer, Instant::now(), bytes).await
        };

        let first = request.entries.first().map(|entry| entry.log_id.index);
        let response = tokio::select! {
            biased;
            () = self.network.followers.purged(first.unwrap_or(0)), if first.is_some() => {
                let e = std::io::Error::other("the follower is too far behind and needs a snapshot");
                return Err(RPCError::Unreachable(Unreachable::new(&e)));
            }
            response = exchange => response,
        };

        let response = response.map_err(|e| self.failed(&peer, e))?;
        self.batch_limit.record(bytes, started.elapsed());
        Ok(response)
    }
}

/// Makes openraft back off from a peer that is unreachable, unavailable or rejects this node. It retries other errors
/// immediately.
fn rpc_error(e: PeerError) -> RpcError {
    let retries_now = match &e {
        PeerError::Refused(refused) => refused.code() != ErrorCode::Unavailable,
        PeerError::NoAnswer { .. } => true,
        PeerError::Unreachable { .. } | PeerError::NotLetIn(_) | PeerError::Unproved(_) => false,
    };
    if retries_now { RPCError::Network(NetworkError::new(&e)) } else { RPCError::Unreachable(Unreachable::new(&e)) }
}

impl RaftNetworkV2<TypeConfig> for Connection {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        mut rpc: AppendEntriesRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RpcError> {
        // The result names the last entry that was sent, and openraft continues after it.
        let (count, bytes) = self.batch_limit.fit(&rpc.entries);
        probe!(AppendSplit if count < rpc.entries.len());
        rpc.entries.truncate(count);

        let sent = self.describe(&rpc, bytes);
        let response = self.send(&rpc, bytes).await?;
        self.complete(&sent, response)
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<AppendResult<TypeConfig>, RpcError>>, RpcError>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        if self
            .heartbeats_since
            .is_some_and(|since| self.network.quorum_loss.pauses_heartbeats(since.elapsed(), &self.network.peers))
        {
            let cause = std::io::Error::other("heartbeats are paused, because this leader has no majority");
            let error: RpcError = RPCError::Unreachable(Unreachable::new(&cause));
            return Box::pin(std::future::ready(Err(error)));
        }
        Box::pin(std::future::ready(Ok(pipeline::run(self, input, option))))
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        let request = messages::VoteRequest::from(rpc);
        let timeout = VOTE_TIMEOUT_FACTOR * option.hard_ttl();
        let response = self.request_vote("/raft/rpc/vote", request, timeout).await?;

        self.follower.note_log_end(*request.vote.leader_id(), response.last_log_id);
        Ok(response.into())
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        self.network.candidates.note_pre_vote(&rpc);

        let request = messages::VoteRequest::from(rpc);
        let pre_vote = self.request_vote("/raft/rpc/pre-vote", request, option.hard_ttl());
        Ok(self.network.cold_start.review(request.last_log_id, pre_vote).await?.into())
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RpcError> {
        let request = self.envelope(messages::TransferRequest::from(req));
        let response: messages::TransferResponse = self.call("/raft/rpc/transfer", request, option.hard_ttl()).await?;
        Ok(response.map_err(Into::into))
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: SnapshotOf,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let SnapshotData::View(view) = snapshot.snapshot else {
            let e = std::io::Error::other("only a pinned view can be sent");
            return Err(StreamingError::Unreachable(Unreachable::new(&e)));
        };
        if let Err(e) = self.network.snapshots.store.state().check_source(self.network.id) {
            return Err(StreamingError::Unreachable(Unreachable::new(&e)));
        }

        let peer = self.peer();
        let last = snapshot.meta.last_log_id;
        let head = self.envelope(snapshot::Head::new(vote, snapshot.meta, self.network.snapshots.size().await));
        let head = serde_json::to_vec(&head).map_err(|e| StreamingError::Network(NetworkError::new(&e)))?;

        let outdated = self.network.followers.purged(last.map_or(0, |last| last.index + 1));
        let mut cancel = std::pin::pin!(cancel);
        let started = Instant::now();
        let sent = tokio::select! {
            closed = &mut cancel => return Err(StreamingError::Closed(closed)),
            sent = self.network.snapshots.send(&peer, &self.follower, &head, view, outdated) => sent,
        };

        let response = match sent {
            Ok(response) => response,
            Err(failure) => {
                if failure.was_started {
                    let pause = self.snapshot_pause;
                    self.snapshot_pause = (2 * pause).clamp(MIN_SNAPSHOT_PAUSE, MAX_SNAPSHOT_PAUSE);
                    if let Ok(closed) = tokio::time::timeout(pause, cancel).await {
                        return Err(StreamingError::Closed(closed));
                    }
                }
                return Err(StreamingError::Unreachable(Unreachable::new(&failure.error)));
            }
        };

        // Any other vote is a later one, and makes this leader step down.
        let response: messages::SnapshotResponse =
            serde_json::from_slice(&response).map_err(|e| StreamingError::Network(NetworkError::new(&e)))?;
        if response.vote == vote {
            tracing::info!(to = self.head.to, seconds = started.elapsed().as_secs_f64(), "the snapshot is installed");
            self.follower.note_match(*vote.leader_id(), last);
        }
        Ok(SnapshotResponse::new(response.vote))
    }
}
