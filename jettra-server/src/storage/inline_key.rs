//! The key type of the write buffer. A search compares dozens of keys, and most keys are short. Those are stored inline
//! and compared as two integers, without following a pointer.

use std::cmp::Ordering;
use std::ops::Deref;

/// The maximum length of an inline key, in bytes.
const MAX_INLINE_BYTES: usize = 31;

/// A byte string that sorts lexicographically.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Key {
    /// The first [`MAX_INLINE_BYTES`] bytes, padded with zeros, and then the length, capped at one more than that.
    head: [[u8; 16]; 2],
    /// The entire key, if it is too long to be inline.
    long: Option<Box<[u8]>>,
}

impl From<&[u8]> for Key {
    #[inline]
    fn from(bytes: &[u8]) -> Key {
        let (mut head, length) = ([[0; 16]; 2], bytes.len().min(MAX_INLINE_BYTES));
        let flat = head.as_flattened_mut();
        flat[..length].copy_from_slice(&bytes[..length]);
        flat[MAX_INLINE_BYTES] = bytes.len().min(MAX_INLINE_BYTES + 1) as u8;
        Key { head, long: (bytes.len() > MAX_INLINE_BYTES).then(|| bytes.into()) }
    }
}

impl Deref for Key {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        let flat = self.head.as_flattened();
        self.long.as_deref().unwrap_or_else(|| &flat[..usize::from(flat[MAX_INLINE_BYTES])])
    }
}

impl Ord for Key {
    #[inline]
    fn cmp(&self, other: &Key) -> Ordering {
        let (own, others) = (u128::from_be_bytes(self.head[0]), u128::from_be_bytes(other.head[0]));
        if own != others {
            return own.cmp(&others);
        }
        let (own, others) = (u128::from_be_bytes(self.head[1]), u128::from_be_bytes(other.head[1]));
        own.cmp(&others).then_with(|| self.long.cmp(&other.long))
    }
}

impl PartialOrd for Key {
    #[inline]
    fn partial_cmp(&self, other: &Key) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn keys_are_their_bytes_and_have_their_order() {
        let ends: [&[u8]; 7] = [&[], &[0], &[0, 0], &[0, 1], &[1], &[32], &[255]];
        let lengths = [0, 14, 15, 16, 29, 30, 31, 32, 300];
        let begun = |byte: u8| lengths.map(|length| ends.map(|end| [&vec![byte; length][..], end].concat())).concat();
        let all = [0, 1, 255].map(begun).concat();
        for one in &all {
            let key = Key::from(&one[..]);
            assert_eq!(*key, **one);
            all.iter().for_each(|other| assert_eq!(key.cmp(&other[..].into()), one.cmp(other), "{one:?} {other:?}"));
        }
    }
}
