//! Splits large values into chunks that have their own keys.
//!
//! sled rewrites a whole leaf for each change, including any large values in it. A value of more than [`INLINE`] bytes is
//! therefore stored as a small header that refers to its chunks. Each large value gets a new, higher number, so its chunks
//! are adjacent and are written once, with no small values between them.
//!
//! - A value is stored as `0, bytes`, or if it is large as `1, number u64, length u64`.
//! - A chunk has the key `255, number u64, n u32`. Every chunk except the last has [`PIECE`] bytes.

use bytes::Bytes;

/// The maximum size of a value that is stored inline, in bytes.
pub(super) const INLINE: usize = 1024;
/// The size of a chunk, in bytes.
pub(super) const PIECE: usize = 4096;
/// The first byte of every chunk key. No other key may start with it.
pub(super) const SPACE: u8 = 0xFF;

/// A stored value.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Stored {
    /// The entire value.
    Inline(Bytes),
    /// A reference to the chunks of the value.
    Large(Head),
}

/// The header of a large value, which locates its chunks.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Head {
    /// The number in the keys of the chunks.
    pub number: u64,
    /// The size of the value, in bytes.
    pub length: u64,
}

impl Head {
    /// The number of chunks.
    pub fn pieces(&self) -> u32 {
        self.length.div_ceil(PIECE as u64) as u32
    }

    /// Encodes the header, which is stored in place of the value.
    pub fn encode(&self) -> Vec<u8> {
        let mut out = vec![1];
        out.extend_from_slice(&self.number.to_be_bytes());
        out.extend_from_slice(&self.length.to_be_bytes());
        out
    }

    /// The keys of the chunks, in order.
    pub fn keys(self) -> impl Iterator<Item = Vec<u8>> {
        (0..self.pieces()).map(move |n| piece_key(self.number, n))
    }
}

/// The key of chunk `n` of the large value `number`.
pub(super) fn piece_key(number: u64, n: u32) -> Vec<u8> {
    let mut key = vec![SPACE];
    key.extend_from_slice(&number.to_be_bytes());
    key.extend_from_slice(&n.to_be_bytes());
    key
}

/// The number of the large value that a chunk key belongs to; `None` for any other key.
pub(super) fn piece_number(key: &[u8]) -> Option<u64> {
    Some(u64::from_be_bytes(key.strip_prefix(&[SPACE])?.get(..8)?.try_into().ok()?))
}

/// Encodes a value that is stored inline.
pub(super) fn inline(value: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(value.len() + 1);
    out.push(0);
    out.extend_from_slice(value);
    out
}

/// Decodes a stored value; `None` if it is corrupt.
pub(super) fn decode(stored: &[u8]) -> Option<Stored> {
    match stored.split_first()? {
        (0, value) => Some(Stored::Inline(Bytes::copy_from_slice(value))),
        (1, head) if head.len() == 16 => Some(Stored::Large(Head {
            number: u64::from_be_bytes(head[..8].try_into().ok()?),
            length: u64::from_be_bytes(head[8..].try_into().ok()?),
        })),
        _ => None,
    }
}
