//! Exclusive access to the data directory of a stopped node.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use crate::cluster::identity;

/// A data directory that is locked, so that no node can start on it until this value is dropped.
#[derive(Debug)]
pub struct DataDir {
    path: PathBuf,
    _lock: File,
}

impl DataDir {
    /// Locks the data directory at `path`.
    ///
    /// # Errors
    /// A one-line message if `path` is not a data directory or cannot be locked, as when a node is running on it.
    pub fn take(path: &Path) -> Result<DataDir, String> {
        let shown = path.display();
        if !path.is_dir() {
            return Err(format!("{shown} is not a directory: pass the node's data directory"));
        }
        if !identity::path(path).exists() && !path.join("log").is_dir() && !path.join("state").is_dir() {
            return Err(format!(
                "{shown} is not a data directory: it has no node.json, log or state (see DataDir in the node's \
                 config.json)"
            ));
        }
        let lock = path.join("lock");
        let file = File::options().create(true).truncate(false).write(true).open(&lock);
        let file = file.map_err(|e| format!("{} cannot be opened: {e}", lock.display()))?;
        match file.try_lock() {
            Ok(()) => Ok(DataDir { path: path.to_owned(), _lock: file }),
            Err(std::fs::TryLockError::WouldBlock) => {
                Err(format!("{shown} is in use by a running node: stop it first"))
            }
            Err(std::fs::TryLockError::Error(e)) => Err(format!("{} cannot be locked: {e}", lock.display())),
        }
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The path of `name` in the directory.
    pub fn join(&self, name: &str) -> PathBuf {
        self.path.join(name)
    }

    /// Renames `name` to the first unused `<name>.<why>-<n>`, and returns the new path.
    pub fn set_aside(&self, name: &str, why: &str) -> io::Result<PathBuf> {
        for n in 1u32.. {
            let aside = self.path.join(format!("{name}.{why}-{n}"));
            if !aside.exists() {
                crate::sys::files::replace(&self.path.join(name), &aside)?;
                return Ok(aside);
            }
        }
        Err(io::Error::other("no unused file name is left"))
    }
}
