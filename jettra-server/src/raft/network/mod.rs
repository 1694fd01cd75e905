//! openraft's outgoing calls, over [`crate::peers`].

mod commit_notices;
mod pipeline;

use std::future::Future;
use std::sync::Arc;
use std::time::{Duration, Instant};

use jettra_client::wire::ErrorCode;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
    VoteRequest, VoteResponse,
};
use openraft::{OptionalSend, RaftNetworkFactory, RaftNetworkV2};
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::append_stream::AppendStream;
use super::batch_limit::BatchLimit;
use super::candidates::Candidates;
use super::followers::{Follower, Followers};
use super::log::LogStore;
use super::log::{LogId, Member, Vote};
use super::machine::{SnapshotData, SnapshotOf};
use super::snapshot;
use super::snapshot_sender::SnapshotSender;
use super::types::TypeConfig;
use super::wire::Envelope;
use crate::error::Refusal;
use crate::peers::{Peer, PeerError, Peers, Target};
use futures_util::Stream;
use futures_util::future::BoxFuture;
use futures_util::stream::BoxStream;
use openraft::raft::StreamAppendResult;

type RpcError = RPCError<TypeConfig>;

/// The pause after a snapshot that failed midway doubles from this value, because every attempt is expensive.
const MIN_SNAPSHOT_PAUSE: Duration = Duration::from_millis(250);
const MAX_SNAPSHOT_PAUSE: Duration = Duration::from_secs(8);

/// Makes a client for each peer.
#[derive(Clone)]
pub(super) struct Network {
    pub peers: Arc<Peers>,
    pub cluster: String,
    /// This node's Raft id.
    pub id: u64,
    pub followers: Arc<Followers>,
    pub candidates: Arc<Candidates>,
    pub snapshots: SnapshotSender,
    pub log: LogStore,
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Connection;

    async fn new_client(&mut self, target: u64, node: &Member) -> Connection {
        Connection {
            network: self.clone(),
            peer: self.peers.get(&Target { url: node.url.clone(), raft_id: target }),
            head: Envelope { cluster: self.cluster.clone(), from: self.id, to: target, body: () },
            follower: self.followers.get(target),
            stream: Mutex::default(),
            batch_limit: BatchLimit::default(),
            reported: None,
            snapshot_pause: Duration::ZERO,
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
}

impl Connection {
    /// The client of the peer where it is now: a member may have moved since this connection was made.
    fn peer(&self) -> Arc<Peer> {
        match self.network.peers.moved_from(self.head.to, &self.peer.target().url) {
            Some(url) => self.network.peers.get(&Target { url, raft_id: self.head.to }),
            None => self.peer.clone(),
        }
    }

    fn envelope<T>(&self, body: T) -> Envelope<T> {
        Envelope { cluster: self.head.cluster.clone(), from: self.head.from, to: self.head.to, body }
    }

    async fn call<T: DeserializeOwned>(&self, path: &str, body: impl Serialize, ttl: Duration) -> Result<T, RpcError> {
        let call = self.envelope(body);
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

    /// Records the response to a request that ends at `last`. `was_confirmed` says that the follower had acknowledged the
    /// entry before it.
    fn note(
        &mut self,
        response: &AppendEntriesResponse<TypeConfig>,
        (vote, last): (Vote, Option<LogId>),
        was_confirmed: bool,
    ) {
        if response.is_success() {
            self.reported = last;
            self.follower.note_match(*vote.leader_id(), last);
        } else if response.is_conflict() && was_confirmed {
            tracing::error!(
                raft_id = self.head.to,
                "a member has lost log entries that it had acknowledged; they are being replicated again"
            );
            self.follower.note_reversion();
        }
    }

    /// Sends `request`, which carries `bytes` of commands. Fails as soon as its entries are to be purged, which makes
    /// openraft purge them and send a snapshot.
    async fn send(
        &mut self,
        request: &AppendEntriesRequest<TypeConfig>,
        bytes: usize,
    ) -> Result<AppendEntriesResponse<TypeConfig>, RpcError> {
        let (peer, started) = (self.peer(), Instant::now());
        let stream = self.stream.get_mut();
        let exchange = async {
            stream.reset_if_stale(&peer);
            stream.submit(&peer, &self.head, &self.follower, request, bytes).await?;
            stream.receive(&peer, &self.follower, 1, (Instant::now(), bytes)).await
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
        self.network.peers.hearing.note(self.head.to);
        Ok(response)
    }
}

/// Makes openraft back off from a peer that is unreachable, unavailable or rejects this node. It retries other errors
/// immediately.
fn rpc_error(e: PeerError) -> RpcError {
    let retries_now = match &e {
        PeerError::Refused(refused) => refused.code() != ErrorCode::Unavailable,
        PeerError::NotLetIn(refused) => refused.refusal() == Some(Refusal::OtherTarget),
        PeerError::NoAnswer { .. } => true,
        PeerError::Unreachable { .. } | PeerError::Unproved(_) => false,
    };
    if retries_now { RPCError::Network(NetworkError::new(&e)) } else { RPCError::Unreachable(Unreachable::new(&e)) }
}

impl RaftNetworkV2<TypeConfig> for Connection {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        mut rpc: AppendEntriesRequest<TypeConfig>,
        _option: RPCOption,
    ) -> Result<AppendEntriesResponse<TypeConfig>, RpcError> {
        let (leader, prev) = (*rpc.vote.leader_id(), rpc.prev_log_id);
        let confirmed = self.follower.matched(leader);
        // A new leader finds the end of each follower's log by binary search, one round trip per step. A step whose result
        // is known from the follower's vote is answered here. openraft does not count a response that accepts no entry as
        // contact with the follower, so this cannot confirm a read.
        if !rpc.entries.is_empty() && self.reported < prev && prev <= confirmed {
            self.reported = prev;
            return Ok(AppendEntriesResponse::PartialSuccess(prev));
        }
        let (count, bytes) = self.batch_limit.fit(&rpc.entries);
        let is_partial = count < rpc.entries.len();
        rpc.entries.truncate(count);
        let last = rpc.entries.last().map(|entry| entry.log_id).or(prev);
        let response = self.send(&rpc, bytes).await?;
        self.note(&response, (rpc.vote, last), prev <= confirmed);
        Ok(if is_partial && response.is_success() { AppendEntriesResponse::PartialSuccess(last) } else { response })
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<BoxStream<'s, Result<StreamAppendResult<TypeConfig>, RpcError>>, RpcError>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        Box::pin(std::future::ready(Ok(pipeline::run(self, input, option))))
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        let response: VoteResponse<TypeConfig> = self.call("/raft/rpc/vote", &rpc, option.hard_ttl()).await?;
        // The log of a node that votes for this one is not longer, so it is a prefix if both end in the same term.
        let term = |id: Option<LogId>| id.map(|id| id.committed_leader_id().term);
        if response.vote_granted && term(response.last_log_id) == term(rpc.last_log_id) {
            self.follower.note_match(*rpc.vote.leader_id(), response.last_log_id);
        }
        Ok(response)
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        self.network.candidates.note_pre_vote(&rpc);
        self.call("/raft/rpc/pre-vote", rpc, option.hard_ttl()).await
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RpcError> {
        self.call("/raft/rpc/transfer", req, option.hard_ttl()).await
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
        let (peer, last, pause) = (self.peer(), snapshot.meta.last_log_id, self.snapshot_pause);
        let head = self.envelope(snapshot::Head::new(vote, snapshot.meta, self.network.snapshots.size().await));
        let head = serde_json::to_vec(&head).map_err(|e| StreamingError::Network(NetworkError::new(&e)))?;
        let mut cancel = std::pin::pin!(cancel);
        let started = Instant::now();
        let sent = tokio::select! {
            closed = &mut cancel => return Err(StreamingError::Closed(closed)),
            sent = self.network.snapshots.send(&peer, &self.follower, &head, view) => sent,
        };
        let failure = match sent {
            Ok(response) => {
                tracing::info!(
                    to = self.head.to,
                    seconds = started.elapsed().as_secs_f64(),
                    "the snapshot is installed"
                );
                let response: SnapshotResponse<TypeConfig> =
                    serde_json::from_slice(&response).map_err(|e| StreamingError::Network(NetworkError::new(&e)))?;
                if response.vote == vote {
                    self.follower.note_match(*vote.leader_id(), last);
                }
                return Ok(response);
            }
            Err(failure) => failure,
        };
        if failure.was_started {
            self.snapshot_pause = (2 * pause).clamp(MIN_SNAPSHOT_PAUSE, MAX_SNAPSHOT_PAUSE);
            if let Ok(closed) = tokio::time::timeout(pause, cancel).await {
                return Err(StreamingError::Closed(closed));
            }
        }
        Err(StreamingError::Unreachable(Unreachable::new(&failure.error)))
    }
}
