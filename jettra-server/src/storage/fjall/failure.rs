//! What the library's errors and panics mean: damage, or something that the operating system refused.

use std::path::Path;

use lsm_tree::Error;

use crate::storage::StorageError;
use crate::sys::fatal::Kind;
use crate::sys::supervise::panic_text;

/// What failed while `doing` something in the store at `path`.
pub(super) fn of(path: &Path, doing: &str, error: &Error) -> StorageError {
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

/// The library panics where it reads what it never wrote.
pub(super) fn panicked(path: &Path, doing: &str, panic: &(dyn std::any::Any + Send)) -> StorageError {
    let text = panic_text(panic);
    StorageError::of_kind(path, Kind::of_words(text).unwrap_or(Kind::Damage), format!("{doing} failed: {text}"))
}
