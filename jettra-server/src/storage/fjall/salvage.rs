//! Reads the tables of a corrupt tree block by block, without their indexes, filters and trailers.
//!
//! A table begins with its data blocks. Each has a header with a magic number and its own checksum, so the next intact block can
//! be found after any corruption.

use std::fs::File;
use std::io;
use std::ops::Bound;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use lsm_tree::CompressionType;
use lsm_tree::coding::Decode as _;
use lsm_tree::table::block::decoder::ParsedItem as _;
use lsm_tree::table::block::{BlockType, Header};
use lsm_tree::table::{Block, DataBlock};

use super::failure::guarded;
use super::manifest;
use crate::storage::salvage::Remains;
use crate::storage::{Result, StorageError};

const SECTOR_BYTES: usize = 4096;

/// Adds each run of the store at `path` to `remains` as one layer.
pub(in crate::storage) fn read(path: &Path, remains: &mut Remains) -> Result<()> {
    let tree = path.join("tree");
    for run in manifest::corrected_levels(&tree).map_err(|e| StorageError::io(&tree, &e))?.iter().flatten().rev() {
        remains.next_layer();
        let (mut last_key, mut has_gap) = (Bound::Unbounded, false);
        for table in run {
            let file = manifest::table_path(&tree, table.id);
            let bytes = read_sectors(&file).map_err(|e| StorageError::io(&file, &e))?;
            let (blocks, compression) = data_blocks(&bytes);
            for block in blocks {
                let Some(items) = block.and_then(|block| guarded(path, "reading", || decode(block, compression)).ok())
                else {
                    has_gap = true;
                    continue;
                };
                for item in items {
                    let key = Bound::Excluded(item.key.user_key.to_vec());
                    if std::mem::take(&mut has_gap) {
                        remains.add_gap((last_key.clone(), key.clone()));
                    }
                    // The versions of a key are stored newest first.
                    if key != last_key {
                        remains.add(&item.key.user_key, (!item.is_tombstone()).then_some(&item.value[..]))?;
                    }
                    last_key = key;
                }
            }
        }
        if has_gap {
            remains.add_gap((last_key, Bound::Unbounded));
        }
    }
    Ok(())
}

/// The content of a file, with zeros for sectors that the disk cannot read. A missing file is empty.
fn read_sectors(path: &Path) -> io::Result<Vec<u8>> {
    let file = match File::open(path) {
        Err(e) if e.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        opened => opened?,
    };
    let mut bytes = vec![0; file.metadata()?.len() as usize];
    for (n, sector) in bytes.chunks_mut(SECTOR_BYTES).enumerate() {
        if file.read_exact_at(sector, (n * SECTOR_BYTES) as u64).is_err() {
            sector.fill(0);
        }
    }
    Ok(bytes)
}

/// The data blocks of a table, with `None` for each stretch without an intact header, and their compression.
fn data_blocks(mut rest: &[u8]) -> (Vec<Option<&[u8]>>, CompressionType) {
    let (mut blocks, mut compression) = (Vec::new(), CompressionType::None);
    while let Some((at, header)) = next_header(rest) {
        if at > 0 {
            blocks.push(None);
        }
        if header.block_type != BlockType::Data {
            return (blocks, compression);
        }
        if header.data_length != header.uncompressed_length {
            compression = CompressionType::Lz4;
        }
        let Some((block, after)) = rest[at..].split_at_checked(Header::serialized_len() + header.data_length as usize)
        else {
            break;
        };
        blocks.push(Some(block));
        rest = after;
    }
    blocks.push(None);
    (blocks, compression)
}

fn next_header(bytes: &[u8]) -> Option<(usize, Header)> {
    let mut starts = (0..bytes.len()).filter(|at| bytes[*at..].starts_with(&lsm_tree::file::MAGIC_BYTES));
    starts.find_map(|at| Some((at, Header::decode_from(&mut &bytes[at..]).ok()?)))
}

fn decode(mut bytes: &[u8], compression: CompressionType) -> lsm_tree::Result<Vec<lsm_tree::InternalValue>> {
    let block = DataBlock::new(Block::from_reader(&mut bytes, compression)?);
    Ok(block.iter().map(|item| item.materialize(block.as_slice())).collect())
}
