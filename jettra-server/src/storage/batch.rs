//! A sorted set of writes, with the last write to each key. It serves as an atomic batch and as the write buffer.

use std::ops::Bound;

use bytes::Bytes;

use super::inline_key::Key;
use super::sorted::{LEAF, Sorted};

/// The memory overhead of a key: its slot in the map, whose leaves are two thirds full if keys arrive in random order.
const ENTRY_BYTES: usize = 144;

/// A write to one key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Write {
    /// Sets the key.
    Put(Bytes),
    /// Sets a key that has never existed. If it is deleted before the next checkpoint, neither write reaches the disk.
    Create(Bytes),
    /// Removes the key, if it exists.
    Delete,
}

impl Write {
    /// The new value of the key; `None` for a delete.
    pub fn value(&self) -> Option<&Bytes> {
        match self {
            Write::Put(value) | Write::Create(value) => Some(value),
            Write::Delete => None,
        }
    }

    /// The effect of an earlier write and this one together, if they have one.
    fn after(self, earlier: Option<&Write>) -> Option<Write> {
        match (earlier, self) {
            (Some(Write::Create(_)), Write::Delete) => None,
            (Some(Write::Create(_)), Write::Put(value)) => Some(Write::Create(value)),
            // An older layer may have the key, so a later delete must reach that layer.
            (Some(Write::Put(_) | Write::Delete), Write::Create(value)) => Some(Write::Put(value)),
            (_, write) => Some(write),
        }
    }

    fn size(&self) -> usize {
        self.value().map_or(0, Bytes::len)
    }
}

/// Puts and deletes that are applied atomically. The last write to a key wins.
#[derive(Debug, Default, Clone)]
pub struct Batch {
    writes: Sorted<Write>,
    bytes: usize,
}

impl Batch {
    /// Sets `key` to `value`.
    pub fn put(&mut self, key: impl AsRef<[u8]>, value: Bytes) {
        self.add(key.as_ref().into(), Write::Put(value));
    }

    /// Sets `key` to `value`. The key must never have existed: see [`Write::Create`].
    pub fn create(&mut self, key: impl AsRef<[u8]>, value: Bytes) {
        self.add(key.as_ref().into(), Write::Create(value));
    }

    /// [`Self::create`] for strictly ascending keys.
    pub fn create_sorted<'a>(&mut self, pairs: impl Iterator<Item = (&'a [u8], Bytes)>) {
        let mut leaf = Vec::new();
        for (key, value) in pairs {
            leaf.reserve_exact(LEAF - leaf.len());
            leaf.push((key.into(), Write::Create(value)));
            if leaf.len() == LEAF {
                self.add_leaf(&mut leaf);
            }
        }
        self.add_leaf(&mut leaf);
    }

    /// Removes `key`, if it exists.
    pub fn delete(&mut self, key: Vec<u8>) {
        self.add(key[..].into(), Write::Delete);
    }

    fn add(&mut self, key: Key, write: Write) {
        let key_bytes = key.len();
        let size = |write: Option<&Write>| write.map_or(0, |write| key_bytes + write.size());
        self.writes.change(key, |before| {
            let after = write.after(before);
            self.bytes = self.bytes + size(after.as_ref()) - size(before);
            after
        });
    }

    /// Takes the ascending writes of one leaf. Those of loads and index builds often lie between two present keys.
    fn add_leaf(&mut self, writes: &mut Vec<(Key, Write)>) {
        let bytes: usize = writes.iter().map(|(key, write)| key.len() + write.size()).sum();
        self.writes.adopt(writes);
        if writes.is_empty() {
            self.bytes += bytes;
        }
        for (key, write) in writes.drain(..) {
            self.add(key, write);
        }
    }

    /// The total size of the keys and values, in bytes.
    pub fn size(&self) -> usize {
        self.bytes
    }

    /// An estimate of its memory.
    pub fn memory_bytes(&self) -> usize {
        self.size() + self.len() * ENTRY_BYTES
    }

    /// The number of keys that the batch writes.
    pub fn len(&self) -> usize {
        self.writes.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// The write to `key`, if the batch has one.
    pub fn get(&self, key: &[u8]) -> Option<&Write> {
        // Converting a long key allocates.
        if self.is_empty() {
            return None;
        }
        self.writes.get(&key.into())
    }

    /// All writes, in key order.
    pub fn iter(&self) -> impl Iterator<Item = (&[u8], &Write)> {
        self.range(Bound::Unbounded, Bound::Unbounded)
    }

    /// The documents and index entries that it deletes, in key order.
    pub(super) fn queried_deletes(&self) -> impl Iterator<Item = &[u8]> {
        self.iter().filter(|(key, write)| write.value().is_none() && super::keys::is_queried(key)).map(|(key, _)| key)
    }

    /// The writes to the keys between the bounds, in key order.
    pub fn range(&self, from: Bound<&[u8]>, to: Bound<&[u8]>) -> impl DoubleEndedIterator<Item = (&[u8], &Write)> {
        self.writes.range(from.map(Key::from), to.map(Key::from)).map(|(key, write)| (&**key, write))
    }

    /// Adds the writes of `later`, which override earlier writes to the same keys.
    pub fn append(&mut self, mut later: Batch) {
        self.take_from(&mut later);
    }

    /// Like [`Self::append`], and leaves `later` empty for reuse.
    pub fn take_from(&mut self, later: &mut Batch) {
        if self.is_empty() {
            std::mem::swap(self, later);
            return;
        }

        later.bytes = 0;
        later.writes.drain(|writes| self.add_leaf(writes));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_long_batch_is_appended_like_its_single_writes() {
        let kinds = [Write::Put("1".into()), Write::Create("22".into()), Write::Delete];
        let mut merged = Batch::default();
        let mut later = Batch::default();
        for n in 0..4 * LEAF {
            merged.add(n.to_be_bytes()[..].into(), kinds[n % 3].clone());
            later.add((n + 2 * LEAF).to_be_bytes()[..].into(), kinds[n / 3 % 3].clone());
        }

        let mut expected = merged.clone();
        later.iter().for_each(|(key, write)| expected.add(key.into(), write.clone()));
        merged.append(later);
        assert!(merged.iter().eq(expected.iter()));
        assert_eq!(merged.size(), expected.size());
    }

    #[test]
    fn what_is_new_and_goes_again_leaves_nothing() {
        let value = |text: &'static str| Bytes::from_static(text.as_bytes());
        let mut batch = Batch::default();
        batch.create(b"a", value("1"));
        batch.put(b"a", value("22"));
        batch.put(b"b", value("3"));
        assert_eq!((batch.len(), batch.size()), (2, 5));
        let mut later = Batch::default();
        later.delete(b"a".to_vec());
        later.delete(b"b".to_vec());
        later.create(b"c", value("4"));
        batch.append(later);
        assert_eq!(batch.get(b"a"), None);
        assert_eq!(batch.get(b"b"), Some(&Write::Delete));
        assert_eq!((batch.len(), batch.size()), (2, 3));
        // An older layer may still have the key, so the create becomes a put: a later delete must reach that layer.
        batch.create(b"b", value("5"));
        assert_eq!(batch.get(b"b"), Some(&Write::Put(value("5"))));
    }
}
