//! Continuous backup: moves the backlog of redo records to the archive.
//!
//! The leader uploads. Every other member reads the head of the archive to trim its own backlog, and uploads if the head
//! stalls. The archive therefore continues without a leader, and if only the leader cannot reach it.

use std::sync::Arc;
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::archive_audit::report_gap;
use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use super::schedule::Destination;
use crate::backup::archive::{Archive, Point, SEGMENT_BYTES};
use crate::backup::names::cluster_tag;
use crate::backup::repository::Repository;
use crate::cluster::local::disk_guard::log_limit;
use crate::cluster::routing::call::Call;
use crate::cluster::routing::consistency::Consistency;
use crate::raft::{Consensus, ServerState};
use crate::state::{Backlog, Halt, Redo};
use crate::sys::supervise::contain;

const INTERVAL: Duration = Duration::from_secs(2);
/// A follower uploads once the head has been behind it and unchanged for this long.
const TAKEOVER: Duration = Duration::from_secs(3);
/// How long the leader waits for another member to upload records that it lacks.
const GAP_GRACE: Duration = Duration::from_secs(7);
/// Without writes, the time in the head is refreshed at this age.
const IDLE_MS: u64 = 3_000;
const BARRIER_TIMEOUT: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(super) struct Archiver {
    destination: Destination,
    /// Locked while records are read, because a trim between two parts of a record would truncate it.
    backlog: Arc<Mutex<Backlog>>,
    /// The furthest head seen. A delayed write of another node can move the stored one back.
    head: Option<Point>,
    /// The revision at which the head has been behind this node, and since when.
    stall: Option<(u64, Instant)>,
    is_catching_up: bool,
}

impl PeriodicTask for Archiver {
    const NAME: &'static str = "the continuous backup task";

    fn due(&self) -> Due {
        Due::Every(if self.is_catching_up { Duration::ZERO } else { INTERVAL })
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        // In this order, no record that is written after continuous backup is turned on counts as unwanted.
        let (applied, settings) = (consensus.state().applied().rev, consensus.state().settings());
        let is_on = settings.is_backup_continuous();
        if self.destination.follow(&settings) || !is_on {
            (self.head, self.stall) = (None, None);
        }
        cx.backups.observed.lock().archiving_since.get_or_insert_with(Instant::now);
        let result = if is_on { self.advance_while_trimming(cx, consensus).await } else { Ok(false) };
        self.is_catching_up = result == Ok(true);
        trim(cx, consensus, &self.backlog, if is_on { self.archived() } else { applied }).await;

        let mut observed = cx.backups.observed.lock();
        if result == Ok(false) {
            observed.archiving_since = None;
        }
        let since = observed.archive_failure.take().map_or_else(Instant::now, |(since, _)| since);
        observed.archive_failure = result.err().map(|why| (since, why));
        observed.archived = self.head;
    }
}

impl Archiver {
    fn archived(&self) -> u64 {
        self.head.map_or(0, |head| head.rev)
    }

    /// A slow upload or a mount that hangs must not let the backlog fill the disk.
    async fn advance_while_trimming(&mut self, cx: &TaskContext, consensus: &Consensus) -> Result<bool, String> {
        let (backlog, archived) = (self.backlog.clone(), self.archived());
        let trimming = async {
            loop {
                tokio::time::sleep(INTERVAL).await;
                trim(cx, consensus, &backlog, archived).await;
            }
        };
        tokio::select! {
            // No content of a bucket may stop the node.
            result = contain(self.advance(cx, consensus)) => result.flatten(),
            never = trimming => never,
        }
    }

    /// Uploads at most one segment. Returns whether more records are waiting.
    async fn advance(&mut self, cx: &TaskContext, consensus: &Consensus) -> Result<bool, String> {
        let archive = Archive::new(&self.destination.open(cx)?, &cluster_tag(consensus.cluster()));
        self.head = self.head.max(archive.head().await.inspect_err(|_| self.stall = None)?);
        let after = self.archived();
        let stalled = self.stalled_for(after, consensus.state().applied().rev);
        let is_leader = consensus.standing().0 == ServerState::Leader;
        let is_directory = matches!(archive.folder, Repository::Directory(_));
        if !is_leader && is_directory && self.head.is_none() {
            return Err(format!("{} has no archive: all nodes must share BackupDir", archive.folder));
        }
        if !is_leader && stalled < TAKEOVER && !self.is_catching_up {
            return Ok(false);
        }

        let now = current_point(cx, consensus).await;
        let (state, backlog) = (consensus.state(), self.backlog.clone());
        let read = move || {
            let _no_trim = backlog.lock();
            state.read_backlog(after, now.rev, SEGMENT_BYTES)
        };
        let records = blocking(read).await?;
        let (Some(first), Some(last)) = (records.first(), records.last()) else {
            if self.head.is_some_and(|head| head.rev == now.rev && head.time + IDLE_MS <= now.time) {
                archive.set_head(now).await?;
                self.head = Some(now);
            }
            // The backlog may have overflowed completely. The report then becomes its next record.
            if is_leader && stalled >= GAP_GRACE {
                report_gap(cx, consensus, now.rev).await;
            }
            return Ok(false);
        };
        let gap_end = Some(first.rev - 1).filter(|end| self.head.is_some() && *end > after);
        if gap_end.is_some() && !(is_leader && (stalled >= GAP_GRACE || consensus.state().members().len() == 1)) {
            return Ok(false);
        }
        let end = if last.rev == now.rev { now } else { Point { rev: last.rev, time: last.time_ms() } };
        if is_directory {
            check_space(cx, &records).await?;
        }
        archive.append(records, end).await?;
        self.head = Some(end);
        if let Some(gap_end) = gap_end {
            cx.backups.observed.lock().archived = self.head;
            report_gap(cx, consensus, gap_end).await;
        }
        Ok(end.rev < now.rev)
    }

    fn stalled_for(&mut self, archived: u64, applied: u64) -> Duration {
        let known = self.stall.filter(|(rev, _)| *rev == archived);
        self.stall = (archived < applied).then(|| known.unwrap_or_else(|| (archived, Instant::now())));
        self.stall.map_or(Duration::ZERO, |(_, since)| since.elapsed())
    }
}

/// Deletes the records up to revision `archived`, and those for which there is no space.
async fn trim(cx: &TaskContext, consensus: &Consensus, backlog: &Arc<Mutex<Backlog>>, archived: u64) {
    let (backlog, state, missing_bytes) = (backlog.clone(), consensus.state(), cx.disk.missing_bytes());
    let trim = move || {
        let mut backlog = backlog.lock();
        let max_bytes = log_limit(state.settings().max_backlog_bytes(), backlog.bytes(), missing_bytes);
        *backlog = std::mem::take(&mut *backlog).trim(&state, archived, max_bytes)?;
        Ok::<_, Halt>(backlog.bytes())
    };
    match blocking(trim).await {
        Ok(bytes) => cx.backups.observed.lock().backlog_bytes = bytes,
        Err(error) => tracing::warn!(error, "failed to trim the backlog of the continuous backup"),
    }
}

/// The applied revision. Its time is the present if a majority confirms that no later write has been acknowledged.
async fn current_point(cx: &TaskContext, consensus: &Consensus) -> Point {
    let (now_ms, call) = (cx.clock.time_ms(), Call::internal(BARRIER_TIMEOUT));
    let confirmed = cx.reads.ready_to_read(&call, Consistency::Linearizable, None).await;
    let applied = consensus.state().applied();
    Point { rev: applied.rev, time: applied.time_ms.max(confirmed.map_or(0, |_| now_ms)) }
}

async fn check_space(cx: &TaskContext, records: &[Redo]) -> Result<(), String> {
    let (shelf, bytes) = (cx.backups.clone(), records.iter().map(|record| record.bytes.len() as u64).sum());
    blocking(move || shelf.space.check(bytes)).await
}

async fn blocking<T: Send + 'static, E: ToString>(
    work: impl FnOnce() -> Result<T, E> + Send + 'static,
) -> Result<T, String> {
    tokio::task::spawn_blocking(|| work().map_err(|e| e.to_string())).await.map_err(|e| e.to_string())?
}
