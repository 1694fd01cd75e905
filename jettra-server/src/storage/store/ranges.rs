//! Reads a range of keys, by merging the write buffer with the engine.

use std::ops::Bound;

use bytes::Bytes;

use super::Store;
use crate::storage::batch::{Batch, Write};
use crate::storage::cold::MAX_OBSERVED_PAIRS;
use crate::storage::{ChunkLimit, Order, Pair, Result, is_empty_range};

/// The maximum number of buffered writes that one merge step copies, unless the caller requests more pairs.
const MAX_STEP_WRITES: usize = 4096;

/// Reads a chunk of the engine.
type ReadChunk<'a> = &'a dyn Fn(Bound<&[u8]>, Bound<&[u8]>, ChunkLimit) -> Result<Vec<Pair>>;

impl Store {
    /// The first pairs between the bounds, in `order`, up to `limit`. A chunk below the limit is the end of the range.
    /// Chunks are *not* read from a snapshot: readers get a consistent view by checking the revisions in the values.
    pub fn chunk(&self, from: Bound<&[u8]>, to: Bound<&[u8]>, order: Order, limit: ChunkLimit) -> Result<Vec<Pair>> {
        let is_short = limit.pairs <= MAX_OBSERVED_PAIRS;
        let read: ReadChunk<'_> = &|from, to, limit| {
            let read = || self.engine.chunk(from, to, order, limit);
            if is_short { self.short_read(read) } else { read() }
        };
        self.chunk_with(read, from, to, order, limit)
    }

    /// An ascending [`Store::chunk`] that neither uses nor fills the engine's cache.
    pub fn chunk_uncached(&self, from: Bound<&[u8]>, to: Bound<&[u8]>, limit: ChunkLimit) -> Result<Vec<Pair>> {
        self.chunk_uncached_in(from, to, Order::Ascending, limit)
    }

    pub(in crate::storage) fn chunk_uncached_in(
        &self,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        order: Order,
        limit: ChunkLimit,
    ) -> Result<Vec<Pair>> {
        let read: ReadChunk<'_> = &|from, to, limit| self.engine.chunk_uncached(from, to, order, limit);
        self.chunk_with(read, from, to, order, limit)
    }

    fn chunk_with(
        &self,
        read: ReadChunk<'_>,
        from: Bound<&[u8]>,
        to: Bound<&[u8]>,
        order: Order,
        limit: ChunkLimit,
    ) -> Result<Vec<Pair>> {
        self.check_healthy()?;
        let mut passed = None::<Vec<u8>>;
        let mut chunk = Vec::new();
        let mut left = limit;
        // The number of buffered writes to copy per step. Many deletes may precede the next live pair.
        let mut step = limit.pairs;
        loop {
            let bounds = match (passed.as_deref(), order) {
                (None, _) => (from, to),
                (Some(key), Order::Ascending) => (Bound::Excluded(key), to),
                (Some(key), Order::Descending) => (from, Bound::Excluded(key)),
            };
            if is_empty_range(bounds.0, bounds.1) {
                return Ok(chunk);
            }
            let (reached, is_buffered) = self.merge(read, bounds, order, step, &mut left, &mut chunk)?;
            // The step grows only while it is the buffer, and not the engine's chunk, that ends each merge.
            step = if is_buffered { step.saturating_mul(8).min(MAX_STEP_WRITES).max(limit.pairs) } else { limit.pairs };
            let is_full = left.pairs == 0 || (left.bytes == 0 && !chunk.is_empty());
            if is_full || reached.is_none() {
                return Ok(chunk);
            }
            passed = reached;
        }
    }

    /// The first pair between the bounds, in `order`.
    ///
    /// The engine skips deleted keys until it finds a pair, even far beyond one that the buffer holds. The search is therefore
    /// first limited to the range of the nearest buffered writes.
    pub fn first(&self, from: Bound<&[u8]>, to: Bound<&[u8]>, order: Order) -> Result<Option<Pair>> {
        const NEAREST: usize = 8;
        if is_empty_range(from, to) {
            return Ok(None);
        }
        let near = {
            let buffer = self.buffer.read();
            let end =
                |batch: &Batch| ordered(batch.range(from, to), order).take(NEAREST).last().map(|(key, _)| key.to_vec());
            let ends = [end(&buffer.fresh), buffer.frozen.as_deref().and_then(end)].into_iter().flatten();
            if order == Order::Ascending { ends.min() } else { ends.max() }
        };
        let found = match (near.as_deref(), order) {
            (None, _) => None,
            (Some(end), Order::Ascending) => self.chunk(from, Bound::Included(end), order, ChunkLimit::ONE)?.pop(),
            (Some(end), Order::Descending) => self.chunk(Bound::Included(end), to, order, ChunkLimit::ONE)?.pop(),
        };
        match found {
            None => Ok(self.chunk(from, to, order, ChunkLimit::ONE)?.pop()),
            found => Ok(found),
        }
    }

    /// Merges the buffer and the engine between the bounds into `chunk`, within the limit `left`. Copies at most `step`
    /// fresh writes. Returns the key that it has reached if more pairs may follow, and whether `step` ended the merge.
    fn merge(
        &self,
        read: ReadChunk<'_>,
        (from, to): (Bound<&[u8]>, Bound<&[u8]>),
        order: Order,
        step: usize,
        left: &mut ChunkLimit,
        chunk: &mut Vec<Pair>,
    ) -> Result<(Option<Vec<u8>>, bool)> {
        let (stored, stored_end, fresh, frozen) = loop {
            let points = self.buffer.read().points;
            let stored = self.record_failure(read(from, to, *left))?;
            let end = stored.last().filter(|_| left.is_reached_by(&stored)).map(|(key, _)| key.to_vec());
            // The engine is read first, so that only the buffered writes within the range of its chunk are copied.
            let (from, to) = match (end.as_deref(), order) {
                (None, _) => (from, to),
                (Some(end), Order::Ascending) => (from, Bound::Included(end)),
                (Some(end), Order::Descending) => (Bound::Included(end), to),
            };
            let buffer = self.buffer.read();
            // If a checkpoint has completed since the engine was read, its writes may be in neither source: read again.
            if buffer.points == points {
                let fresh = copy_writes(ordered(buffer.fresh.range(from, to), order).take(step));
                if fresh.is_empty() && buffer.frozen.is_none() && chunk.is_empty() {
                    *chunk = stored;
                    return Ok((None, false));
                }
                break (stored, end, fresh, buffer.frozen.clone());
            }
        };
        // Each source is complete only up to its last key, so the merge must stop at the nearer of the two.
        let ends = [fresh.last().filter(|_| fresh.len() >= step).map(|(key, _)| key.to_vec()), stored_end];
        let of_buffer = ends[0].clone();
        let ends = ends.into_iter().flatten();
        let reached = if order == Order::Ascending { ends.min() } else { ends.max() };
        let is_buffered = reached.is_some() && reached == of_buffer;
        let is_within = |key: &[u8]| match (&reached, order) {
            (None, _) => true,
            (Some(end), Order::Ascending) => key <= &end[..],
            (Some(end), Order::Descending) => key >= &end[..],
        };

        let frozen = frozen.as_deref().into_iter().flat_map(|frozen| ordered(frozen.range(from, to), order));
        let mut frozen = frozen.peekable();
        // The common case in a long scan: the buffer has no write in this range, so the engine's chunk is the result.
        let first_keys = [fresh.first().map(|(key, _)| &key[..]), frozen.peek().map(|(key, _)| *key)];
        if chunk.is_empty() && !first_keys.into_iter().flatten().any(is_within) {
            *chunk = stored;
            return Ok((None, false));
        }
        chunk.reserve(left.pairs.min(stored.len() + fresh.len()));
        if stored.is_empty() && frozen.peek().is_none() {
            take_live(fresh, left, chunk);
            return Ok((reached, is_buffered));
        }

        let mut stored = stored.into_iter().peekable();
        let mut fresh = fresh.into_iter();
        let precedes = |key: &[u8], other: &[u8]| if order == Order::Ascending { key < other } else { key > other };
        while left.pairs > 0 && (left.bytes > 0 || chunk.is_empty()) {
            let next_fresh = fresh.as_slice().first().map(|(key, _)| &key[..]);
            let next_frozen =
                frozen.peek().map(|(key, _)| *key).filter(|key| next_fresh.is_none_or(|other| precedes(key, other)));
            let buffered = next_frozen.or(next_fresh);
            let (key, value) = match stored.next_if(|(key, _)| buffered.is_none_or(|other| precedes(key, other))) {
                Some((key, value)) => (key, Some(value)),
                None => {
                    let write = match next_frozen {
                        Some(key) => {
                            frozen.next().map(|(_, write)| (Bytes::copy_from_slice(key), write.value().cloned()))
                        }
                        None => fresh.next(),
                    };
                    let Some((key, value)) = write else { break };
                    // The newest write hides older versions of its key.
                    frozen.next_if(|(at, _)| at[..] == key);
                    stored.next_if(|(at, _)| *at == key);
                    (key, value)
                }
            };
            if !is_within(&key) {
                break;
            }
            if let Some(value) = value {
                debug_assert!(
                    chunk.last().is_none_or(|(last, _)| precedes(last, &key)),
                    "each key comes once, in order"
                );
                left.pairs -= 1;
                left.bytes = left.bytes.saturating_sub(key.len() + value.len());
                chunk.push((key, value));
            }
        }
        Ok((reached, is_buffered))
    }
}

/// Adds the writes that are not deletes to `chunk`, as far as the limit allows.
fn take_live(writes: Vec<(Bytes, Option<Bytes>)>, left: &mut ChunkLimit, chunk: &mut Vec<Pair>) {
    for (key, value) in writes {
        if left.pairs == 0 || (left.bytes == 0 && !chunk.is_empty()) {
            break;
        }
        let Some(value) = value else { continue };
        left.pairs -= 1;
        left.bytes = left.bytes.saturating_sub(key.len() + value.len());
        chunk.push((key, value));
    }
}

/// Copies buffered writes as keys and values; a delete has no value. The keys share one allocation.
fn copy_writes<'a>(writes: impl Iterator<Item = (&'a [u8], &'a Write)>) -> Vec<(Bytes, Option<Bytes>)> {
    let writes: Vec<_> = writes.collect();
    // The values lie all over the heap. These loads overlap, whereas each later use would wait for its own.
    let starts = writes.iter().filter_map(|(_, write)| write.value()?.first());
    std::hint::black_box(starts.fold(0, |all, byte| all | byte));

    let mut keys = Vec::with_capacity(writes.iter().map(|(key, _)| key.len()).sum());
    writes.iter().for_each(|(key, _)| keys.extend_from_slice(key));
    let mut keys = Bytes::from(keys);
    writes.iter().map(|(key, write)| (keys.split_to(key.len()), write.value().cloned())).collect()
}

fn ordered<T>(mut range: impl DoubleEndedIterator<Item = T>, order: Order) -> impl Iterator<Item = T> {
    std::iter::from_fn(move || if order == Order::Ascending { range.next() } else { range.next_back() })
}
