//! The archive of a continuous backup: the redo records of one timeline, in the folder `_archive_<tag>`.
//!
//! ```text
//! head.json                                  the end of the archive, which reveals the loss of the last segments
//! <first>-<last>-<time>-<link>-<hash>.redo   the revisions first to last, and every write acknowledged before time
//! <first>-<last>-<time>.redo                 such a segment whose records are not chained
//!
//! segment  u8 format, zstd((u32 length, record)*), BLAKE3 of the name and the preceding bytes
//! ```
//!
//! In format 2, the compressed records are encrypted with age. The checksum covers the ciphertext, so it needs no key.
//!
//! All replicas produce the same records. Segments may therefore overlap, and nodes write them without a lock.
//! The hash in a name covers the history, so a copy of the cluster cannot overwrite a segment with different records.

use std::io::{self, Read, Write};
use std::ops::Range;

use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _};
use serde::{Deserialize, Serialize};

use super::file::moment;
use super::outage::Retries;
use super::repository::{CONCURRENCY, Repository};
use crate::state::{ClockErrors, Fingerprint, Redo};
use crate::sys::age_key::{Identities, MAX_HEADER_BYTES, Recipients};
use crate::sys::task;

/// The name of an archive's folder, without its tag.
pub const ARCHIVE: &str = "_archive_";
const FORMAT: u8 = 1;
const ENCRYPTED_FORMAT: u8 = 2;
const HEAD: &str = "head.json";
const MAX_HEAD_BYTES: u64 = 12 << 10;
/// The number of segments that the head names: those of about two minutes of steady writes.
pub const MAX_RECENT_SEGMENTS: usize = 64;
/// A segment takes no further record after this many bytes.
pub const SEGMENT_BYTES: usize = 8 << 20;
/// More than one revision can add to a segment. It limits the memory that a file can claim.
const MAX_SEGMENT_BYTES: u64 = 1 << 30;

/// A restorable state.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Point {
    pub rev: u64,
    /// A time at which `rev` was current, in milliseconds since 1970.
    pub time: u64,
}

impl std::fmt::Display for Point {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} (revision {})", moment(self.time), self.rev)
    }
}

/// The end of an archive, and the history that leads to it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    pub rev: u64,
    /// See [`Point::time`].
    pub time: u64,
    /// Heads of release 0.3 lack it.
    #[serde(default)]
    pub fingerprint: Fingerprint,
}

impl Head {
    pub fn point(self) -> Point {
        Point { rev: self.rev, time: self.time }
    }
}

/// The content of `head.json`.
#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct HeadFile {
    #[serde(flatten)]
    pub head: Head,
    /// A restore needs them here, because it stops before the records that reveal a clock error.
    #[serde(default, skip_serializing_if = "ClockErrors::is_empty")]
    pub clock_errors: ClockErrors,
    /// The names of the newest segments, oldest first, which a late listing may omit. Older heads have none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub recent: Vec<String>,
}

/// Why a segment could not be read.
#[derive(Debug)]
pub enum ReadError {
    /// The repository did not deliver it. It may be intact.
    Unavailable(String),
    /// It is missing or corrupt.
    Lost(String),
    /// Its checksum is correct, but it is encrypted for other keys.
    Locked(String),
}

/// A file with the records of consecutive revisions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Segment {
    pub first: u64,
    pub end: Point,
    /// The [`Redo::link`] of its first record.
    pub link: u64,
    /// The [`Redo::hash`] of its last record.
    pub hash: u64,
    bytes: u64,
}

impl Segment {
    pub fn name(&self) -> String {
        let chain = if self.hash == 0 { String::new() } else { format!("-{:016x}-{:016x}", self.link, self.hash) };
        format!("{:016}-{:016}-{}{chain}.redo", self.first, self.end.rev, self.end.time)
    }

    fn parse(name: &str, bytes: u64) -> Option<Segment> {
        let mut parts = name.strip_suffix(".redo")?.split('-');
        let mut next = |radix| u64::from_str_radix(parts.next()?, radix).ok();
        let first = next(10)?;
        let end = Point { rev: next(10)?, time: next(10)? };
        let segment = Segment { first, end, link: next(16).unwrap_or(0), hash: next(16).unwrap_or(0), bytes };
        ((1..=end.rev).contains(&first) && segment.name() == name).then_some(segment)
    }

    pub fn contains(&self, rev: u64) -> bool {
        (self.first..=self.end.rev).contains(&rev)
    }

    fn checksum(&self, content: &[u8]) -> [u8; 32] {
        blake3::Hasher::new().update(self.name().as_bytes()).update(content).finalize().into()
    }

    fn encode(&self, records: &[Redo], recipients: &Recipients) -> io::Result<Bytes> {
        let format = if recipients.is_empty() { FORMAT } else { ENCRYPTED_FORMAT };
        let mut compressed = zstd::Encoder::new(recipients.writer(vec![format])?, 1)?;
        for record in records {
            compressed.write_all(&(record.bytes.len() as u32).to_be_bytes())?;
            compressed.write_all(&record.bytes)?;
        }
        let mut file = compressed.finish()?.finish()?;
        file.extend(self.checksum(&file));
        Ok(file.into())
    }

    /// Returns `None` if the segment is encrypted for other keys.
    fn decode(&self, file: &[u8], identities: &Identities) -> io::Result<Option<Vec<Redo>>> {
        let verified = file.split_last_chunk().filter(|(content, hash)| self.checksum(content) == **hash);
        let (content, _) = verified.ok_or_else(|| io::Error::other("checksum mismatch"))?;
        let content: Option<Box<dyn Read + '_>> = match content {
            [FORMAT, plain @ ..] => Some(Box::new(plain)),
            [ENCRYPTED_FORMAT, encrypted @ ..] => identities.reader(encrypted)?,
            _ => return Err(io::Error::other("unknown format")),
        };
        let Some(content) = content else { return Ok(None) };

        let mut input = zstd::Decoder::new(content)?.take(MAX_SEGMENT_BYTES);
        let read = |rev| {
            let (mut length, mut bytes) = ([0; 4], Vec::new());
            input.read_exact(&mut length)?;
            let length = u64::from(u32::from_be_bytes(length));
            if length == 0 || input.by_ref().take(length).read_to_end(&mut bytes)? as u64 != length {
                return Err(io::Error::other("a record is truncated"));
            }
            Ok(Redo { rev, bytes: bytes.into() })
        };
        (self.first..=self.end.rev).map(read).collect::<io::Result<_>>().map(Some)
    }
}

/// The oldest revision from which `segments` lead to `end` without a gap.
pub fn unbroken_since(segments: &[Segment], end: u64) -> u64 {
    let extend =
        |since: u64, segment: &Segment| if segment.end.rev >= since { since.min(segment.first - 1) } else { since };
    let mut by_end = segments.to_vec();
    by_end.sort_by_key(|segment| segment.end);
    by_end.iter().rev().fold(end, extend)
}

/// The archive of one cluster. Every error is a message that names the file or folder.
#[derive(Clone)]
pub struct Archive {
    pub folder: Repository,
    /// The keys for reading encrypted segments.
    pub identities: Identities,
}

impl Archive {
    pub fn new(repository: &Repository, tag: &str) -> Archive {
        Archive { folder: repository.subfolder(&format!("{ARCHIVE}{tag}")), identities: Identities::default() }
    }

    /// The recorded end of the archive, or `None` if that record is missing or corrupt.
    pub async fn head(&self) -> Result<Option<Head>, String> {
        Ok(self.head_file().await?.map(|file| file.head))
    }

    /// Like [`Self::head`], with the rest of its file.
    pub async fn head_file(&self) -> Result<Option<HeadFile>, String> {
        Ok(self.folder.read(HEAD, 0..MAX_HEAD_BYTES).await?.and_then(|json| serde_json::from_slice(&json).ok()))
    }

    pub async fn set_head(&self, head: Head, clock_errors: &ClockErrors, recent: &[String]) -> Result<(), String> {
        debug_assert!(recent.len() <= MAX_RECENT_SEGMENTS);
        let file = HeadFile { head, clock_errors: clock_errors.clone(), recent: recent.to_vec() };
        self.folder.write(HEAD, serde_json::to_vec(&file).map_err(|e| e.to_string())?.into()).await
    }

    /// All segments, in the order of their first revisions.
    pub async fn segments(&self) -> Result<Vec<Segment>, String> {
        Ok(self.folder.list("").await?.iter().filter_map(|(name, bytes)| Segment::parse(name, *bytes)).collect())
    }

    /// Adds the segments that `head` names and that exist to the listed `segments`.
    ///
    /// Returns the revisions between the end of the listing and the named segments. They may be lost or merely not
    /// listed yet. Any other revision up to the head that `segments` lack is lost.
    pub async fn add_unlisted(&self, segments: &mut Vec<Segment>, head: &HeadFile) -> Result<Range<u64>, String> {
        if let Repository::Directory(_) = self.folder {
            return Ok(0..0);
        }
        let listed_end = segments.iter().map(|segment| segment.end.rev).max().unwrap_or(0);
        let mut named: Vec<Segment> = head.recent.iter().filter_map(|name| Segment::parse(name, 0)).collect();
        let named_start = named.iter().map(|segment| segment.first).min().unwrap_or(head.head.rev.saturating_add(1));

        named.retain(|one| !segments.iter().rev().any(|listed| Segment { bytes: 0, ..*listed } == *one));
        let find = |segment: Segment| async move {
            let size = self.folder.unlisted_size(&segment.name()).await?;
            Ok::<_, String>(size.map(|bytes| Segment { bytes, ..segment }))
        };
        let found: Vec<_> = futures_util::stream::iter(named).map(find).buffered(CONCURRENCY).try_collect().await?;

        segments.extend(found.into_iter().flatten());
        segments.sort_by_key(|segment| (segment.first, segment.end));
        Ok(listed_end.saturating_add(1)..named_start)
    }

    /// Stores consecutive records that lead to `end`, if there are any, and returns the name of their segment.
    /// The caller moves the head afterwards.
    pub async fn store(
        &self,
        records: Vec<Redo>,
        end: Point,
        recipients: Recipients,
    ) -> Result<Option<String>, String> {
        let (Some(first), Some(last)) = (records.first().cloned(), records.last().cloned()) else { return Ok(None) };
        debug_assert_eq!(last.rev, end.rev);

        let encode = move || {
            let segment = Segment { first: first.rev, end, link: first.link(), hash: last.hash(), bytes: 0 };
            segment.encode(&records, &recipients).map(|file| (segment.name(), file))
        };
        let encoded = task::spawn_blocking(encode).await;
        let (name, file) = encoded.map_err(io::Error::other).flatten().map_err(|e| e.to_string())?;
        self.folder.write(&name, file).await?;
        Ok(Some(name))
    }

    /// The verified records of a segment.
    pub async fn read(&self, segment: Segment, retries: &Retries) -> Result<Vec<Redo>, ReadError> {
        let name = segment.name();
        let lost = |how: &str| ReadError::Lost(format!("the segment {}/{name} is {how}", self.folder));

        // Since the listing, a replica may have stored the same records with a longer encryption header.
        let bytes = segment.bytes.min(MAX_SEGMENT_BYTES) + MAX_HEADER_BYTES;
        let file = retries.run(|| self.folder.read(&name, 0..bytes)).await;
        let file = file.map_err(ReadError::Unavailable)?.ok_or_else(|| lost("missing"))?;

        let identities = self.identities.clone();
        let records = task::spawn_blocking(move || segment.decode(&file, &identities)).await;
        let records = records.map_err(io::Error::other).flatten().map_err(|e| lost(&format!("corrupt: {e}")))?;
        records.ok_or_else(|| {
            let advice = self.identities.advice();
            let time = moment(segment.end.time);
            ReadError::Locked(format!("the segment {}/{name} of {time} is encrypted, and {advice}", self.folder))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn segment((first, rev): (u64, u64)) -> Segment {
        Segment { first, end: Point { rev, time: 7 }, link: 1, hash: 2, bytes: 0 }
    }

    #[test]
    #[expect(deprecated, reason = "most existing age keys are X25519")]
    fn any_change_to_a_segment_or_its_name_is_detected() {
        let records = [5, 6].map(|rev| Redo { rev, bytes: vec![rev as u8; 20].into() });
        let own = segment((5, 6));
        let public_key = age::x25519::Identity::generate().to_public().to_string();
        let no_keys = &Identities::default();

        for (keys, expected) in [("", Some(records.to_vec())), (public_key.as_str(), None)] {
            let file = own.encode(&records, &Recipients::parse(keys).unwrap()).unwrap();
            assert_eq!(Segment::parse(&own.name(), 0).unwrap().decode(&file, no_keys).unwrap(), expected);
            assert!(segment((6, 7)).decode(&file, no_keys).is_err());
            for at in 0..file.len() {
                let mut changed = file.to_vec();
                changed[at] ^= 1;
                assert!(own.decode(&changed, no_keys).is_err() && own.decode(&file[..at], no_keys).is_err(), "{at}");
            }
        }
    }

    #[test]
    fn overlapping_segments_form_a_chain_and_a_gap_ends_it() {
        let segments = [(1, 3), (5, 9), (6, 7), (10, 12), (11, 15)].map(segment);
        assert_eq!([3, 4, 12, 15, 16].map(|end| unbroken_since(&segments, end)), [0, 4, 4, 4, 16]);
    }
}
