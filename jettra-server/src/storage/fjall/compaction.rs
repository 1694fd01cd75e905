//! Merges the sorted runs that durable points write: reads then look into few of them, and what is hidden goes.

use std::collections::BTreeSet;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use lsm_tree::compaction::Leveled;
use lsm_tree::{AbstractTree as _, AnyTree, SequenceNumberCounter};
use parking_lot::{Mutex, MutexGuard};

use super::pace::Pace;
use super::{guarded, manifest};
use crate::descriptors;
use crate::machine::disk_space;
use crate::remedy::Kind;
use crate::storage::{Result, StorageError};

/// With so many runs that are not merged yet each write gives merges some time. If one write waited for all that is due, clients
/// would wait for longer than their requests may take.
const MANY_RUNS: usize = 12;
/// That time, and how often it is looked meanwhile whether they have caught up.
const DELAY: Duration = Duration::from_secs(1);
const LOOK: Duration = Duration::from_millis(10);
/// With so many a write waits for a merge, however long that takes.
const MOST_RUNS: usize = 24;
/// So many runs are merged together. Fewer would be merged sooner, and what they go into written again more often: with a million
/// documents that takes a tenth of the writes.
const RUNS: u8 = 8;
/// After so long without a write the few runs that are left are merged as well, so that reads look into one less for each:
const QUIET: Duration = Duration::from_secs(2);
/// where at least so many bytes came since the last time. For less, too much would be written again.
const WORTH_IT: usize = 32 << 20;
/// Files that a merge opens at once, about: those it reads, and one that it writes.
const FILES_A_MERGE: usize = 32;
/// Bytes of a table that a merge writes. It is synced as a whole, and the log's flushes wait for the disk meanwhile.
const TABLE: u64 = 16 << 20;
/// How much a merge gives way to clients: at 5, a busy processor gives it a third of what it gives them.
#[cfg(target_os = "linux")]
const NICENESS: i32 = 5;

/// The thread that merges. It ends when this is dropped.
pub(super) struct Compaction {
    merger: Arc<Merger>,
    pace: Pace,
    wake: Option<SyncSender<()>>,
    thread: Option<JoinHandle<()>>,
}

struct Merger {
    path: std::path::PathBuf,
    tree: AnyTree,
    /// The next write's number: whatever an older one hides can go.
    next: SequenceNumberCounter,
    /// Bytes that were written since all runs were merged.
    fresh: AtomicUsize,
    /// Held during a merge.
    one: Mutex<()>,
    /// Held during a write, whose tables no manifest names yet. It is taken after `one`.
    writing: Mutex<()>,
    /// The first failure that does not pass, which the next write tells.
    failure: Mutex<Option<StorageError>>,
}

impl Compaction {
    pub fn start(path: &Path, tree: AnyTree, next: SequenceNumberCounter, pace: Pace) -> Result<Compaction> {
        let (one, writing, failure) = (Mutex::default(), Mutex::default(), Mutex::default());
        let merger = Merger { path: path.to_owned(), tree, next, fresh: AtomicUsize::new(0), one, writing, failure };
        let merger = Arc::new(merger);
        // One wake-up is enough: what comes meanwhile is seen by the next look.
        let (wake, woken) = sync_channel(1);
        let working = (merger.clone(), pace.clone());
        let thread = std::thread::Builder::new().name("compaction".to_owned());
        let thread =
            thread.spawn(move || working.0.work(&woken, &working.1)).map_err(|e| StorageError::io(path, &e))?;
        Ok(Compaction { merger, pace, wake: Some(wake), thread: Some(thread) })
    }

    /// So many bytes were written.
    pub fn wake(&self, bytes: usize) {
        self.merger.fresh.fetch_add(bytes, Ordering::Relaxed);
        self.pace.note_write(self.merger.tree.l0_run_count());
        // Where it is full, the thread is about to look.
        self.wake.as_ref().map(|wake| wake.try_send(()).ok());
    }

    /// Bytes that have to be free, with some for what is written until the next merge.
    pub fn needs(&self) -> u64 {
        self.merger.size() / 2 * 3
    }

    /// Waits until there are not too many runs. Tells a failure of an earlier merge. Who writes then, holds what this gives.
    pub fn keep_up(&self) -> Result<MutexGuard<'_, ()>> {
        let (runs, began) = (|| self.merger.tree.l0_run_count(), Instant::now());
        while runs() >= MANY_RUNS && self.merger.one.is_locked() && began.elapsed() < DELAY {
            std::thread::sleep(LOOK);
        }
        while runs() >= MOST_RUNS && self.merger.merge(RUNS)? {}
        self.merger.failure.lock().clone().map_or(Ok(()), Err)?;
        Ok(self.merger.writing.lock())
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
                match self.merge(std::mem::replace(&mut runs, RUNS)) {
                    Ok(true) => {}
                    Ok(false) => break,
                    Err(_) if pace.has_stopped() => return,
                    Err(failure) => {
                        tracing::error!(error = %failure, "what was written to the store could not be merged");
                        self.failure.lock().get_or_insert(failure);
                        return;
                    }
                }
            }
        }
    }

    /// Does one merge, if there is one to do: of the newest runs where there are so many.
    fn merge(&self, runs: u8) -> Result<bool> {
        let _one = self.one.lock();
        // It can be done later; the next write asks for it again.
        if !descriptors::has_room(FILES_A_MERGE) || !self.has_room() {
            return Ok(false);
        }
        let (before, first_table) = (self.tree.current_version().id(), self.tree.next_table_id());
        let merged = guarded(&self.path, "merge", || {
            // Their product is the size of the first level, which stays.
            let size = TABLE * u64::from(RUNS / runs);
            let tables = Leveled::default().with_table_target_size(size).with_l0_threshold(runs);
            self.tree.compact(Arc::new(tables), self.next.get())
        });
        match merged {
            Ok(()) => Ok(self.tree.current_version().id() != before),
            // Somebody took the room meanwhile. All that was to be merged is still there.
            Err(e) if matches!(e.kind, Kind::DiskFull | Kind::ProcessFiles | Kind::SystemFiles) => {
                if !self.undo(first_table).map_err(|e| StorageError::io(&self.path, &e))? {
                    return Err(e);
                }
                tracing::warn!(why = %e.what, "a merge of the store was given up, and is made later");
                Ok(false)
            }
            Err(e) => Err(e),
        }
    }

    /// Removes the tables that a merge has begun, which the library would do only at the next start. Says whether it could: not where
    /// the merge has come as far as to name them on disk.
    fn undo(&self, first_table: u64) -> std::io::Result<bool> {
        let _no_write = self.writing.lock();
        let (dir, version) = (self.path.join("tree"), self.tree.current_version());
        if manifest::number(&dir)? != version.id() {
            return Ok(false);
        }
        let named: BTreeSet<u64> = version.iter_tables().map(|table| table.id()).collect();
        for table in (first_table..self.tree.next_table_id()).filter(|table| !named.contains(table)) {
            match std::fs::remove_file(dir.join(format!("tables/{table}"))) {
                Err(e) if e.kind() != std::io::ErrorKind::NotFound => return Err(e),
                _ => {}
            }
        }
        Ok(true)
    }

    /// What a merge reads, about: the runs and the level that they go into. It goes only when all is written anew.
    fn size(&self) -> u64 {
        let version = self.tree.current_version();
        let mut levels = version.iter_levels().map(|level| level.size());
        // The library fills the levels from the last one upwards, and begins another where one is full.
        levels.next().unwrap_or(0) + levels.sum::<u64>().min(TABLE * u64::from(RUNS))
    }

    /// Whether what a merge writes fits on the disk.
    fn has_room(&self) -> bool {
        let size = self.size();
        disk_space(&self.path).is_none_or(|(_, free)| free > size + size / 8)
    }
}

#[cfg(all(test, target_os = "linux"))]
#[allow(clippy::unwrap_used)]
mod tests {
    use bytes::Bytes;

    use crate::storage::fjall::FjallEngine;
    use crate::storage::{Batch, Engine as _};

    use super::*;

    /// A store whose thread merges nothing, with so many runs over the same 100 keys.
    fn with_runs(dir: &Path, runs: usize) -> FjallEngine {
        let mut engine = FjallEngine::open(dir, 1 << 20).unwrap();
        drop(engine.compaction.wake.take());
        (0..runs).for_each(|run| write(&engine, run));
        engine
    }

    fn write(engine: &FjallEngine, run: usize) {
        let mut batch = Batch::default();
        (0..100).for_each(|key| batch.put(vec![key], Bytes::from(vec![run as u8; 1_000])));
        engine.write(&batch).unwrap();
    }

    #[test]
    fn the_room_for_a_merge_counts_what_was_merged_before() {
        let dir = tempfile::tempdir().unwrap();
        let engine = with_runs(dir.path(), 2);
        assert!(engine.compaction.merger.merge(2).unwrap());
        assert_eq!(engine.tree.l0_run_count(), 0);
        assert!(engine.bytes_to_merge() > 100_000);
    }

    #[test]
    fn a_write_waits_for_a_merge_where_there_are_too_many_runs() {
        let dir = tempfile::tempdir().unwrap();
        let engine = with_runs(dir.path(), MOST_RUNS);
        assert_eq!(engine.tree.l0_run_count(), MOST_RUNS);
        write(&engine, MOST_RUNS);
        assert_eq!(engine.tree.l0_run_count(), 1);
    }

    #[test]
    fn a_merge_that_finds_the_disk_full_leaves_nothing_and_is_made_later() {
        let dir = tempfile::tempdir().unwrap();
        let engine = with_runs(dir.path(), 3);
        let tables = || std::fs::read_dir(dir.path().join("tree/tables")).unwrap().count();
        // There is room for its table, and none for the manifest.
        let manifest = dir.path().join(format!("tree/v{}", engine.tree.current_version().id() + 1));
        std::os::unix::fs::symlink("/dev/full", &manifest).unwrap();
        assert!(!engine.compaction.merger.merge(2).unwrap());
        assert_eq!(tables(), 3);

        std::fs::remove_file(manifest).unwrap();
        write(&engine, 3);
        assert!(engine.compaction.merger.merge(2).unwrap());
        drop(engine);
        let engine = FjallEngine::open(dir.path(), 1 << 20).unwrap();
        assert_eq!(engine.get(&[99]).unwrap().unwrap()[..], [3; 1_000]);
    }
}
