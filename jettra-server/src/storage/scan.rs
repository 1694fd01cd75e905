//! Iterators over a store, in bounded chunks: no lock and no iterator of an engine lives between two steps.

use std::collections::VecDeque;
use std::ops::{Bound, Deref};

use super::{ChunkLimit, Order, Pair, Result, Store};

/// Pairs in the first chunk; each further one is eight times as large, up to [`LAST_CHUNK`].
const FIRST_CHUNK: usize = 16;
const LAST_CHUNK: usize = 1_024;
const CHUNK_BYTES: usize = 1 << 20;

/// The pairs between two keys. `S` is a reference to a store or an `Arc` of one.
///
/// It ends after the first error.
pub struct Scan<S> {
    store: S,
    from: Bound<Vec<u8>>,
    to: Bound<Vec<u8>>,
    order: Order,
    fetched: VecDeque<Pair>,
    chunk_pairs: usize,
    ended: bool,
}

impl<S: Deref<Target = Store>> Scan<S> {
    /// The pairs of `store` between the bounds, in `order`.
    pub fn new(store: S, from: Bound<Vec<u8>>, to: Bound<Vec<u8>>, order: Order) -> Self {
        Scan { store, from, to, order, fetched: VecDeque::new(), chunk_pairs: FIRST_CHUNK, ended: false }
    }

    fn fetch(&mut self) -> Result<()> {
        let limit = ChunkLimit { pairs: self.chunk_pairs, bytes: CHUNK_BYTES };
        self.chunk_pairs = (self.chunk_pairs * 8).min(LAST_CHUNK);
        let chunk = self.store.chunk(as_slice(&self.from), as_slice(&self.to), self.order, limit)?;
        match chunk.last().filter(|_| limit.is_reached_by(&chunk)) {
            None => self.ended = true,
            Some((key, _)) => match self.order {
                Order::Ascending => self.from = Bound::Excluded(key.to_vec()),
                Order::Descending => self.to = Bound::Excluded(key.to_vec()),
            },
        }
        self.fetched = chunk.into();
        Ok(())
    }
}

impl<S: Deref<Target = Store>> Iterator for Scan<S> {
    type Item = Result<Pair>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.fetched.is_empty()
            && !self.ended
            && let Err(error) = self.fetch()
        {
            self.ended = true;
            return Some(Err(error));
        }
        self.fetched.pop_front().map(Ok)
    }
}

/// A bound on owned bytes as one on borrowed bytes.
pub fn as_slice(bound: &Bound<Vec<u8>>) -> Bound<&[u8]> {
    match bound {
        Bound::Included(key) => Bound::Included(key),
        Bound::Excluded(key) => Bound::Excluded(key),
        Bound::Unbounded => Bound::Unbounded,
    }
}
