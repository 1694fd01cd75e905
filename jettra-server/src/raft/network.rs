//! openraft's outgoing calls, over [`crate::peers`].

use std::future::Future;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use openraft::errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::RPCOption;
use openraft::raft::{
    AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, TransferLeaderRequest, TransferLeaderResponse,
    VoteRequest, VoteResponse,
};
use openraft::{EntryPayload, OptionalSend, RaftNetworkFactory, RaftNetworkV2};
use parking_lot::Mutex;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::{mpsc, watch};

use super::appends;
use super::log::{Member, Vote};
use super::machine::{SnapshotData, SnapshotOf};
use super::pace::{Pace, Sending};
use super::snapshot;
use super::types::TypeConfig;
use super::wire::Envelope;
use crate::peers::{NOT_LET_IN, OwnLine, Peer, PeerError, Peers, Target};
use jettra_client::wire::ErrorCode;

type RpcError = RPCError<TypeConfig>;
/// A snapshot's receiver that takes nothing for so long is given up.
const SNAPSHOT_IDLE: Duration = Duration::from_secs(30);
/// An append may take this long: its follower writes up to 4 MiB to disk before it answers.
const APPEND: Duration = Duration::from_secs(5);
/// And this much longer for each MiB of a long command: cut off in the middle it would only begin anew, and nothing behind it would
/// ever be written.
const PER_MIB: Duration = Duration::from_secs(1);

/// Makes a client for each peer.
pub struct Network {
    peers: Arc<Peers>,
    cluster: String,
    id: u64,
    sending: Arc<Sending>,
    applied: watch::Receiver<u64>,
}

impl Network {
    /// The network as node `id` of `cluster` sees it. Snapshots are counted in `sending` and keep the pace of the
    /// writes that `applied` tells of.
    pub fn new(
        peers: Arc<Peers>,
        cluster: String,
        id: u64,
        sending: Arc<Sending>,
        applied: watch::Receiver<u64>,
    ) -> Self {
        Network { peers, cluster, id, sending, applied }
    }
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = Connection;

    async fn new_client(&mut self, target: u64, node: &Member) -> Connection {
        let peer = self.peers.get(&Target { url: node.url.clone(), raft_id: target });
        Connection {
            peers: self.peers.clone(),
            peer,
            cluster: self.cluster.clone(),
            from: self.id,
            to: target,
            sending: self.sending.clone(),
            applied: self.applied.clone(),
            line: Mutex::default(),
        }
    }
}

/// The client of one peer.
pub struct Connection {
    peers: Arc<Peers>,
    /// The client of the peer where it was when this connection was made.
    peer: Arc<Peer>,
    cluster: String,
    from: u64,
    to: u64,
    sending: Arc<Sending>,
    applied: watch::Receiver<u64>,
    /// The connection for entries and heartbeats, and where it leads. Never locked: openraft wants what it sends with to be
    /// shared between threads, and a connection cannot be.
    line: Mutex<Option<(String, OwnLine)>>,
}

impl Connection {
    /// The client of the peer where it is now: a member may have moved since this connection was made.
    fn peer(&self) -> Arc<Peer> {
        match self.peers.moved_from(self.to, &self.peer.target().url) {
            Some(url) => self.peers.get(&Target { url, raft_id: self.to }),
            None => self.peer.clone(),
        }
    }

    fn envelope<T>(&self, body: T) -> Envelope<T> {
        Envelope { cluster: self.cluster.clone(), from: self.from, to: self.to, body }
    }

    async fn call<T: DeserializeOwned>(&self, path: &str, body: impl Serialize, ttl: Duration) -> Result<T, RpcError> {
        let call = self.envelope(body);
        let peer = self.peer();
        peer.call_json(path, &call, ttl).await.map_err(|e| self.failed(&peer, e))
    }

    /// A member that does not answer where it moved to may be back where it was.
    fn failed(&self, peer: &Peer, e: PeerError) -> RpcError {
        if peer.target().url != self.peer.target().url && !matches!(e, PeerError::NoAnswer { .. }) {
            self.peers.forget_move(self.to, &peer.target().url);
        }
        rpc_error(e)
    }
}

/// Whole MiB of the commands that are sent; nothing for a heartbeat.
fn mib(rpc: &AppendEntriesRequest<TypeConfig>) -> Option<u32> {
    let bytes = rpc.entries.iter().map(|entry| match &entry.payload {
        EntryPayload::Normal(command) => command.0.len(),
        _ => 0,
    });
    (!rpc.entries.is_empty()).then(|| u32::try_from(bytes.sum::<usize>() >> 20).unwrap_or(u32::MAX))
}

/// Nobody there, or a node that starts, waits or does not trust this one, makes openraft back off; all else it tries
/// again at once, such as a member that is where another one was a moment ago.
fn rpc_error(e: PeerError) -> RpcError {
    let at_once = match &e {
        PeerError::Refused(refused) => refused.code() != ErrorCode::Unavailable,
        PeerError::NotLetIn(refused) => refused.detail(NOT_LET_IN).is_some_and(|reason| reason == "target"),
        PeerError::NoAnswer { .. } => true,
        PeerError::Unreachable { .. } | PeerError::Unproved(_) => false,
    };
    if at_once { RPCError::Network(NetworkError::new(&e)) } else { RPCError::Unreachable(Unreachable::new(&e)) }
}

impl RaftNetworkV2<TypeConfig> for Connection {
    type SnapshotData = SnapshotData;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<TypeConfig>, RpcError> {
        let ttl = match mib(&rpc) {
            None => option.hard_ttl(),
            Some(mib) => option.hard_ttl().max(APPEND + PER_MIB * mib),
        };
        let peer = self.peer();
        let kept = self.line.get_mut().take().filter(|(url, _)| *url == peer.target().url);
        let answered = tokio::time::timeout(ttl, async {
            let mut line = match kept {
                Some((_, line)) => line,
                None => peer.connect("/raft/rpc/append", &self.envelope(())).await?,
            };
            let answer = appends::ask(&mut line, &rpc).await.map_err(|e| peer.broken(&e))?;
            Ok((answer, line))
        });
        let answered = answered.await.unwrap_or_else(|_| Err(peer.silent(ttl)));
        let (answer, line) = answered.map_err(|e| self.failed(&peer, e))?;
        self.peers.hearing.note(self.to);
        *self.line.get_mut() = Some((peer.target().url.clone(), line));
        Ok(answer)
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        self.call("/raft/rpc/vote", rpc, option.hard_ttl()).await
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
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
        let head = self.envelope(snapshot::Head::new(vote, snapshot.meta));
        let head = serde_json::to_vec(&head).map_err(|e| StreamingError::Network(NetworkError::new(&e)))?;
        let (sender, mut receiver) = mpsc::channel::<Result<Bytes, std::io::Error>>(4);
        // It counts from when somebody takes it: to a node that is down it is tried twice a second, and the log would be held for as long.
        let (began, counted) = (Instant::now(), Arc::new(OnceLock::new()));
        let (to, sending, count) = (self.to, self.sending.clone(), Arc::clone(&counted));
        let begin = move || {
            tracing::info!(to, "sending a snapshot");
            sending.begin()
        };
        let mut pace = Pace::new(self.sending.clone(), self.applied.clone());
        let peer = self.peer();
        let sent = peer.stream("/raft/rpc/snapshot", &head, |sealed_head, key| {
            let framed = snapshot::frame_head(&sealed_head);
            tokio::task::spawn_blocking(move || {
                let (state, pin) = *view;
                let runtime = tokio::runtime::Handle::current();
                let mut working_since = Instant::now();
                let mut send = |bytes: Bytes| {
                    let (worked, size) = (working_since.elapsed(), bytes.len());
                    let idle = async { tokio::time::timeout(SNAPSHOT_IDLE, sender.send(Ok(bytes))).await };
                    let sent = matches!(runtime.block_on(idle), Ok(Ok(())));
                    std::thread::sleep(pace.rest(worked, size, Instant::now()));
                    working_since = Instant::now();
                    sent
                };
                if !send(framed) {
                    return;
                }
                if let Err(e) = snapshot::write(&state, &pin, &key, send) {
                    tracing::error!(error = %e, "reading the snapshot's view failed");
                }
            });
            let stream = futures_util::stream::poll_fn(move |context| {
                let guard = count.get_or_init(&begin);
                receiver.poll_recv(context).map_ok(|chunk| {
                    guard.add(chunk.len());
                    chunk
                })
            });
            reqwest::Body::wrap_stream(stream)
        });
        tokio::select! {
            closed = cancel => Err(StreamingError::Closed(closed)),
            answer = sent => {
                // Whatever it was: beginning a whole snapshot again at once would not mend it.
                let answer = answer.map_err(|e| StreamingError::Unreachable(Unreachable::new(&e)))?;
                tracing::info!(to = self.to, seconds = began.elapsed().as_secs_f64(), "the snapshot is installed");
                serde_json::from_slice(&answer).map_err(|e| StreamingError::Network(NetworkError::new(&e)))
            }
        }
    }
}
