//! Position directories, which map the rank of a document in id order to a short range of ids. They are a local cache.

use std::collections::VecDeque;
use std::ops::Bound;
use std::sync::Arc;

use parking_lot::Mutex;

use super::model::Stats;
use crate::storage::keys::CollectionId;

/// The capacity of a bucket, until the directory reaches [`MAX_DIRECTORY_BYTES`].
const MIN_BUCKET_DOCUMENTS: u64 = 8;
const MAX_DIRECTORY_BYTES: usize = 6 << 20;
const MAX_CACHE_BYTES: usize = 2 * MAX_DIRECTORY_BYTES;
const MAX_CACHED_COLLECTIONS: usize = 32;

/// A partition of a collection into buckets of consecutive documents.
pub(super) struct Directory {
    /// The first id of each bucket, concatenated.
    ids: String,
    buckets: Vec<Bucket>,
    bucket_capacity: u64,
    documents: u64,
}

struct Bucket {
    id_offset: usize,
    /// The position of the first document.
    start: u64,
}

impl Directory {
    pub fn new() -> Self {
        Directory { ids: String::new(), buckets: Vec::new(), bucket_capacity: MIN_BUCKET_DOCUMENTS, documents: 0 }
    }

    /// An empty directory with buckets of the same capacity.
    pub fn successor(&self) -> Self {
        let (ids, buckets) = (String::with_capacity(self.ids.len()), Vec::with_capacity(self.buckets.len()));
        Directory { ids, buckets, bucket_capacity: self.bucket_capacity, documents: 0 }
    }

    /// Appends `count` consecutive documents. A directory that becomes too large merges its buckets.
    pub fn push(&mut self, first_id: &str, count: u64) {
        if self.buckets.last().is_none_or(|last| self.documents - last.start + count > self.bucket_capacity) {
            self.buckets.push(Bucket { id_offset: self.ids.len(), start: self.documents });
            self.ids.push_str(first_id);
        }
        self.documents += count;
        if self.bytes() > MAX_DIRECTORY_BYTES {
            let mut merged = Directory { bucket_capacity: 2 * self.bucket_capacity, ..Directory::new() };
            (0..self.buckets.len()).for_each(|bucket| merged.copy(self, bucket));
            *self = merged;
        }
    }

    /// Appends a bucket of another directory.
    pub fn copy(&mut self, other: &Directory, bucket: usize) {
        self.push(other.first_id(bucket), other.start(bucket + 1) - other.start(bucket));
    }

    pub fn finish(mut self) -> Arc<Self> {
        self.ids.shrink_to_fit();
        self.buckets.shrink_to_fit();
        Arc::new(self)
    }

    pub fn documents(&self) -> u64 {
        self.documents
    }

    pub fn buckets(&self) -> usize {
        self.buckets.len()
    }

    /// The number of documents before a bucket.
    pub fn start(&self, bucket: usize) -> u64 {
        self.buckets.get(bucket).map_or(self.documents, |bucket| bucket.start)
    }

    /// The ids of a bucket. Every possible id is in the range of exactly one.
    pub fn range(&self, bucket: usize) -> (Bound<&str>, Bound<&str>) {
        let is_last = bucket + 1 >= self.buckets.len();
        (
            if bucket == 0 { Bound::Unbounded } else { Bound::Included(self.first_id(bucket)) },
            if is_last { Bound::Unbounded } else { Bound::Excluded(self.first_id(bucket + 1)) },
        )
    }

    pub fn bucket_at(&self, position: u64) -> usize {
        self.buckets.partition_point(|bucket| bucket.start <= position).saturating_sub(1)
    }

    pub fn bucket_of(&self, id: &str) -> usize {
        let (mut low, mut high) = (0, self.buckets.len());
        while high - low > 1 {
            let middle = low + (high - low) / 2;
            if self.first_id(middle) <= id { low = middle } else { high = middle }
        }
        low
    }

    fn first_id(&self, bucket: usize) -> &str {
        let offset = |bucket: usize| self.buckets.get(bucket).map_or(self.ids.len(), |bucket| bucket.id_offset);
        &self.ids[offset(bucket)..offset(bucket + 1)]
    }

    fn bytes(&self) -> usize {
        self.ids.len() + self.buckets.len() * size_of::<Bucket>()
    }
}

/// The directory of a collection at one revision.
#[derive(Clone)]
pub(super) struct CachedDirectory {
    pub collection: CollectionId,
    pub rev: u64,
    /// The directory is valid at every revision with these statistics, since they include a digest of the documents.
    pub stats: Stats,
    pub directory: Arc<Directory>,
}

/// Directories, the most recently used first. They are immutable, so no query waits for another one.
#[derive(Default)]
pub(super) struct DirectoryCache(Mutex<VecDeque<CachedDirectory>>);

impl DirectoryCache {
    pub fn get(&self, collection: CollectionId) -> Option<CachedDirectory> {
        self.0.lock().iter().find(|entry| entry.collection == collection).cloned()
    }

    /// Records the use of a directory. Of two for one collection, the newer one is kept.
    pub fn put(&self, used: CachedDirectory) {
        let mut entries = self.0.lock();
        let known = entries.iter().position(|entry| entry.collection == used.collection);
        let newer = known.and_then(|at| entries.remove(at)).filter(|known| known.rev > used.rev);
        entries.push_front(newer.unwrap_or(used));
        entries.truncate(MAX_CACHED_COLLECTIONS);
        let mut bytes = 0;
        entries.retain(|entry| {
            bytes += entry.directory.bytes();
            bytes <= MAX_CACHE_BYTES
        });
    }

    pub fn remove(&self, collection: CollectionId) {
        self.0.lock().retain(|entry| entry.collection != collection);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn directories_and_their_cache_stay_within_their_limits() {
        let (mut directory, id) = (Directory::new(), |n: u64| format!("{n:06}") + &"x".repeat(500));
        (0..20_000).for_each(|n| directory.push(&id(n), 8));
        assert_eq!((directory.documents(), directory.buckets()), (160_000, 10_000));
        assert_eq!((directory.bucket_of(&id(4_001)), directory.bucket_at(8 * 4_001)), (2_000, 2_000));

        let (cache, directory) = (DirectoryCache::default(), directory.finish());
        for (collection, rev) in [(1, 5), (2, 5), (1, 4), (3, 5)] {
            let (collection, directory) = (CollectionId(collection), directory.clone());
            cache.put(CachedDirectory { collection, rev, stats: Stats::default(), directory });
        }
        assert_eq!([1, 2, 3].map(|id| cache.get(CollectionId(id)).map(|entry| entry.rev)), [Some(5), None, Some(5)]);
    }
}
