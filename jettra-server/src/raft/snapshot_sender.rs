//! Sends a snapshot to a follower.

use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use parking_lot::Mutex;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::followers::Follower;
use super::snapshot::{self, Writer};
use super::snapshot_producer::{self, Producer};
use super::store::StateStore;
use super::transfers::{Transfer, Transfers};
use crate::peers::{Peer, PeerError};
use crate::state::{Pin, State};
use crate::sys::task;

/// A transfer fails if it makes no progress, and the follower answers no heartbeat, for this long.
const STALL: Duration = Duration::from_secs(10);
/// The longest wait for a follower that answers heartbeats. It covers the final flush of a large snapshot.
const MAX_IDLE: Duration = Duration::from_secs(600);

/// The parts of a node that sending a snapshot needs.
#[derive(Clone)]
pub(super) struct SnapshotSender {
    pub store: Arc<StateStore>,
    /// Counts the transfers, so that the log after them is retained.
    pub transfers: Arc<Transfers>,
}

/// A transfer that failed.
pub(super) struct Failure {
    pub error: PeerError,
    /// Whether data was sent, as opposed to the follower being unreachable.
    pub was_started: bool,
}

impl SnapshotSender {
    /// The size of the state on disk without its garbage, as an estimate of the space that its receiver needs.
    pub(super) async fn size(&self) -> Option<u64> {
        if let Some(garbage) = self.store.state().store().garbage() {
            return Some(garbage.live_bytes());
        }

        let dir = self.store.dir().join(self.store.generation().to_string());
        let environment = self.store.environment();
        let disk = environment.disk.clone();
        environment.blocking.spawn(move || disk.used_bytes(&dir)).await.ok()?.ok()
    }

    /// Streams `head` and the records of `view` to `peer`, and returns the response. `outdated` completes when the log
    /// after the view is purged.
    pub(super) async fn send(
        &self,
        peer: &Peer,
        follower: &Follower,
        head: &[u8],
        view: Box<(State, Pin)>,
        outdated: impl Future<Output = ()>,
    ) -> Result<Bytes, Failure> {
        let transfer = Arc::new(OnceLock::new());
        let progress = Arc::new(Mutex::new(Instant::now()));

        // The connection may keep the body after this call has ended. The view must not stay pinned that long.
        let ended = CancellationToken::new();
        let _end_on_return = ended.clone().drop_guard();

        let response = peer.stream("/raft/rpc/snapshot", head, |sealed_head, key| {
            let (state, pin) = *view;
            let (frames, mut receiver) = snapshot_producer::channel();
            let chunk_bytes = self.store.environment().tunables.snapshot_chunk_bytes;
            let writer = Writer::new(&state, &pin, key).with_chunk_bytes(chunk_bytes);
            let producer = Producer { writer, frames, transfer: transfer.clone() };
            let producing = producer.run(MAX_IDLE, self.store.environment().blocking.clone());
            task::spawn(ended.run_until_cancelled_owned(producing));

            let chunks = stream::poll_fn(move |context| receiver.poll_recv(context));
            let frames = stream::iter([snapshot::frame_head(&sealed_head)]).chain(chunks);
            let body = self.track(frames, peer.target().raft_id, Arc::downgrade(&transfer), progress.clone());
            reqwest::Body::wrap_stream(body)
        });

        // The log is not retained while this attempt connects. The receiver of an outdated view would need a second
        // snapshot, so the attempt yields to one with a new view, which takes over the connection.
        let outdated_before_start = async {
            outdated.await;
            transfer.get().is_none()
        };
        let response = tokio::select! {
            biased;
            true = outdated_before_start => {
                Err(peer.broken(&std::io::Error::other("the log was purged past the snapshot while connecting")))
            }
            response = response => response,
            idle = follower.stalled(&progress, STALL, MAX_IDLE) => Err(peer.silent(idle)),
        };
        response.map_err(|error| Failure { error, was_started: transfer.get().is_some() })
    }

    /// Sets `progress` whenever the connection asks for a frame. The transfer counts only from the first such request,
    /// because attempts to reach a node that is down must not retain the log.
    fn track<S: Stream<Item = Bytes> + Unpin>(
        &self,
        mut frames: S,
        to: u64,
        transfer: Weak<OnceLock<Transfer>>,
        progress: Arc<Mutex<Instant>>,
    ) -> impl Stream<Item = std::io::Result<Bytes>> + use<S> {
        let transfers = self.transfers.clone();
        stream::poll_fn(move |context| {
            if let Some(transfer) = transfer.upgrade() {
                transfer.get_or_init(|| {
                    tracing::info!(to, "sending a snapshot");
                    transfers.begin(to)
                });
            }

            *progress.lock() = Instant::now();
            frames.poll_next_unpin(context).map(|frame| frame.map(Ok))
        })
    }
}
