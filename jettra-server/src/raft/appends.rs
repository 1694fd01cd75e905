//! The follower's end of a replication stream: entries and heartbeats from the leader, one request at a time.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite};

use super::apply_backlog::{ApplyBacklog, MAX_DELAY};
use super::consensus::Consensus;
use super::messages::AppendResponse;
use super::wire::read_append;
use crate::peers::Line;

/// Delays the end of a diverged leader's stream, because that leader reconnects immediately.
const DIVERGED_PAUSE: Duration = Duration::from_secs(2);

/// Serves the requests of `leader` until the connection closes or `may_go_on` returns false. If the connection breaks, the
/// leader may have exited: see `succession`.
pub async fn answer<R: AsyncRead + Unpin, W: AsyncWrite + Unpin>(
    consensus: Arc<Consensus>,
    mut line: Line<R, W>,
    leader: u64,
    may_go_on: impl Fn() -> bool,
) {
    let answered = async {
        let mut backlog = ApplyBacklog::default();
        while let Some(request) = line.receiver.next().await? {
            if !may_go_on() {
                return Ok(());
            }

            let request = read_append(request)?;
            if consensus.is_contradicted_by(&request) {
                reject_diverged(&consensus, leader).await;
                return Ok(());
            }
            if let Some(index) = backlog.admit(&request) {
                consensus.wait_applied(index, MAX_DELAY).await;
            }

            // A response would renew the leader's lease, which must not happen while this node votes for another.
            if !consensus.contact().heard(leader) {
                return Ok(());
            }

            // openraft responds when the log is on disk up to the end of this request, so a heartbeat does not wait for the
            // fsync of later entries. If Raft has stopped, the leader learns the reason when it reconnects.
            let Ok(result) = consensus.raft().append_entries(request).await else { return Ok(()) };
            if result.is_err() {
                // The entries of a rejected request will not be applied.
                backlog = ApplyBacklog::default();
            }

            let response = AppendResponse::from(result);
            line.sender.send(|out| Ok(serde_json::to_writer(out, &response)?)).await?;
        }
        Err(io::Error::from(io::ErrorKind::UnexpectedEof))
    };

    if let Err::<(), io::Error>(e) = answered.await {
        tracing::debug!(leader, error = %e, "the replication stream from the leader broke");
        drop(line);
        consensus.has_hung_up(leader).await;
    }
}

async fn reject_diverged(consensus: &Consensus, leader: u64) {
    tracing::error!(leader, "rejected a leader whose log contradicts this node's committed entries");
    if let Some(gatekeeper) = consensus.peers.gatekeeper() {
        gatekeeper.note_diverged_leader(leader);
    }
    tokio::time::sleep(DIVERGED_PAUSE).await;
}
