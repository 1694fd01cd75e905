//! The first and last key that each run has of a collection or an index.
//!
//! Every checkpoint writes to several key spaces, so its tables span nearly all keys, even if they have only the
//! newest documents of a collection and nothing of an index. With extents, a read skips such runs without loading their
//! filters or blocks.

use std::collections::BTreeMap;
use std::ops::Bound;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};

use parking_lot::RwLock;

use crate::storage::keys::{CURRENT, ENTRIES};

/// Finding the extents takes two seeks in each run, so it waits for this many reads.
const MIN_READS: u32 = 64;
const MAX_PREFIXES: usize = 512;

/// A key space and the number of a collection or an index.
type Prefix = (u8, u64);
/// The first and the last key, if there are any.
pub(super) type Extent = Option<(Vec<u8>, Vec<u8>)>;

/// A cache for one version of the tree.
#[derive(Default)]
pub(super) struct Extents(RwLock<BTreeMap<Prefix, Entry>>);

#[derive(Default)]
struct Entry {
    reads: AtomicU32,
    /// One for each run; empty until they are known.
    extents: Vec<Extent>,
}

/// A set of runs, by position. It can hold only the first 64.
#[derive(Clone, Copy, Default)]
pub(super) struct RunSet(u64);

impl RunSet {
    pub fn contains(self, run: usize) -> bool {
        run < 64 && self.0 & (1 << run) != 0
    }
}

impl Extents {
    /// The runs that are known to have no key between the bounds. `measure` finds the extent of each run from one key
    /// on and before another.
    pub fn irrelevant(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        measure: impl FnOnce(&[u8], &[u8]) -> Vec<Extent>,
    ) -> Option<RunSet> {
        let (Bound::Included(low) | Bound::Excluded(low), Bound::Included(high) | Bound::Excluded(high)) = (from, to)
        else {
            return None;
        };
        let prefix @ [CURRENT | ENTRIES, number @ ..]: [u8; 9] = *low.first_chunk()? else { return None };
        let id: Prefix = (prefix[0], u64::from_be_bytes(number));
        let mut end = prefix;
        end[1..].copy_from_slice(&id.1.checked_add(1)?.to_be_bytes());
        if !high.starts_with(&prefix) && to != Bound::Excluded(end.as_slice()) {
            return None;
        }
        let known = self.0.read();
        let reads = match known.get(&id) {
            Some(Entry { extents, .. }) if !extents.is_empty() => {
                let is_outside = |extent: &Extent| {
                    extent.as_ref().is_none_or(|(first, last)| high < first.as_slice() || low > last.as_slice())
                };
                return Some(RunSet(
                    extents.iter().zip(0..64).map(|(extent, run)| u64::from(is_outside(extent)) << run).sum(),
                ));
            }
            Some(entry) => entry.reads.fetch_add(1, Relaxed).wrapping_add(1),
            None if known.len() < MAX_PREFIXES => 0,
            None => return None,
        };
        drop(known);
        if reads == 0 {
            self.0.write().entry(id).or_default();
        } else if reads == MIN_READS {
            let extents = measure(&prefix, &end);
            self.0.write().entry(id).or_default().extents = extents;
        }
        None
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::keys::{self, CollectionId};
    use crate::storage::{Batch, ChunkLimit, Options, Order, Store};

    #[test]
    fn skipping_runs_hides_no_write_and_no_deletion() {
        let folder = tempfile::tempdir().unwrap();
        let (store, mut model) = (Store::open(folder.path(), &Options::default()).unwrap(), BTreeMap::new());
        let key = |collection: u64, n: u32| keys::current(CollectionId(collection), &format!("{n:03}"));
        for (round, (collection, ids)) in
            [(255, 0..50), (256, 0..9), (255, 49..90), (255, 20..21), (254, 5..6)].into_iter().enumerate()
        {
            let mut batch = Batch::default();
            for key in ids.map(|n| key(collection, n)) {
                if round == 3 {
                    model.remove(&key);
                    batch.delete(key);
                } else {
                    model.insert(key.clone(), bytes::Bytes::from(round.to_string()));
                    batch.put(key, round.to_string().into());
                }
            }
            store.apply(batch).unwrap();
            store.durable_point().unwrap();
            for from in (0..200).map(|n| key(255, n % 100)) {
                assert_eq!(store.get(&from).unwrap().as_ref(), model.get(&from));
                for to in [key(255, 100), keys::current_end(CollectionId(255)), key(256, 3)] {
                    let limit = ChunkLimit { pairs: 3, bytes: 1 << 20 };
                    let found =
                        store.chunk(Bound::Included(&from), Bound::Excluded(&to), Order::Ascending, limit).unwrap();
                    let expected =
                        model.range(from.clone()..to).take(3).map(|(key, value)| (key.clone().into(), value.clone()));
                    assert_eq!(found, expected.collect::<Vec<_>>());
                }
            }
        }
    }
}
