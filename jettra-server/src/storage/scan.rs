//! Iterators that read a store in bounded chunks. They hold no lock and no engine iterator between two chunks.

use std::collections::VecDeque;
use std::ops::{Bound, Deref, RangeBounds};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use super::{ChunkLimit, Order, Pair, Result, Store};

/// Pairs in the first chunk, which holds a page of 20. Two chunks hold a page of 100.
const FIRST_CHUNK: usize = 24;
/// Each further chunk is this many times as large, up to [`LAST_CHUNK`].
const GROWTH: usize = 4;
const LAST_CHUNK: usize = 1_024;
const CHUNK_BYTES: usize = 1 << 20;
/// In cached data a seek is cheap, and a smaller chunk is still in the core's own cache when its pairs are used.
const CACHED_CHUNK_BYTES: usize = 256 << 10;
/// In data of more than this many times the cache, one scan may fill only the following fraction of the cache.
const OVERSIZE_FACTOR: u64 = 2;
const CACHE_SHARE_DIVISOR: u64 = 8;

/// An iterator over the pairs in a key range. `S` is `&Store` or `Arc<Store>`.
///
/// The iteration ends after the first error.
#[derive(Clone)]
pub struct Scan<S> {
    pub(super) store: S,
    from: Bound<Vec<u8>>,
    to: Bound<Vec<u8>>,
    order: Order,
    fetched: VecDeque<Pair>,
    chunk_pairs: usize,
    /// The bytes that the scan and its clones may still read through the cache; `None` is unlimited.
    cache_allowance: Option<Arc<AtomicU64>>,
    /// Whether the data is known to fit into the engine's cache.
    pub(super) fits_cache: bool,
    pub(super) ended: bool,
}

impl<S: Deref<Target = Store>> Scan<S> {
    /// A scan of `store` between the bounds, in `order`.
    pub fn new(store: S, from: Bound<Vec<u8>>, to: Bound<Vec<u8>>, order: Order) -> Self {
        Scan {
            store,
            from,
            to,
            order,
            fetched: VecDeque::new(),
            chunk_pairs: FIRST_CHUNK,
            cache_allowance: None,
            fits_cache: false,
            ended: false,
        }
    }

    /// An ascending scan of a whole range that neither uses nor fills the engine's cache.
    pub fn uncached(store: S, from: Bound<Vec<u8>>, to: Bound<Vec<u8>>) -> Self {
        Scan {
            chunk_pairs: LAST_CHUNK,
            cache_allowance: Some(Arc::default()),
            ..Scan::new(store, from, to, Order::Ascending)
        }
    }

    /// States the size of the data that the range is a part of. If that is far larger than the cache, a long scan stops
    /// using the cache, so that the hot set stays in it.
    #[must_use]
    pub fn within(self, data_bytes: u64) -> Self {
        let outgrown = self.store.max_cache_bytes().filter(|cache| data_bytes / OVERSIZE_FACTOR > *cache);
        let cache_allowance = outgrown.map(|cache| Arc::new(AtomicU64::new(cache / CACHE_SHARE_DIVISOR)));
        let fits_cache = self.store.max_cache_bytes().is_some_and(|cache| data_bytes <= cache);
        Scan { cache_allowance, fits_cache, ..self }
    }

    /// Fetches the next chunk. Only the last chunk may be empty.
    pub(crate) fn next_chunk(&mut self) -> Option<Result<Vec<Pair>>> {
        (!self.ended).then(|| self.fetch().inspect_err(|_| self.ended = true))
    }

    /// Overrides the number of pairs in the first chunk.
    #[must_use]
    pub fn with_first_chunk(mut self, pairs: Option<usize>) -> Self {
        self.chunk_pairs = pairs.unwrap_or(self.chunk_pairs);
        self
    }

    fn fetch(&mut self) -> Result<Vec<Pair>> {
        let bytes = if self.fits_cache { CACHED_CHUNK_BYTES } else { CHUNK_BYTES };
        let limit = ChunkLimit { pairs: self.chunk_pairs, bytes };
        self.chunk_pairs = (self.chunk_pairs * GROWTH).min(LAST_CHUNK);
        let chunk = self.read(limit)?;
        match chunk.last().filter(|_| limit.is_reached_by(&chunk)) {
            None => self.ended = true,
            Some((key, _)) => self.start_after(key),
        }
        Ok(chunk)
    }

    /// The first pairs of the remaining range, without advancing.
    pub(super) fn read(&self, limit: ChunkLimit) -> Result<Vec<Pair>> {
        let from = as_slice(&self.from);
        let to = as_slice(&self.to);
        let Some(allowance) = &self.cache_allowance else { return self.store.chunk(from, to, self.order, limit) };
        if allowance.load(Relaxed) == 0 {
            return self.store.chunk_uncached_in(from, to, self.order, limit);
        }

        let chunk = self.store.chunk(from, to, self.order, limit)?;
        let bytes: usize = chunk.iter().map(|(key, value)| key.len() + value.len()).sum();
        allowance.try_update(Relaxed, Relaxed, |left| Some(left.saturating_sub(bytes as u64))).ok();
        Ok(chunk)
    }

    fn start_after(&mut self, key: &[u8]) {
        match self.order {
            Order::Ascending => self.from = Bound::Excluded(key.to_vec()),
            Order::Descending => self.to = Bound::Excluded(key.to_vec()),
        }
    }

    /// See [`Engine::split_keys`](super::Engine::split_keys).
    pub(super) fn split_keys(&self, part_bytes: usize) -> Result<Vec<Vec<u8>>> {
        self.store.split_keys(as_slice(&self.from), as_slice(&self.to), self.order, part_bytes)
    }

    /// Makes `key`, which is in the remaining range, the last key of this scan. Returns a scan of the keys after it.
    pub(super) fn split_after(&mut self, key: &[u8]) -> Self
    where
        S: Clone,
    {
        debug_assert!(self.fetched.is_empty());
        debug_assert!(RangeBounds::<[u8]>::contains(&(as_slice(&self.from), as_slice(&self.to)), key));

        let mut rest = self.clone();
        rest.start_after(key);
        match self.order {
            Order::Ascending => self.to = Bound::Included(key.to_vec()),
            Order::Descending => self.from = Bound::Included(key.to_vec()),
        }
        rest
    }

    /// Whether `next` starts where this range ends, as after [`Self::split_after`].
    pub(super) fn is_followed_by(&self, next: &Self) -> bool {
        let boundary = match self.order {
            Order::Ascending => (&self.to, &next.from),
            Order::Descending => (&self.from, &next.to),
        };
        matches!(boundary, (Bound::Included(end), Bound::Excluded(start)) if end == start)
    }
}

impl<S: Deref<Target = Store>> Iterator for Scan<S> {
    type Item = Result<Pair>;

    fn next(&mut self) -> Option<Self::Item> {
        if self.fetched.is_empty() {
            match self.next_chunk()? {
                Ok(chunk) => self.fetched = chunk.into(),
                Err(error) => return Some(Err(error)),
            }
        }
        self.fetched.pop_front().map(Ok)
    }
}

/// An estimate of the memory of a [`Scan`] that has returned `pairs` pairs with `bytes` bytes in total.
pub fn read_ahead_bytes(pairs: usize, bytes: usize) -> usize {
    let (mut chunk, mut fetched) = (FIRST_CHUNK, FIRST_CHUNK);
    while fetched < pairs && chunk < LAST_CHUNK {
        chunk = (chunk * GROWTH).min(LAST_CHUNK);
        fetched += chunk;
    }
    (chunk * (bytes / pairs.max(1) + size_of::<Pair>())).min(CHUNK_BYTES)
}

/// Borrows the key of a bound.
pub fn as_slice(bound: &Bound<Vec<u8>>) -> Bound<&[u8]> {
    match bound {
        Bound::Included(key) => Bound::Included(key),
        Bound::Excluded(key) => Bound::Excluded(key),
        Bound::Unbounded => Bound::Unbounded,
    }
}
