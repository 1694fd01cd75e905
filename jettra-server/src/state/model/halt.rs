//! Fatal errors, which stop the state machine instead of failing a request.

use crate::error::Error;
use crate::storage::StorageError;
use crate::sys::fatal::{FatalError, Kind};

/// An error after which continuing would serve corrupt data or let replicas diverge.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Halt {
    #[error(transparent)]
    Storage(#[from] StorageError),
    /// The store contains an invalid record.
    #[error("the state is corrupt: {what}")]
    Damage { what: String },
    /// A log entry that this version cannot apply.
    #[error("log entry {index} cannot be applied by this version: {what}; upgrade this node")]
    Command { index: u64, what: String },
    /// A log entry that needs more memory than this node has.
    #[error("log entry {index} needs more memory than this node's MemoryBytes allows")]
    Oversized { index: u64 },
    /// A log entry for which older members can have another result: see [`crate::feature::LIBRARY_UPDATES`].
    #[error("log entry {index} needs {change}, which the previous release evaluates differently")]
    LibraryChange { index: u64, change: &'static str },
    /// The state needs a newer version: see [`crate::feature`].
    #[error("{what}")]
    Level { what: String },
    /// A snapshot cannot be completed. The state is intact, and a new snapshot will succeed.
    #[error("an erasure has changed the records of this snapshot: the next attempt uses a newer one")]
    Outdated,
    /// The caller violated a precondition, for example by applying an entry twice.
    #[error("internal error in the state machine: {what}")]
    Misuse { what: String },
}

impl Halt {
    /// Whether the store is certainly corrupt. Other failures, such as a full disk, say nothing about its integrity.
    pub fn is_damage(&self) -> bool {
        self.fault().kind() == Kind::Damage
    }

    /// The error to report to the operator.
    pub fn fault(&self) -> FatalError {
        let kind = match self {
            Halt::Storage(e) => e.kind,
            Halt::Damage { .. } => Kind::Damage,
            Halt::Command { .. } | Halt::Level { .. } => Kind::OtherVersion,
            Halt::Oversized { .. } | Halt::LibraryChange { .. } | Halt::Outdated | Halt::Misuse { .. } => Kind::Other,
        };
        FatalError::new(kind, self.to_string())
    }

    pub(in crate::state) fn damage(what: impl Into<String>) -> Self {
        Halt::Damage { what: what.into() }
    }
}

/// The failure of a command: a rejection or a fatal error.
#[derive(Debug)]
pub enum ApplyError {
    /// A deterministic error for the client. The command's staged writes are discarded.
    Answer(Error),
    Halt(Halt),
}

impl From<Error> for ApplyError {
    fn from(error: Error) -> Self {
        ApplyError::Answer(error)
    }
}

impl From<Halt> for ApplyError {
    fn from(halt: Halt) -> Self {
        ApplyError::Halt(halt)
    }
}

impl From<StorageError> for ApplyError {
    fn from(error: StorageError) -> Self {
        ApplyError::Halt(error.into())
    }
}
