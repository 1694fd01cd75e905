//! Crash-safe file operations: syncing files and directories, and replacing a file atomically.

#![allow(clippy::disallowed_methods, reason = "a node reaches the system calls here through its environment")]

use std::fs::File;
use std::io::{self, Write};
use std::path::Path;

use crate::planted::inject;
use crate::sys::fd_limit::retry_open;

/// Syncs the parent directory of `path`, so that its entry survives a crash. Does nothing if this user may not read that
/// directory, or if the file system cannot sync directories.
pub fn sync_parent(path: &Path) -> io::Result<()> {
    match retry_open(|| File::open(directory_of(path))).and_then(|dir| dir.sync_all()) {
        Err(e) if !matches!(e.kind(), io::ErrorKind::PermissionDenied | io::ErrorKind::InvalidInput) => Err(e),
        _ => Ok(()),
    }
}

/// Syncs `dir` and all files and directories below it. The entry of `dir` in its parent is not synced.
pub fn sync_tree(dir: &Path) -> io::Result<()> {
    for entry in std::fs::read_dir(dir)? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            sync_tree(&entry.path())?;
        } else if entry.metadata()?.len() > 0 {
            retry_open(|| File::open(entry.path()))?.sync_all()?;
        }
    }
    retry_open(|| File::open(dir))?.sync_all()
}

/// Syncs `dir` and the directories below it, but no files.
pub fn sync_directories(dir: &Path) -> io::Result<()> {
    for entry in retry_open(|| std::fs::read_dir(dir))? {
        let entry = entry?;
        if entry.file_type()?.is_dir() {
            sync_directories(&entry.path())?;
        }
    }
    retry_open(|| File::open(dir))?.sync_all()
}

fn directory_of(path: &Path) -> &Path {
    path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Renames `temporary` to `path` and syncs the directory. The caller must already have synced the content of `temporary`.
pub fn replace(temporary: &Path, path: &Path) -> io::Result<()> {
    std::fs::rename(temporary, path)?;
    inject!(UnsyncedEntry => return Ok(()));
    retry_open(|| File::open(directory_of(path)))?.sync_all()
}

/// Replaces the file at `path` atomically: after a crash, it has either its old content or `bytes`.
pub fn write(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let temporary = path.with_extension("new");
    let mut file = retry_open(|| File::create(&temporary))?;
    file.write_all(bytes)?;
    // Sync before the rename. Otherwise a crash could leave `path` pointing to incomplete content.
    file.sync_all()?;
    replace(&temporary, path)
}

/// The disk space allocated to the files below `dir`, in bytes. Holes in sparse files are not counted. Blocks.
///
/// # Errors
/// If a directory cannot be read. A file that is deleted during the scan is skipped.
pub fn disk_bytes(dir: &Path) -> io::Result<u64> {
    let mut bytes = 0;
    for entry in std::fs::read_dir(dir)? {
        let entry = entry?;
        let counted = match entry.metadata() {
            Ok(data) if data.is_dir() => disk_bytes(&entry.path()),
            Ok(data) => Ok(allocated(&data)),
            Err(e) => Err(e),
        };
        match counted {
            Ok(more) => bytes += more,
            Err(e) if e.kind() == io::ErrorKind::NotFound => {}
            Err(e) => return Err(e),
        }
    }
    Ok(bytes)
}

#[cfg(unix)]
fn allocated(data: &std::fs::Metadata) -> u64 {
    use std::os::unix::fs::MetadataExt;
    // `st_blocks` counts 512-byte units, regardless of the file system's block size.
    data.blocks() * 512
}

#[cfg(not(unix))]
fn allocated(data: &std::fs::Metadata) -> u64 {
    data.len()
}
