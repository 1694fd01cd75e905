//! Continuous backup: moves the backlog of redo records to the archive.
//!
//! The leader uploads. Every other member reads the head of the archive to trim its own backlog, and uploads if the head
//! stalls. The archive therefore continues without a leader, and if only the leader cannot reach it. A node that stops
//! uploads the rest of its backlog. No node relies on a head before it has compared it with its own history.

use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt as _;
use parking_lot::Mutex;
use tokio::time::Instant;

use super::archive_audit::report_gap;
use super::forks::{self, Origin};
use super::idle::IdlePolling;
use super::schedule::{Destination, tag, timeline};
use crate::backup::archive::{Archive, Head, HeadFile, MAX_RECENT_SEGMENTS, Point, SEGMENT_BYTES};
use crate::backup::names::cluster_tag;
use crate::backup::recovery::full_backups;
use crate::backup::repository::Repository;
use crate::backup::timeline::{Fork, Timeline};
use crate::cluster::local::disk_guard::log_limit;
use crate::cluster::local::task_table::Task;
use crate::cluster::routing::call::Call;
use crate::cluster::routing::consistency::Consistency;
use crate::cluster::status::alarms::{ARCHIVE_GAP, open_alarms};
use crate::cluster::status::events::recent_events;
use crate::cluster::tasks::context::TaskContext;
use crate::cluster::tasks::runner::{Due, PeriodicTask};
use crate::raft::{Consensus, ServerState};
use crate::state::{Backlog, ClockErrors, Fingerprint, Halt, Redo, Settings};
use crate::sys::age_key::Recipients;
use crate::sys::supervise::contain;

const INTERVAL: Duration = Duration::from_secs(2);
/// A follower uploads once the head has been behind it and unchanged for this long.
const TAKEOVER: Duration = Duration::from_secs(3);
/// How long the leader waits for another member to upload records that it lacks.
const GAP_GRACE: Duration = Duration::from_secs(7);
/// Without writes, the time in the head is refreshed at this age.
const IDLE_MS: u64 = 3_000;
/// The longest pause of an idle leader. It keeps the end of the archive less than 10 s old.
const MAX_LEADER_PAUSE: Duration = Duration::from_secs(8);
/// The longest pause of another idle member. The age of the archive that it exports stays far below a minute.
const MAX_FOLLOWER_PAUSE: Duration = Duration::from_secs(20);
/// After this time without writes, the head names only the last segment.
const RECENT_TIME: Duration = Duration::from_secs(600);
const BARRIER_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a stopping node repeats a failed upload, and its pause before each attempt.
const LAST_RETRIES: Duration = Duration::from_secs(2);
const LAST_RETRY_PAUSE: Duration = Duration::from_millis(200);

#[derive(Default)]
pub(in crate::cluster::tasks) struct Archiver {
    destination: Destination,
    /// Locked while records are read, because a trim between two parts of a record would truncate it.
    backlog: Arc<Mutex<Backlog>>,
    /// The furthest own head seen. A delayed write of another node can move the stored one back.
    head: Option<Head>,
    /// See [`HeadFile::recent`].
    recent: Vec<String>,
    polling: IdlePolling,
    /// The timeline of `head` and `fork`.
    timeline: Timeline,
    /// The revision of a foreign head, and the fork with which the cluster is to leave it.
    fork: Option<(u64, Fork)>,
    /// The revision at which the head has been behind this node, and since when.
    stall: Option<(u64, Instant)>,
    is_catching_up: bool,
    /// Whether this node has been the leader with a current state since it started.
    has_led: bool,
    is_stopping: bool,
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
        self.follow(consensus, &settings);
        cx.backups.observed.lock().archiving_since.get_or_insert_with(Instant::now);
        let is_due = is_on && self.is_due(cx, consensus, applied);
        let result = if is_due { self.advance_while_trimming(cx, consensus).await } else { Ok(false) };
        let result = cx.local.failures.track(&Task::ARCHIVE, result);
        if result != Ok(false) || self.archived() != applied {
            self.polling.wake();
        }
        self.is_catching_up = result == Ok(true);
        trim(cx, consensus, &self.backlog, if is_on { self.archived() } else { applied }).await;

        let mut observed = cx.backups.observed.lock();
        if result == Ok(false) {
            observed.archiving_since = None;
        }
        let since = observed.archive_failure.take().map_or_else(Instant::now, |(since, _)| since);
        observed.archive_failure = result.err().map(|why| (since, why));
        observed.archived = self.head.map(Head::point);
        observed.is_paused = is_on && !is_due;
    }

    async fn finish(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let last_upload = &cx.local.lifecycle.last_upload;
        last_upload.due.cancelled().await;
        self.is_stopping = true;
        self.follow(consensus, &consensus.state().settings());

        // A node that stops before it has looked for its original may be a copy.
        let gatekeeper = cx.local.peers.gatekeeper();
        if gatekeeper.is_none_or(|gatekeeper| gatekeeper.wait_for_self_check().now_or_never().is_some()) {
            let upload = cx.local.split_brain.unless_fenced(contain(self.upload_rest(cx, consensus)));
            match upload.await.map(Result::flatten) {
                Some(Ok(())) => tracing::info!(revision = consensus.state().applied().rev, "all writes are archived"),
                Some(Err(error)) => {
                    tracing::warn!(error, "the last writes may not be archived; the next start tries again");
                }
                None => {}
            }
        }
        last_upload.ended.cancel();
    }
}

impl Archiver {
    /// Forgets an archive that the cluster no longer writes.
    fn follow(&mut self, consensus: &Consensus, settings: &Settings) {
        let timeline = timeline(consensus);
        if self.destination.follow(settings) || !settings.is_backup_continuous() || self.timeline != timeline {
            self.timeline = timeline;
            self.head = None;
            self.recent.clear();
            self.fork = None;
            self.stall = None;
        }
    }

    /// Whether to contact the archive now. Only a node that has nothing to upload and no failure pauses.
    fn is_due(&mut self, cx: &TaskContext, consensus: &Consensus, applied: u64) -> bool {
        let is_wanted = std::mem::take(&mut cx.backups.observed.lock().is_head_wanted);
        let max_pause = match consensus.standing().0 {
            ServerState::Leader => MAX_LEADER_PAUSE,
            _ if is_wanted => Duration::ZERO,
            _ => MAX_FOLLOWER_PAUSE,
        };
        self.polling.is_due(applied, max_pause)
    }

    /// Uploads until the archive has the final revision. The backlog stays, in case another node moves the head back.
    async fn upload_rest(&mut self, cx: &TaskContext, consensus: &Consensus) -> Result<(), String> {
        let started = Instant::now();
        while self.archived() < consensus.state().applied().rev {
            let before = self.archived();
            match self.advance(cx, consensus).await {
                Ok(_) if self.archived() > before => {}
                Ok(_) => return Err(format!("the backlog of this node does not continue revision {before}")),
                Err(error) if self.fork.is_some() || started.elapsed() >= LAST_RETRIES => return Err(error),
                Err(_) => tokio::time::sleep(LAST_RETRY_PAUSE).await,
            }
        }

        // Segments are of no use without a full backup that they continue.
        let repository = self.destination.open(cx)?;
        let has_gap = open_alarms(&recent_events(consensus).await).keys().any(|(alarm, ..)| alarm == ARCHIVE_GAP);
        if has_gap || full_backups(&repository, &tag(consensus)).await?.is_empty() {
            return Err(format!("the archive in {repository} is waiting for a full backup"));
        }
        Ok(())
    }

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

    /// Checks the head, and uploads at most one segment. Returns whether more work is waiting.
    async fn advance(&mut self, cx: &TaskContext, consensus: &Consensus) -> Result<bool, String> {
        let repository = self.destination.open(cx)?;
        let archive = Archive::new(&repository, &self.timeline.tag(&cluster_tag(consensus.cluster())));

        if let Some(HeadFile { head: stored, recent, .. }) =
            archive.head_file().await.inspect_err(|_| self.stall = None)?
        {
            match self.origin(cx, consensus, stored).await? {
                Origin::Own if self.head.is_some_and(|own| own.point() > stored.point()) => {}
                Origin::Own => {
                    self.head = Some(stored);
                    self.recent = recent;
                }
                Origin::Foreign => return self.leave(cx, consensus, &repository, stored).await.map(|()| false),
                Origin::Unknown => return Ok(false),
            }
        }
        self.fork = None;
        self.upload(cx, consensus, &archive).await
    }

    async fn origin(&self, cx: &TaskContext, consensus: &Consensus, head: Head) -> Result<Origin, String> {
        // A head of version 0.3 has no fingerprint, so it would look right once the cluster has passed its revision.
        if self.fork.is_some_and(|(rev, _)| rev == head.rev) && head.fingerprint == Fingerprint::default() {
            return Ok(Origin::Foreign);
        }

        // A stopping node cannot catch up. Other members may well be ahead of it, but a lone node has none.
        let origin = forks::origin(cx, consensus, head).await?;
        if origin == Origin::Unknown && self.is_stopping {
            if consensus.state().members().len() > 1 {
                return Ok(Origin::Own);
            }
            if self.has_led {
                return Ok(Origin::Foreign);
            }
        }
        Ok(origin)
    }

    /// Stops using an archive whose head is foreign. The leader moves the cluster to a new timeline.
    async fn leave(
        &mut self,
        cx: &TaskContext,
        consensus: &Consensus,
        repository: &Repository,
        foreign: Head,
    ) -> Result<(), String> {
        // The head looks foreign to a member whose own history is wrong.
        consensus.state().check_source(consensus.id()).map_err(|e| e.message().to_owned())?;

        let new = || Fork { time: cx.clock.time_ms(), from: self.timeline, to: Timeline::random() };
        let fork = self.fork.map_or_else(new, |(_, fork)| fork);
        self.fork = Some((foreign.rev, fork));
        self.head = None;
        self.recent.clear();
        cx.backups.observed.lock().archived = None;

        if consensus.standing().0 == ServerState::Leader || self.is_stopping {
            return forks::branch(cx, consensus, repository, fork).await;
        }
        Err(forks::describe(repository))
    }

    /// Uploads at most one segment, if it is this node's turn. Returns whether more records are waiting.
    async fn upload(&mut self, cx: &TaskContext, consensus: &Consensus, archive: &Archive) -> Result<bool, String> {
        let after = self.archived();
        let stalled = self.stalled_for(after, consensus.state().applied().rev);
        let is_leader = consensus.standing().0 == ServerState::Leader && !self.is_stopping;
        let is_alone = consensus.state().members().len() == 1;
        let is_directory = matches!(archive.folder, Repository::Directory(_));
        if !is_leader && !is_alone && is_directory && self.head.is_none() {
            return Err(format!("{} has no archive: all nodes must share BackupDir", archive.folder));
        }
        if !is_leader && stalled < TAKEOVER && !self.is_catching_up && !self.is_stopping {
            return Ok(false);
        }

        let (now, is_confirmed) = current_point(cx, consensus).await;
        self.has_led |= is_leader && is_confirmed;
        // Its records may be wrong. Another member takes over when the head stalls.
        if consensus.state().check_source(consensus.id()).is_err() {
            return Ok(false);
        }

        let clock_errors = consensus.state().clock_errors();
        let Some((records, end)) = self.read_segment(cx, consensus, now).await? else {
            // After the clocks were set back, the head must not go on claiming writes up to a future time.
            let is_outdated = |time: u64| time + IDLE_MS <= now.time || (is_confirmed && now.time + IDLE_MS <= time);
            if let Some(head) = self.head.filter(|head| head.rev == now.rev && is_outdated(head.time)) {
                self.set_head(archive, Head { time: now.time, ..head }, &clock_errors).await?;
            }
            // The backlog may have overflowed completely. The report then becomes its next record.
            if is_leader && stalled >= GAP_GRACE {
                report_gap(cx, consensus, now.rev).await;
            }
            return Ok(false);
        };

        let gap_end = records.first().map(|first| first.rev - 1).filter(|end| self.head.is_some() && *end > after);
        if gap_end.is_some() && !(is_leader && (stalled >= GAP_GRACE || is_alone)) {
            return Ok(false);
        }
        if is_directory {
            check_space(cx, &records).await?;
        }

        // These settings are at least as new as the records, so no write after a change of keys uses the old ones.
        let recipients = Recipients::parse(&consensus.state().settings().backup_recipients)?;
        let segment = archive.store(records, end.point(), recipients).await?;
        self.recent.extend(segment);
        self.set_head(archive, end, &clock_errors).await?;
        if let Some(gap_end) = gap_end {
            cx.backups.observed.lock().archived = Some(end.point());
            report_gap(cx, consensus, gap_end).await;
        }
        Ok(end.rev < now.rev)
    }

    async fn set_head(&mut self, archive: &Archive, head: Head, clock_errors: &ClockErrors) -> Result<(), String> {
        let count = if self.polling.idle_time() >= RECENT_TIME { 1 } else { MAX_RECENT_SEGMENTS };
        self.recent.drain(..self.recent.len().saturating_sub(count));

        archive.set_head(head, clock_errors, &self.recent).await?;
        self.head = Some(head);
        Ok(())
    }

    /// The records of the next segment up to `now`, if there are any, and the head after them.
    async fn read_segment(
        &self,
        cx: &TaskContext,
        consensus: &Consensus,
        now: Point,
    ) -> Result<Option<(Vec<Redo>, Head)>, String> {
        let state = consensus.state();
        let backlog = self.backlog.clone();
        let after = self.archived();
        blocking(cx, move || {
            let _no_trim = backlog.lock();
            let records = state.read_backlog(after, now.rev, SEGMENT_BYTES)?;
            let Some(last) = records.last() else { return Ok::<_, Halt>(None) };

            let time = if last.rev == now.rev { now.time } else { last.time_ms() };
            let fingerprint = Fingerprint { chain: last.hash(), ..state.fingerprint(last.rev)?.unwrap_or_default() };
            let head = Head { rev: last.rev, time, fingerprint };
            Ok(Some((records, head)))
        })
        .await
    }

    fn stalled_for(&mut self, archived: u64, applied: u64) -> Duration {
        let known = self.stall.filter(|(rev, _)| *rev == archived);
        self.stall = (archived < applied).then(|| known.unwrap_or_else(|| (archived, Instant::now())));
        self.stall.map_or(Duration::ZERO, |(_, since)| since.elapsed())
    }
}

/// Deletes the records up to revision `archived`, and those for which there is no space.
async fn trim(cx: &TaskContext, consensus: &Consensus, backlog: &Arc<Mutex<Backlog>>, archived: u64) {
    let backlog = backlog.clone();
    let state = consensus.state();
    let missing_bytes = cx.disk.deficit_bytes();

    let trim = move || {
        let mut backlog = backlog.lock();
        let max_bytes = log_limit(state.settings().max_backlog_bytes(), backlog.bytes(), missing_bytes);
        *backlog = std::mem::take(&mut *backlog).trim(&state, archived, max_bytes)?;
        Ok::<_, Halt>(backlog.bytes())
    };

    match cx.local.failures.track(&Task::BACKLOG_TRIM, blocking(cx, trim).await) {
        Ok(bytes) => cx.backups.observed.lock().backlog_bytes = bytes,
        Err(error) => tracing::warn!(error, "failed to trim the backlog of the continuous backup"),
    }
}

/// The applied revision, and whether a majority confirms it as the latest. If so, its time is the present.
async fn current_point(cx: &TaskContext, consensus: &Consensus) -> (Point, bool) {
    let (now_ms, call) = (cx.clock.time_ms(), Call::internal(BARRIER_TIMEOUT));
    let confirmed = cx.reads.ready_to_read(&call, Consistency::Linearizable, None).await;
    let applied = consensus.state().applied();
    let time = if confirmed.is_ok() { applied.time_ms.max(now_ms) } else { applied.time_ms };
    (Point { rev: applied.rev, time }, confirmed.is_ok())
}

async fn check_space(cx: &TaskContext, records: &[Redo]) -> Result<(), String> {
    let shelf = cx.backups.clone();
    let bytes = records.iter().map(|record| record.bytes.len() as u64).sum();
    blocking(cx, move || shelf.space.check(bytes)).await
}

async fn blocking<T: Send + 'static, E: ToString>(
    cx: &TaskContext,
    work: impl FnOnce() -> Result<T, E> + Send + 'static,
) -> Result<T, String> {
    cx.blocking().spawn(|| work().map_err(|e| e.to_string())).await.map_err(|e| e.to_string())?
}
