//! Keys and values as a sequence of chunks, for snapshots and backups.
//!
//! A record is `u32 key length, u32 value length, key, value`. A chunk ends between two records, unless it would then exceed
//! [`MAX_CHUNK_BYTES`]: such a record continues in the following chunks. Versions before 0.3 read only complete records and
//! have the same limit, so they can read every stream that they could have transferred themselves.

use bytes::{Buf, BufMut, BytesMut};

use super::Pair;

/// The usual size of a chunk.
const CHUNK_BYTES: usize = 256 << 10;
/// The largest chunk that a reader must accept.
pub const MAX_CHUNK_BYTES: usize = 64 << 20;
const HEADER_BYTES: usize = 8;

/// Groups records into chunks.
#[derive(Default)]
pub struct RecordWriter {
    chunk: Vec<u8>,
    /// Replaces [`CHUNK_BYTES`].
    chunk_bytes: Option<usize>,
    /// The number of records so far.
    pub count: u64,
}

impl RecordWriter {
    pub fn new(chunk_bytes: Option<usize>) -> Self {
        RecordWriter { chunk_bytes, ..RecordWriter::default() }
    }

    /// Adds a record, and passes each chunk that it completes to `emit`.
    pub fn push<E>(&mut self, (key, value): &Pair, mut emit: impl FnMut(&[u8]) -> Result<(), E>) -> Result<(), E> {
        self.count += 1;
        self.chunk.put_u32(key.len() as u32);
        self.chunk.put_u32(value.len() as u32);
        self.chunk.put_slice(key);
        if self.chunk.len() + value.len() > MAX_CHUNK_BYTES {
            self.flush(&mut emit)?;
            return value.chunks(CHUNK_BYTES).try_for_each(emit);
        }
        self.chunk.put_slice(value);
        if self.chunk.len() >= self.chunk_bytes.unwrap_or(CHUNK_BYTES) { self.flush(emit) } else { Ok(()) }
    }

    /// Passes the remaining records, if any, to `emit`.
    pub fn flush<E>(&mut self, mut emit: impl FnMut(&[u8]) -> Result<(), E>) -> Result<(), E> {
        if !self.chunk.is_empty() {
            emit(&self.chunk)?;
            self.chunk.clear();
        }
        Ok(())
    }
}

/// Reassembles records. It allocates for the bytes that have arrived, not for the length that a record announces.
pub struct RecordReader {
    pending: BytesMut,
    max_record_bytes: u64,
    /// The number of records so far.
    pub count: u64,
}

impl RecordReader {
    /// A reader that rejects a record whose key and value together exceed `max_record_bytes`.
    pub fn new(max_record_bytes: u64) -> RecordReader {
        RecordReader { pending: BytesMut::new(), max_record_bytes, count: 0 }
    }

    /// Adds a verified chunk.
    pub fn push(&mut self, chunk: &[u8]) {
        self.pending.extend_from_slice(chunk);
    }

    /// Takes the next record, if it is complete.
    ///
    /// # Errors
    /// The record exceeds the limit.
    pub fn pop(&mut self) -> Result<Option<Pair>, String> {
        let Some(mut header) = self.pending.get(..HEADER_BYTES) else { return Ok(None) };
        let (key, value) = (header.get_u32(), header.get_u32());
        let length = u64::from(key) + u64::from(value);
        if length > self.max_record_bytes {
            return Err(format!("a record of {length} bytes exceeds the limit"));
        }
        if ((self.pending.len() - HEADER_BYTES) as u64) < length {
            return Ok(None);
        }
        self.pending.advance(HEADER_BYTES);
        self.count += 1;
        let record = (self.pending.split_to(key as usize).freeze(), self.pending.split_to(value as usize).freeze());
        if self.pending.is_empty() {
            // Later records must not keep the buffer of a large one alive.
            self.pending = BytesMut::new();
        }
        Ok(Some(record))
    }

    /// Checks that the stream ended after exactly `expected` records.
    ///
    /// # Errors
    /// A record is incomplete, or the count differs.
    pub fn finish(&self, expected: u64) -> Result<(), String> {
        if !self.pending.is_empty() {
            return Err("a record is truncated".to_owned());
        }
        if self.count == expected { Ok(()) } else { Err(format!("found {} records, expected {expected}", self.count)) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_record_that_exceeds_a_chunk_is_split() {
        let largest = MAX_CHUNK_BYTES - HEADER_BYTES - 1;
        for (size, is_split) in [(0, false), (largest, false), (largest + 1, true)] {
            let records: [Pair; 2] = [("a".into(), vec![7; size].into()), ("b".into(), "last".into())];
            let (mut writer, mut reader) = (RecordWriter::default(), RecordReader::new(1 << 30));
            let (mut received, mut was_split) = (Vec::new(), false);
            let mut emit = |chunk: &[u8]| {
                assert!((1..=MAX_CHUNK_BYTES).contains(&chunk.len()));
                reader.push(chunk);
                while let Some(record) = reader.pop()? {
                    received.push(record);
                }
                was_split |= reader.finish(reader.count).is_err();
                Ok::<_, String>(())
            };
            records.iter().for_each(|record| writer.push(record, &mut emit).unwrap());
            writer.flush(emit).unwrap();
            assert!(received == records && was_split == is_split, "{size}");
            assert!(reader.finish(2).is_ok() && reader.finish(3).is_err());
        }
    }

    #[test]
    fn an_excessive_length_is_rejected_before_the_record_arrives() {
        let mut reader = RecordReader::new(1 << 30);
        reader.push(&[0xff; HEADER_BYTES]);
        assert!(reader.pop().unwrap_err().contains("exceeds the limit"));
    }
}
