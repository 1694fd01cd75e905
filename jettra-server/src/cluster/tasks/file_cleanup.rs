//! Removes erased data from this member's files when a cleanup is requested, and reports the progress to the cluster.
//!
//! The order is the store (`cleanup::Purger` does that work), the log, and then other files. The log follows the store
//! because that waits for the continuous backup: a member that is sent a snapshot loses its backlog.
//!
//! The task stores nothing. It reports a revision only after all removals are durable, so after a crash it finds the
//! request unanswered in the replicated state and repeats the steps, each of which is idempotent.

use std::io;
use std::sync::Arc;
use std::time::Duration;

use super::context::TaskContext;
use super::runner::{Due, PeriodicTask};
use crate::cluster::local::leftovers;
use crate::cluster::local::task_table::Task;
use crate::cluster::routing::call::Call;
use crate::planted::inject;
use crate::raft::{ClosedChunk, Consensus};
use crate::state::{CleanupProgress, CleanupStep, Cleanups, Command, Halt, HistoryOp, Op, Remnant, State};

const IDLE_INTERVAL: Duration = Duration::from_secs(1);
const BUSY_INTERVAL: Duration = Duration::from_millis(200);
const PROPOSE_TIMEOUT: Duration = Duration::from_secs(10);

#[derive(Default)]
pub(super) struct FileCleanup {
    attempt: Option<Attempt>,
    /// The log index of the last report. The local state is outdated until that is applied.
    reported_at: u64,
}

/// The work on one revision. Later requests wait for the next attempt, so that frequent ones cannot keep it from ending.
struct Attempt {
    rev: u64,
    /// The last chunk of the log that may contain the data.
    chunk: Option<ClosedChunk>,
}

impl PeriodicTask for FileCleanup {
    const NAME: &'static str = "the cleanup of erased data";

    fn due(&self) -> Due {
        Due::After(if self.attempt.is_some() { BUSY_INTERVAL } else { IDLE_INTERVAL })
    }

    async fn run(&mut self, cx: &TaskContext, consensus: &Arc<Consensus>) {
        let state = consensus.state();
        if state.cleanups().due_rev() == 0 {
            return cx.local.failures.clear(&Task::FILE_CLEANUP);
        }

        let is_current = state.applied().index >= Some(self.reported_at);
        if !is_current || !state.has_member(consensus.id()) {
            return;
        }

        if let Err(error) = cx.local.failures.track(&Task::FILE_CLEANUP, self.report(cx, consensus, &state).await) {
            tracing::debug!(%error, "failed to remove erased data from the files, or to report that; retrying");
        }
    }
}

impl FileCleanup {
    /// Advances the cleanup, and reports its progress if that has changed.
    ///
    /// If a snapshot replaces `state` meanwhile, its files stay for as long as this holds it, so nothing is confirmed.
    async fn report(&mut self, cx: &TaskContext, consensus: &Consensus, state: &State) -> io::Result<()> {
        let seen = state.applied().rev;
        let cleanups = state.cleanups();
        let members = state.members();
        let reported = cleanups.progress_of(consensus.id());
        inject!(AbandonACleanup => if self.reported_at == 0 && reported.waiting_for.is_some() { return Ok(()) });
        let mut progress = self.advance(cx, consensus, &cleanups).await?;

        // The files are checked after the reports of the others were read. A snapshot may be arriving from before them.
        let others = members.iter().filter(|member| member.raft_id != consensus.id());
        let by_all = others.map(|member| cleanups.progress_of(member.raft_id).cleaned).fold(progress.cleaned, u64::min);
        progress.confirmed = reported.confirmed.min(progress.cleaned);
        if progress.confirmed < by_all && !has_temporary_files(cx, consensus).await? {
            progress.confirmed = by_all;
        }
        if progress == reported {
            return Ok(());
        }

        let command = Command::new(Op::History(HistoryOp::ReportCleanup { raft_id: consensus.id(), progress, seen }));
        let committed = cx.writer.commit_or_recall(&Call::internal(PROPOSE_TIMEOUT), &command).await;
        self.reported_at = committed.map_err(|error| io::Error::other(error.to_string()))?.index;
        Ok(())
    }

    /// Does the steps that are possible now, and returns the progress without a new confirmation.
    async fn advance(
        &mut self,
        cx: &TaskContext,
        consensus: &Consensus,
        cleanups: &Cleanups,
    ) -> io::Result<CleanupProgress> {
        let reported = cleanups.progress_of(consensus.id());

        // A snapshot from a member that is not done yet may have brought erased data back, so the claim is withdrawn.
        let store_cleaned = read(cx, consensus, State::store_cleaned).await?;
        let cleaned = reported.cleaned.min(store_cleaned.max(cleanups.completed));

        self.attempt.take_if(|attempt| attempt.rev <= cleaned);
        if cleaned >= cleanups.due_rev() {
            let remains = existing(cx, reported.remains).await?;
            return Ok(CleanupProgress { cleaned, waiting_for: None, remains, ..reported });
        }

        let attempt = self.attempt.get_or_insert(Attempt { rev: cleanups.due_rev(), chunk: None });
        if let Some(step) = attempt.next_step(cx, consensus).await? {
            return Ok(CleanupProgress { cleaned, waiting_for: Some(step), ..reported });
        }

        let mut remains =
            cx.local.data_dir.write(|dir, environment| leftovers::remove(dir, &*environment.disk)).await?;
        if consensus.state().store().keeps_deleted_bytes() {
            remains.push(Remnant {
                kind: "store".to_owned(),
                location: "DataDir/state".to_owned(),
                removal: "sled does not overwrite its free slots: replace the member with an empty one".to_owned(),
            });
        }
        Ok(CleanupProgress { cleaned: attempt.rev, waiting_for: None, remains, ..reported })
    }
}

impl Attempt {
    /// Advances the first unfinished step and returns it; `None` if only the leftovers of repairs remain.
    async fn next_step(&mut self, cx: &TaskContext, consensus: &Consensus) -> io::Result<Option<CleanupStep>> {
        let rev = self.rev;
        if let Some(step) = read(cx, consensus, move |state| state.store_cleanup_step(rev)).await? {
            return Ok(Some(step));
        }

        // The request is applied, so the log has received every entry with the data that it will ever get.
        if self.chunk.is_none() {
            self.chunk = consensus.log().close_chunk().await?;
        }
        let Some(chunk) = &mut self.chunk else { return Ok(Some(CleanupStep::Log)) };
        if !consensus.remove_chunk(chunk).await? {
            return Ok(Some(CleanupStep::Log));
        }

        Ok(has_temporary_files(cx, consensus).await?.then_some(CleanupStep::Files))
    }
}

/// Whether a restore or a snapshot has a directory with data. Its owner removes it when it is done.
async fn has_temporary_files(cx: &TaskContext, consensus: &Consensus) -> io::Result<bool> {
    let store = consensus.store().clone();
    let scratch_dir = cx.backups.space.scratch_dir();
    let data_dir = &cx.local.data_dir;
    data_dir.read(move |_, environment| Ok(environment.disk.exists(&scratch_dir) || store.has_other_stores()?)).await
}

/// Those of `remains` that the operator has not deleted.
async fn existing(cx: &TaskContext, mut remains: Vec<Remnant>) -> io::Result<Vec<Remnant>> {
    if remains.is_empty() {
        return Ok(remains);
    }
    let data_dir = &cx.local.data_dir;
    let check = data_dir.read(move |dir, environment| {
        remains.retain(|remnant| !leftovers::is_gone(remnant, dir, &*environment.disk));
        Ok(remains)
    });
    check.await
}

/// Reads the state on a thread that may block. A failure of the store stops the node by itself.
async fn read<T: Send + 'static>(
    cx: &TaskContext,
    consensus: &Consensus,
    work: impl FnOnce(&State) -> Result<T, Halt> + Send + 'static,
) -> io::Result<T> {
    let state = consensus.state();
    cx.blocking().spawn(move || work(&state)).await.map_err(io::Error::other)?.map_err(io::Error::other)
}
