//! Verifies sled's metadata files before sled opens them.
//!
//! sled verifies each leaf when it reads it, but not the metadata that locates the leaves. The metadata consists of a
//! snapshot, which is one checksummed frame, and of logs, which are sequences of frames. **sled silently ends a log at
//! the first unreadable frame.** It would then lose the updates from that frame on, read leaves from slots that may have
//! been reused, and replace the files that show the corruption. This module therefore requires that:
//!
//! - the snapshot is exactly one intact frame, and every log except the last consists of intact frames;
//! - the last log has a torn frame only after the *checkpoint marker*, a file that records the number and length of the
//!   last log at the end of the last checkpoint. Such a frame is safe to drop: the slots that it would have freed were
//!   not reused, because the next flush starts only after the marker is on disk.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

use crate::storage::{StorageError, mark_path};
use crate::sys::checksummed;
use crate::sys::fd_limit::retry_open;

/// The checkpoint marker: the number of the last metadata log, and its length in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Mark {
    log: u64,
    bytes: u64,
}

/// The files in sled's metadata directory, with their numbers.
pub(super) struct Files {
    pub snapshot: Option<(u64, PathBuf)>,
    /// The logs that follow the snapshot, oldest first.
    pub logs: Vec<(u64, PathBuf)>,
}

impl Mark {
    /// The marker for the current files in `tree`, which must have been flushed. `None` if there is no log.
    pub fn of(tree: &Path) -> io::Result<Option<Mark>> {
        let files = retry_open(|| Files::of(tree))?;
        let Some((log, path)) = files.logs.last() else { return Ok(None) };
        Ok(Some(Mark { log: *log, bytes: fs::metadata(path)?.len() }))
    }

    /// Reads the marker of the store at `store`, if it has one.
    pub fn load(store: &Path) -> io::Result<Option<Mark>> {
        let path = mark_path(store);
        let Some(bytes) = checksummed::bytes_of(&path)? else { return Ok(None) };
        let numbers = checksummed::read_line(&bytes).and_then(|text| text.split_once(' '));
        let mark = numbers.and_then(|(log, bytes)| Some(Mark { log: log.parse().ok()?, bytes: bytes.parse().ok()? }));
        mark.ok_or_else(|| checksummed::damaged(&path)).map(Some)
    }

    /// Writes the marker of the store at `store`, whose sled files are in `tree`. Returns when it is on disk.
    pub fn store(self, store: &Path, tree: &Path) -> io::Result<()> {
        // sled syncs the directory entry of a new log only with its first frame. The marker must not outlive that entry.
        retry_open(|| fs::File::open(tree.join("metadata")))?.sync_all()?;
        let line = checksummed::line(&format!("{} {}", self.log, self.bytes));
        crate::sys::files::write(&mark_path(store), line.as_bytes())
    }
}

impl Files {
    pub fn of(tree: &Path) -> io::Result<Files> {
        let mut files = Files { snapshot: None, logs: Vec::new() };
        let entries = match fs::read_dir(tree.join("metadata")) {
            Ok(entries) => entries,
            Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(files),
            Err(e) => return Err(e),
        };
        for entry in entries {
            let path = entry?.path();
            let name = path.file_name().and_then(|name| name.to_str()).unwrap_or_default();
            let number = |prefix: &str| u64::from_str_radix(name.strip_prefix(prefix)?, 16).ok();
            if let Some(number) = number("log_") {
                files.logs.push((number, path));
            } else if let Some(number) = number("snapshot_")
                && files.snapshot.as_ref().is_none_or(|(newest, _)| number > *newest)
            {
                files.snapshot = Some((number, path));
            }
        }
        let covered = files.snapshot.as_ref().map_or(0, |(number, _)| *number);
        files.logs.retain(|(number, _)| *number > covered);
        files.logs.sort();
        Ok(files)
    }
}

/// Fails if the metadata of the store at `store`, whose sled files are in `tree`, is corrupt or incomplete.
pub(super) fn check(store: &Path, tree: &Path) -> Result<(), StorageError> {
    let failed = |path: &Path| {
        let path = path.to_owned();
        move |e: io::Error| StorageError::io(&path, &e)
    };
    let mark = Mark::load(store).map_err(|e| StorageError::io(&mark_path(store), &e))?;
    let files = Files::of(tree).map_err(failed(tree))?;
    let damaged = |path: &Path, at: u64| {
        StorageError::damage(path, format!("the file is corrupt: the frame at byte {at} cannot be read"))
    };
    if let Some((_, path)) = &files.snapshot {
        let bytes = fs::read(path).map_err(failed(path))?;
        if frame(&bytes) != Some(bytes.len()) {
            return Err(damaged(path, 0));
        }
    }
    for (n, (number, path)) in files.logs.iter().enumerate() {
        let bytes = fs::read(path).map_err(failed(path))?;
        let readable = readable(&bytes);
        let needed = match mark {
            _ if n + 1 < files.logs.len() => bytes.len() as u64,
            Some(mark) if mark.log == *number => mark.bytes,
            _ => 0,
        };
        if readable < needed {
            return Err(damaged(path, readable));
        }
    }
    let newest = files.logs.last().map(|(number, _)| *number).or(files.snapshot.as_ref().map(|(number, _)| *number));
    if let Some(mark) = mark
        && newest < Some(mark.log)
    {
        let metadata = tree.join("metadata");
        return Err(StorageError::damage(
            &metadata,
            format!("log {:016x}, which a checkpoint wrote, is missing", mark.log),
        ));
    }
    Ok(())
}

/// The length of the longest prefix of `bytes` that consists of intact frames.
fn readable(bytes: &[u8]) -> u64 {
    let mut at = 0;
    while let Some(length) = bytes.get(at..).and_then(frame) {
        at += length;
    }
    at as u64
}

/// The length of the frame at the start of `bytes`, if it is intact. A frame consists of a length (6 bytes), a checksum of
/// that length (2 bytes), the payload, and a checksum of all preceding bytes (4 bytes).
pub(super) fn frame(bytes: &[u8]) -> Option<usize> {
    let head: [u8; 8] = bytes.get(..8)?.try_into().ok()?;
    if (crc_fast::crc32_iso_hdlc(&head[..6]) as u16).to_le_bytes() != head[6..] {
        return None;
    }
    let mut length = head;
    length[6..].fill(0);
    let end = usize::try_from(u64::from_le_bytes(length)).ok()?.checked_add(8)?;
    let sum = u32::from_le_bytes(bytes.get(end..end.checked_add(4)?)?.try_into().ok()?);
    (crc_fast::crc32_iso_hdlc(&bytes[..end]) ^ 0xAF == sum).then_some(end + 4)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;

    use super::super::{Batch, Engine, SledConfig, SledEngine};
    use super::*;

    /// Creates a store with three checkpoints in its metadata log. Returns the paths of a crash image and of its log.
    fn store(dir: &Path) -> (PathBuf, PathBuf) {
        let engine = SledEngine::open(&SledConfig::new(dir)).unwrap();
        for n in 0..3u8 {
            let mut batch = Batch::default();
            batch.put(vec![n + 1], Bytes::from(vec![n; 3000]));
            engine.write(&batch).unwrap();
        }
        // A copy of the open store has the same files as a crash would leave.
        let copy = dir.with_extension("copy");
        copy_all(dir, &copy);
        let log = Files::of(&copy.join("tree")).unwrap().logs.pop().unwrap().1;
        (copy, log)
    }

    fn copy_all(from: &Path, to: &Path) {
        fs::create_dir_all(to).unwrap();
        for entry in fs::read_dir(from).unwrap().map(|entry| entry.unwrap()) {
            let to = to.join(entry.file_name());
            if entry.path().is_dir() {
                copy_all(&entry.path(), &to);
            } else {
                fs::copy(entry.path(), to).unwrap();
            }
        }
    }

    #[test]
    fn what_a_durable_point_wrote_must_be_there_and_what_came_after_may_be_torn() {
        let dir = tempfile::tempdir().unwrap();
        let (store, log) = store(&dir.path().join("store"));
        let tree = store.join("tree");
        check(&store, &tree).unwrap();
        let whole = fs::read(&log).unwrap();

        let unfinished = [&whole[..], &whole[..20]].concat();
        fs::write(&log, unfinished).unwrap();
        check(&store, &tree).unwrap();

        for at in 0..whole.len() {
            let mut flipped = whole.clone();
            flipped[at] ^= 1 << (at % 8);
            fs::write(&log, flipped).unwrap();
            assert!(check(&store, &tree).is_err(), "byte {at}");
        }
        fs::write(&log, &whole[..whole.len() - 1]).unwrap();
        assert!(check(&store, &tree).is_err());
        fs::remove_file(&log).unwrap();
        assert!(check(&store, &tree).unwrap_err().what.contains("missing"));
        fs::write(&log, &whole).unwrap();
        SledEngine::open(&SledConfig::new(&store)).unwrap();
    }
}
