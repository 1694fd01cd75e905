//! The provider of a node's log and stores, and the types that an implementation of it needs.

use std::io;
use std::path::Path;

use super::log::FileWalBackend;
pub use super::log::{Entry, LogId, SyncDriver, SyncWaiters, Vote, Wal, WalBackend, WalRecord, WalState};
pub use crate::storage::memory::MemoryEngine;
pub use crate::storage::{
    Batch, ChunkLimit, Cores, Engine, EngineKind, Options as StorageOptions, Order, Pair, StorageError, Store,
};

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
        FileWalBackend.open_wal(dir, retain_bytes, acknowledged)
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
