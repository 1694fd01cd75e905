//! Writes by key, the last one to each: what is applied together, and what waits to be written to disk.

use std::ops::Bound;

use bytes::Bytes;

use super::inline_key::Key;
use super::sorted::{LEAF, Sorted};

/// The memory of a key beside its bytes: its place in the map, whose leaves are two thirds full if keys come in no order.
const ENTRY_BYTES: usize = 144;

/// What is done to a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Write {
    /// It is set.
    Put(Bytes),
    /// It is set, and never was before: where it is deleted before it has come to disk, nothing of it gets there.
    Create(Bytes),
    /// It is removed; nothing happens where it is absent.
    Delete,
}

impl Write {
    /// The value that the key has from then on.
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

/// Puts and deletes that are applied together or not at all. The last write to a key counts.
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

    /// Sets `key`, which has never been set before, to `value`.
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

    /// Removes `key`; nothing happens where it is absent.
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

    /// Bytes of all keys and values in it.
    pub fn size(&self) -> usize {
        self.bytes
    }

    /// An estimate of its memory.
    pub fn memory_bytes(&self) -> usize {
        self.size() + self.len() * ENTRY_BYTES
    }

    /// How many keys it writes.
    pub fn len(&self) -> usize {
        self.writes.len()
    }

    /// Whether it does nothing.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// What it does to `key`, if anything.
    pub fn get(&self, key: &[u8]) -> Option<&Write> {
        // Converting a long key allocates.
        if self.is_empty() {
            return None;
        }
        self.writes.get(&key.into())
    }

    /// All that it does, in key order.
    pub fn iter(&self) -> impl Iterator<Item = (&[u8], &Write)> {
        self.range(Bound::Unbounded, Bound::Unbounded)
    }

    /// The documents and index entries that it deletes, in key order.
    pub(super) fn queried_deletes(&self) -> impl Iterator<Item = &[u8]> {
        self.iter().filter(|(key, write)| write.value().is_none() && super::keys::is_queried(key)).map(|(key, _)| key)
    }

    /// Its writes to the keys between the bounds, in key order.
    pub fn range(&self, from: Bound<&[u8]>, to: Bound<&[u8]>) -> impl DoubleEndedIterator<Item = (&[u8], &Write)> {
        self.writes.range(from.map(Key::from), to.map(Key::from)).map(|(key, write)| (&**key, write))
    }

    /// Adds the writes of `later`, which count over its own.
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
        // It was deleted below this batch: whoever looks there must not find it.
        batch.create(b"b", value("5"));
        assert_eq!(batch.get(b"b"), Some(&Write::Put(value("5"))));
    }
}
