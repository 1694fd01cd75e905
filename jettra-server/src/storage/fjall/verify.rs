//! Verifies the checksums of the tables, bypassing the block cache and the page cache.

use std::io::{BufRead, BufReader, ErrorKind, Seek as _, SeekFrom};

use lsm_tree::Checksum;
use lsm_tree::coding::Decode as _;
use lsm_tree::table::block::Header;
use xxhash_rust::xxh3::Xxh3Default;

use super::manifest::check_section_count;
use super::tables::Tables;
use crate::storage::direct::DirectFile;
use crate::storage::{FileCheck, keys};

/// The sections of a table that consist of checksummed blocks.
const BLOCK_SECTIONS: [&[u8]; 6] = [b"data", b"index", b"tli", b"filter", b"filter_tli", b"meta"];
const READ_BYTES: usize = 256 << 10;

/// Verifies about `max_bytes` of one table. A position is a table's id and an offset in it. Tables are visited by
/// descending id, so new ones cannot prolong the check.
pub(super) fn check(tables: &Tables, position: &[u8], max_bytes: usize) -> lsm_tree::Result<FileCheck> {
    let (id, offset) = keys::number(position, 0).zip(keys::number(position, 8)).unwrap_or((u64::MAX, 0));
    let remaining = tables.runs().flatten().filter(|table| table.id() <= id);
    let Some(table) = remaining.max_by_key(|table| table.id()) else { return Ok(FileCheck::default()) };
    let start = if table.id() == id { offset } else { 0 };
    let encode = |id: u64, offset: u64| [id.to_be_bytes(), offset.to_be_bytes()].concat();

    let mut file = BufReader::with_capacity(READ_BYTES, DirectFile::open(&table.path)?);
    check_section_count(&mut file)?;
    let sections = sfa::Reader::from_reader(&mut file)?;

    let mut bytes = 0;
    for section in sections.toc().iter().filter(|section| BLOCK_SECTIONS.contains(&section.name())) {
        let mut offset = file.seek(SeekFrom::Start(start.max(section.pos())))?;
        while offset < section.pos() + section.len() {
            let length = check_block(&mut file)?;
            offset += length as u64;
            bytes += length;
            if bytes >= max_bytes {
                return Ok(FileCheck { bytes, next: Some(encode(table.id(), offset)) });
            }
        }
    }
    Ok(FileCheck { bytes, next: table.id().checked_sub(1).map(|id| encode(id, 0)) })
}

/// Verifies the next block, and returns its length. It is read in pieces, because it can be as large as a document.
fn check_block(file: &mut impl BufRead) -> lsm_tree::Result<usize> {
    // The header has its own checksum, so the length can be trusted.
    let header = Header::decode_from(file)?;
    let mut remaining = header.data_length as usize;

    let mut hasher = Xxh3Default::new();
    while remaining > 0 {
        let buffered = file.fill_buf()?;
        let length = buffered.len().min(remaining);
        if length == 0 {
            return Err(std::io::Error::from(ErrorKind::UnexpectedEof).into());
        }
        hasher.update(&buffered[..length]);
        file.consume(length);
        remaining -= length;
    }

    let got = Checksum::from_raw(hasher.digest128());
    if got != header.checksum {
        return Err(lsm_tree::Error::ChecksumMismatch { got, expected: header.checksum });
    }
    Ok(Header::serialized_len() + header.data_length as usize)
}
