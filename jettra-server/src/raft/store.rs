//! The current state of a node. Installing a snapshot replaces it atomically; `state_dir` describes the files.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;

use parking_lot::{Mutex, RwLock};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use super::backend::{Backend, SystemBackend};
use super::log::LogStore;
use super::state_dir::{
    ARRIVED, DAMAGED, arrived, existing, find_engine, generations, halt, in_use, point_to, remove_others,
    sync_pointers, unmark_damaged,
};
use crate::state::{Halt, State};
use crate::storage::{Options, Store};
use crate::sys::checksummed;
use crate::sys::environment::{Disk, Environment, SystemDisk};
use crate::sys::fatal::FatalError;
use crate::sys::task;

/// Owns the current state, and creates and installs its successors.
pub struct StateStore {
    dir: PathBuf,
    backend: Arc<dyn Backend>,
    environment: Environment,
    /// With the engine of the store in use, which every later store of the directory gets too.
    options: Options,
    current: RwLock<(u64, State)>,
    /// The applied index of an installed state that the log may not cover yet.
    arrived: Mutex<Option<u64>>,
    /// Allows only one import at a time.
    importing: Arc<Semaphore>,
    /// The highest store number used by this process.
    last: AtomicU64,
    /// Signals that the write buffer is nearly full: once when it fills, and again if a checkpoint leaves it so.
    filling: Notify,
    is_notified: AtomicBool,
    /// See [`StateStore::applying_index`].
    applying: AtomicU64,
    /// The log that checkpoints wait for.
    log: OnceLock<LogStore>,
    /// The first fatal error of the state.
    fault: OnceLock<FatalError>,
    /// See [`StateStore::avoided_entry`].
    avoided: OnceLock<Halt>,
    /// Notified when `fault` is set.
    failed: Notify,
}

/// A new store beside the current one. Dropping it removes it, unless it was installed.
pub struct Fresh {
    generation: u64,
    path: PathBuf,
    store: Option<Arc<Store>>,
    disk: Arc<dyn Disk>,
    _permit: OwnedSemaphorePermit,
}

impl StateStore {
    /// Opens the state in `dir`, and creates it if it does not exist. The opened state is made durable, so Raft may
    /// purge its log up to the applied index. Blocks.
    ///
    /// # Errors
    /// I/O errors and corruption.
    pub fn open(dir: &Path, options: &Options) -> Result<Self, Halt> {
        let backend: Arc<dyn Backend> = Arc::new(SystemBackend);
        Self::open_in(dir, options, &backend, &Environment::system())
    }

    /// Like [`StateStore::open`], on the given machine.
    pub(crate) fn open_in(
        dir: &Path,
        options: &Options,
        backend: &Arc<dyn Backend>,
        environment: &Environment,
    ) -> Result<Self, Halt> {
        let disk = &*environment.disk;
        disk.create_dir_all(dir).and_then(|()| disk.sync_parent(dir)).map_err(|e| halt(dir, &e))?;
        if let Ok(Some(what)) = disk.read(&dir.join(DAMAGED)) {
            return Err(Halt::Damage { what: String::from_utf8_lossy(&what).trim().to_owned() });
        }

        // Any other store is an unfinished import, or was replaced by a snapshot.
        let generation = existing(dir, disk)?.unwrap_or(1);
        sync_pointers(dir, generation, disk)?;
        remove_others(dir, generation, disk).map_err(|e| halt(dir, &e))?;

        // `CURRENT` is written last, because it must never name a missing store.
        let arrived = arrived(dir, generation, disk)?;
        let store = Self::open_store(dir, generation, options, arrived, backend, environment)?;
        if !disk.exists(&dir.join("CURRENT")) {
            // Until their directory is synced, a power cut may keep either of two new names without the other.
            disk.sync_parent(&dir.join(generation.to_string())).map_err(|e| halt(dir, &e))?;
            point_to(dir, generation, disk)?;
        }
        Ok(store)
    }

    /// Opens the state in `dir` for inspection, even if it is marked as corrupt. It creates and removes no store. Blocks.
    ///
    /// # Errors
    /// As [`StateStore::open`].
    pub fn open_for_inspection(dir: &Path, options: &Options) -> Result<Option<Self>, Halt> {
        let disk = &SystemDisk;
        let Some(generation) = existing(dir, disk)? else { return Ok(None) };
        sync_pointers(dir, generation, disk)?;

        let backend: Arc<dyn Backend> = Arc::new(SystemBackend);
        let arrived = arrived(dir, generation, disk)?;
        Self::open_store(dir, generation, options, arrived, &backend, &Environment::system()).map(Some)
    }

    /// Opens an empty placeholder beside the corrupt state in `dir`. That state stays current, also after a crash, until
    /// [`StateStore::swap`] installs a verified one. Blocks.
    pub(crate) fn open_beside(
        dir: &Path,
        options: &Options,
        backend: &Arc<dyn Backend>,
        environment: &Environment,
    ) -> Result<Self, Halt> {
        let disk = &*environment.disk;
        let options = Options { engine: find_engine(dir, &**backend, disk).unwrap_or(options.engine), ..*options };

        // Interrupted repairs have left their stores behind.
        if let Ok(Some(corrupt)) = in_use(dir, disk) {
            disk.sync_parent(&dir.join("CURRENT")).map_err(|e| halt(dir, &e))?;
            remove_others(dir, corrupt, disk).map_err(|e| halt(dir, &e))?;
        }

        let highest = generations(dir, disk).map_err(|e| halt(dir, &e))?.pop().unwrap_or(1);
        Self::open_store(dir, highest + 1, &options, None, backend, environment)
    }

    /// Ends the repair that [`StateStore::open_beside`] began: removes the corruption marker and the stores that precede
    /// `placeholder`. Blocks.
    ///
    /// # Errors
    /// I/O errors; no state was installed.
    pub(crate) fn discard_corrupt(&self, placeholder: u64) -> io::Result<()> {
        if self.generation() <= placeholder {
            return Err(io::Error::other("the corrupt state has not been replaced"));
        }

        let disk = &*self.environment.disk;
        unmark_damaged(&self.dir, disk)?;
        let mut corrupt = generations(&self.dir, disk)?.into_iter().filter(|number| *number < placeholder);
        corrupt.try_for_each(|number| disk.remove_dir_all(&self.dir.join(number.to_string())))
    }

    /// Whether the directory has a store that is replaced or still arriving. If not, the removal of earlier ones is
    /// durable. Blocks.
    pub(crate) fn has_other_stores(&self) -> io::Result<bool> {
        let disk = &*self.environment.disk;
        let current = self.generation();
        if generations(&self.dir, disk)? != [current] {
            return Ok(true);
        }
        disk.sync_parent(&self.dir.join(current.to_string())).map(|()| false)
    }

    /// The number of the store in use.
    pub(crate) fn generation(&self) -> u64 {
        self.current.read().0
    }

    fn open_store(
        dir: &Path,
        generation: u64,
        options: &Options,
        arrived: Option<u64>,
        backend: &Arc<dyn Backend>,
        environment: &Environment,
    ) -> Result<Self, Halt> {
        let path = dir.join(generation.to_string());
        let mut store = backend.open_store(&path, options)?;
        store.tunables = environment.tunables.shared;
        let state = State::open(Arc::new(store))?;
        state.durable_point()?;

        Ok(StateStore {
            backend: backend.clone(),
            environment: environment.clone(),
            dir: dir.to_owned(),
            options: Options { engine: backend.detect_engine(&path).unwrap_or(options.engine), ..*options },
            current: RwLock::new((generation, state)),
            arrived: Mutex::new(arrived),
            importing: Arc::new(Semaphore::new(1)),
            last: AtomicU64::new(generation),
            filling: Notify::new(),
            is_notified: AtomicBool::new(false),
            applying: AtomicU64::new(0),
            log: OnceLock::new(),
            fault: OnceLock::new(),
            avoided: OnceLock::new(),
            failed: Notify::new(),
        })
    }

    /// The machine that holds the state.
    pub(crate) fn environment(&self) -> &Environment {
        &self.environment
    }

    /// The state in use.
    pub fn state(&self) -> State {
        self.current.read().1.clone()
    }

    /// Makes every checkpoint wait until `log` is durable. An entry is applied once a majority has it, which need not include
    /// this node.
    pub fn follow(&self, log: &LogStore) {
        let log = self.log.get_or_init(|| log.clone());
        follow(&self.state(), log);
    }

    /// Writes a checkpoint, which makes the applied entries durable. Blocks.
    ///
    /// # Errors
    /// I/O errors.
    pub fn durable_point(&self, state: &State) -> Result<Option<u64>, Halt> {
        let reached = state.durable_point();
        self.is_notified.store(false, Ordering::Relaxed);
        reached
    }

    /// The last log index that was passed to `apply`. It exceeds the applied index while a batch is in progress.
    pub(crate) fn applying_index(&self) -> u64 {
        self.applying.load(Ordering::Relaxed)
    }

    pub(super) fn set_applying_index(&self, index: u64) {
        self.applying.store(index, Ordering::Relaxed);
    }

    /// Requests a checkpoint if the write buffer is nearly full.
    pub(super) fn request_checkpoint_if_full(&self, state: &State) {
        if !state.is_filling() {
            // `apply` may have emptied the buffer itself, and then no checkpoint follows the last signal.
            self.is_notified.store(false, Ordering::Relaxed);
        } else if !self.is_notified.swap(true, Ordering::Relaxed) {
            self.filling.notify_one();
        }
    }

    /// Waits until the write buffer needs a checkpoint. It wakes only one waiter.
    pub async fn filling(&self) {
        self.filling.notified().await;
    }

    /// Waits for any other import to end, and creates an empty store beside the current one. Blocks, so call it from
    /// `spawn_blocking`.
    ///
    /// # Errors
    /// I/O errors.
    #[allow(clippy::disallowed_methods, reason = "a node awaits `import_permit` instead")]
    pub fn fresh(&self) -> Result<Fresh, Halt> {
        self.fresh_with(tokio::runtime::Handle::current().block_on(self.import_permit())?)
    }

    /// Waits until no other import is in progress, so that the disk holds at most one incomplete store.
    pub(super) async fn import_permit(&self) -> Result<OwnedSemaphorePermit, Halt> {
        self.importing.clone().acquire_owned().await.map_err(|e| Halt::Misuse { what: e.to_string() })
    }

    /// Creates an empty store beside the current one. Blocks.
    pub(super) fn fresh_with(&self, permit: OwnedSemaphorePermit) -> Result<Fresh, Halt> {
        debug_assert!(Arc::ptr_eq(permit.semaphore(), &self.importing));
        let disk = self.environment.disk.clone();
        let generation = self.last.fetch_add(1, Ordering::Relaxed) + 1;
        let path = self.dir.join(generation.to_string());
        if disk.exists(&path) {
            disk.remove_dir_all(&path).map_err(|e| halt(&path, &e))?;
        }

        let mut store = self.backend.open_store(&path, &self.options)?;
        store.tunables = self.environment.tunables.shared;
        Ok(Fresh { generation, path, store: Some(Arc::new(store)), disk, _permit: permit })
    }

    /// Durably makes `state` current. It must be complete and durable in `fresh`. Blocks.
    ///
    /// # Errors
    /// I/O errors. This process then keeps the old state, and the next start may find either.
    pub fn swap(&self, mut fresh: Fresh, state: State) -> Result<(), Halt> {
        let disk = &*self.environment.disk;
        let generation = fresh.generation;
        debug_assert!(generation > self.generation(), "imports are installed in order");

        if let Some(bytes) = self.state().entry_capacity() {
            state.set_entry_capacity(bytes);
        }
        if self.state().halts_at_library_changes() {
            state.halt_at_library_changes();
        }

        // The old store must have nothing left to write when it is dropped.
        self.state().durable_point()?;

        // After a crash, the marker explains why the state is ahead of the log.
        let index = state.applied().index.unwrap_or(0);
        // Held until the switch, so that `settle` does not remove the new marker for the previous one.
        let mut arrived = self.arrived.lock();
        let note = self.dir.join(ARRIVED);
        disk.write(&note, checksummed::line(&format!("{generation} {index}")).as_bytes())
            .map_err(|e| halt(&note, &e))?;

        // Even a failed write of `CURRENT` may take effect, so the new store must not be removed.
        fresh.path = PathBuf::new();
        point_to(&self.dir, generation, disk)?;
        *arrived = Some(index);
        drop(arrived);

        if let Some(log) = self.log.get() {
            follow(&state, log);
        }
        let (before, old) = std::mem::replace(&mut *self.current.write(), (generation, state));

        // Watchers must continue on the new state. Other readers may finish on the old one.
        let used = Arc::downgrade(old.store());
        old.feed().close();
        drop(old);
        fresh.store = None;

        // Without a runtime, the next start removes the old store.
        if tokio::runtime::Handle::try_current().is_ok() {
            task::spawn(remove_when_unused(self.dir.join(before.to_string()), used, self.environment.clone()));
        }
        Ok(())
    }

    /// Whether the state was installed and may still be ahead of the log.
    pub fn has_arrived(&self) -> bool {
        self.arrived.lock().is_some()
    }

    /// Removes `ARRIVED` once the log's first index, `first`, is greater than the index of the installed state. Blocks.
    ///
    /// # Errors
    /// I/O errors.
    pub fn settle(&self, first: u64) -> io::Result<()> {
        let mut arrived = self.arrived.lock();
        if arrived.is_none_or(|index| first <= index) {
            return Ok(());
        }
        match self.environment.disk.remove_file(&self.dir.join(ARRIVED)) {
            Err(e) if e.kind() != io::ErrorKind::NotFound => return Err(e),
            _ => *arrived = None,
        }
        Ok(())
    }

    /// Records a fatal error of the state, and converts it for openraft.
    pub(super) fn ending(&self, halt: Halt) -> io::Error {
        self.fail(&halt);
        io::Error::other(halt)
    }

    /// Records a fatal error of the state, and wakes the task that stops the node.
    pub(crate) fn fail(&self, halt: &Halt) {
        if matches!(halt, Halt::Oversized { .. } | Halt::LibraryChange { .. }) {
            self.avoided.get_or_init(|| halt.clone());
        }
        self.fault.get_or_init(|| halt.fault());
        self.failed.notify_one();
    }

    /// The halt at an entry that this node avoids by fetching a state that includes it.
    pub(crate) fn avoided_entry(&self) -> Option<&Halt> {
        self.avoided.get()
    }

    /// Makes a storage error fatal that only a reader has seen so far.
    pub(crate) fn check_storage(&self) {
        if let Some(error) = self.state().store().failure() {
            self.fail(&error.clone().into());
        }
    }

    /// The first fatal error of the state, if any.
    pub fn fault(&self) -> Option<FatalError> {
        self.fault.get().cloned()
    }

    /// Waits for a fatal error of the state. It wakes only one waiter.
    pub async fn failed(&self) {
        self.failed.notified().await;
    }

    /// The directory of the stores.
    pub fn dir(&self) -> &Path {
        &self.dir
    }
}

impl Fresh {
    /// The store.
    ///
    /// # Errors
    /// The store has already been installed.
    pub fn store(&self) -> Result<Arc<Store>, Halt> {
        self.store.clone().ok_or_else(|| Halt::Misuse { what: "the import has already finished".to_owned() })
    }
}

impl Drop for Fresh {
    fn drop(&mut self) {
        self.store = None;
        if self.path.as_os_str().is_empty() {
            return;
        }
        if let Err(e) = self.disk.remove_dir_all(&self.path) {
            tracing::warn!(
                path = %self.path.display(),
                error = %e,
                "failed to remove an incomplete snapshot; it will be removed at the next start"
            );
        }
    }
}

fn follow(state: &State, log: &LogStore) {
    let log = log.clone();
    state.store().write_after(move || log.wait_durable());
}

/// Readers may still use a replaced state, and a query may take ten minutes.
const MAX_REMOVAL_DELAY: Duration = Duration::from_secs(15 * 60);
const POLL: Duration = Duration::from_secs(1);

/// Removes a replaced store once it is unused, or after [`MAX_REMOVAL_DELAY`].
async fn remove_when_unused(path: PathBuf, used: Weak<Store>, environment: Environment) {
    let since = Instant::now();
    while used.strong_count() > 0 && since.elapsed() < MAX_REMOVAL_DELAY {
        tokio::time::sleep(POLL).await;
    }
    // Its last user may still be closing it.
    tokio::time::sleep(POLL).await;

    let disk = environment.disk;
    environment.blocking.spawn_write(move || {
        if let Err(e) = disk.remove_dir_all(&path) {
            tracing::warn!(
                path = %path.display(),
                error = %e,
                "failed to remove the state that the snapshot replaced; it will be removed at the next start"
            );
        }
    });
}

#[cfg(test)]
mod tests {
    use futures_util::FutureExt as _;

    use super::*;
    use crate::raft::state_dir::mark_damaged;
    use crate::storage::{Batch, keys};

    #[tokio::test]
    async fn a_filling_buffer_is_signalled_again_after_apply_has_emptied_it() {
        let dir = tempfile::tempdir().unwrap();
        let store = StateStore::open(dir.path(), &Options::default()).unwrap();
        let state = State::open(Arc::new(Store::in_memory())).unwrap();
        let signals_after = |bytes: usize| {
            let mut batch = Batch::default();
            batch.put(keys::change(bytes as u64, 0), vec![0_u8; bytes].into());
            state.store().apply(batch).unwrap();
            store.request_checkpoint_if_full(&state);
            store.filling().now_or_never().is_some()
        };

        assert!(signals_after(1 << 20));
        assert!(!signals_after(1), "this write has emptied the full buffer");
        assert!(signals_after(1 << 20));
    }

    #[test]
    fn a_corrupt_state_stays_current_at_every_crash_point_before_the_swap() {
        let runtime = tokio::runtime::Builder::new_current_thread().build().unwrap();
        let _entered = runtime.enter();
        let backend: Arc<dyn Backend> = Arc::new(SystemBackend);
        let environment = Environment::system();
        for completed_steps in 0..4 {
            let (root, options) = (tempfile::tempdir().unwrap(), Options::default());
            let dir = root.path();
            drop(StateStore::open(dir, &options).unwrap());
            mark_damaged(dir, "a bad block", &SystemDisk).unwrap();
            let store = StateStore::open_beside(dir, &options, &backend, &environment).unwrap();
            let placeholder = store.generation();
            assert!(store.discard_corrupt(placeholder).is_err());
            if completed_steps > 0 {
                let mut fresh = store.fresh().unwrap();
                let state = State::open(fresh.store().unwrap()).unwrap();
                match completed_steps {
                    // A crash leaves the incomplete store on disk.
                    1 => fresh.path = PathBuf::new(),
                    _ => store.swap(fresh, state).unwrap(),
                }
            }
            if completed_steps == 3 {
                store.discard_corrupt(placeholder).unwrap();
            }
            drop(store);
            let current = if completed_steps < 2 { 1 } else { 3 };
            assert_eq!(
                (in_use(dir, &SystemDisk).unwrap(), dir.join("1").exists()),
                (Some(current), completed_steps < 3)
            );
            assert_eq!(StateStore::open(dir, &options).is_ok(), completed_steps == 3);
            drop(StateStore::open_beside(dir, &options, &backend, &environment).unwrap());
            assert_eq!(
                generations(dir, &SystemDisk).unwrap(),
                [current, current + 1],
                "interrupted repairs do not accumulate"
            );
        }
    }

    #[test]
    fn a_look_makes_and_removes_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let (state, options) = (dir.path().join("state"), Options::default());
        assert!(StateStore::open_for_inspection(&state, &options).unwrap().is_none());
        assert!(!state.exists());
        std::fs::create_dir_all(state.join("1")).unwrap();
        assert!(StateStore::open_for_inspection(&state, &options).unwrap().is_none());
        assert_eq!(std::fs::read_dir(state.join("1")).unwrap().count(), 0);

        drop(StateStore::open(&state, &options).unwrap());
        std::fs::create_dir(state.join("7")).unwrap();
        assert!(StateStore::open_for_inspection(&state, &options).unwrap().is_some());
        assert!(state.join("7").exists());
        drop(StateStore::open(&state, &options).unwrap());
        assert!(!state.join("7").exists(), "a start removes what is not in use");
    }
}
