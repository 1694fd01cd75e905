//! The small files and the directories of a node. The log and the storage engine manage their own files.

#![allow(clippy::disallowed_methods, reason = "this is the system's implementation of the disk")]

use std::fs::{File, Permissions, TryLockError};
use std::io::{self, Write as _};
use std::os::unix::fs::{FileExt, OpenOptionsExt as _, PermissionsExt as _};
use std::path::Path;
use std::sync::Arc;

use crate::sys::{checksummed, files, host_metrics, permissions};

/// Keeps other processes out of a data directory until it is dropped.
pub type DirectoryLock = Box<dyn Send + Sync>;

/// A share of a [`DirectoryLock`], held by an open log or store. The directory stays locked until all shares are dropped.
pub type DirectoryLease = Arc<dyn Send + Sync>;

/// A file system. Every method may block.
pub trait Disk: std::fmt::Debug + Send + Sync {
    /// Creates the data directory `dir` if necessary, restricts it to its owner and locks it. The error is a message
    /// for the operator.
    fn lock(&self, dir: &Path) -> Result<DirectoryLock, String>;

    /// The content of a small file; `None` if it does not exist.
    fn read(&self, path: &Path) -> io::Result<Option<Vec<u8>>>;

    /// Replaces a file atomically and durably.
    fn write(&self, path: &Path, bytes: &[u8]) -> io::Result<()>;

    /// Like [`Disk::write`], for a file that only its owner may read.
    fn write_private(&self, path: &Path, bytes: &[u8]) -> io::Result<()>;

    /// Opens or creates a file that is updated in place.
    fn open_in_place(&self, path: &Path) -> io::Result<Box<dyn InPlaceFile>>;

    /// Renames a file or directory, and syncs the directory that contains `to`.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;

    /// Makes the creation or removal of `path` durable.
    fn sync_parent(&self, path: &Path) -> io::Result<()>;

    /// Syncs `dir` and the directories below it, but no files.
    fn sync_directories(&self, dir: &Path) -> io::Result<()>;

    /// Creates a directory and its missing parents, without a sync.
    fn create_dir_all(&self, dir: &Path) -> io::Result<()>;

    /// Removes a file, without a sync.
    fn remove_file(&self, path: &Path) -> io::Result<()>;

    /// Removes a directory and its content, without a sync.
    fn remove_dir_all(&self, dir: &Path) -> io::Result<()>;

    /// Whether `path` is a file or a directory.
    fn exists(&self, path: &Path) -> bool;

    /// Whether `path` is a directory.
    fn is_dir(&self, path: &Path) -> bool;

    /// The sorted names in `dir`, except those that are not UTF-8.
    fn list(&self, dir: &Path) -> io::Result<Vec<String>>;

    /// The bytes that are allocated to the files below `dir`.
    fn used_bytes(&self, dir: &Path) -> io::Result<u64>;

    /// The total and the available bytes of the file system that holds `dir`, if they are known.
    fn space(&self, dir: &Path) -> Option<(u64, u64)>;
}

/// An open file whose updates need neither a new descriptor nor more space. A crash can tear an update.
pub trait InPlaceFile: std::fmt::Debug + Send + Sync {
    /// Fills `bytes` from `offset` on.
    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()>;

    /// Writes `bytes` at `offset` and syncs them.
    fn write_durably_at(&self, bytes: &[u8], offset: u64) -> io::Result<()>;

    /// Writes `bytes` at `offset`. They survive the end of the process, but need not survive a power loss.
    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.write_durably_at(bytes, offset)
    }
}

/// The operating system's file system.
#[derive(Debug, Clone, Copy, Default)]
pub struct SystemDisk;

impl Disk for SystemDisk {
    fn lock(&self, dir: &Path) -> Result<DirectoryLock, String> {
        let shown = dir.display();
        let unusable =
            |e: io::Error| format!("the data directory {shown} cannot be written: {e}: choose another with --data-dir");

        permissions::directory(dir)?;
        let file = File::options().create(true).truncate(false).write(true).open(dir.join("lock")).map_err(unusable)?;
        match file.try_lock() {
            Ok(()) => Ok(Box::new(file)),
            Err(TryLockError::WouldBlock) => Err(format!(
                "the data directory {shown} is in use by another process: stop it, or choose another directory with \
                 --data-dir"
            )),
            Err(TryLockError::Error(e)) => Err(unusable(e)),
        }
    }

    fn read(&self, path: &Path) -> io::Result<Option<Vec<u8>>> {
        checksummed::bytes_of(path)
    }

    fn write(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        files::write(path, bytes)
    }

    fn write_private(&self, path: &Path, bytes: &[u8]) -> io::Result<()> {
        let temporary = path.with_extension("new");
        let mut file = File::options().write(true).create(true).truncate(true).mode(0o600).open(&temporary)?;
        // A leftover file keeps its mode when it is opened.
        file.set_permissions(Permissions::from_mode(0o600))?;

        file.write_all(bytes)?;
        file.sync_all()?;
        files::replace(&temporary, path)
    }

    fn open_in_place(&self, path: &Path) -> io::Result<Box<dyn InPlaceFile>> {
        Ok(Box::new(File::options().read(true).write(true).create(true).truncate(false).open(path)?))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        files::replace(from, to)
    }

    fn sync_parent(&self, path: &Path) -> io::Result<()> {
        files::sync_parent(path)
    }

    fn sync_directories(&self, dir: &Path) -> io::Result<()> {
        files::sync_directories(dir)
    }

    fn create_dir_all(&self, dir: &Path) -> io::Result<()> {
        std::fs::create_dir_all(dir)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        std::fs::remove_file(path)
    }

    fn remove_dir_all(&self, dir: &Path) -> io::Result<()> {
        std::fs::remove_dir_all(dir)
    }

    fn exists(&self, path: &Path) -> bool {
        path.exists()
    }

    fn is_dir(&self, path: &Path) -> bool {
        path.is_dir()
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<String>> {
        let mut names = Vec::new();
        for entry in std::fs::read_dir(dir)? {
            names.extend(entry?.file_name().into_string());
        }
        names.sort_unstable();
        Ok(names)
    }

    fn used_bytes(&self, dir: &Path) -> io::Result<u64> {
        files::disk_bytes(dir)
    }

    fn space(&self, dir: &Path) -> Option<(u64, u64)> {
        host_metrics::disk_space(dir)
    }
}

impl InPlaceFile for File {
    fn read_at(&self, bytes: &mut [u8], offset: u64) -> io::Result<()> {
        self.read_exact_at(bytes, offset)
    }

    fn write_durably_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.write_all_at(bytes, offset)?;
        self.sync_data()
    }

    fn write_at(&self, bytes: &[u8], offset: u64) -> io::Result<()> {
        self.write_all_at(bytes, offset)
    }
}
