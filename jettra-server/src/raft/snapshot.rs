//! The snapshot stream between nodes.
//!
//! ```text
//! u32 length, head as JSON (sealed as a call)
//! chunk*  u32 length > 0 of the records, records, sealed at their position: 16 bytes more
//! end     u32 0, u64 records in all, sealed
//! record  u32 length, u32 length, key, value
//! ```
//! A stream without its end mark is not a snapshot.

use std::path::{Path, PathBuf};

use bytes::{Buf, BufMut, Bytes, BytesMut};
use serde::{Deserialize, Serialize};

use super::log::Vote;
use super::types::SnapshotMeta;
use crate::peers::StreamKey;
use crate::state::{Halt, Importer, Pin, State};
use crate::sys::host_metrics::disk_space;

/// Bytes of records in a chunk, about.
const CHUNK: usize = 256 << 10;
/// Bytes that a chunk may have: one record of the largest document fits.
const CHUNK_LIMIT: usize = 64 << 20;
/// Version of this format.
const VERSION: u32 = 2;
/// Bytes that the head may have.
const HEAD_LIMIT: usize = 1 << 20;

/// What precedes the records.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Head {
    /// Version of the format.
    pub version: u32,
    /// The leader's vote.
    pub vote: Vote,
    /// Where the state stands.
    pub meta: SnapshotMeta,
    /// The size of the state on the sender's disk. Version 0.1 neither sends nor reads it.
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

/// The head as it stands in the stream.
pub fn frame_head(head: &[u8]) -> Bytes {
    let mut out = BytesMut::with_capacity(4 + head.len());
    out.put_u32(head.len() as u32);
    out.put_slice(head);
    out.freeze()
}

/// Writes the records of a pinned view in chunks to `send`, which returns whether to go on. Blocks.
///
/// # Errors
/// What reading the state says.
pub fn write(state: &State, pin: &Pin, key: &StreamKey, mut send: impl FnMut(Bytes) -> bool) -> Result<(), Halt> {
    let mut records = BytesMut::with_capacity(CHUNK + 4096);
    let (mut position, mut count) = (0u64, 0u64);
    let mut flush = |records: &mut BytesMut, position: &mut u64| {
        let mut out = BytesMut::with_capacity(records.len() + 20);
        out.put_u32(records.len() as u32);
        out.put_slice(&key.seal(*position, records));
        *position += 1;
        records.clear();
        send(out.freeze())
    };
    for record in state.export(pin) {
        let (k, v) = record?;
        records.put_u32(k.len() as u32);
        records.put_u32(v.len() as u32);
        records.put_slice(&k);
        records.put_slice(&v);
        count += 1;
        if records.len() >= CHUNK && !flush(&mut records, &mut position) {
            return Ok(());
        }
    }
    if !records.is_empty() && !flush(&mut records, &mut position) {
        return Ok(());
    }
    let mut end = BytesMut::with_capacity(28);
    end.put_u32(0);
    end.put_slice(&key.seal(position, &count.to_be_bytes()));
    send(end.freeze());
    Ok(())
}

/// Bytes that stay free on the disk for the log and the state in use, whatever arrives.
const KEPT_FREE: u64 = 64 << 20;
/// Bytes that arrive between two looks at the disk.
const LOOK: usize = 8 << 20;

/// Takes the next record off a chunk.
///
/// # Errors
/// One that is cut short.
pub fn next_record(records: &mut Bytes) -> Result<Option<(Bytes, Bytes)>, String> {
    if records.is_empty() {
        return Ok(None);
    }
    let lengths = records.get(..8).ok_or("a record is truncated")?;
    let (mut key, mut value) = lengths.split_at(4);
    let (key, value) = (key.get_u32() as usize, value.get_u32() as usize);
    if records.len() - 8 < key.saturating_add(value) {
        return Err("a record is truncated".into());
    }
    records.advance(8);
    Ok(Some((records.split_to(key), records.split_to(value))))
}

/// Reads a stream piece by piece, whatever its pieces are.
pub struct Reader {
    /// Where the records go.
    dir: PathBuf,
    /// Bytes of them since the last look at the disk.
    unseen: usize,
    buffer: BytesMut,
    position: u64,
    count: u64,
    ended: bool,
}

impl Reader {
    /// A reader of records that go to the disk that holds `dir`.
    pub fn new(dir: &Path) -> Reader {
        Reader { dir: dir.to_owned(), unseen: LOOK, buffer: BytesMut::new(), position: 0, count: 0, ended: false }
    }

    /// Ends what would fill the disk: the node would stop, with the state that it has.
    fn leave_room(&mut self, bytes: usize) -> Result<(), String> {
        self.unseen += bytes;
        if self.unseen < LOOK {
            return Ok(());
        }
        self.unseen = 0;
        match disk_space(&self.dir) {
            Some((_, free)) if free < KEPT_FREE => Err(format!(
                "the disk that holds {} has {free} bytes free, too little for a second copy of the documents: free \
                 disk space",
                self.dir.display()
            )),
            _ => Ok(()),
        }
    }

    /// Adds what arrived.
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
    /// A broken seal, a wrong length, records behind the end, or what the importer says.
    pub fn import(&mut self, key: &StreamKey, importer: &mut Importer) -> Result<(), String> {
        while let Some(len) = self.peek_len() {
            if self.ended {
                return Err("unexpected bytes after the end marker".into());
            }
            if len > CHUNK_LIMIT {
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
            self.leave_room(len)?;
            if len == 0 {
                self.ended = true;
                let count = (&records[..]).get_u64();
                if count != self.count {
                    return Err(format!("received {} records, expected {count}", self.count));
                }
            } else {
                self.import_records(records, importer)?;
            }
        }
        Ok(())
    }

    fn import_records(&mut self, mut records: Bytes, importer: &mut Importer) -> Result<(), String> {
        while let Some((key, value)) = next_record(&mut records)? {
            importer.put(key, value).map_err(|e| e.to_string())?;
            self.count += 1;
        }
        Ok(())
    }

    /// Whether the end mark has come and nothing behind it.
    pub fn is_complete(&self) -> bool {
        self.ended && self.buffer.is_empty()
    }

    fn peek_len(&self) -> Option<usize> {
        self.buffer.get(..4).map(|mut b| b.get_u32() as usize)
    }
}
