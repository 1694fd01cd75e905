//! Sends a snapshot to a follower.

use std::path::Path;
use std::sync::{Arc, OnceLock};
use std::time::{Duration, Instant};

use bytes::Bytes;
use parking_lot::Mutex;
use tokio::sync::{mpsc, watch};

use super::followers::Follower;
use super::snapshot::{self, Chunk};
use super::store::{self, StateStore};
use super::transfers::Transfers;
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

        let dir = self.store.dir().to_owned();
        let measure = move || Some(directory_bytes(&dir.join(store::in_use(&dir).ok()??.to_string())));
        task::spawn_blocking(measure).await.ok().flatten()
    }

    /// Streams `head` and the records of `view` to `peer`, and returns the response.
    pub(super) async fn send(
        &self,
        peer: &Peer,
        follower: &Follower,
        head: &[u8],
        view: Box<(State, Pin)>,
    ) -> Result<Bytes, Failure> {
        let (chunks, mut receiver) = mpsc::channel::<Bytes>(4);
        // A transfer counts from its first chunk. Attempts to reach a node that is down must not retain the log.
        let transfer = Arc::new(OnceLock::new());
        let progress = Arc::new(Mutex::new(Instant::now()));
        let body = {
            let to = peer.target().raft_id;
            let transfers = Arc::clone(&self.transfers);
            let transfer = Arc::downgrade(&transfer);
            let progress = Arc::clone(&progress);
            futures_util::stream::poll_fn(move |context| {
                if let Some(transfer) = transfer.upgrade() {
                    transfer.get_or_init(|| {
                        tracing::info!(to, "sending a snapshot");
                        transfers.begin(to)
                    });
                }
                *progress.lock() = Instant::now();
                receiver.poll_recv(context).map(|chunk| chunk.map(Ok::<_, std::io::Error>))
            })
        };

        // Dropped when this call ends. The HTTP connection may keep the body, and so the channel, for longer.
        let (_active, mut ended) = watch::channel(());
        let response = peer.stream("/raft/rpc/snapshot", head, |sealed_head, key| {
            let transfer = Arc::clone(&transfer);
            task::spawn_blocking(move || {
                let (state, pin) = *view;
                let runtime = tokio::runtime::Handle::current();
                let mut send = |chunk: Chunk| {
                    if let Some(transfer) = transfer.get() {
                        transfer.account(&chunk);
                    }
                    runtime.block_on(async {
                        tokio::select! {
                            sent = chunks.send(chunk.frame) => sent.is_ok(),
                            _ = ended.changed() => false,
                        }
                    })
                };
                if send(Chunk::without_records(snapshot::frame_head(&sealed_head)))
                    && let Err(e) = snapshot::write(&state, &pin, &key, send)
                {
                    tracing::error!(error = %e, "reading the snapshot's view failed");
                }
            });
            reqwest::Body::wrap_stream(body)
        });
        let response = tokio::select! {
            response = response => response,
            idle = follower.stalled(&progress, STALL, MAX_IDLE) => Err(peer.silent(idle)),
        };
        response.map_err(|error| Failure { error, was_started: transfer.get().is_some() })
    }
}

/// The total size of the files below `dir`. Files that disappear meanwhile count as empty.
fn directory_bytes(dir: &Path) -> u64 {
    let size = |entry: std::fs::DirEntry| match entry.metadata() {
        Ok(found) if found.is_dir() => directory_bytes(&entry.path()),
        // A sparse file needs only its allocated blocks.
        Ok(found) => found.len().min(std::os::unix::fs::MetadataExt::blocks(&found) * 512),
        Err(_) => 0,
    };
    std::fs::read_dir(dir).into_iter().flatten().flatten().map(size).sum()
}
