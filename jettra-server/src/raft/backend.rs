//! The provider of a node's log and stores, and the types that an implementation of it needs.

use std::io;
use std::path::Path;
use std::sync::{Arc, Weak};

use super::log::FileWalBackend;
pub use super::log::{Entry, LogId, SyncDriver, SyncWaiters, Vote, Wal, WalBackend, WalRecord, WalState};
pub use crate::storage::memory::MemoryEngine;
pub use crate::storage::{
    Batch, ChunkLimit, Cores, Engine, EngineKind, Options as StorageOptions, Order, Pair, StorageError, Store,
};
use crate::sys::environment::DirectoryLease;

/// Opens the log and the stores of a node. Their directories belong to the node's disk, which renames and removes them.
pub trait Backend: WalBackend + std::fmt::Debug + Send + Sync {
    /// Opens the store in the directory `path`, or creates an empty one with a file named `format`. Blocks.
    fn open_store(&self, path: &Path, options: &StorageOptions) -> Result<Store, StorageError>;

    /// The engine of the store in `path`, if that is known. Blocks.
    fn detect_engine(&self, path: &Path) -> Option<EngineKind>;
}

/// The log and the engines on the operating system's file system.
#[derive(Debug, Clone, Copy, Default)]
pub struct SystemBackend;

impl WalBackend for SystemBackend {
    fn open_wal(&self, dir: &Path, retain_bytes: u64, acknowledged: Option<LogId>) -> io::Result<Box<dyn Wal>> {
        FileWalBackend::default().open_wal(dir, retain_bytes, acknowledged)
    }
}

impl Backend for SystemBackend {
    fn open_store(&self, path: &Path, options: &StorageOptions) -> Result<Store, StorageError> {
        Store::open(path, options)
    }

    fn detect_engine(&self, path: &Path) -> Option<EngineKind> {
        crate::storage::detect_engine(path)
    }
}

/// Like [`SystemBackend`], but the log and each store hold a lease on the data directory until they are closed.
#[derive(Debug)]
pub(crate) struct LeasingBackend(Weak<dyn Send + Sync>);

impl LeasingBackend {
    /// The backend itself holds no lease, so the caller must keep `lease` while the node runs.
    pub(crate) fn new(lease: &DirectoryLease) -> Self {
        LeasingBackend(Arc::downgrade(lease))
    }

    fn lease(&self) -> io::Result<DirectoryLease> {
        self.0.upgrade().ok_or_else(|| io::Error::other("the node has stopped and released its data directory"))
    }
}

impl WalBackend for LeasingBackend {
    fn open_wal(&self, dir: &Path, retain_bytes: u64, acknowledged: Option<LogId>) -> io::Result<Box<dyn Wal>> {
        FileWalBackend { lease: Some(self.lease()?) }.open_wal(dir, retain_bytes, acknowledged)
    }
}

impl Backend for LeasingBackend {
    fn open_store(&self, path: &Path, options: &StorageOptions) -> Result<Store, StorageError> {
        let lease = self.lease().map_err(|e| StorageError::io(path, &e))?;
        let mut store = SystemBackend.open_store(path, options)?;
        store.lease = Some(lease);
        Ok(store)
    }

    fn detect_engine(&self, path: &Path) -> Option<EngineKind> {
        SystemBackend.detect_engine(path)
    }
}
