//! The watermark: a log id up to which this node's entries are known to be on disk.
//!
//! An incomplete last record is either a torn write, which was never acknowledged and may be discarded, or corruption of
//! acknowledged entries. The watermark distinguishes the two. It advances at most once a second and only after its entries
//! are synced, so it may lag the log but never leads it.

use std::fs::File;
use std::io;
use std::path::Path;

use super::entry::LogId;
use crate::sys::environment::{Disk, InPlaceFile};

const SLOT: usize = 40;
const MAGIC: u64 = 0x6a65_7474_7261_3031;

/// The file of the durable-log watermark. Its two slots are written alternately, so a torn write leaves the older
/// value intact.
#[derive(Debug)]
pub struct Mark {
    file: Box<dyn InPlaceFile>,
    sequence: u64,
    current: Option<LogId>,
}

impl Mark {
    /// Opens or creates the watermark. One corrupt slot loses at most the last update; two are an error.
    pub fn open(path: &Path, disk: &dyn Disk) -> io::Result<Self> {
        let file = disk.open_in_place(path)?;
        let (newest, broken) = newest(&*file);
        if broken && newest.is_none() {
            return Err(crate::sys::checksummed::damaged(path));
        }
        if broken {
            tracing::warn!(path = %path.display(), "one copy of the durable-log watermark is corrupt; using the other");
        }
        let (sequence, current) = newest.unwrap_or((0, None));
        let mut mark = Mark { file, sequence, current };
        if newest.is_some() {
            // Overwrites the corrupt slot, if any. After a failed fsync, the value may also exist only in the page cache.
            mark.write(current)?;
        }
        Ok(mark)
    }

    /// The watermark: the highest log id that is known to have been acknowledged.
    pub fn get(&self) -> Option<LogId> {
        self.current
    }

    /// Durably sets the watermark: higher after a sync, or lower before a truncation.
    pub fn set(&mut self, id: Option<LogId>) -> io::Result<()> {
        if id == self.current {
            return Ok(());
        }
        self.write(id)
    }

    fn write(&mut self, id: Option<LogId>) -> io::Result<()> {
        self.sequence += 1;
        self.file.write_durably_at(&encode(self.sequence, id), (self.sequence % 2) * SLOT as u64)?;
        self.current = id;
        Ok(())
    }
}

/// The result of [`read`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reading {
    /// The watermark; `None` if it is unset or the file does not exist.
    Says(Option<LogId>),
    /// The file is corrupt and has no valid slot.
    Lost,
}

/// Reads the watermark in `path` without modifying the file.
#[allow(clippy::disallowed_methods, reason = "only a survey of the log's files calls this")]
pub fn read(path: &Path) -> io::Result<Reading> {
    let file = match File::open(path) {
        Ok(file) => file,
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(Reading::Says(None)),
        Err(e) => return Err(e),
    };
    Ok(match newest(&file) {
        (None, true) => Reading::Lost,
        (newest, _) => Reading::Says(newest.and_then(|(_, id)| id)),
    })
}

/// The newer readable slot with its sequence number, and whether a slot is corrupt.
fn newest(file: &dyn InPlaceFile) -> (Option<(u64, Option<LogId>)>, bool) {
    let (mut newest, mut broken): (Option<(u64, Option<LogId>)>, bool) = (None, false);
    for slot in 0..2u64 {
        let mut bytes = [0u8; SLOT];
        if file.read_at(&mut bytes, slot * SLOT as u64).is_err() {
            continue;
        }
        match decode(&bytes) {
            Some((sequence, id)) if newest.as_ref().is_none_or(|(s, _)| sequence > *s) => {
                newest = Some((sequence, id));
            }
            Some(_) => {}
            None => broken |= bytes != [0; SLOT],
        }
    }
    (newest, broken)
}

/// Whether every slot of a watermark file is either valid or unwritten.
pub fn is_whole(bytes: &[u8]) -> bool {
    let whole =
        |slot: &[u8]| slot.try_into().is_ok_and(|slot: &[u8; SLOT]| *slot == [0; SLOT] || decode(slot).is_some());
    bytes.len().is_multiple_of(SLOT) && bytes.chunks(SLOT).all(whole)
}

fn encode(sequence: u64, id: Option<LogId>) -> [u8; SLOT] {
    // `None` is encoded as the index `u64::MAX`, which no log reaches.
    let (term, index) = id.map_or((0, u64::MAX), |id| (id.committed_leader_id().term, id.index));
    let mut bytes = [0u8; SLOT];
    for (i, word) in [MAGIC, sequence, term, index].into_iter().enumerate() {
        bytes[i * 8..i * 8 + 8].copy_from_slice(&word.to_be_bytes());
    }
    let sum = blake3::hash(&bytes[..32]);
    bytes[32..].copy_from_slice(&sum.as_bytes()[..8]);
    bytes
}

fn decode(bytes: &[u8; SLOT]) -> Option<(u64, Option<LogId>)> {
    let word = |i: usize| bytes[i * 8..i * 8 + 8].iter().fold(0u64, |n, b| n << 8 | u64::from(*b));
    if word(0) != MAGIC || blake3::hash(&bytes[..32]).as_bytes()[..8] != bytes[32..] {
        return None;
    }
    let id = (word(3) != u64::MAX).then(|| LogId::new_term_index(word(2), word(3)));
    Some((word(1), id))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::sys::environment::SystemDisk;

    #[test]
    fn a_torn_write_leaves_the_mark_before_it() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("acked");
        let mut mark = Mark::open(&path, &SystemDisk).unwrap();
        assert_eq!(mark.get(), None);
        mark.set(Some(LogId::new_term_index(1, 7))).unwrap();
        mark.set(Some(LogId::new_term_index(2, 9))).unwrap();
        assert_eq!(Mark::open(&path, &SystemDisk).unwrap().get(), Some(LogId::new_term_index(2, 9)));

        let mut mark = Mark::open(&path, &SystemDisk).unwrap();
        mark.set(Some(LogId::new_term_index(3, 11))).unwrap();
        let slot = mark.sequence % 2;
        mark.file.write_durably_at(&[0xff; 5], slot * SLOT as u64 + 20).unwrap();
        let damaged = std::fs::read(&path).unwrap();
        assert_eq!(read(&path).unwrap(), Reading::Says(Some(LogId::new_term_index(2, 9))));
        assert_eq!(std::fs::read(&path).unwrap(), damaged, "a look changes nothing");
        assert_eq!(Mark::open(&path, &SystemDisk).unwrap().get(), Some(LogId::new_term_index(2, 9)));

        std::fs::write(&path, [0xff; 2 * SLOT]).unwrap();
        assert_eq!(read(&path).unwrap(), Reading::Lost);
        assert_eq!(read(&dir.path().join("none")).unwrap(), Reading::Says(None));
        assert!(!dir.path().join("none").exists());
    }
}
