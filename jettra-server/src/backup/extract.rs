//! Rebuilds some collections from a full backup and the archive after it, in a scratch store on a running node.
//!
//! The store gets the catalog and the documents of these collections, so its size does not depend on the other data.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use jettra_client::wire::ErrorCode;
use tokio::sync::SemaphorePermit;

use super::file::Backup;
use super::outage::is_outage;
use super::shelf::{BackupDirectory, failed};
use super::start::Recovery;
use crate::error::{Error, Result};
use crate::state::{Importer, Past, Replay, RestoreSelection, State};
use crate::storage::{Options, Store};
use crate::sys::scheduler::{Job, JobKind};

const CACHE_BYTES: usize = 16 << 20;
const BUFFER_BYTES: usize = 16 << 20;
/// The work between two checks of the free space and the caller, and the space that it may take.
const STEP: Duration = Duration::from_millis(20);
const STEP_BYTES: u64 = 2 * BUFFER_BYTES as u64;

/// The exclusive use of the node's scratch directory, which is deleted on drop. All methods block.
pub struct Extractor<'a> {
    shelf: &'a BackupDirectory,
    is_cancelled: &'a AtomicBool,
    job: Job,
    step_started: Instant,
    is_disk_full: bool,
    _turn: SemaphorePermit<'a>,
}

impl<'a> Extractor<'a> {
    /// # Errors
    /// `busy` during another extraction.
    pub fn new(shelf: &'a BackupDirectory, is_cancelled: &'a AtomicBool) -> Result<Self> {
        let Ok(turn) = shelf.scratch_turn.try_acquire() else {
            return Err(Error::busy("this node is already restoring from an archive: wait, or use another node"));
        };
        let job = shelf.scheduler.start(JobKind::Backup, "restore from an archive");
        Ok(Extractor { shelf, is_cancelled, job, step_started: Instant::now(), is_disk_full: false, _turn: turn })
    }

    /// Calls `read` with the state at the end of `recovery`, in which only the `wanted` collections have documents.
    pub fn extract<T>(
        &mut self,
        backup: &mut Backup,
        recovery: &Recovery<'_>,
        wanted: &RestoreSelection,
        read: impl FnOnce(&State) -> Result<T>,
    ) -> Result<T> {
        let parent = self.shelf.space.scratch_dir();
        crate::sys::permissions::directory(&parent).map_err(Error::internal)?;
        let dir = tempfile::tempdir_in(&parent).map_err(|e| failed(&parent, &e))?;
        let options = Options { cache_bytes: CACHE_BYTES, buffer_bytes: BUFFER_BYTES, ..Options::default() };
        let store = Store::open(&dir.path().join("state"), &options).map_err(|e| Error::internal(e.to_string()))?;

        match self.rebuild(Arc::new(store), backup, recovery, wanted) {
            Ok(state) => read(&state),
            Err(_) if self.is_disk_full => Err(Error::new(
                ErrorCode::StorageFull,
                "a temporary copy of the documents does not fit on this node's data disk: free space, use another \
                 node, or restore one collection at a time",
            )),
            Err(why) => Err(request_error(why)),
        }
    }

    fn rebuild(
        &mut self,
        store: Arc<Store>,
        backup: &mut Backup,
        recovery: &Recovery<'_>,
        wanted: &RestoreSelection,
    ) -> Result<State, String> {
        self.check()?;
        self.load(store.clone(), backup, wanted)?;
        let state = State::open(store).map_err(|e| e.to_string())?;

        let mut replay = Replay::new(&state);
        recovery.roll_forward(|redo| {
            self.count_record()?;
            replay.apply_to(redo, wanted).map_err(|e| e.to_string())
        })?;
        replay.finish().map_err(|e| e.to_string())?;
        Ok(state)
    }

    fn load(&mut self, store: Arc<Store>, backup: &mut Backup, wanted: &RestoreSelection) -> Result<(), String> {
        let mut importer = Importer::new(store).map_err(|e| e.to_string())?;
        let mut import = |key: bytes::Bytes, value| {
            self.count_record()?;
            if wanted.needs(&key) { importer.put(key, value).map_err(|e| e.to_string()) } else { Ok(()) }
        };

        if wanted.collections.is_empty() {
            // The catalog precedes all documents, and has no deltas.
            backup.read(|key, value| {
                if Past::is_of_users(&key).map_err(|e| e.to_string())? {
                    return Ok(ControlFlow::Break(()));
                }
                import(key, value).map(ControlFlow::Continue)
            })?;
        } else {
            backup.read_verified(import)?;
        }
        importer.finish().map_err(|e| e.to_string())
    }

    /// Yields to clients after each step.
    fn count_record(&mut self) -> Result<(), String> {
        self.job.advance(1);
        let worked = self.step_started.elapsed();
        if worked < STEP {
            return Ok(());
        }

        // A longer step has waited for the bucket.
        std::thread::sleep(self.job.rest(worked.min(2 * STEP)));
        self.check()
    }

    fn check(&mut self) -> Result<(), String> {
        self.step_started = Instant::now();
        self.is_disk_full = !self.shelf.space.fits_scratch(STEP_BYTES);
        if self.is_disk_full || self.is_cancelled.load(Ordering::Relaxed) {
            return Err("the restore was cancelled".to_owned());
        }
        Ok(())
    }
}

impl Drop for Extractor<'_> {
    fn drop(&mut self) {
        std::fs::remove_dir_all(self.shelf.space.scratch_dir()).ok();
    }
}

/// The failure of a recovery as the error of a request, whose fields replace the flags of `jettra-server restore`.
pub fn request_error(mut message: String) -> Error {
    for field in ["at", "cluster", "timeline"] {
        message = message.replace(&format!(" --{field} "), &format!(" {field}="));
        message = message.replace(&format!(" --{field}"), &format!(" the option {field}"));
    }
    if is_outage(&message) { Error::unavailable(message) } else { Error::bad_request(message) }
}
