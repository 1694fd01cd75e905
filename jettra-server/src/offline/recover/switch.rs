//! Replaces the contents of a data directory in a way that survives a crash.
//!
//! The new contents are built in `recovering/`. Once they are synced, an intent file is written, which commits the switch.
//! Each old file then moves to a separate directory, and its replacement moves in. No node starts while the intent file
//! exists. Every step is idempotent, so an interrupted switch can be resumed.

use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::offline::data_dir::DataDir;
use crate::offline::replay::SKIPPED;
use crate::sys::environment::Disk;
use crate::sys::{checksummed, fatal};

/// The files and directories that are replaced, in this order.
pub(super) const NAMES: [&str; 7] = ["state", "log", "log.acked", SKIPPED, "secret", "members.json", "node.json"];

/// The contents of the intent file.
#[derive(Serialize, Deserialize)]
struct Note {
    /// The name of the directory that receives the old contents.
    aside: String,
}

/// The staging directory in which the new contents are built.
pub(super) fn workshop(dir: &Path) -> PathBuf {
    dir.join("recovering")
}

fn note_path(dir: &Path) -> PathBuf {
    dir.join("recovery.json")
}

/// Returns an error message if `dir` contains an unfinished recovery. Nothing else may use such a directory.
pub fn unfinished(dir: &Path, disk: &dyn Disk) -> Option<String> {
    disk.exists(&note_path(dir)).then(|| {
        format!(
            "the recovery of {} was interrupted: finish it with jettra-server recover --apply {}",
            dir.display(),
            fatal::shell_word(&dir.display().to_string())
        )
    })
}

/// Commits the switch by writing the intent file. The caller must then call [`finish`].
pub(super) fn begin(dir: &DataDir) -> io::Result<()> {
    let mut n = 1;
    while dir.join(&format!("before-recovery-{n}")).exists() {
        n += 1;
    }
    // The new contents must be on disk before the intent file, because `finish` installs them without a check.
    sync_all(&workshop(dir.path()))?;
    let note = Note { aside: format!("before-recovery-{n}") };
    crate::sys::files::write(&note_path(dir.path()), &checksummed::json(&note)?)
}

/// Moves the remaining files and removes the intent file. Returns the directory with the old contents, or `None` if no
/// switch was in progress.
pub(super) fn finish(dir: &DataDir) -> io::Result<Option<PathBuf>> {
    let note = note_path(dir.path());
    let Some(bytes) = checksummed::bytes_of(&note)? else { return Ok(None) };
    let Note { aside } = checksummed::read_json(&bytes).ok_or_else(|| checksummed::damaged(&note))?;
    let (new, aside) = (workshop(dir.path()), dir.join(&aside));
    std::fs::create_dir_all(&aside)?;
    for name in NAMES {
        let (fresh, place, kept) = (new.join(name), dir.join(name), aside.join(name));
        // An interrupted run has already moved this file, or the recovery has no replacement for it.
        if !fresh.exists() {
            continue;
        }
        if place.exists() && !kept.exists() {
            crate::sys::files::replace(&place, &kept)?;
        }
        crate::sys::files::replace(&fresh, &place)?;
    }
    if new.exists() {
        std::fs::remove_dir_all(&new)?;
    }
    // All moves are on disk before the intent file is removed, so a node never starts on a mix of old and new files.
    File::open(&aside)?.sync_all()?;
    File::open(dir.path())?.sync_all()?;
    std::fs::remove_file(&note)?;
    File::open(dir.path())?.sync_all()?;
    Ok(Some(aside))
}

/// Syncs all files and directories below `path`.
fn sync_all(path: &Path) -> io::Result<()> {
    if path.is_dir() {
        for entry in std::fs::read_dir(path)? {
            sync_all(&entry?.path())?;
        }
    }
    File::open(path)?.sync_all()
}
