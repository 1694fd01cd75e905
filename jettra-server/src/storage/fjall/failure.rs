//! Classifies the errors and panics of `lsm-tree` as corruption or as failures of the operating system.

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::time::Instant;

use lsm_tree::Error;

use crate::storage::{Result, StorageError};
use crate::sys::fatal::Kind;
use crate::sys::fd_limit;
use crate::sys::supervise::panic_text;

/// Like [`guarded`], and repeats `call` for a while if it lacks file descriptors.
pub(super) fn retrying<T>(path: &Path, doing: &str, call: impl Fn() -> lsm_tree::Result<T>) -> Result<T> {
    let mut first_failure = None;
    loop {
        let result = guarded(path, doing, &call);
        let lacks_files = result.as_ref().is_err_and(|e| matches!(e.kind, Kind::ProcessFiles | Kind::SystemFiles));
        if !lacks_files || first_failure.get_or_insert_with(Instant::now).elapsed() >= fd_limit::OPEN_TIMEOUT {
            return result;
        }
        std::thread::sleep(fd_limit::PAUSE);
    }
}

/// Runs `call`, which uses the library, and converts its error or panic.
pub(super) fn guarded<T>(path: &Path, doing: &str, call: impl FnOnce() -> lsm_tree::Result<T>) -> Result<T> {
    match catch_unwind(AssertUnwindSafe(call)) {
        Ok(done) => done.map_err(|e| of(path, doing, &e)),
        Err(panic) => Err(panicked(path, doing, &*panic)),
    }
}

/// Converts a library error. `doing` names the operation that failed in the store at `path`.
fn of(path: &Path, doing: &str, error: &Error) -> StorageError {
    let what = match error {
        Error::Io(e) => return StorageError::of_kind(path, Kind::of(e), format!("{doing} failed: {e}")),
        Error::ChecksumMismatch { .. } => "a block does not match its checksum",
        Error::Decompress(_) => "a block cannot be decompressed",
        Error::InvalidVersion(_) => {
            let what = format!(
                "{doing} failed: the store was written by another version of the storage engine: start the \
                     version that wrote it"
            );
            return StorageError::of_kind(path, Kind::OtherVersion, what);
        }
        Error::Unrecoverable => "files are missing or corrupt",
        _ => "a file is corrupt",
    };
    StorageError::damage(path, format!("{doing} failed: {what}"))
}

/// Converts a panic. The library panics on invalid data, so it counts as corruption unless it quotes a system error.
fn panicked(path: &Path, doing: &str, panic: &(dyn std::any::Any + Send)) -> StorageError {
    let text = panic_text(panic);
    StorageError::of_kind(path, Kind::of_words(text).unwrap_or(Kind::Damage), format!("{doing} failed: {text}"))
}
