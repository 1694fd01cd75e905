//! The follower's end of a replication stream: entries and heartbeats from the leader, one request at a time.

use std::io;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use openraft::raft::{AppendEntriesRequest, AppendEntriesResponse};
use tokio::io::{AsyncRead, AsyncWrite};

use super::apply_backlog::{ApplyBacklog, MAX_DELAY};
use super::consensus::Consensus;
use super::log::{LogId, Vote};
use super::types::TypeConfig;
use super::wire::read_append;
use crate::peers::Line;

/// A heartbeat that openraft has not answered within this time is probably waiting for an fsync.
const HEARTBEAT_WAIT: Duration = Duration::from_millis(10);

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
            if let Some(index) = backlog.admit(&request) {
                consensus.wait_applied(index, MAX_DELAY).await;
            }
            if !consensus.contact().heard(leader) {
                return Ok(());
            }
            // Raft has stopped. The leader learns the reason when it reconnects.
            let Some(answer) = append(&consensus, request).await else { return Ok(()) };
            if !answer.is_success() {
                // The entries of a rejected request will not be applied.
                backlog = ApplyBacklog::default();
            }
            line.sender.send(|out| Ok(serde_json::to_writer(out, &answer)?)).await?;
        }
        Err(io::Error::from(io::ErrorKind::UnexpectedEof))
    };
    if let Err::<(), io::Error>(e) = answered.await {
        tracing::debug!(leader, error = %e, "the replication stream from the leader broke");
        drop(line);
        consensus.has_hung_up(leader).await;
    }
}

/// Hands `request` to openraft and returns the response, or `None` if Raft has stopped.
///
/// openraft answers a heartbeat only when all earlier appends are on disk, so under load a slow disk would miss every
/// heartbeat's deadline. A heartbeat only asserts the vote and the entries up to `prev_log_id`, so it is answered as soon
/// as those are on disk.
async fn append(
    consensus: &Consensus,
    request: AppendEntriesRequest<TypeConfig>,
) -> Option<AppendEntriesResponse<TypeConfig>> {
    let (is_heartbeat, vote, prev) = (request.entries.is_empty(), request.vote, request.prev_log_id);
    let mut appended = pin!(consensus.raft().append_entries(request));
    if is_heartbeat {
        let confirmed = async {
            tokio::time::sleep(HEARTBEAT_WAIT).await;
            is_durable(consensus, vote, prev).await
        };
        tokio::select! {
            biased;
            response = &mut appended => return response.ok(),
            true = confirmed => return Some(AppendEntriesResponse::Success),
        }
    }
    appended.await.ok()
}

/// Whether this node still follows `vote`, and has that leader's log on disk up to `prev`.
async fn is_durable(consensus: &Consensus, vote: Vote, prev: Option<LogId>) -> bool {
    let flushed = consensus.raft().watch_log_progress().get();
    // This query is queued behind the heartbeat, so openraft has renewed the leader's lease when it returns.
    flushed.is_some_and(|flushed| flushed.vote == vote && flushed.last_log_id >= prev)
        && consensus.raft().with_raft_state(move |state| *state.vote_ref() == vote).await.unwrap_or(false)
}
