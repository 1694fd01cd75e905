//! Merges the sorted runs that durable points write: reads then look into few of them, and what is hidden goes.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use lsm_tree::compaction::Leveled;
use lsm_tree::{AbstractTree as _, Cache, SeqNo};
use parking_lot::{Mutex, MutexGuard};

use super::garbage::{Collector, Replacements, Step};
use super::manifest::{self, Levels};
use super::pace::Pace;
use super::rewrite::{self, Output, free_bytes};
use super::tombstones::{self, KeyRange};
use super::tree::Tree;
use super::{MAX_RUNS, guarded, tables};
use crate::storage::{Result, StorageError, Urgency};
use crate::sys::fatal::Kind;
use crate::sys::fd_limit;

/// With so many runs that are not merged yet each write gives merges some time. If one write waited for all that is due, clients
/// would wait for longer than their requests may take.
const MANY_RUNS: usize = 12;
/// That time, and how often it is looked meanwhile whether they have caught up.
const DELAY: Duration = Duration::from_secs(1);
const LOOK: Duration = Duration::from_millis(10);
/// With so many a write waits for a merge, however long that takes, if any merge fits on the disk.
pub(super) const MOST_RUNS: usize = 24;
/// So many runs are merged together. Fewer would be merged sooner, and what they go into written again more often: with a million
/// documents that takes a tenth of the writes.
const RUNS: u8 = 8;
/// After so long without a write the few runs that are left are merged as well, so that reads look into one less for each:
const QUIET: Duration = Duration::from_secs(2);
/// where at least so many bytes came since the last time. For less, too much would be written again.
const WORTH_IT: usize = 32 << 20;
/// Files that a merge opens at once, about: those it reads, and one that it writes.
const FILES_A_MERGE: usize = 32;
/// Files that a merge opens in addition to one for each run of level 0. A rewrite needs no others.
const FILES_BESIDE_RUNS: usize = 8;
/// Bytes of a table that a merge writes. It is synced as a whole, and the log's flushes wait for the disk meanwhile.
const TABLE: u64 = 16 << 20;
/// How much a merge gives way to clients: at 5, a busy processor gives it a third of what it gives them.
#[cfg(target_os = "linux")]
const NICENESS: i32 = 5;

/// The thread that merges. It ends when this is dropped.
pub(super) struct Compaction {
    pub(super) merger: Arc<Merger>,
    pace: Pace,
    pub(super) wake: Option<SyncSender<()>>,
    thread: Option<JoinHandle<()>>,
}

pub(super) struct Merger {
    tree: Arc<Tree>,
    /// Bytes that were written since all runs were merged.
    fresh: AtomicUsize,
    /// Held during a merge or rewrite.
    one: Mutex<Collector>,
    /// Held during a write, whose tables no manifest names yet. It is taken after `one`.
    writing: Mutex<()>,
    /// The first failure that does not pass, which the next write tells.
    failure: Mutex<Option<StorageError>>,
}

impl Compaction {
    pub fn start(tree: Arc<Tree>) -> Result<Compaction> {
        let (one, writing, failure) = (Mutex::default(), Mutex::default(), Mutex::default());
        let pace = tree.settings.pace.clone();
        let merger = Arc::new(Merger { tree, fresh: AtomicUsize::new(0), one, writing, failure });
        // One wake-up is enough: what comes meanwhile is seen by the next look.
        let (wake, woken) = sync_channel(1);
        let working = (merger.clone(), pace.clone());
        let thread = std::thread::Builder::new().name("compaction".to_owned());
        let thread = thread
            .spawn(move || working.0.work(&woken, &working.1))
            .map_err(|e| StorageError::io(merger.tree.path(), &e))?;
        Ok(Compaction { merger, pace, wake: Some(wake), thread: Some(thread) })
    }

    /// So many bytes were written.
    pub fn wake(&self, bytes: usize) {
        self.merger.fresh.fetch_add(bytes, Ordering::Relaxed);
        self.pace.note_write(self.merger.tree.runs());
        // Where it is full, the thread is about to look.
        self.wake.as_ref().map(|wake| wake.try_send(()).ok());
    }

    /// Bytes that have to be free, with some for what is written until the next merge.
    pub fn needs(&self) -> u64 {
        self.merger.size() / 2 * 3
    }

    /// Waits until there are not too many runs. Tells a failure of an earlier merge. Who writes then, holds what this gives.
    pub fn keep_up(&self) -> Result<MutexGuard<'_, ()>> {
        let (runs, began) = (|| self.merger.tree.runs(), Instant::now());
        while runs() >= MANY_RUNS && self.merger.one.is_locked() && began.elapsed() < DELAY {
            std::thread::sleep(LOOK);
        }
        while runs() >= MOST_RUNS && (self.merger.merge(RUNS)? || self.merger.merge_small_runs(true)?) {}
        let writing = self.merger.writing.lock();
        self.merger.works()?;
        if runs() >= MAX_RUNS {
            let kind = if fd_limit::has_room(FILES_BESIDE_RUNS) { Kind::DiskFull } else { Kind::ProcessFiles };
            let what = format!("{} runs cannot be compacted, and no more can be added", runs());
            return Err(StorageError::of_kind(self.merger.tree.path(), kind, what));
        }
        Ok(writing)
    }

    /// Removes the garbage from the start of `range`. Returns the part that remains, which is all of it during a shortage.
    pub fn clear(&self, range: KeyRange) -> Result<Option<KeyRange>> {
        let merger = &self.merger;
        let Some(_one) = merger.one.try_lock_for(DELAY).filter(|_| fd_limit::has_room(FILES_BESIDE_RUNS)) else {
            return Ok(Some(range));
        };
        merger.works()?;
        let end = tombstones::step_end(&merger.tree.tables(), &range);
        let Some(replacements) = tombstones::compact(&merger.tree, &range.0, &end)? else { return Ok(Some(range)) };
        if !replacements.0.is_empty() && !merger.replace(&replacements)? {
            return Ok(Some(range));
        }
        Ok((end < range.1).then(|| ([&end[..], &[0]].concat(), range.1)))
    }

    /// Reopens the tree with an empty cache of `bytes`, because the library cannot resize one. Does nothing during a
    /// compaction or a shortage.
    pub fn replace_cache(&self, bytes: u64) -> Result<()> {
        let (merger, cache) = (&self.merger, &self.merger.tree.settings.cache);
        let Some(_one) = merger.one.try_lock().filter(|_| fd_limit::has_room(FILES_BESIDE_RUNS)) else { return Ok(()) };
        let _no_write = merger.writing.lock();
        merger.works()?;
        let previous = std::mem::replace(&mut *cache.lock(), Arc::new(Cache::with_capacity_bytes(bytes)));
        let levels = merger.tree.tables().entries();
        if !merger.install(&levels, &[])? {
            *cache.lock() = previous;
        }
        Ok(())
    }

    /// Reopens the tree, whose compression is fixed while it is open. During a shortage, the change waits for the next
    /// opening.
    pub fn compress_writes(&self, is_enabled: bool) -> Result<()> {
        let merger = &self.merger;
        let was_enabled = merger.tree.settings.compresses_writes.swap(is_enabled, Ordering::Relaxed);
        if was_enabled == is_enabled || !fd_limit::has_room(FILES_BESIDE_RUNS) {
            return Ok(());
        }

        let _one = merger.one.lock();
        let _no_write = merger.writing.lock();
        merger.works()?;
        let levels = merger.tree.tables().entries();
        merger.install(&levels, &[]).map(drop)
    }

    /// Does one step of freeing the disk space of deleted data. Returns whether there may be more to do.
    pub fn release_space(&self, urgency: Urgency) -> Result<bool> {
        let merger = &self.merger;
        let is_postponed = urgency == Urgency::Idle && !self.pace.is_calm();
        let Some(mut collector) = merger.one.try_lock().filter(|_| !is_postponed) else { return Ok(true) };
        merger.works()?;
        if !fd_limit::has_room(FILES_BESIDE_RUNS) {
            return Ok(true);
        }
        match collector.step(&merger.tree, urgency)? {
            Step::Replace(replacements) => merger.replace(&replacements),
            Step::Later => Ok(true),
            // The disk reserve includes the space to merge level 0, so merging a large one lowers the reserve.
            Step::NothingFound
                if urgency == Urgency::DiskLow
                    && tables::bytes(merger.tree.tables().level_zero()) >= WORTH_IT as u64 =>
            {
                drop(collector);
                merger.merge(2)
            }
            Step::NothingFound | Step::Unchanged => Ok(false),
        }
    }
}

impl Drop for Compaction {
    fn drop(&mut self) {
        self.pace.stop();
        drop(self.wake.take());
        if let Some(thread) = self.thread.take() {
            // What it could panic of is kept in `failure`.
            thread.join().ok();
        }
    }
}

impl Merger {
    fn work(&self, woken: &Receiver<()>, pace: &Pace) {
        // Elsewhere it would be the whole process. Where it is refused, merges are only less polite.
        #[cfg(target_os = "linux")]
        rustix::process::setpriority_process(None, NICENESS).ok();
        loop {
            let is_worth_it = self.fresh.load(Ordering::Relaxed) >= WORTH_IT;
            let next = if is_worth_it { woken.recv_timeout(QUIET) } else { woken.recv().map_err(|e| e.into()) };
            let mut runs = match next {
                Ok(()) => RUNS,
                Err(RecvTimeoutError::Timeout) => {
                    self.fresh.store(0, Ordering::Relaxed);
                    2
                }
                Err(RecvTimeoutError::Disconnected) => return,
            };
            while !pace.has_stopped() {
                let merged = match self.merge(std::mem::replace(&mut runs, RUNS)) {
                    Ok(false) if self.tree.runs() >= MANY_RUNS => self.merge_small_runs(false),
                    merged => merged,
                };
                match merged {
                    Ok(true) => {}
                    Ok(false) => break,
                    Err(_) if pace.has_stopped() => return,
                    Err(failure) => {
                        tracing::error!(error = %failure, "compaction failed");
                        self.failure.lock().get_or_insert(failure);
                        return;
                    }
                }
            }
        }
    }

    /// Returns the first permanent failure, after which the tree must not be changed.
    fn works(&self) -> Result<()> {
        self.failure.lock().clone().map_or(Ok(()), Err)
    }

    /// Does one merge, if there is one to do: of the newest runs where there are so many.
    pub(super) fn merge(&self, runs: u8) -> Result<bool> {
        let _one = self.one.lock();
        self.works()?;
        // It can be done later; the next write asks for it again.
        if !fd_limit::has_room(FILES_A_MERGE.max(self.tree.runs() + FILES_BESIDE_RUNS)) || !self.has_room() {
            return Ok(false);
        }
        let tree = self.tree.library();
        let (before, first_table) = (tree.current_version().id(), tree.next_table_id());
        let merged = guarded(self.tree.path(), "compaction", || {
            // Their product is the size of the first level, which stays.
            let size = TABLE * u64::from(RUNS / runs);
            let tables = Leveled::default().with_table_target_size(size).with_l0_threshold(runs);
            // Reads hold their own tables, so the library need not keep any older version. It would keep their files too.
            tree.compact(Arc::new(tables), SeqNo::MAX)
        });
        self.tree.refresh();
        match merged {
            Ok(()) => Ok(tree.current_version().id() != before),
            Err(e) => {
                let _no_write = self.writing.lock();
                let begun: Vec<u64> = (first_table..tree.next_table_id()).collect();
                self.give_up(e, &begun)
            }
        }
    }

    /// Merges adjacent runs of level 0 within that level. See [`rewrite::choose_runs`]. Returns whether it merged any.
    pub(super) fn merge_small_runs(&self, is_required: bool) -> Result<bool> {
        // A write may regroup the tables of level 0 into other runs.
        let (_one, _no_write) = (self.one.lock(), self.writing.lock());
        self.works()?;
        let (tree, tables) = (&self.tree, self.tree.tables());
        let sizes: Vec<u64> = tables.level_zero().chunks(1).map(tables::bytes).collect();
        let chosen = rewrite::choose_runs(&sizes, free_bytes(&tree.dir), is_required);
        let Some(chosen) = chosen.filter(|_| fd_limit::has_room(FILES_BESIDE_RUNS)) else { return Ok(false) };
        let output = Output { dir: &tree.dir, id: tree.new_table_id()?, pace: &tree.settings.pace };
        let runs = &tables.level_zero()[chosen.clone()];
        let merged = match guarded(tree.path(), "compaction", || rewrite::merge_runs(runs, &output)) {
            Ok(merged) => merged,
            Err(e) => return self.give_up(e, &[output.id]),
        };
        let mut levels = tables.entries();
        drop(tables);
        levels[0].splice(chosen, merged.map(|table| vec![table]));
        self.install(&levels, &[output.id])
    }

    /// Puts rewritten tables in use. Returns whether it did. The caller holds `one`.
    fn replace(&self, replacements: &Replacements) -> Result<bool> {
        let _no_write = self.writing.lock();
        let mut levels = self.tree.tables().entries();
        replacements.apply(&mut levels);
        self.install(&levels, &replacements.new_tables())
    }

    /// Puts `levels` in use, which lists `new_tables` for the first time. Returns whether it did. The caller holds both locks.
    fn install(&self, levels: &Levels, new_tables: &[u64]) -> Result<bool> {
        // After a write that failed at its very end, the manifest on disk lists a table that `levels` lacks.
        if !self.tree.is_current().map_err(|e| StorageError::io(&self.tree.dir, &e))? {
            return Ok(false);
        }
        self.tree.install(levels).map(|()| true).or_else(|e| self.give_up(e, new_tables))
    }

    /// Handles the `error` of a merge that has begun `tables`. A lack of space or descriptors passes, unless the merge has already
    /// switched the manifest on disk. The caller holds both locks.
    fn give_up(&self, error: StorageError, tables: &[u64]) -> Result<bool> {
        if !(error.is_shortage() && self.undo(tables).unwrap_or(false)) {
            return Err(self.failure.lock().get_or_insert(error).clone());
        }
        tracing::warn!(why = %error.what, "compaction was aborted and will be retried");
        Ok(false)
    }

    /// Removes those of `tables` that are not in use, which the library would do only at the next start. Says whether it could: not
    /// where the merge has come as far as to name them on disk.
    fn undo(&self, tables: &[u64]) -> std::io::Result<bool> {
        if !self.tree.is_current()? {
            return Ok(false);
        }
        let named: BTreeSet<u64> = self.tree.tables().runs().flatten().map(|table| table.id()).collect();
        for table in tables.iter().filter(|table| !named.contains(table)) {
            match std::fs::remove_file(manifest::table_path(&self.tree.dir, *table)) {
                Err(e) if e.kind() != std::io::ErrorKind::NotFound => return Err(e),
                _ => {}
            }
        }
        Ok(true)
    }

    /// What a merge reads, about: the runs and the level that they go into. It goes only when all is written anew.
    fn size(&self) -> u64 {
        let tables = self.tree.tables();
        let mut levels = tables.levels.iter().map(|level| tables::bytes(level));
        // The library fills the levels from the last one upwards, and begins another where one is full.
        levels.next().unwrap_or(0) + levels.sum::<u64>().min(TABLE * u64::from(RUNS))
    }

    /// Whether what a merge writes fits on the disk.
    fn has_room(&self) -> bool {
        let size = self.size();
        free_bytes(&self.tree.dir) > size + size / 8
    }
}
