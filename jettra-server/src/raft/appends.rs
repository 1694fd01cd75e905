//! The follower's end of a replication stream: entries and heartbeats from the leader, one request at a time.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncWrite};

use super::apply_backlog::{ApplyBacklog, MAX_DELAY};
use super::consensus::Consensus;
use super::history::History;
use super::lineage::Admission;
use super::messages::AppendResponse;
use super::wire::read_append;
use crate::peers::Line;

/// Delays the end of a diverged leader's stream, because that leader reconnects immediately.
const DIVERGED_PAUSE: Duration = Duration::from_secs(2);

/// Serves the requests of `leader` until the connection closes or `may_go_on` returns false. If the connection breaks, the
/// leader may have exited: see `succession`. `history` is that of the leader's log, if it has ids.
pub async fn answer<R: AsyncRead + Unpin, W: AsyncWrite + Unpin>(
    consensus: Arc<Consensus>,
    mut line: Line<R, W>,
    leader: u64,
    history: Option<History>,
    may_go_on: impl Fn() -> bool,
) {
    let answered = async {
        let mut backlog = ApplyBacklog::default();
        let mut is_admitted = false;
        while let Some(request) = line.receiver.next().await? {
            if !may_go_on() {
                return Ok(());
            }

            let request = read_append(request)?;
            let admission = if consensus.is_contradicted_by(&request) {
                Admission::Diverged
            } else if is_admitted {
                // Only a later leader can change this node's log in between, and openraft then rejects this one.
                Admission::Admitted
            } else {
                Box::pin(consensus.admit_leader(request.vote, history.as_ref())).await
            };
            match admission {
                Admission::Admitted => is_admitted = true,
                Admission::Deposed => {}
                Admission::Diverged => {
                    consensus.note_diverged(leader, history.is_some());
                    tokio::time::sleep(DIVERGED_PAUSE).await;
                    return Ok(());
                }
                Admission::NeedsNewTerm(vote) => {
                    respond(&mut line, AppendResponse::HigherVote(vote)).await?;
                    continue;
                }
            }
            if let Some(index) = backlog.admit(&request) {
                consensus.wait_applied(index, MAX_DELAY).await;
            }

            // A response would renew the leader's lease, which must not happen while this node votes for another.
            // A delayed request of an earlier term gets no lease, and must not replace the contact with the current leader.
            let is_deposed = consensus.is_deposed(request.vote.leader_id().term);
            if !is_deposed && !consensus.contact().heard(leader) {
                return Ok(());
            }

            consensus.cold_start.end();

            // openraft responds when the log is on disk up to the end of this request, so a heartbeat does not wait for the
            // fsync of later entries. If Raft has stopped, the leader learns the reason when it reconnects.
            let Ok(result) = consensus.raft().append_entries(request).await else { return Ok(()) };
            if result.is_err() {
                // The entries of a rejected request will not be applied.
                backlog = ApplyBacklog::default();
            }

            respond(&mut line, AppendResponse::from(result)).await?;
        }
        Err(io::Error::from(io::ErrorKind::UnexpectedEof))
    };

    if let Err::<(), io::Error>(e) = answered.await {
        tracing::debug!(leader, error = %e, "the replication stream from the leader broke");
        drop(line);
        consensus.has_hung_up(leader).await;
    }
}

async fn respond<R, W: AsyncWrite + Unpin>(line: &mut Line<R, W>, response: AppendResponse) -> io::Result<()> {
    line.sender.send(|out| Ok(serde_json::to_writer(out, &response)?)).await
}
