//! Reads the log's files directly, and distinguishes a torn write from corruption.
//!
//! An unreadable record is a *torn tail*, which was never acknowledged, only if it is in the last file and either
//!
//! - a sector from there on was not written; or
//! - the file ends within the record, no readable record follows, and no single flipped bit explains it.
//!
//! The crate cannot tell these cases apart. It would truncate at a flipped bit in a length, and reject a record whose middle
//! never reached the disk.

#![allow(clippy::disallowed_methods, reason = "the log's files are not simulated")]

use std::io;
use std::path::{Path, PathBuf};

use raft_log::chunked_wal::Config as WalConfig;
use raft_log::codeq::Decode;
use raft_log::{ChunkId, RaftLogAction, RaftWalTypes, WALRecord};

use super::library::LogTypes;

/// One record in a chunk file.
pub(super) type Record = WALRecord<RaftWalTypes<LogTypes>>;

/// How the readable part of a log ends.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum End {
    /// Every record is intact.
    Whole,
    /// The log ends with a torn write, which can be truncated.
    Torn {
        /// The file.
        path: PathBuf,
        /// The file offset of the torn record.
        at: u64,
    },
    /// A record is corrupt, or a file is missing.
    Damaged {
        /// The file.
        path: PathBuf,
        /// The file offset of the unreadable record.
        at: u64,
        /// A description of the corruption.
        why: String,
    },
}

/// A disk writes this many bytes atomically. An unwritten sector of a grown file reads as zeros.
const SECTOR: usize = 512;
/// No entry's record starts with this many zeros, because the last byte of its kind is not zero.
const NO_KIND: usize = 4;
/// Covers a record's kind and length.
const RECORD_HEAD_BYTES: usize = 64;

/// One file of the log.
pub(super) struct Chunk {
    /// The byte offset of the file's start within the whole log.
    offset: u64,
    length: u64,
    pub path: PathBuf,
}

/// The log's files in `dir`, oldest first. Trailing empty files are omitted: a file is created before its predecessor is
/// complete.
pub(super) fn chunks(dir: &Path) -> io::Result<Vec<Chunk>> {
    let mut chunks = Vec::new();
    let files = match std::fs::read_dir(dir) {
        Ok(files) => files,
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(chunks),
        Err(e) => return Err(e),
    };
    for file in files {
        let file = file?;
        if let Ok(offset) = WalConfig::parse_chunk_file_name(&file.file_name().to_string_lossy()) {
            chunks.push(Chunk { offset, length: file.metadata()?.len(), path: file.path() });
        }
    }
    chunks.sort_by_key(|chunk| chunk.offset);
    chunks.truncate(chunks.iter().rposition(|chunk| chunk.length > 0).map_or(0, |last| last + 1));
    Ok(chunks)
}

/// The purged chunks that precede a gap. A purge removes several files before it syncs the directory, so a power cut can
/// leave any of them.
pub(super) fn left_by_purge(chunks: &[Chunk]) -> io::Result<&[Chunk]> {
    let gap = chunks.windows(2).rposition(|two| two[0].offset + two[0].length != two[1].offset);
    let Some((before, after)) = gap.map(|gap| chunks.split_at(gap + 1)) else { return Ok(&[]) };
    let (mut last_before, mut purged) = (None, None);
    walk_over(after, |_, record| match record {
        WALRecord::Checkpoint(state) => {
            last_before.get_or_insert(state.last().map(|id| id.0));
            purged = state.purged().map(|id| id.0);
        }
        WALRecord::Action(RaftLogAction::PurgeUpto(id)) => purged = Some(id.0),
        WALRecord::Action(_) => {}
    })?;
    Ok(if purged.is_some() && last_before.is_some_and(|last| last <= purged) { before } else { &[] })
}

/// Visits the records in order, up to the end of the log or the first unreadable record.
pub(super) fn walk(dir: &Path, visit: impl FnMut(ChunkId, Record)) -> io::Result<End> {
    let chunks = chunks(dir)?;
    walk_over(&chunks[left_by_purge(&chunks)?.len()..], visit)
}

fn walk_over(chunks: &[Chunk], mut visit: impl FnMut(ChunkId, Record)) -> io::Result<End> {
    let mut expected = None;
    for (n, Chunk { offset, path, .. }) in chunks.iter().enumerate() {
        if let Some(expected) = expected
            && expected != *offset
        {
            let why = format!("it begins at position {offset} of the log, and the file before it ends at {expected}");
            return Ok(End::Damaged { path: path.clone(), at: 0, why });
        }
        let bytes = std::fs::read(path)?;
        let mut at = 0;
        while at < bytes.len() {
            let mut rest = &bytes[at..];
            match Record::decode(&mut rest) {
                Ok(record) => {
                    visit(ChunkId(*offset), record);
                    at = bytes.len() - rest.len();
                }
                Err(e) => return Ok(unreadable(path, &bytes, at, n + 1 == chunks.len(), &e)),
            }
        }
        expected = Some(offset + bytes.len() as u64);
    }
    Ok(End::Whole)
}

/// Whether the first record of the last file is readable. If that record is torn, `raft_log` removes the file.
pub(super) fn last_begins_whole(chunks: &[Chunk]) -> io::Result<bool> {
    let Some(Chunk { path, .. }) = chunks.last() else { return Ok(true) };
    let mut head = Vec::new();
    io::Read::read_to_end(&mut io::Read::take(std::fs::File::open(path)?, 64 << 10), &mut head)?;
    Ok(Record::decode(&mut &head[..]).is_ok())
}

/// Classifies the unreadable record at offset `at`.
fn unreadable(path: &Path, bytes: &[u8], at: usize, is_last: bool, error: &io::Error) -> End {
    let (path, rest) = (path.to_owned(), &bytes[at..]);
    let damaged = |why: String| End::Damaged { path: path.clone(), at: at as u64, why };
    if !is_last {
        return damaged(format!("{error}, and the log continues in the next file"));
    }
    // Checked first: a vote consists mostly of zeros and could pass as an unwritten sector.
    if has_a_flipped_bit(bytes, at, RECORD_HEAD_BYTES) {
        return damaged("a complete record has a flipped bit".to_owned());
    }
    // Later records may be readable, but they belong to the same unsynced write.
    if lacks_a_sector(bytes, at) {
        return End::Torn { path, at: at as u64 };
    }
    if error.kind() != io::ErrorKind::UnexpectedEof {
        return damaged(error.to_string());
    }
    // A record's kind starts with three zeros, which rules out most offsets quickly.
    if (1..rest.len()).any(|later| rest[later..].starts_with(&[0, 0, 0]) && Record::decode(&mut &rest[later..]).is_ok())
    {
        return damaged(format!("{error}, and readable records follow it"));
    }
    if has_a_flipped_bit(bytes, at, usize::MAX) {
        return damaged("a complete record has a flipped bit".to_owned());
    }
    End::Torn { path, at: at as u64 }
}

/// Whether `bytes` has an unwritten sector at or after offset `at`. Valid records have no such runs of zeros,
/// because entries are JSON and each record ends with a checksum.
fn lacks_a_sector(bytes: &[u8], at: usize) -> bool {
    let mut from = at;
    while from < bytes.len() {
        let to = bytes.len().min((from / SECTOR + 1) * SECTOR);
        let is_long = to - from >= NO_KIND || to == bytes.len();
        if is_long && bytes[from..to].iter().all(|byte| *byte == 0) {
            return true;
        }
        from = to;
    }
    false
}

/// Whether flipping one bit of its head makes the record at `at` readable within `max_bytes`. A bit in an all-zero sector
/// does not count, because that sector may be unwritten, unless the record is a vote: a vote must never be discarded.
fn has_a_flipped_bit(bytes: &[u8], at: usize, max_bytes: usize) -> bool {
    let rest = &bytes[at..];
    let mut tried = rest[..rest.len().min(max_bytes)].to_vec();
    (0..tried.len().min(RECORD_HEAD_BYTES) * 8).any(|bit| {
        tried[bit / 8] ^= 1 << (bit % 8);
        let read = Record::decode(&mut &tried[..]);
        tried[bit / 8] ^= 1 << (bit % 8);
        let sector = (at + bit / 8) / SECTOR * SECTOR;
        let sector = &bytes[sector.max(at)..bytes.len().min(sector + SECTOR)];
        let is_vote = matches!(read, Ok(WALRecord::Action(RaftLogAction::SaveVote(_))));
        read.is_ok() && (is_vote || sector.iter().any(|byte| *byte != 0))
    })
}

impl End {
    /// Describes the corruption, if any.
    pub fn damage(&self) -> Option<String> {
        match self {
            End::Damaged { path, at, why } => {
                Some(format!("{} cannot be read from byte {at} on: {why}", path.display()))
            }
            _ => None,
        }
    }
}

#[cfg(test)]
mod tests {
    use raft_log::codeq::Encode as _;

    use super::super::codec::{StoredLogId, StoredVote};
    use super::super::entry::{LogId, Vote};
    use super::*;

    /// Encodes a record whose last byte has exactly one bit set, so that an unwritten last byte looks like a flipped bit.
    fn ends_with_one_bit(record: impl Fn(u64) -> Record) -> Vec<u8> {
        (1..)
            .map(|n| {
                let mut bytes = Vec::new();
                record(n).encode(&mut bytes).unwrap();
                bytes
            })
            .find(|bytes| bytes.last().unwrap().count_ones() == 1)
            .unwrap()
    }

    #[test]
    fn a_sector_that_is_missing_behind_all_but_one_bit_of_a_record_is_a_torn_tail() {
        let is_torn = |record: Vec<u8>| {
            // Only the record's last byte falls into the next sector, which was not written.
            let at = SECTOR + 1 - record.len();
            let mut bytes = [vec![b'x'; at], record].concat();
            *bytes.last_mut().unwrap() = 0;
            bytes.resize(3 * SECTOR, 0);
            let error = io::Error::from(io::ErrorKind::InvalidData);
            matches!(unreadable(Path::new("log"), &bytes, at, true, &error), End::Torn { .. })
        };
        assert!(is_torn(ends_with_one_bit(|n| WALRecord::Action(RaftLogAction::Commit(StoredLogId(
            LogId::new_term_index(1, n)
        ))))));
        assert!(!is_torn(ends_with_one_bit(|n| WALRecord::Action(RaftLogAction::SaveVote(StoredVote(Vote::new(
            n, 1
        )))))));
    }
}
