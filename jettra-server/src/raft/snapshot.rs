//! The snapshot stream between nodes.
//!
//! ```text
//! u32 length, head as JSON (sealed as a call)
//! chunk*  u32 length > 0 of the records, records, sealed at their position: 16 bytes more
//! end     u32 0, u64 records in all, sealed
//! record  u32 length, u32 length, key, value; a large one spans chunks
//! ```
//! A stream without its end mark is not a snapshot.
//!
//! If the highest bit of a chunk's length is set, its records are one zstd frame. Only a state at
//! [`feature::CATCH_UP`] or above is sent that way, so every version that can open the state can read the stream.

use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use serde::{Deserialize, Serialize};
use zstd::bulk::{Compressor, Decompressor};

use super::log::Vote;
use super::types::SnapshotMeta;
use crate::feature;
use crate::peers::StreamKey;
use crate::state::{Halt, Importer, Pin, State};
use crate::storage::records::{MAX_CHUNK_BYTES, RecordReader, RecordWriter};
use crate::sys::host_metrics::disk_space;

/// The largest record that the format can express. Version 0.2 may have stored a change of any size.
const MAX_RECORD_BYTES: u64 = u32::MAX as u64;
/// Version of this format.
const VERSION: u32 = 2;
/// Bytes that the head may have.
const HEAD_LIMIT: usize = 1 << 20;
/// Marks the length of a compressed chunk.
const COMPRESSED: usize = 1 << 31;
/// Higher levels would make the sender slower than a local network.
const COMPRESSION_LEVEL: i32 = 1;

/// The header of a snapshot stream.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Head {
    /// Version of the format.
    pub version: u32,
    /// The leader's vote.
    pub vote: Vote,
    /// The state's last log id and membership.
    pub meta: SnapshotMeta,
    /// The size of the state on the sender's disk, without known garbage. Version 0.1 neither sends nor reads it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes: Option<u64>,
}

impl Head {
    /// The head of a snapshot sent under `vote`.
    pub fn new(vote: Vote, meta: SnapshotMeta, bytes: Option<u64>) -> Self {
        Head { version: VERSION, vote, meta, bytes }
    }

    /// Rejects a snapshot that does not fit on the disk that holds `dir`, before any of it is written. Blocks.
    ///
    /// # Errors
    /// The message names the free and the required space.
    pub fn check_space(&self, dir: &Path) -> Result<(), String> {
        let needed = self.bytes.unwrap_or(0).saturating_add(KEPT_FREE);
        match disk_space(dir) {
            Some((_, free)) if free < needed => Err(format!(
                "the disk that holds {} has {} MiB free, but a snapshot needs {} MiB: free disk space",
                dir.display(),
                free >> 20,
                needed.div_ceil(1 << 20)
            )),
            _ => Ok(()),
        }
    }

    /// Refuses other versions of the format.
    ///
    /// # Errors
    /// The message names the version.
    pub fn check(&self) -> Result<(), String> {
        if self.version == VERSION {
            return Ok(());
        }
        Err(format!("the snapshot has format {}, but this node reads format {VERSION}", self.version))
    }
}

/// Prefixes the header with its length.
pub fn frame_head(head: &[u8]) -> Bytes {
    let mut out = BytesMut::with_capacity(4 + head.len());
    out.put_u32(head.len() as u32);
    out.put_slice(head);
    out.freeze()
}

/// A part of the stream, ready to be sent.
pub struct Chunk {
    pub frame: Bytes,
    /// The size of its records before compression.
    pub record_bytes: u64,
    /// The time that it took to read and encode.
    pub worked: Duration,
}

impl Chunk {
    pub fn without_records(frame: Bytes) -> Self {
        Chunk { frame, record_bytes: 0, worked: Duration::ZERO }
    }
}

/// Writes the records of a pinned view in chunks to `send`, which returns whether to go on. Blocks.
///
/// # Errors
/// The state cannot be read.
pub fn write(state: &State, pin: &Pin, key: &StreamKey, mut send: impl FnMut(Chunk) -> bool) -> Result<(), Halt> {
    let may_compress = pin.feature_level() >= feature::CATCH_UP;
    let mut compressor = if may_compress { Compressor::new(COMPRESSION_LEVEL).ok() } else { None };
    let mut records = RecordWriter::default();
    let mut position = 0;
    let mut started = Instant::now();

    let mut emit = |plain: &[u8]| {
        let compressed = compressor.as_mut().and_then(|compressor| compressor.compress(plain).ok());
        let (flag, content) = match &compressed {
            Some(compressed) if compressed.len() < plain.len() => (COMPRESSED, &compressed[..]),
            _ => (0, plain),
        };

        let mut out = BytesMut::with_capacity(content.len() + 20);
        out.put_u32((flag | content.len()) as u32);
        out.put_slice(&key.seal(position, content));
        position += 1;

        let is_sent = send(Chunk { frame: out.freeze(), record_bytes: plain.len() as u64, worked: started.elapsed() });
        started = Instant::now();
        is_sent.then_some(()).ok_or(())
    };

    for record in state.export(pin) {
        if records.push(&record?, &mut emit).is_err() {
            return Ok(());
        }
    }
    if records.flush(emit).is_err() {
        return Ok(());
    }
    let mut end = BytesMut::with_capacity(28);
    end.put_u32(0);
    end.put_slice(&key.seal(position, &records.count.to_be_bytes()));
    send(Chunk::without_records(end.freeze()));
    Ok(())
}

/// Disk space that a transfer leaves free for the log and the current state.
const KEPT_FREE: u64 = 64 << 20;
/// Bytes received between two checks of the free space.
const SPACE_CHECK_BYTES: usize = 8 << 20;

/// Parses a stream that arrives in pieces of any size.
pub struct Reader {
    /// Where the records go.
    dir: PathBuf,
    unchecked_bytes: usize,
    buffer: BytesMut,
    position: u64,
    records: RecordReader,
    decompressor: Decompressor<'static>,
    ended: bool,
}

impl Reader {
    /// A reader of records that go to the disk that holds `dir`.
    pub fn new(dir: &Path) -> Reader {
        Reader {
            dir: dir.to_owned(),
            unchecked_bytes: SPACE_CHECK_BYTES,
            buffer: BytesMut::new(),
            position: 0,
            records: RecordReader::new(MAX_RECORD_BYTES),
            decompressor: Decompressor::default(),
            ended: false,
        }
    }

    /// Aborts a transfer that would fill the disk and so stop the node.
    fn check_free_space(&mut self, bytes: usize) -> Result<(), String> {
        self.unchecked_bytes += bytes;
        if self.unchecked_bytes < SPACE_CHECK_BYTES {
            return Ok(());
        }
        self.unchecked_bytes = 0;
        match disk_space(&self.dir) {
            Some((_, free)) if free < KEPT_FREE => Err(format!(
                "the disk that holds {} has {free} bytes free, too little for a second copy of the documents: free \
                 disk space",
                self.dir.display()
            )),
            _ => Ok(()),
        }
    }

    /// Appends a received chunk.
    pub fn push(&mut self, piece: &[u8]) {
        self.buffer.extend_from_slice(piece);
    }

    /// The head, once it is whole.
    ///
    /// # Errors
    /// A length beyond the limit.
    pub fn head(&mut self) -> Result<Option<Bytes>, String> {
        let Some(len) = self.peek_len() else { return Ok(None) };
        if len > HEAD_LIMIT {
            return Err(format!("a header of {len} bytes exceeds the limit"));
        }
        if self.buffer.len() < 4 + len {
            return Ok(None);
        }
        self.buffer.advance(4);
        Ok(Some(self.buffer.split_to(len).freeze()))
    }

    /// Hands the records of all whole chunks to `importer`. Blocks.
    ///
    /// # Errors
    /// A chunk fails authentication, has a wrong length or follows the end marker; the importer fails.
    pub fn import(&mut self, key: &StreamKey, importer: &mut Importer) -> Result<(), String> {
        while let Some(word) = self.peek_len() {
            let len = word & !COMPRESSED;
            if self.ended {
                return Err("unexpected bytes after the end marker".into());
            }
            if len > MAX_CHUNK_BYTES {
                return Err(format!("a chunk of {len} bytes exceeds the limit"));
            }
            let body = if len == 0 { 8 } else { len };
            if self.buffer.len() < 4 + body + 16 {
                return Ok(());
            }
            self.buffer.advance(4);
            let sealed = self.buffer.split_to(body + 16).freeze();
            let Some(records) = key.open(self.position, sealed) else {
                return Err(format!("chunk {} failed authentication", self.position));
            };
            self.position += 1;
            let records = if word > COMPRESSED { self.decompress(&records)? } else { records };
            self.check_free_space(records.len())?;
            if len == 0 {
                self.ended = true;
                self.records.finish((&records[..]).get_u64())?;
                continue;
            }
            self.records.push(&records);
            while let Some((key, value)) = self.records.pop()? {
                importer.put(key, value).map_err(|e| e.to_string())?;
            }
        }
        Ok(())
    }

    /// Allocates only the size that the frame declares, after checking it.
    fn decompress(&mut self, frame: &[u8]) -> Result<Bytes, String> {
        let declared = zstd::zstd_safe::get_frame_content_size(frame).ok().flatten();
        let Some(size) = declared.filter(|size| *size <= MAX_CHUNK_BYTES as u64) else {
            return Err("the size of a compressed chunk is missing or exceeds the limit".into());
        };

        let records = self.decompressor.decompress(frame, size as usize);
        records.map(Bytes::from).map_err(|e| format!("a compressed chunk is invalid: {e}"))
    }

    /// Whether the stream has ended exactly at its end marker.
    pub fn is_complete(&self) -> bool {
        self.ended && self.buffer.is_empty()
    }

    fn peek_len(&self) -> Option<usize> {
        self.buffer.get(..4).map(|mut b| b.get_u32() as usize)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn decompression_is_limited() {
        let compress = |bytes: usize| zstd::bulk::compress(&vec![0; bytes], COMPRESSION_LEVEL).unwrap();
        let mut reader = Reader::new(Path::new("."));
        let small = compress(1_000);
        assert_eq!(reader.decompress(&small).unwrap(), vec![0; 1_000]);

        let unsized_frame = zstd::encode_all(&[0; 1_000][..], COMPRESSION_LEVEL).unwrap();
        for invalid in
            [compress(MAX_CHUNK_BYTES + 1), small.repeat(2), small[..small.len() - 1].to_vec(), unsized_frame]
        {
            assert!(reader.decompress(&invalid).is_err());
        }
    }
}
