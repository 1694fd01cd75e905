//! An ordered list of numbers (Pugh, 1990), for the edges under a sweep line.
//!
//! A `BTreeSet` would need a total order, which edges that cross do not have. Its behavior is then unspecified, whereas
//! all replicas must reach the same result.

const MAX_HEIGHT: usize = 20;

#[derive(Clone, Copy)]
struct Neighbors {
    previous: u32,
    next: u32,
}

/// A circular list at each level, through a head that is not an item.
pub struct SkipList {
    /// The links of item `n`, from the lowest level up, are at `starts[n]..starts[n + 1]`.
    starts: Vec<usize>,
    links: Vec<Neighbors>,
    head: u32,
}

impl SkipList {
    /// An empty list for the items below `count`.
    pub fn new(count: u32) -> SkipList {
        let mut starts = vec![0];
        let mut total = 0;
        let mut tallest = 1;
        for item in 0..count {
            let coins = xxhash_rust::xxh3::xxh3_64(&item.to_be_bytes());
            let height = MAX_HEIGHT.min(1 + coins.trailing_zeros() as usize);
            tallest = height.max(tallest);
            total += height;
            starts.push(total);
        }

        starts.push(total + tallest);
        SkipList { starts, links: vec![Neighbors { previous: count, next: count }; total + tallest], head: count }
    }

    /// Inserts an absent item after those that it `follows`, and returns its neighbors.
    pub fn insert(&mut self, item: u32, mut follows: impl FnMut(u32) -> bool) -> [Option<u32>; 2] {
        let mut previous = self.head;
        for level in (0..self.height(self.head)).rev() {
            let mut next = self.at(previous, level).next;
            while next != self.head && follows(next) {
                previous = next;
                next = self.at(next, level).next;
            }

            if level < self.height(item) {
                self.join(previous, item, level);
                self.join(item, next, level);
            }
        }
        self.neighbors(item)
    }

    /// Removes an item that is present, and returns its former neighbors.
    pub fn remove(&mut self, item: u32) -> [Option<u32>; 2] {
        for level in 0..self.height(item) {
            let Neighbors { previous, next } = *self.at(item, level);
            debug_assert_eq!(self.links[self.starts[previous as usize] + level].next, item);
            self.join(previous, next, level);
        }
        self.neighbors(item)
    }

    fn neighbors(&self, item: u32) -> [Option<u32>; 2] {
        let Neighbors { previous, next } = self.links[self.starts[item as usize]];
        [previous, next].map(|other| (other != self.head).then_some(other))
    }

    fn join(&mut self, previous: u32, next: u32, level: usize) {
        self.at(previous, level).next = next;
        self.at(next, level).previous = previous;
    }

    fn height(&self, item: u32) -> usize {
        self.starts[item as usize + 1] - self.starts[item as usize]
    }

    fn at(&mut self, item: u32, level: usize) -> &mut Neighbors {
        &mut self.links[self.starts[item as usize] + level]
    }
}
