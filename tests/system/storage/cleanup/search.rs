//! Searches all files of a node for a text, also within compressed data.

use std::io::{Cursor, Read as _};
use std::path::{Path, PathBuf};

use lsm_tree::CompressionType;
use lsm_tree::coding::Decode as _;
use lsm_tree::table::block::decoder::ParsedItem as _;
use lsm_tree::table::block::{BlockType, Header};
use lsm_tree::table::{Block, DataBlock};
use regex::bytes::Regex;

use crate::common::Node;

const ZSTD_MAGIC: &[u8] = &[0x28, 0xb5, 0x2f, 0xfd];

/// A file that contains the text.
#[derive(Debug)]
pub struct Hit {
    /// Relative to the node's directory.
    pub path: PathBuf,
    /// Whether only its decompressed content does.
    pub is_compressed: bool,
}

/// The files below `dir`. A running node may delete some meanwhile.
pub fn files_below(dir: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for path in std::fs::read_dir(dir).into_iter().flatten().flatten().map(|entry| entry.path()) {
        if path.is_dir() { files.extend(files_below(&path)) } else { files.push(path) }
    }
    files
}

/// The regular files that the node's process has open, even if they have no name: a link to each, and its path. Only
/// Linux tells.
pub fn open_files(node: &Node) -> Vec<(PathBuf, PathBuf)> {
    let descriptors = node.pid().and_then(|pid| std::fs::read_dir(format!("/proc/{pid}/fd")).ok());
    let links = descriptors.into_iter().flatten().flatten().map(|entry| entry.path()).filter(|link| link.is_file());
    let files = links.filter_map(|link| Some((link.clone(), std::fs::read_link(link).ok()?)));
    files.filter(|(_, path)| !path.starts_with("/proc") && !path.starts_with("/sys")).collect()
}

/// The files of `node` that contain `text`.
pub fn search(node: &Node, text: &str) -> Vec<Hit> {
    let needle = Needle::new(text);
    let dir = node.dir().canonicalize().unwrap();
    let named = files_below(&dir).into_iter().map(|path| (path.clone(), path));
    let unnamed = open_files(node).into_iter().filter(|(_, path)| !path.exists());

    let mut hits = Vec::new();
    for (source, path) in named.chain(unnamed) {
        let Ok(bytes) = std::fs::read(source) else { continue };
        let is_plain = needle.text.is_match(&bytes);
        if is_plain || needle.is_compressed_in(&bytes) {
            let path = path.strip_prefix(&dir).unwrap_or(&path).to_owned();
            hits.push(Hit { path, is_compressed: !is_plain });
        }
    }
    hits
}

/// A text, and the signatures of the compressed data that may hide it.
pub struct Needle {
    text: Regex,
    table_block: Regex,
    zstd_frame: Regex,
}

impl Needle {
    pub fn new(text: &str) -> Needle {
        let literal = |bytes: &[u8]| {
            let escaped: Vec<String> = bytes.iter().map(|byte| format!(r"\x{byte:02x}")).collect();
            Regex::new(&format!("(?-u){}", escaped.concat())).unwrap()
        };
        Needle {
            text: literal(text.as_bytes()),
            table_block: literal(&lsm_tree::file::MAGIC_BYTES),
            zstd_frame: literal(ZSTD_MAGIC),
        }
    }

    /// Looks into everything that begins like a block of a table, a zstd frame or a ZIP archive.
    pub fn is_compressed_in(&self, bytes: &[u8]) -> bool {
        let blocks = self.table_block.find_iter(bytes).filter_map(|found| table_block(&bytes[found.start()..]));
        let frames = self.zstd_frame.find_iter(bytes).map(|found| zstd_frame(&bytes[found.start()..]));
        blocks.chain(frames).any(|content| self.text.is_match(&content))
            || zip_entries(bytes).iter().any(|entry| self.text.is_match(entry) || self.is_compressed_in(entry))
    }
}

/// The content of a block of any type. A data block stores only the end of most keys, so its whole keys are added.
fn table_block(mut bytes: &[u8]) -> Option<Vec<u8>> {
    let header = Header::decode_from(&mut &bytes[..]).ok()?;
    let is_compressed = header.data_length != header.uncompressed_length;
    let compression = if is_compressed { CompressionType::Lz4 } else { CompressionType::None };
    let block = Block::from_reader(&mut bytes, compression).ok()?;

    let mut content = block.data.to_vec();
    if header.block_type == BlockType::Data {
        let block = DataBlock::new(block);
        block.iter().for_each(|item| content.extend_from_slice(&item.materialize(block.as_slice()).key.user_key));
    }
    Some(content)
}

/// As much of the frame as is readable.
fn zstd_frame(bytes: &[u8]) -> Vec<u8> {
    let mut content = Vec::new();
    zstd::Decoder::with_buffer(bytes).unwrap().single_frame().read_to_end(&mut content).ok();
    content
}

fn zip_entries(bytes: &[u8]) -> Vec<Vec<u8>> {
    let archive = bytes.starts_with(b"PK").then(|| zip::ZipArchive::new(Cursor::new(bytes)).ok());
    let Some(mut archive) = archive.flatten() else { return Vec::new() };
    let count = archive.len();
    let read = |n| {
        let mut content = Vec::new();
        archive.by_index(n).unwrap().read_to_end(&mut content).unwrap();
        content
    };
    (0..count).map(read).collect()
}
