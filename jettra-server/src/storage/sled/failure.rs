//! Classifies the errors and panics of sled as corruption or as failures of the operating system.

use std::io;
use std::path::Path;

use crate::storage::StorageError;
use crate::sys::fatal::Kind;
use crate::sys::supervise::panic_text;

/// Classifies an error by its text first, because sled wraps system errors and keeps only their kind and message.
pub(super) fn kind_of(error: &io::Error) -> Kind {
    Kind::of_words(&error.to_string()).unwrap_or_else(|| Kind::of(error))
}

/// The message of an error, without the source locations that sled prepends to it.
pub(super) fn without_locations(error: &io::Error) -> String {
    let text = error.to_string();
    text.rsplit(" -> ").next().unwrap_or_default().to_owned()
}

/// Converts a panic. sled panics on invalid data, which is corruption, and also when it unwraps a system error.
pub(super) fn panicked(path: &Path, when: &str, panic: &(dyn std::any::Any + Send)) -> StorageError {
    let text = panic_text(panic);
    StorageError::of_kind(path, Kind::of_words(text).unwrap_or(Kind::Damage), format!("{when}: {text}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_refusal_is_told_from_damage() {
        let dir = tempfile::tempdir().unwrap();
        let error = |e: io::Error| StorageError::io(dir.path(), &e).kind == Kind::Damage;
        // ENOSPC, EMFILE, EACCES.
        assert!([28, 24, 13].iter().all(|code| !error(io::Error::from_raw_os_error(*code))));
        assert!(error(io::ErrorKind::UnexpectedEof.into()) && error(io::ErrorKind::InvalidData.into()));
        let panicked = |text: &'static str| panicked(dir.path(), "opening", &text).kind == Kind::Damage;
        assert!(panicked("index out of bounds") && !panicked("unwrap on Err: Os { code: 24, .. }"));
    }
}
