//! Adaptive read-ahead for lookups by id. It helps if the ids are adjacent, as they often are in an index on a time.
//! Scattered ids are gathered instead, if the reader knows them in advance.

use std::collections::VecDeque;
use std::ops::Bound;

use bytes::Bytes;

use crate::storage::keys::{self, CollectionId};
use crate::storage::{ChunkLimit, Gathered, Order, Pair, Result, Store};

/// The initial number of documents to read ahead. It doubles while they are used, up to [`MAX_READ_AHEAD`].
const INITIAL_READ_AHEAD: usize = 8;
const MAX_READ_AHEAD: usize = 256;
const BYTES: usize = 256 << 10;
/// The number of single lookups before a read-ahead. It grows eightfold after each useless one.
const INITIAL_SINGLE_LOOKUPS: u32 = 4;
/// The lookups against the direction of a read-ahead that leave it in place. The newest documents come in descending
/// order, but their ties in ascending order.
const MAX_BACKWARD: u32 = 16;
/// From this many gathered documents per block on, a read-ahead is tried.
const DENSE_PER_BLOCK: usize = 4;
/// A larger record is not retained before its lookup.
const MAX_GATHERED_BYTES: usize = 16 << 10;

/// The read-ahead buffer and its hit statistics.
#[derive(Debug)]
pub(super) struct Near {
    /// Consecutive records in key order.
    read: Vec<Pair>,
    used: usize,
    /// The size of the next read-ahead.
    pairs: usize,
    /// The lookups that remain before the next read-ahead.
    wait: u32,
    patience: u32,
    /// The key of the last read-ahead, or else of the first lookup. The next direction is the one away from it.
    anchor: keys::ShortKey,
    /// The direction of the last read-ahead, and the lookups against it since.
    order: Order,
    backward: u32,
    /// The announced lookups that remain.
    announced: usize,
    /// Records in the order of their expected lookups.
    gathered: VecDeque<(keys::ShortKey, Bytes)>,
    /// Whether the last gathered documents lay in few blocks, or in none.
    is_dense: bool,
}

impl Default for Near {
    fn default() -> Self {
        Near {
            read: Vec::new(),
            used: 0,
            pairs: INITIAL_READ_AHEAD,
            wait: INITIAL_SINGLE_LOOKUPS,
            patience: INITIAL_SINGLE_LOOKUPS,
            anchor: keys::ShortKey::new(),
            order: Order::Ascending,
            backward: 0,
            announced: 0,
            gathered: VecDeque::new(),
            is_dense: false,
        }
    }
}

impl Near {
    /// Announces lookups, which starts the read-ahead immediately unless the last one was useless.
    pub fn announce(&mut self, documents: usize) {
        self.announced = documents;
        if documents >= INITIAL_READ_AHEAD && self.patience == INITIAL_SINGLE_LOOKUPS {
            self.wait = 0;
        }
    }

    /// Looks up documents together that will be asked for next, in this order, unless the read-ahead serves them.
    pub fn gather(&mut self, store: &Store, collection: CollectionId, ids: &[&str]) -> Result<()> {
        let reads_ahead = self.is_dense && self.patience == INITIAL_SINGLE_LOOKUPS;
        if reads_ahead || store.cold_reads().are_likely() {
            return Ok(());
        }

        let wanted: Vec<_> = ids.iter().map(|id| keys::short_current(collection, id)).collect();
        let Gathered { values, blocks } = store.gather(&Vec::from_iter(wanted.iter().map(|key| &key[..])))?;
        self.gathered.clear();
        self.gathered.reserve(ids.len());
        for (key, value) in wanted.into_iter().zip(values) {
            self.gathered.extend(value.filter(|value| value.len() <= MAX_GATHERED_BYTES).map(|value| (key, value)));
        }

        self.is_dense = self.gathered.len() >= DENSE_PER_BLOCK * blocks;
        if let Some((first, _)) =
            self.gathered.front().filter(|_| self.is_dense && self.patience == INITIAL_SINGLE_LOOKUPS)
        {
            if blocks > 0 {
                self.pairs = self.pairs.max(2 * self.gathered.len()).min(MAX_READ_AHEAD);
            }
            self.anchor.clone_from(first);
            self.wait = 0;
        }
        Ok(())
    }

    /// The record of a document, now or at the last read-ahead.
    pub fn get(&mut self, store: &Store, collection: CollectionId, id: &str) -> Result<Option<Bytes>> {
        self.announced = self.announced.saturating_sub(1);
        if self.gathered.front().is_some_and(|(key, _)| keys::is_current(key, collection, id)) {
            return Ok(self.gathered.pop_front().map(|(_, value)| value));
        }

        // The next document in either direction.
        let places = [self.used + 1, self.read.len().wrapping_sub(self.used + 2)];
        let next = places
            .iter()
            .filter_map(|place| self.read.get(*place))
            .find(|(key, _)| keys::is_current(key, collection, id));
        if let Some((_, value)) = next {
            self.used += 1;
            return Ok(Some(value.clone()));
        }
        let key = keys::short_current(collection, id);
        match self.read.binary_search_by(|(at, _)| at[..].cmp(&key)) {
            Ok(place) => {
                self.used += 1;
                return Ok(Some(self.read[place].1.clone()));
            }
            // The buffer has no gaps, so the document is absent.
            Err(place) if place > 0 && place < self.read.len() => return Ok(None),
            Err(place)
                if !self.read.is_empty()
                    && (place == 0) == (self.order == Order::Ascending)
                    && self.backward < MAX_BACKWARD =>
            {
                self.backward += 1;
                return store.get(&key);
            }
            Err(_) => self.judge(),
        }
        if self.wait > 0 {
            self.wait -= 1;
            if self.anchor.is_empty() {
                self.anchor.clone_from(&key);
            }
            return store.get(&key);
        }
        let order = if key < self.anchor { Order::Descending } else { Order::Ascending };
        self.anchor.clone_from(&key);
        (self.order, self.backward) = (order, 0);
        let limit = ChunkLimit { pairs: self.pairs, bytes: BYTES };
        let (start, end) = (keys::current_prefix(collection), keys::current_end(collection));
        self.read = match order {
            Order::Ascending => store.chunk(Bound::Included(&key), Bound::Excluded(&end), order, limit)?,
            Order::Descending => store.chunk(Bound::Included(&start), Bound::Included(&key), order, limit)?,
        };
        let found = self.read.first().filter(|(at, _)| at[..] == key[..]).map(|(_, value)| value.clone());
        if order == Order::Descending {
            self.read.reverse();
        }
        Ok(found)
    }

    /// Clears the buffer and adapts the read-ahead to its hit rate.
    fn judge(&mut self) {
        if self.read.is_empty() {
            return;
        }
        if self.used * 4 >= self.read.len() {
            self.pairs = (self.pairs * 2).max(self.announced + 1).min(MAX_READ_AHEAD);
            self.patience = INITIAL_SINGLE_LOOKUPS;
        } else {
            self.pairs = INITIAL_READ_AHEAD;
            self.patience = self.patience.saturating_mul(8);
            self.wait = self.patience;
        }
        self.read.clear();
        self.used = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::storage::{Batch, Options};

    #[test]
    fn it_gives_what_the_store_gives_in_any_order() {
        let folder = tempfile::tempdir().unwrap();
        let store = Store::open(folder.path(), &Options::default()).unwrap();
        let one = CollectionId(70_000);
        let name = |n: usize| format!("{n:04}");
        for collection in [CollectionId(one.0 - 1), one, CollectionId(one.0 + 1)] {
            let mut batch = Batch::default();
            for n in (0..2_000).filter(|n| n % 3 > 0) {
                batch.put(keys::current(collection, &name(n)), Bytes::from(format!("{collection} {n}")));
            }
            store.apply(batch).unwrap();
        }
        let upwards: Vec<usize> = (0..2_001).collect();
        let downwards = upwards.iter().rev().copied().collect();
        let scattered = upwards.iter().map(|n| n * 1_237 % 2_000).collect();
        let mixed = upwards.iter().map(|n| if n / 100 % 2 == 0 { *n } else { n * 1_237 % 2_000 }).collect();
        let with_ties = upwards.rchunks(3).flatten().copied().collect();
        for (order, most) in [(upwards, 5), (downwards, 5), (with_ties, 8), (scattered, 2_001), (mixed, 2_001)] {
            let (mut near, mut alone) = (Near::default(), 0);
            for n in order {
                let found = near.get(&store, one, &name(n)).unwrap();
                assert_eq!(found, store.get(&keys::current(one, &name(n))).unwrap(), "{n}");
                alone += usize::from(near.read.is_empty());
            }
            assert!(alone <= most, "{alone} were read alone");
        }
    }
}
