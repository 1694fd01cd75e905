//! Finds and reads leaves in sled's files. The library has no read that bypasses its cache.
//!
//! ```text
//! metadata frame  zstd of: (object u64 | collection u64 | location u64, 0 if freed | low key)*
//! location        the rank of a file in slabs/, from 1, in the high byte; the number of a slot in the others
//! slot            zstd of a leaf | padding | length | CRC-32; a slab's file name is the size of its slots
//! leaf            low key | 0, or 1 and the high key | prefix length u64 = 0 | count u64 | (key | value)* | …
//! ```
//!
//! Numbers are little-endian, and keys and values start with their length as a `u64`.

use std::collections::{BTreeMap, HashMap};
use std::io::{self, Read as _};
use std::ops::Bound;
use std::path::Path;

use bytes::{Buf as _, Bytes};

use super::files::{Files, frame};
use crate::storage::Pair;
use crate::storage::direct::DirectFile;
use crate::sys::fd_limit::retry_open;

/// The collection of the default tree. The only other one is an empty list of tree names.
const COLLECTION: u64 = 1;
/// How often the metadata are listed if the library's compaction keeps deleting the listed files.
const ATTEMPTS: usize = 8;

/// The location of each leaf. The caller must exclude flushes from a [`LeafMap::refresh`] until its last read.
#[derive(Default)]
pub(super) struct LeafMap {
    /// The object and the location for each low key.
    leaves: BTreeMap<Bytes, (u64, u64)>,
    low_keys: HashMap<u64, Bytes>,
    slot_sizes: Vec<usize>,
    /// The last metadata log that was read, and its length at that time.
    position: Option<(u64, u64)>,
}

/// A slot with a valid checksum.
pub(super) struct Slot {
    pub low_key: Bytes,
    /// The low key of the next leaf.
    pub next_key: Option<Bytes>,
    pub bytes: Vec<u8>,
}

fn corrupt(what: impl std::fmt::Display) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("{what} is corrupt"))
}

fn take_bytes(rest: &mut Bytes) -> Option<Bytes> {
    let length = usize::try_from(rest.try_get_u64_le().ok()?).ok()?;
    (length <= rest.len()).then(|| rest.split_to(length))
}

impl LeafMap {
    /// Reads the metadata that were written since the last call.
    pub fn refresh(&mut self, tree: &Path) -> io::Result<()> {
        for _ in 1..ATTEMPTS {
            match self.read_metadata(tree) {
                Err(e) if e.kind() == io::ErrorKind::NotFound => self.position = None,
                done => return done,
            }
        }
        self.read_metadata(tree)
    }

    fn read_metadata(&mut self, tree: &Path) -> io::Result<()> {
        let files = retry_open(|| Files::of(tree))?;
        if !self.position.is_some_and(|(log, _)| files.logs.iter().any(|(number, _)| *number == log)) {
            *self = LeafMap { slot_sizes: slot_sizes(tree)?, ..LeafMap::default() };
            if let Some((_, path)) = &files.snapshot {
                self.read_frames(path, 0)?;
            }
        }

        let (log, offset) = self.position.unwrap_or_default();
        for (number, path) in files.logs.iter().filter(|(number, _)| *number >= log) {
            let length = self.read_frames(path, if *number == log { offset } else { 0 })?;
            self.position = Some((*number, length));
        }
        Ok(())
    }

    /// Applies the frames of a file from `offset` on, and returns the file's length.
    fn read_frames(&mut self, path: &Path, offset: u64) -> io::Result<u64> {
        let bytes = DirectFile::open(path)?.bytes_from(offset)?;
        let mut rest = &bytes[..];
        while !rest.is_empty() {
            let length = frame(rest).ok_or_else(|| corrupt(path.display()))?;
            let mut updates = Bytes::from(zstd::decode_all(&rest[8..length - 4])?);
            while !updates.is_empty() {
                self.apply_update(&mut updates).ok_or_else(|| corrupt(path.display()))?;
            }
            rest = &rest[length..];
        }
        Ok(offset + bytes.len() as u64)
    }

    fn apply_update(&mut self, rest: &mut Bytes) -> Option<()> {
        let object = rest.try_get_u64_le().ok()?;
        let collection = rest.try_get_u64_le().ok()?;
        let location = rest.try_get_u64_le().ok()?;
        let low_key = Bytes::copy_from_slice(&take_bytes(rest)?);

        // The same frame may have given the old key to another object.
        if let Some(old) = self.low_keys.remove(&object)
            && self.leaves.get(&old).is_some_and(|(owner, _)| *owner == object)
        {
            self.leaves.remove(&old);
        }
        if location != 0 && collection == COLLECTION {
            self.low_keys.insert(object, low_key.clone());
            self.leaves.insert(low_key, (object, location));
        }
        Some(())
    }

    /// Reads the last leaf whose low key is within `to`.
    pub fn read(&self, tree: &Path, to: Bound<&[u8]>) -> io::Result<Option<Slot>> {
        let Some((low_key, (_, location))) = self.leaves.range::<[u8], _>((Bound::Unbounded, to)).next_back() else {
            return Ok(None);
        };
        let size = ((location >> 56) as usize).checked_sub(1).and_then(|rank| self.slot_sizes.get(rank));
        let size = *size.ok_or_else(|| corrupt("the list of slabs"))?;
        let slot = location & (u64::MAX >> 8);

        let bytes = DirectFile::open(&tree.join(format!("slabs/{size}")))?.bytes_at(slot * size as u64, size)?;
        let is_intact = bytes
            .split_last_chunk()
            .is_some_and(|(content, sum)| crc_fast::crc32_iso_hdlc(content) ^ 0xAF == u32::from_le_bytes(*sum));
        if !is_intact {
            return Err(corrupt(format_args!("slot {slot} of slabs/{size}")));
        }

        let next = self.leaves.range::<[u8], _>((Bound::Excluded(&low_key[..]), Bound::Unbounded)).next();
        Ok(Some(Slot { low_key: low_key.clone(), next_key: next.map(|(key, _)| key.clone()), bytes }))
    }
}

/// The library creates the files of all sizes when it opens a store.
fn slot_sizes(tree: &Path) -> io::Result<Vec<usize>> {
    let mut sizes = Vec::new();
    for entry in retry_open(|| std::fs::read_dir(tree.join("slabs")))? {
        sizes.extend(entry?.file_name().to_str().and_then(|name| name.parse::<usize>().ok()));
    }
    sizes.sort_unstable();
    Ok(sizes)
}

impl Slot {
    /// The keys and stored values of the leaf, in order.
    pub fn pairs(&self) -> io::Result<Vec<Pair>> {
        let mut leaf = Vec::new();
        zstd::Decoder::with_buffer(&self.bytes[..])?.single_frame().read_to_end(&mut leaf)?;
        decode_leaf(leaf.into()).ok_or_else(|| corrupt("a leaf"))
    }
}

fn decode_leaf(mut rest: Bytes) -> Option<Vec<Pair>> {
    take_bytes(&mut rest)?;
    if rest.try_get_u8().ok()? == 1 {
        take_bytes(&mut rest)?;
    }
    let prefix_length = rest.try_get_u64_le().ok()?;
    debug_assert_eq!(prefix_length, 0);

    let count = rest.try_get_u64_le().ok()?;
    (0..count).map(|_| take_bytes(&mut rest).zip(take_bytes(&mut rest))).collect()
}
