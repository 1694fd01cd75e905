//! The sorted map of the write buffer. Many keys arrive in ascending order (change records, imports, generated ids), which
//! would leave each node of a `BTreeMap` half empty. This map fills its leaves in that case.

use std::collections::BTreeMap;
use std::ops::Bound;

use super::inline_key::Key;

/// The maximum number of pairs in a leaf.
pub(super) const LEAF: usize = 32;
/// The leaves of a map with more pairs are unlikely to be in the CPU's cache.
const MAX_CACHED_PAIRS: usize = 16_384;

/// A sorted map whose pairs are stored in leaves of up to [`LEAF`].
#[derive(Debug, Clone)]
pub(super) struct Sorted<V> {
    /// The leaf with the smallest keys. A small map needs no other.
    first: Leaf<V>,
    /// The remaining leaves, by the lower bound of their keys. None of them is empty.
    others: BTreeMap<Key, Leaf<V>>,
    len: usize,
}

#[derive(Debug, Clone)]
struct Leaf<V> {
    pairs: Vec<(Key, V)>,
    /// The position after the last insert. Another insert at this position indicates ascending keys.
    next: usize,
}

impl<V> Default for Sorted<V> {
    fn default() -> Self {
        Sorted { first: Leaf { pairs: Vec::new(), next: 0 }, others: BTreeMap::new(), len: 0 }
    }
}

impl<V> Leaf<V> {
    fn of(pairs: Vec<(Key, V)>) -> Leaf<V> {
        debug_assert!((1..=LEAF).contains(&pairs.len()));
        Leaf { next: pairs.len(), pairs }
    }

    /// Loads the pairs into the CPU's cache. These loads overlap, whereas a binary search waits for one after another.
    fn prefetch(&self) {
        std::hint::black_box(self.pairs.iter().fold(0, |all, (key, _)| all | key.len()));
    }

    fn find(&self, key: &Key) -> Result<usize, usize> {
        self.pairs.binary_search_by(|(own, _)| own.cmp(key))
    }

    /// Inserts a pair at position `at`. If the leaf is full, splits it and returns the new right part.
    fn insert(&mut self, at: usize, pair: (Key, V)) -> Option<Leaf<V>> {
        if self.pairs.len() < LEAF {
            self.pairs.insert(at, pair);
            self.next = at + 1;
            return None;
        }
        let cut = if at == self.next { at.max(LEAF / 2) } else { LEAF / 2 };
        let mut behind = Leaf { pairs: self.pairs.split_off(cut), next: 0 };
        // A vector doubles as it grows, so a capacity that is a power of two ends at exactly `LEAF`.
        behind.pairs.reserve_exact(behind.pairs.len().next_power_of_two() - behind.pairs.len());
        if at <= cut && cut < LEAF {
            self.insert(at, pair)
        } else {
            behind.insert(at - cut, pair)
        };
        Some(behind)
    }

    /// The number of leading keys that satisfy a test. In a long range, that is all or none for most leaves.
    fn count(&self, precedes: impl Fn(&Key) -> bool) -> usize {
        match &self.pairs[..] {
            [(first, _), ..] if !precedes(first) => 0,
            [.., (last, _)] if precedes(last) => self.pairs.len(),
            pairs => pairs.partition_point(|(key, _)| precedes(key)),
        }
    }

    fn between(&self, from: &Bound<Key>, to: &Bound<Key>) -> &[(Key, V)] {
        let before = |key: &Key| self.count(|own| own < key);
        let up_to = |key: &Key| self.count(|own| own <= key);
        let from = match from {
            Bound::Included(key) => before(key),
            Bound::Excluded(key) => up_to(key),
            Bound::Unbounded => 0,
        };
        let to = match to {
            Bound::Included(key) => up_to(key),
            Bound::Excluded(key) => before(key),
            Bound::Unbounded => self.pairs.len(),
        };
        self.pairs.get(from..to).unwrap_or_default()
    }
}

impl<V> Sorted<V> {
    pub fn len(&self) -> usize {
        self.len
    }

    fn leaf_of(&self, key: &Key) -> &Leaf<V> {
        self.others.range(..=key).next_back().map_or(&self.first, |(_, leaf)| leaf)
    }

    pub fn get(&self, key: &Key) -> Option<&V> {
        let leaf = self.leaf_of(key);
        leaf.find(key).ok().map(|at| &leaf.pairs[at].1)
    }

    /// Replaces the value of `key` with the result of `make`, which receives the current value. `None` removes the key.
    pub fn change(&mut self, key: Key, make: impl FnOnce(Option<&V>) -> Option<V>) {
        let (least, leaf) = match self.others.range_mut(..=&key).next_back() {
            Some((least, leaf)) => (Some(least), leaf),
            None => (None, &mut self.first),
        };
        if self.len > MAX_CACHED_PAIRS {
            leaf.prefetch();
        }

        let found = leaf.find(&key);
        match (found, make(found.ok().map(|at| &leaf.pairs[at].1))) {
            (Ok(at), Some(value)) => leaf.pairs[at].1 = value,
            (Err(_), None) => {}
            (Err(at), Some(value)) => {
                self.len += 1;
                if let Some(behind) = leaf.insert(at, (key, value)) {
                    self.others.insert(behind.pairs[0].0.clone(), behind);
                }
            }
            (Ok(at), None) => {
                self.len -= 1;
                leaf.pairs.remove(at);
                // Leaves are never merged, so a leaf that has lost most of its pairs releases their memory.
                leaf.pairs.shrink_to((2 * leaf.pairs.len()).next_power_of_two());
                if let Some(least) = least.filter(|_| leaf.pairs.is_empty()).cloned() {
                    self.others.remove(&least);
                }
            }
        }
    }

    /// Takes up to [`LEAF`] ascending pairs as a leaf, without moving them. Leaves them in `pairs` if they are few, or if
    /// the map has a key in their range.
    pub fn adopt(&mut self, pairs: &mut Vec<(Key, V)>) {
        debug_assert!(pairs.is_sorted_by(|a, b| a.0 < b.0));
        let [(lowest, _), .., (highest, _)] = &pairs[..] else { return };
        if pairs.len() < LEAF / 2 {
            return;
        }
        let (least, leaf) = match self.others.range_mut(..=highest).next_back() {
            Some((least, _)) if least >= lowest => return,
            Some((least, leaf)) => (Some(least), leaf),
            None => (None, &mut self.first),
        };
        let at = leaf.count(|key| key < lowest);
        if leaf.pairs.get(at).is_some_and(|(key, _)| key <= highest) {
            return;
        }

        if at < leaf.pairs.len() {
            let mut behind = Vec::with_capacity((leaf.pairs.len() - at).next_power_of_two());
            behind.extend(leaf.pairs.drain(at..));
            leaf.pairs.shrink_to(at.next_power_of_two());
            if let Some(least) = least.filter(|_| at == 0).cloned() {
                self.others.remove(&least);
            }
            self.others.insert(behind[0].0.clone(), Leaf::of(behind));
        }
        self.len += pairs.len();
        self.others.insert(pairs[0].0.clone(), Leaf::of(std::mem::take(pairs)));
    }

    /// The pairs between the bounds, in key order. `from` must not be greater than `to`.
    pub fn range(&self, from: Bound<Key>, to: Bound<Key>) -> impl DoubleEndedIterator<Item = &(Key, V)> {
        let key = |bound| match bound {
            Bound::Included(key) | Bound::Excluded(key) => Some(key),
            Bound::Unbounded => None,
        };
        let (least, most) = (key(from.as_ref()), key(to.as_ref()));
        let first = least.map_or(&self.first, |key| self.leaf_of(key));
        let behind = (least.map_or(Bound::Unbounded, Bound::Excluded), most.map_or(Bound::Unbounded, Bound::Included));
        let leaves = std::iter::once(first).chain(self.others.range::<Key, _>(behind).map(|(_, leaf)| leaf));
        leaves.flat_map(move |leaf| leaf.between(&from, &to))
    }

    /// Removes all pairs in order, a leaf at a time. The first leaf keeps its memory unless `take` takes that too.
    pub fn drain(&mut self, mut take: impl FnMut(&mut Vec<(Key, V)>)) {
        self.len = 0;
        self.first.next = 0;
        take(&mut self.first.pairs);
        self.first.pairs.clear();
        for mut leaf in std::mem::take(&mut self.others).into_values() {
            take(&mut leaf.pairs);
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn key(n: u16) -> Key {
        n.to_be_bytes()[..].into()
    }

    fn drained<V>(map: &mut Sorted<V>) -> impl Iterator<Item = (Key, V)> {
        let mut all = Vec::new();
        map.drain(|pairs| all.append(pairs));
        all.into_iter()
    }

    fn room<V>(map: &Sorted<V>) -> usize {
        map.others.values().chain([&map.first]).map(|leaf| leaf.pairs.capacity()).sum()
    }

    #[test]
    fn keys_that_come_in_order_fill_their_leaves_and_those_that_go_give_room_back() {
        let mut map = Sorted::default();
        (0..10_000).flat_map(|n| [n, 20_000 + n]).for_each(|n| map.change(key(n), |_| Some(())));
        assert!(room(&map) < 20_200, "{}", room(&map));
        (0..30_000).filter(|n| n % 50 > 0).for_each(|n| map.change(key(n), |_| None));
        assert!(room(&map) <= 4 * map.len(), "{}", room(&map));
    }

    proptest! {
        #[test]
        fn adopting_a_leaf_equals_single_changes(runs in prop::collection::vec((0..900u16, 1..=LEAF, 1..4usize, any::<bool>()), 1..40)) {
            let mut map = Sorted::default();
            let mut model = BTreeMap::new();
            for (from, length, step, puts) in runs {
                let mut pairs = Vec::from_iter((from..).step_by(step.pow(3)).take(length).map(|n| (key(n), from)));
                if puts {
                    model.extend(pairs.clone());
                    map.adopt(&mut pairs);
                }
                for (key, value) in pairs {
                    if !puts {
                        model.remove(&key);
                    }
                    map.change(key, |_| puts.then_some(value));
                }
                prop_assert_eq!(map.len(), model.len());
            }

            prop_assert!(map.others.values().all(|leaf| (1..=LEAF).contains(&leaf.pairs.len())));
            prop_assert!(model.iter().all(|(key, value)| map.get(key) == Some(value)));
            prop_assert!(drained(&mut map).eq(model));
        }

        #[test]
        fn it_is_a_map_as_any_other(runs in prop::collection::vec((0..600u16, 1..90u16, 1..9usize, any::<[bool; 2]>()), 1..30)) {
            let (mut map, mut model) = (Sorted::default(), BTreeMap::new());
            for (from, length, step, [puts, falls]) in runs {
                let to = from + length;
                for n in (0..length).step_by(step / 3 + 1).map(|n| if falls { to - n } else { from + n }) {
                    let before = if puts { model.insert(key(n), from) } else { model.remove(&key(n)) };
                    map.change(key(n), |found| {
                        assert_eq!(found.copied(), before);
                        puts.then_some(from)
                    });
                    prop_assert_eq!(map.get(&key(n + 40)), model.get(&key(n + 40)));
                }
                prop_assert_eq!(map.len(), model.len());
                let bounds = |n| [Bound::Included(key(n)), Bound::Excluded(key(n)), Bound::Unbounded];
                for (from, to) in bounds(from).into_iter().flat_map(|from| bounds(to).map(|to| (from.clone(), to))) {
                    let found = || map.range(from.clone(), to.clone()).map(|(key, value)| (key, value));
                    let wanted = || model.range((from.clone(), to.clone()));
                    prop_assert!(found().eq(wanted()) && found().rev().eq(wanted().rev()));
                }
            }
            prop_assert!(drained(&mut map).eq(model));
        }
    }
}
