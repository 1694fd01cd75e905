//! The state's directory: numbered stores, the pointer to the current one, and two markers.
//!
//! ```text
//! state/CURRENT    the number of the current store
//! state/7/         a store
//! state/ARRIVED    the number and applied index of an installed store that may be ahead of the log
//! state/damaged    the corruption that was found in the current store
//! ```

use std::io;
use std::path::Path;

use super::backend::{Backend, SystemBackend};
use crate::state::Halt;
use crate::storage::{EngineKind, StorageError};
use crate::sys::checksummed;
use crate::sys::environment::{Disk, SystemDisk};

pub(super) const ARRIVED: &str = "ARRIVED";

pub(super) const DAMAGED: &str = "damaged";

/// Writes the corruption marker, which prevents a node from opening the state in `dir` until it is repaired.
pub fn mark_damaged(dir: &Path, what: &str, disk: &dyn Disk) -> io::Result<()> {
    disk.write(&dir.join(DAMAGED), what.as_bytes())
}

/// Removes the corruption marker, after the state was verified or replaced.
pub fn unmark_damaged(dir: &Path, disk: &dyn Disk) -> io::Result<()> {
    match disk.remove_file(&dir.join(DAMAGED)) {
        Ok(()) => disk.sync_parent(&dir.join(DAMAGED)),
        Err(e) if e.kind() == io::ErrorKind::NotFound => Ok(()),
        Err(e) => Err(e),
    }
}

/// A killed process may have renamed the pointer to a store or a manifest without syncing its directory. Opening deletes what
/// the old pointer refers to, so a later power cut must not bring that pointer back.
pub(super) fn sync_pointers(dir: &Path, generation: u64, disk: &dyn Disk) -> Result<(), Halt> {
    let store = dir.join(generation.to_string());
    if !disk.is_dir(&store) {
        return Ok(());
    }
    disk.sync_directories(&store).and_then(|()| disk.sync_parent(&store)).map_err(|e| halt(dir, &e))
}

/// The number of the store that `CURRENT` in `dir` names; `None` if that file does not exist.
///
/// # Errors
/// I/O errors; the file is corrupt or names a missing store.
pub fn in_use(dir: &Path, disk: &dyn Disk) -> Result<Option<u64>, Halt> {
    let pointer = dir.join("CURRENT");
    let Some(bytes) = disk.read(&pointer).map_err(|e| halt(&pointer, &e))? else { return Ok(None) };
    let number = checksummed::read_line(&bytes).and_then(|text| text.parse().ok());
    let generation: u64 = number.ok_or_else(|| halt(&pointer, &checksummed::damaged(&pointer)))?;
    if !disk.is_dir(&dir.join(generation.to_string())) {
        return Err(StorageError::damage(
            &pointer,
            format!("it refers to directory {generation}, which does not exist"),
        )
        .into());
    }
    Ok(Some(generation))
}

/// The engine of the state in `dir`, even if that state is corrupt; `None` if there is no state.
pub fn engine_in(dir: &Path) -> Option<EngineKind> {
    find_engine(dir, &SystemBackend, &SystemDisk)
}

pub(super) fn find_engine(dir: &Path, backend: &dyn Backend, disk: &dyn Disk) -> Option<EngineKind> {
    let numbers = in_use(dir, disk).ok().flatten().into_iter().chain(generations(dir, disk).unwrap_or_default());
    numbers.map(|number| dir.join(number.to_string())).find_map(|path| backend.detect_engine(&path))
}

/// The index of a snapshot in `dir` that the log may not cover yet, if that can be read.
pub fn snapshot_index_in(dir: &Path, disk: &dyn Disk) -> Option<u64> {
    arrived(dir, in_use(dir, disk).ok()??, disk).ok()?
}

/// The index in `ARRIVED`, if that marker is for `generation`.
pub(super) fn arrived(dir: &Path, generation: u64, disk: &dyn Disk) -> Result<Option<u64>, Halt> {
    let note = dir.join(ARRIVED);
    let Some(bytes) = disk.read(&note).map_err(|e| halt(&note, &e))? else { return Ok(None) };
    let numbers = checksummed::read_line(&bytes).and_then(|text| text.split_once(' '));
    let numbers = numbers.and_then(|(of, index)| Some((of.parse::<u64>().ok()?, index.parse::<u64>().ok()?)));
    let (of, index) = numbers.ok_or_else(|| halt(&note, &checksummed::damaged(&note)))?;
    Ok((of == generation).then_some(index))
}

/// Durably makes `generation` the current store.
pub fn point_to(dir: &Path, generation: u64, disk: &dyn Disk) -> Result<(), Halt> {
    let pointer = dir.join("CURRENT");
    let line = checksummed::line(&generation.to_string());
    disk.write(&pointer, line.as_bytes()).map_err(|e| halt(&pointer, &e))
}

/// The number of the store to open in `dir`; `None` if no store has been created yet.
pub(super) fn existing(dir: &Path, disk: &dyn Disk) -> Result<Option<u64>, Halt> {
    if !disk.is_dir(dir) {
        return Ok(None);
    }
    if let Some(generation) = in_use(dir, disk)? {
        return Ok(Some(generation));
    }
    match generations(dir, disk).map_err(|e| halt(dir, &e))?[..] {
        [] => Ok(None),
        // The first start was interrupted before it wrote `CURRENT`.
        [1] => Ok(disk.exists(&dir.join("1").join("format")).then_some(1)),
        _ => Err(StorageError::damage(dir, "CURRENT, which names the state in use, is missing").into()),
    }
}

/// The numbers of the stores in `dir`, ascending.
pub(super) fn generations(dir: &Path, disk: &dyn Disk) -> io::Result<Vec<u64>> {
    let mut found: Vec<u64> = disk.list(dir)?.iter().filter_map(|name| name.parse().ok()).collect();
    found.sort_unstable();
    Ok(found)
}

/// Removes all stores except `generation`. None of them may be open.
pub(super) fn remove_others(dir: &Path, generation: u64, disk: &dyn Disk) -> io::Result<()> {
    for number in generations(dir, disk)?.into_iter().filter(|n| *n != generation) {
        disk.remove_dir_all(&dir.join(number.to_string()))?;
    }
    Ok(())
}

pub(super) fn halt(path: &Path, e: &io::Error) -> Halt {
    StorageError::io(path, e).into()
}
