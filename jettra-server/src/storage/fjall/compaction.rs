//! Runs compactions one at a time: merges on a thread of their own, and the removal of garbage on the caller's.
//!
//! If garbage becomes excessive, the merge thread removes it too, so that its removal keeps up with any load.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use parking_lot::{Mutex, MutexGuard};

use super::failure::retrying;
use super::garbage::{self, Selection};
use super::manifest::MAX_RUNS;
use super::merge;
use super::policy::{LAST_LEVEL, SLOW_RUNS, STOP_RUNS};
use super::rewrite::{self, Replacements};
use super::survey::Survey;
use super::table::Table;
use super::tombstones::{self, KeyRange};
use super::tree::Tree;
use crate::storage::{Garbage, Result, StorageError, Urgency};
use crate::sys::fatal::Kind;
use crate::sys::{fd_limit, platform};

/// How long optional work waits for a running merge.
const MERGE_WAIT: Duration = Duration::from_secs(1);
/// After this long without a checkpoint, cheap merges are done early so that reads search fewer runs, and merges that
/// lacked disk space or descriptors are tried again.
const QUIET: Duration = Duration::from_secs(2);
/// The bytes written that justify those early merges.
const WORTH_MERGING: usize = 32 << 20;
/// A merge is cheap if a table overlaps at most this multiple of its size.
const CHEAP_OVERLAP: u64 = 2;
/// The longest wait before a merge that lacked resources is tried again without a checkpoint.
const MAX_RETRY: Duration = Duration::from_secs(60);
/// The files that a compaction opens at once, besides the tables that it reads.
const FILES_PER_STEP: usize = 8;
/// At 5, a busy processor gives a merge a third of the time that it gives a client's thread.
const NICENESS: i32 = 5;

/// The background compaction thread. Dropping this handle stops it.
pub(super) struct MergeThread {
    compactor: Arc<Compactor>,
    wake: Option<SyncSender<()>>,
    thread: Option<JoinHandle<()>>,
}

impl MergeThread {
    pub fn start(compactor: &Arc<Compactor>) -> Result<MergeThread> {
        // One pending wake-up covers any number of checkpoints.
        let (wake, woken) = sync_channel(1);
        let worker = compactor.clone();
        let thread = std::thread::Builder::new().name("compaction".to_owned()).spawn(move || worker.run(&woken));
        let thread = thread.map_err(|e| StorageError::io(&compactor.tree.path, &e))?;
        Ok(MergeThread { compactor: compactor.clone(), wake: Some(wake), thread: Some(thread) })
    }

    /// Reports a checkpoint of `bytes`, or with 0, other work.
    pub fn wake(&self, bytes: usize) {
        self.compactor.unsettled_bytes.fetch_add(bytes, Ordering::Relaxed);
        if let Some(wake) = &self.wake {
            wake.try_send(()).ok();
        }
    }

    /// Waits for the thread to finish its work and end.
    pub fn join(&mut self) {
        drop(self.wake.take());
        if let Some(thread) = self.thread.take() {
            thread.join().ok();
        }
    }
}

impl Drop for MergeThread {
    /// The directory may be opened again as soon as this returns.
    fn drop(&mut self) {
        self.compactor.tree.pace.stop();
        self.join();
    }
}

pub(super) struct Compactor {
    tree: Arc<Tree>,
    /// Bytes that were written since the last early merges.
    unsettled_bytes: AtomicUsize,
    /// Held during each step that replaces tables. Checkpoints only add tables, and do not need it.
    turn: Mutex<()>,
    /// Locked before `turn`.
    survey: Mutex<Survey>,
    /// Whether the survey has sampled all tables since the store was opened.
    is_surveyed: AtomicBool,
}

impl Compactor {
    pub fn new(tree: &Arc<Tree>) -> Arc<Self> {
        Arc::new(Compactor {
            tree: tree.clone(),
            unsettled_bytes: AtomicUsize::new(0),
            turn: Mutex::default(),
            survey: Mutex::default(),
            is_surveyed: AtomicBool::new(false),
        })
    }

    fn run(&self, woken: &Receiver<()>) {
        platform::set_thread_niceness(NICENESS);

        // A store that is only read is left as it is.
        let mut event = woken.recv().map_err(RecvTimeoutError::from);
        let mut last_checkpoint = Instant::now();
        let mut is_settling = false;
        while event != Err(RecvTimeoutError::Disconnected) {
            if event.is_ok() {
                last_checkpoint = Instant::now();
            }
            let is_quiet = last_checkpoint.elapsed() >= QUIET;
            if is_quiet && self.unsettled_bytes.load(Ordering::Relaxed) >= WORTH_MERGING {
                self.unsettled_bytes.store(0, Ordering::Relaxed);
                is_settling = true;
            }

            // The next checkpoint reports a failure.
            let began = Instant::now();
            let Ok(has_merged) = self.merge_next(is_settling && is_quiet) else { return };
            is_settling &= has_merged;

            // While both have work, merges and the removal of garbage get equal time.
            let Ok(has_removed) = self.remove_excess(began.elapsed()) else { return };
            let pause = if has_merged || has_removed {
                Duration::ZERO
            } else {
                last_checkpoint.elapsed().clamp(QUIET, MAX_RETRY)
            };
            event = woken.recv_timeout(pause);
        }
    }

    /// Does the most urgent merge that fits on the disk, or else a cheap one if the store `is_settling`. Returns whether
    /// it did one.
    pub fn merge_next(&self, is_settling: bool) -> Result<bool> {
        let shape = self.tree.shape();
        let mut steps: Vec<_> = shape.due_levels().into_iter().map(|level| (level, u64::MAX)).collect();
        if is_settling {
            steps.extend((0..LAST_LEVEL).map(|level| (level, CHEAP_OVERLAP)));
        }

        for (level, max_overlap) in steps {
            if self.merge(level, max_overlap)? {
                return Ok(true);
            }
        }
        Ok(shape.runs >= SLOW_RUNS && self.merge_small_runs(false)?)
    }

    /// See [`merge::step`].
    pub fn merge(&self, level: usize, max_overlap: u64) -> Result<bool> {
        Ok(self.step(Some(self.turn.lock()), || merge::step(&self.tree, level, max_overlap))? == Some(true))
    }

    /// See [`rewrite::merge_small_runs`].
    pub fn merge_small_runs(&self, is_required: bool) -> Result<bool> {
        Ok(self.step(Some(self.turn.lock()), || rewrite::merge_small_runs(&self.tree, is_required))? == Some(true))
    }

    /// Makes room in level 0 for a checkpoint. Slowed writes normally keep it far from needing that.
    pub fn limit_runs(&self) -> Result<()> {
        while self.tree.shape().runs >= STOP_RUNS {
            let has_merged =
                self.merge(self.tree.shape().level_zero_step(), u64::MAX)? || self.merge_small_runs(true)?;
            if !has_merged {
                break;
            }
        }

        let runs = self.tree.shape().runs;
        if runs < MAX_RUNS {
            return Ok(());
        }
        let kind = if fd_limit::has_room(FILES_PER_STEP) { Kind::DiskFull } else { Kind::ProcessFiles };
        let what = format!("{runs} runs cannot be compacted, and no more can be added");
        Err(StorageError::of_kind(&self.tree.path, kind, what))
    }

    /// Removes the garbage from the start of `range`. Returns the part that remains, which is all of it during a shortage.
    pub fn clear(&self, range: KeyRange) -> Result<Option<KeyRange>> {
        let end = self.step(self.turn.try_lock_for(MERGE_WAIT), || tombstones::compact(&self.tree, &range))?;
        let Some(end) = end.flatten() else { return Ok(Some(range)) };
        Ok((end < range.1).then(|| ([&end[..], &[0]].concat(), range.1)))
    }

    /// Removes the tables for which `is_dropped` holds, except during a shortage.
    pub fn drop_tables(&self, is_dropped: impl Fn(&Table) -> bool) -> Result<()> {
        let edit = || {
            self.tree
                .edit(|levels, _| levels.iter_mut().flatten().for_each(|run| run.retain(|table| !is_dropped(table))))
        };
        self.step(Some(self.turn.lock()), edit).map(drop)
    }

    /// Binds the tables to a cache of `bytes`. Reads and checkpoints continue meanwhile.
    /// Does nothing during a long merge or a shortage.
    pub fn replace_cache(&self, bytes: u64) -> Result<()> {
        let rebind = || {
            let cache = self.tree.folder.grow_cache(bytes);

            let mut replacements = Replacements::new();
            for table in self.tree.tables().runs().flatten().filter(|table| !Arc::ptr_eq(&table.cache, &cache)) {
                let open = || Table::open(table.file().clone(), table.entry());
                replacements.insert(table.id(), vec![retrying(&self.tree.path, "opening", open)?]);
            }
            rewrite::replace(&self.tree, replacements)
        };
        self.step(self.turn.try_lock_for(MERGE_WAIT), rebind).map(drop)
    }

    pub fn garbage(&self) -> Garbage {
        let is_complete = self.is_surveyed.load(Ordering::Acquire);
        let tables = self.tree.tables();
        Garbage { bytes: garbage::bytes(tables.runs().flatten()), file_bytes: tables.file_bytes(), is_complete }
    }

    /// Does one step of estimating garbage and one of freeing its disk space. Returns whether there may be more to do.
    pub fn release_space(&self, urgency: Urgency) -> Result<bool> {
        let mut survey = self.survey.lock();
        let is_recent = survey.step(&self.tree, urgency)?;
        self.is_surveyed.fetch_or(survey.is_between_passes(), Ordering::Release);

        let selection = Selection::for_urgency(&self.tree, urgency);
        if !selection.is_empty(&self.tree.tables()) {
            let collected = self.collect(self.turn.try_lock_for(MERGE_WAIT), selection)?;
            if collected != Some(false) {
                survey.note_rewrite();
                return Ok(true);
            }
        }
        if !is_recent {
            return Ok(true);
        }

        // The disk reserve includes the space to merge level 0, so merging a large one lowers the reserve.
        if urgency.lacks_space() && self.tree.shape().level_bytes[0] >= WORTH_MERGING as u64 {
            return self.merge(0, u64::MAX);
        }
        // A running merge writes tables that have no estimate yet.
        Ok(urgency != Urgency::Idle && self.turn.is_locked())
    }

    /// Removes excessive garbage for about `duration`, but for at least one step. Returns whether it did a step.
    pub fn remove_excess(&self, duration: Duration) -> Result<bool> {
        let began = Instant::now();
        let mut has_worked = false;
        while (!has_worked || began.elapsed() < duration) && garbage::is_excessive(&self.tree.tables()) {
            let rewrites = !garbage::is_mostly_in_level_zero(&self.tree.tables());
            let has_rewritten = rewrites && self.collect(Some(self.turn.lock()), Selection::EXCESS)? == Some(true);
            if !has_rewritten && !self.merge(self.tree.shape().level_zero_step(), u64::MAX)? {
                break;
            }
            has_worked = true;
        }
        Ok(has_worked)
    }

    /// See [`garbage::collect`] and [`Self::step`].
    fn collect(&self, turn: Option<MutexGuard<'_, ()>>, selection: Selection) -> Result<Option<bool>> {
        self.step(turn, || {
            let has_rewritten = garbage::collect(&self.tree, selection)?;
            if has_rewritten {
                self.tree.delete_replaced();
                merge::join_small_tables(&self.tree)?;
            }
            Ok(has_rewritten)
        })
    }

    /// Runs `work`, and deletes the tables that it replaced. Returns `None` if it should be tried again: the caller did
    /// not get its `turn`, or disk space or descriptors were lacking. Any other failure is permanent.
    fn step<T>(&self, turn: Option<MutexGuard<'_, ()>>, work: impl FnOnce() -> Result<T>) -> Result<Option<T>> {
        let Some(turn) = turn.filter(|_| fd_limit::has_room(FILES_PER_STEP)) else { return Ok(None) };
        self.tree.lock_edits().failure.clone().map_or(Ok(()), Err)?;

        let result = work();
        self.tree.delete_replaced();
        MutexGuard::unlock_fair(turn);

        match result {
            Ok(done) => Ok(Some(done)),
            Err(error) if self.tree.pace.has_stopped() => Err(error),
            // A retry is safe, because each edit is atomic. An edit whose outcome is in doubt blocks all later ones.
            Err(error) if error.is_shortage() => {
                tracing::warn!(why = %error.what, "compaction was aborted and will be retried");
                Ok(None)
            }
            Err(error) => {
                tracing::error!(%error, "compaction failed");
                Err(self.tree.lock_edits().failure.get_or_insert(error).clone())
            }
        }
    }
}
