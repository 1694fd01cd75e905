//! The format in which a snapshot is streamed to another node.
//!
//! ```text
//! u32 length, head as JSON (sealed as a call)
//! chunk*  u32 length > 0 of the records, records, sealed at their position: 16 bytes more
//! end     u32 0, u64 records in all, sealed
//! record  u32 length, u32 length, key, value; a large one spans chunks
//! ```
//! A stream without the end marker is incomplete, and is rejected.
//!
//! If the highest bit of a chunk's length is set, its records are one zstd frame.

use std::collections::VecDeque;
use std::convert::Infallible;
use std::time::Duration;

use bytes::{Buf, BufMut, Bytes, BytesMut};
use serde::{Deserialize, Serialize};
use tokio::time::Instant;
use zstd::bulk::{Compressor, Decompressor};

use super::log::{Vote, json};
use super::types::SnapshotMeta;
use crate::peers::StreamKey;
use crate::state::{Halt, Pin, State};
use crate::storage::Pair;
use crate::storage::records::{MAX_CHUNK_BYTES, RecordReader, RecordWriter};

/// The largest record that the format can express. Version 0.2 may have stored a change of any size.
const MAX_RECORD_BYTES: u64 = u32::MAX as u64;
/// Version of this format.
const VERSION: u32 = 2;
/// The size limit of the header.
const MAX_HEAD_BYTES: usize = 1 << 20;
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
    #[serde(with = "json")]
    pub vote: Vote,
    /// The state's last log id and membership.
    #[serde(with = "json")]
    pub meta: SnapshotMeta,
    /// The size of the state on the sender's disk, without known garbage.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes: Option<u64>,
}

impl Head {
    /// Creates the header of a snapshot that the leader with `vote` sends.
    pub fn new(vote: Vote, meta: SnapshotMeta, bytes: Option<u64>) -> Self {
        Head { version: VERSION, vote, meta, bytes }
    }

    /// Checks that this node can read the snapshot's format.
    ///
    /// # Errors
    /// The format has another version. The message names both versions.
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

/// Encodes the records of a pinned view as chunks, followed by the end marker.
pub struct Writer {
    /// `None` after the last record.
    export: Option<Box<dyn Iterator<Item = Result<Pair, Halt>> + Send>>,
    records: RecordWriter,
    framer: Framer,
}

impl Writer {
    pub fn new(state: &State, pin: &Pin, key: StreamKey) -> Writer {
        let compressor = Compressor::new(COMPRESSION_LEVEL).ok();
        let framer = Framer { key, compressor, position: 0, ready: VecDeque::new() };
        Writer { export: Some(Box::new(state.export(pin))), records: RecordWriter::default(), framer }
    }

    /// Overrides the usual size of a chunk. Call this before the first one.
    pub fn with_chunk_bytes(self, bytes: Option<usize>) -> Writer {
        Writer { records: RecordWriter::new(bytes), ..self }
    }

    /// The next chunk, or `None` after the end marker. Blocks.
    pub fn next_chunk(&mut self) -> Result<Option<Chunk>, Halt> {
        let started = Instant::now();
        while self.framer.ready.is_empty()
            && let Some(export) = &mut self.export
        {
            let emit = |plain: &[u8]| {
                self.framer.add_records(plain);
                Ok::<_, Infallible>(())
            };
            if let Some(record) = export.next() {
                let Ok(()) = self.records.push(&record?, emit);
            } else {
                let Ok(()) = self.records.flush(emit);
                self.framer.add_frame(0, &self.records.count.to_be_bytes(), 0);
                self.export = None;
            }
        }

        Ok(self.framer.ready.pop_front().map(|chunk| Chunk { worked: started.elapsed(), ..chunk }))
    }
}

/// Compresses and encrypts chunks.
struct Framer {
    key: StreamKey,
    compressor: Option<Compressor<'static>>,
    position: u64,
    /// The chunks that the last record has completed.
    ready: VecDeque<Chunk>,
}

impl Framer {
    fn add_records(&mut self, plain: &[u8]) {
        debug_assert!(!plain.is_empty(), "a length of zero marks the end");
        match self.compressor.as_mut().and_then(|compressor| compressor.compress(plain).ok()) {
            Some(compressed) if compressed.len() < plain.len() => {
                self.add_frame(COMPRESSED | compressed.len(), &compressed, plain.len());
            }
            _ => self.add_frame(plain.len(), plain, plain.len()),
        }
    }

    fn add_frame(&mut self, length_word: usize, content: &[u8], record_bytes: usize) {
        let mut frame = BytesMut::with_capacity(content.len() + 20);
        frame.put_u32(length_word as u32);
        frame.put_slice(&self.key.seal(self.position, content));
        self.position += 1;

        let chunk = Chunk { frame: frame.freeze(), record_bytes: record_bytes as u64, worked: Duration::ZERO };
        self.ready.push_back(chunk);
    }
}

/// Parses a stream that arrives in pieces of any size.
pub struct Reader {
    buffer: BytesMut,
    position: u64,
    records: RecordReader,
    decompressor: Decompressor<'static>,
    ended: bool,
}

impl Default for Reader {
    fn default() -> Reader {
        Reader {
            buffer: BytesMut::new(),
            position: 0,
            records: RecordReader::new(MAX_RECORD_BYTES),
            decompressor: Decompressor::default(),
            ended: false,
        }
    }
}

impl Reader {
    /// Appends a received chunk.
    pub fn push(&mut self, piece: &[u8]) {
        self.buffer.extend_from_slice(piece);
    }

    /// Takes the encrypted header from the buffer, or returns `None` if it is still incomplete.
    ///
    /// # Errors
    /// The header's length exceeds the limit.
    pub fn head(&mut self) -> Result<Option<Bytes>, String> {
        let Some(len) = self.peek_len() else { return Ok(None) };
        if len > MAX_HEAD_BYTES {
            return Err(format!("a header of {len} bytes exceeds the limit"));
        }
        if self.buffer.len() < 4 + len {
            return Ok(None);
        }
        self.buffer.advance(4);
        Ok(Some(self.buffer.split_to(len).freeze()))
    }

    /// Decodes the next chunk if it is complete, and returns the size of its content. The caller must take its records
    /// with [`Reader::pop_record`] before the next call.
    ///
    /// # Errors
    /// The chunk fails authentication, has a wrong length or follows the end marker.
    pub fn open_chunk(&mut self, key: &StreamKey) -> Result<Option<usize>, String> {
        let Some(word) = self.peek_len() else { return Ok(None) };
        let len = word & !COMPRESSED;
        if self.ended {
            return Err("unexpected bytes after the end marker".into());
        }
        if len > MAX_CHUNK_BYTES {
            return Err(format!("a chunk of {len} bytes exceeds the limit"));
        }

        let is_end = len == 0;
        let sealed_len = if is_end { 8 } else { len } + 16;
        if self.buffer.len() < 4 + sealed_len {
            return Ok(None);
        }

        // The position is authenticated too, so a chunk cannot be dropped, repeated or moved.
        self.buffer.advance(4);
        let Some(content) = key.open(self.position, self.buffer.split_to(sealed_len).freeze()) else {
            return Err(format!("chunk {} failed authentication", self.position));
        };
        self.position += 1;

        let content = if word > COMPRESSED { self.decompress(&content)? } else { content };
        if is_end {
            self.ended = true;
            self.records.finish((&content[..]).get_u64())?;
        } else {
            self.records.push(&content);
        }
        Ok(Some(content.len()))
    }

    /// The next complete record of the chunks decoded so far.
    ///
    /// # Errors
    /// The record exceeds the size limit.
    pub fn pop_record(&mut self) -> Result<Option<Pair>, String> {
        self.records.pop()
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
        let mut reader = Reader::default();
        let small = compress(1_000);
        assert_eq!(reader.decompress(&small).unwrap(), vec![0; 1_000]);

        let mut encoder = zstd::Encoder::new(Vec::new(), COMPRESSION_LEVEL).unwrap();
        std::io::Write::write_all(&mut encoder, &[0; 1_000]).unwrap();
        let unsized_frame = encoder.finish().unwrap();
        assert!(matches!(zstd::zstd_safe::get_frame_content_size(&unsized_frame), Ok(None)));

        for invalid in
            [compress(MAX_CHUNK_BYTES + 1), small.repeat(2), small[..small.len() - 1].to_vec(), unsized_frame]
        {
            assert!(reader.decompress(&invalid).is_err());
        }
    }
}
