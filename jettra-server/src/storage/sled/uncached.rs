//! Scans and checks that read leaves from the disk, and neither use nor fill sled's cache.

use std::ops::{Bound, RangeBounds};

use bytes::Bytes;

use super::SledEngine;
use super::large::{self, Head, Stored};
use super::leaves::{LeafMap, Slot};
use crate::storage::{ChunkLimit, Engine as _, FileCheck, Pair, Result, StorageError};

impl SledEngine {
    /// The last leaf whose low key is within `to`. Every write ends with a flush, so the disk is current.
    fn read_slot(&self, to: Bound<&[u8]>) -> Result<Option<Slot>> {
        let _no_flush = self.writer.lock();
        // A failed flush may have left a partial frame, which is not corruption.
        if let Some(failure) = &*self.failure.read() {
            return Err(failure.clone());
        }

        let tree = self.config.path.join("tree");
        let mut leaves = self.leaves.lock();
        let slot = leaves.refresh(&tree).and_then(|()| leaves.read(&tree, to));
        slot.map_err(|e| self.fail(StorageError::io(&tree, &e)))
    }

    /// The pairs of the leaf that covers `key`, and the low key of the next leaf.
    fn read_leaf(&self, key: &[u8]) -> Result<(Vec<Pair>, Option<Bytes>)> {
        let Some(slot) = self.read_slot(Bound::Included(key))? else { return Ok((Vec::new(), None)) };
        Ok((slot.pairs().map_err(|e| StorageError::io(self.path(), &e))?, slot.next_key))
    }

    /// Verifies about `max_bytes` of the leaves before the key `position`, from the last one down.
    pub(super) fn check_leaves(&self, position: &[u8], max_bytes: usize) -> Result<FileCheck> {
        let mut before = Bytes::copy_from_slice(position);
        if before.is_empty() {
            // Each check reads the metadata again.
            *self.leaves.lock() = LeafMap::default();
        }

        let mut bytes = 0;
        loop {
            let to = if before.is_empty() { Bound::Unbounded } else { Bound::Excluded(&before[..]) };
            let Some(slot) = self.read_slot(to)? else { return Ok(FileCheck { bytes, next: None }) };
            bytes += slot.bytes.len();
            before = slot.low_key;
            if before.is_empty() || bytes >= max_bytes {
                return Ok(FileCheck { bytes, next: (!before.is_empty()).then(|| before.to_vec()) });
            }
        }
    }

    /// The first pairs between the bounds, ascending.
    pub(super) fn scan_leaves(&self, from: Bound<&[u8]>, to: Bound<&[u8]>, limit: ChunkLimit) -> Result<Vec<Pair>> {
        let contains = |from, key: &[u8]| key < &[large::SPACE][..] && RangeBounds::<[u8]>::contains(&(from, to), key);
        let mut next = Some(match from {
            Bound::Included(key) | Bound::Excluded(key) => Bytes::copy_from_slice(key),
            Bound::Unbounded => Bytes::new(),
        });

        let mut chunk = Vec::new();
        let mut bytes = 0;
        let mut pieces = Vec::new();
        while let Some(start) = next.filter(|key| contains(Bound::Unbounded, key)) {
            let (pairs, next_key) = self.read_leaf(&start)?;
            // A concurrent write may have merged this leaf with the previous one.
            for (key, stored) in pairs.into_iter().filter(|(key, _)| *key >= start && contains(from, key)) {
                let Some(value) = self.read_value(&key, &stored, &mut pieces)? else { continue };
                bytes += key.len() + value.len();
                chunk.push((key, value));
                if chunk.len() >= limit.pairs || bytes >= limit.bytes {
                    return Ok(chunk);
                }
            }
            next = next_key;
        }
        Ok(chunk)
    }

    /// The value that `stored` stands for. `pieces` holds the last leaf of pieces, which the next value often shares.
    fn read_value(&self, key: &[u8], stored: &[u8], pieces: &mut Vec<Pair>) -> Result<Option<Bytes>> {
        let value = match large::decode(stored) {
            Some(Stored::Inline(value)) => Some(value),
            Some(Stored::Large(head)) => self.read_pieces(head, pieces)?,
            None => None,
        };
        // The ordinary read tells a value that was just replaced from a corrupt one.
        if value.is_some() { Ok(value) } else { self.get(key) }
    }

    fn read_pieces(&self, head: Head, leaf: &mut Vec<Pair>) -> Result<Option<Bytes>> {
        let mut value = Vec::new();
        for key in head.keys() {
            let find = |leaf: &[Pair]| leaf.binary_search_by(|(other, _)| other[..].cmp(&key)).ok();
            if find(leaf).is_none() {
                *leaf = self.read_leaf(&key)?.0;
            }
            let Some(position) = find(leaf) else { return Ok(None) };
            value.extend_from_slice(&leaf[position].1);
        }
        Ok((value.len() as u64 == head.length).then(|| value.into()))
    }
}

#[cfg(test)]
mod tests {
    use super::super::SledConfig;
    use super::*;
    use crate::storage::Batch;

    #[test]
    fn uncached_reads_do_not_touch_the_cache() {
        let dir = tempfile::tempdir().unwrap();
        let engine = SledEngine::open(&SledConfig::new(dir.path())).unwrap();
        let mut batch = Batch::default();
        (1..200_u8).for_each(|n| batch.put(vec![n], vec![n; 100 * usize::from(n)].into()));
        engine.write(&batch).unwrap();
        let accesses = || {
            let stats = engine.handles.read().as_ref().unwrap().db.lock().stats().cache;
            stats.cache_hits + stats.cache_misses
        };

        let before = accesses();
        let limit = ChunkLimit { pairs: 1_000, bytes: usize::MAX };
        assert_eq!(
            engine
                .chunk_uncached(Bound::Unbounded, Bound::Unbounded, crate::storage::Order::Ascending, limit)
                .unwrap()
                .len(),
            199
        );
        assert!(engine.check_files(&[], usize::MAX).unwrap().bytes > 0);
        assert_eq!(accesses(), before);

        engine.get(&[1]).unwrap();
        assert!(accesses() > before);
    }
}
