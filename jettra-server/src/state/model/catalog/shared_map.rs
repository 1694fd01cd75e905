//! An ordered map whose clones share their nodes, so that changing one view does not copy the map.

use std::borrow::Borrow;
use std::fmt::{self, Debug};
use std::slice;
use std::sync::Arc;

/// The entries or children of one node.
const MAX_WIDTH: usize = 32;

/// A copy-on-write B+ tree. A change copies the nodes on one path. Nodes are removed when empty, and never merged.
#[derive(Clone)]
pub struct SharedMap<K, V> {
    root: Arc<Node<K, V>>,
    len: usize,
}

/// A subtree and the lower bound of its keys. The bound of a first child is ignored.
type Child<K, V> = (K, Arc<Node<K, V>>);

#[derive(Debug, Clone)]
enum Node<K, V> {
    Leaf(Vec<(K, V)>),
    Branch(Vec<Child<K, V>>),
}

/// Maps with equal entries have the same text, whatever the shape of their trees.
impl<K: Ord + Clone + Debug, V: Clone + Debug> Debug for SharedMap<K, V> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.debug_map().entries(self).finish()
    }
}

impl<K, V> Default for SharedMap<K, V> {
    fn default() -> Self {
        SharedMap { root: Arc::new(Node::Leaf(Vec::new())), len: 0 }
    }
}

impl<K: Ord + Clone, V: Clone> SharedMap<K, V> {
    pub fn len(&self) -> usize {
        self.len
    }

    pub fn is_empty(&self) -> bool {
        self.len == 0
    }

    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        let mut node = &*self.root;
        loop {
            match node {
                Node::Leaf(entries) => return search(entries, key).ok().map(|n| &entries[n].1),
                Node::Branch(children) => node = &children[child_for(children, key)].1,
            }
        }
    }

    /// Returns the previous value.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        let root = Arc::make_mut(&mut self.root);
        let previous = root.insert(key, value);
        if let Some(right) = root.split() {
            let left = (right.0.clone(), Arc::clone(&self.root));
            self.root = Arc::new(Node::Branch(vec![left, right]));
        }

        self.len += usize::from(previous.is_none());
        previous
    }

    pub fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        // A missing key must not copy a path.
        self.get(key)?;
        let removed = Arc::make_mut(&mut self.root).remove(key);
        self.len -= 1;

        while let Node::Branch(children) = &*self.root
            && let [(_, only)] = &children[..]
        {
            self.root = Arc::clone(only);
        }
        debug_assert_eq!(self.root.width() == 0, self.is_empty());
        removed
    }

    /// The entries in ascending order.
    pub fn iter(&self) -> Iter<'_, K, V> {
        let mut iter = Iter { branches: Vec::new(), leaf: [].iter() };
        iter.enter(&self.root);
        iter
    }

    /// The entries from `key` on.
    pub fn iter_from<Q: Ord + ?Sized>(&self, key: &Q) -> Iter<'_, K, V>
    where
        K: Borrow<Q>,
    {
        let mut branches = Vec::new();
        let mut node = &*self.root;
        loop {
            match node {
                Node::Leaf(entries) => {
                    let (Ok(n) | Err(n)) = search(entries, key);
                    return Iter { branches, leaf: entries[n..].iter() };
                }
                Node::Branch(children) => {
                    let n = child_for(children, key);
                    branches.push(children[n + 1..].iter());
                    node = &children[n].1;
                }
            }
        }
    }

    pub fn keys(&self) -> impl Iterator<Item = &K> {
        self.iter().map(|(key, _)| key)
    }

    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }
}

fn search<K: Borrow<Q>, T, Q: Ord + ?Sized>(entries: &[(K, T)], key: &Q) -> Result<usize, usize> {
    entries.binary_search_by(|(other, _)| other.borrow().cmp(key))
}

fn child_for<K: Borrow<Q>, T, Q: Ord + ?Sized>(children: &[(K, T)], key: &Q) -> usize {
    children[1..].partition_point(|(bound, _)| bound.borrow() <= key)
}

impl<K: Ord + Clone, V: Clone> Node<K, V> {
    fn width(&self) -> usize {
        match self {
            Node::Leaf(entries) => entries.len(),
            Node::Branch(children) => children.len(),
        }
    }

    fn insert(&mut self, key: K, value: V) -> Option<V> {
        match self {
            Node::Leaf(entries) => match search(entries, &key) {
                Ok(n) => Some(std::mem::replace(&mut entries[n].1, value)),
                Err(n) => {
                    entries.insert(n, (key, value));
                    None
                }
            },
            Node::Branch(children) => {
                let n = child_for(children, &key);
                let child = Arc::make_mut(&mut children[n].1);
                let previous = child.insert(key, value);
                if let Some(right) = child.split() {
                    children.insert(n + 1, right);
                }
                previous
            }
        }
    }

    /// Splits off the upper half of an overfull node.
    fn split(&mut self) -> Option<Child<K, V>> {
        const HALF: usize = MAX_WIDTH / 2;
        if self.width() <= MAX_WIDTH {
            return None;
        }
        Some(match self {
            Node::Leaf(entries) => (entries[HALF].0.clone(), Arc::new(Node::Leaf(entries.split_off(HALF)))),
            Node::Branch(children) => (children[HALF].0.clone(), Arc::new(Node::Branch(children.split_off(HALF)))),
        })
    }

    fn remove<Q: Ord + ?Sized>(&mut self, key: &Q) -> Option<V>
    where
        K: Borrow<Q>,
    {
        match self {
            Node::Leaf(entries) => search(entries, key).ok().map(|n| entries.remove(n).1),
            Node::Branch(children) => {
                let n = child_for(children, key);
                let removed = Arc::make_mut(&mut children[n].1).remove(key);
                if children[n].1.width() == 0 {
                    children.remove(n);
                }
                removed
            }
        }
    }
}

/// An ascending iterator over a [`SharedMap`].
pub struct Iter<'a, K, V> {
    /// The unvisited children of each ancestor of the current leaf.
    branches: Vec<slice::Iter<'a, Child<K, V>>>,
    leaf: slice::Iter<'a, (K, V)>,
}

impl<'a, K, V> Iter<'a, K, V> {
    fn enter(&mut self, node: &'a Node<K, V>) {
        match node {
            Node::Leaf(entries) => self.leaf = entries.iter(),
            Node::Branch(children) => self.branches.push(children.iter()),
        }
    }
}

impl<'a, K, V> Iterator for Iter<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some((key, value)) = self.leaf.next() {
                return Some((key, value));
            }
            match self.branches.last_mut()?.next() {
                Some((_, child)) => self.enter(child),
                None => _ = self.branches.pop(),
            }
        }
    }
}

impl<'a, K: Ord + Clone, V: Clone> IntoIterator for &'a SharedMap<K, V> {
    type Item = (&'a K, &'a V);
    type IntoIter = Iter<'a, K, V>;

    fn into_iter(self) -> Self::IntoIter {
        self.iter()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    #[test]
    fn every_clone_agrees_with_a_btree_map() {
        const KEYS: u64 = 3_001;
        let mut map = SharedMap::default();
        let mut model = BTreeMap::new();
        let mut clones = Vec::new();

        // A stride visits the keys in ascending, descending or scattered order.
        let rounds = [(1, KEYS), (1, 2_000), (KEYS - 1, KEYS), (997, 2_900), (1_201, 2_000), (KEYS - 1, KEYS), (7, 50)];
        for (round, (stride, count)) in rounds.into_iter().enumerate() {
            for key in (0..count).map(|n| n * stride % KEYS) {
                match round % 2 {
                    0 => assert_eq!(map.insert(key, round), model.insert(key, round)),
                    _ => assert_eq!(map.remove(&key), model.remove(&key)),
                }
            }
            clones.push((map.clone(), model.clone()));
        }

        for (map, model) in clones {
            assert!(map.len() == model.len() && map.iter().eq(&model));
            for key in 0..=KEYS {
                assert_eq!(map.get(&key), model.get(&key));
                assert!(map.iter_from(&key).take(2).eq(model.range(key..).take(2)));
            }
        }
    }

    #[test]
    fn a_change_copies_one_leaf() {
        let value = Arc::new(());
        let mut map = SharedMap::default();
        for key in 0..10_000 {
            map.insert(key, Arc::clone(&value));
        }

        let before = Arc::strong_count(&value);
        let mut changed = map.clone();
        changed.insert(5_000, Arc::default());
        assert!(Arc::strong_count(&value) - before <= MAX_WIDTH);
    }
}
