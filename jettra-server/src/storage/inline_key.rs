//! A key as the write buffer holds it. A search there compares dozens: most are short, so they lie in the map itself and are
//! compared as two numbers, without a look elsewhere in memory.

use std::cmp::Ordering;
use std::ops::Deref;

/// Bytes of a key that lie in place.
const SHORT: usize = 31;

/// Bytes, in their usual order.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Key {
    /// The first bytes, filled up with zeros; last their number, or one more than there is room for.
    head: [[u8; 16]; 2],
    /// All bytes, where they are more than those.
    long: Option<Box<[u8]>>,
}

impl From<&[u8]> for Key {
    #[inline]
    fn from(bytes: &[u8]) -> Key {
        let (mut head, length) = ([[0; 16]; 2], bytes.len().min(SHORT));
        let flat = head.as_flattened_mut();
        flat[..length].copy_from_slice(&bytes[..length]);
        flat[SHORT] = bytes.len().min(SHORT + 1) as u8;
        Key { head, long: (bytes.len() > SHORT).then(|| bytes.into()) }
    }
}

impl Deref for Key {
    type Target = [u8];

    #[inline]
    fn deref(&self) -> &[u8] {
        let flat = self.head.as_flattened();
        self.long.as_deref().unwrap_or_else(|| &flat[..usize::from(flat[SHORT])])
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
