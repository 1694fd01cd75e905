//! The unit that is sorted and spilled.

use bytes::{Buf, Bytes};

/// A sort key and a payload in one allocation, so that it keeps no larger buffer alive.
#[derive(Debug, Clone)]
pub struct Record {
    pub(super) bytes: Bytes,
    pub(super) key_length: usize,
}

impl Record {
    /// The memory of a record beyond its bytes: its slot in a growing vector, the sort's scratch space and rounding.
    pub(super) const OVERHEAD: usize = 3 * size_of::<Record>();

    pub fn new(key: &[u8], payload: &[u8]) -> Record {
        Record { bytes: [key, payload].concat().into(), key_length: key.len() }
    }

    pub fn key(&self) -> &[u8] {
        &self.bytes[..self.key_length]
    }

    pub fn payload(&self) -> &[u8] {
        &self.bytes[self.key_length..]
    }

    pub fn into_payload(mut self) -> Bytes {
        self.bytes.advance(self.key_length);
        self.bytes
    }

    pub(super) fn memory(&self) -> usize {
        self.bytes.len() + Self::OVERHEAD
    }
}

/// Appends one field of a payload. Values are limited to far less than 4 GiB.
pub fn pack(payload: &mut Vec<u8>, field: &[u8]) {
    payload.extend_from_slice(&(field.len() as u32).to_le_bytes());
    payload.extend_from_slice(field);
}

/// The fields that [`pack`] wrote.
pub fn unpack(mut payload: &[u8]) -> impl Iterator<Item = &[u8]> {
    std::iter::from_fn(move || {
        let (length, rest) = payload.split_first_chunk()?;
        let (field, rest) = rest.split_at_checked(u32::from_le_bytes(*length) as usize)?;
        payload = rest;
        Some(field)
    })
}
