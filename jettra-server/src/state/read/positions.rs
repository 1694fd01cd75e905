//! Finds documents by their positions in id order, which gives an unbiased sample without a scan.
//!
//! The first use scans the collection into a [`Directory`]. Later uses rescan only the buckets that were written between
//! the directory's revision and their own, whichever is the older one.

use std::collections::BTreeSet;
use std::ops::Bound;
use std::sync::Arc;

use jettra_client::wire::Position;

use super::changes::ChangesLimit;
use super::documents::DocScan;
use crate::document::DocumentId;
use crate::error::{Error, Result};
use crate::state::machine::State;
use crate::state::model::{Halt, system};
use crate::state::pins::Pin;
use crate::state::positions::{CachedDirectory, Directory};
use crate::storage::Order;
use crate::storage::keys::CollectionId;

/// A smaller collection is not worth an entry in the cache.
const MIN_DOCUMENTS: u64 = 64;
const FEED_STEP: ChangesLimit = ChangesLimit { records: 256, bytes: 1 << 20 };

/// Finds documents by their position in id order, in a collection at a pinned revision.
pub(super) struct PositionReader<'a> {
    pub state: &'a State,
    pub collection: CollectionId,
    pub pin: &'a Pin,
    /// Called for each document that is read and each step through the change feed. An error cancels the work.
    pub step: &'a dyn Fn() -> Result<()>,
}

impl PositionReader<'_> {
    /// The ids at strictly ascending positions, or `None` if the caller must scan.
    pub fn ids_at(&self, positions: &[u64]) -> Result<Option<Vec<String>>> {
        let Some(directory) = self.directory()? else { return Ok(None) };
        let (mut found, mut wanted) = (Vec::with_capacity(positions.len()), positions.iter().copied().peekable());
        while let Some(&first) = wanted.peek() {
            let bucket = directory.bucket_at(first);
            let (mut ids, end) = (self.ids(directory.range(bucket)), directory.start(bucket + 1));
            for position in directory.start(bucket).. {
                let Some(id) = ids.next().transpose()? else {
                    self.state.directories().remove(self.collection);
                    return Ok(None);
                };
                if wanted.next_if_eq(&position).is_some() {
                    found.push(id.into());
                    if wanted.peek().is_none_or(|next| *next >= end) {
                        break;
                    }
                }
            }
        }
        Ok(Some(found))
    }

    fn directory(&self) -> Result<Option<Arc<Directory>>> {
        let (collection, stats) = (self.collection, self.pin.view().stats.get(self.collection));
        // The change feed omits some system collections.
        if stats.count < MIN_DOCUMENTS || system::is_system(collection) || !self.state.owns(self.pin) {
            return Ok(None);
        }
        let reused = match self.state.directories().get(collection) {
            Some(cached) if cached.stats == stats => Some(cached.directory),
            Some(cached) => self.refresh(&cached)?,
            None => None,
        };
        let directory = match reused.filter(|directory| directory.documents() == stats.count) {
            Some(directory) => directory,
            None => self.build()?,
        };
        if directory.documents() != stats.count {
            return Ok(None);
        }
        let used = CachedDirectory { collection, rev: self.pin.rev(), stats, directory: directory.clone() };
        self.state.directories().put(used);
        Ok(Some(directory))
    }

    fn build(&self) -> Result<Arc<Directory>> {
        let mut directory = Directory::new();
        self.append((Bound::Unbounded, Bound::Unbounded), &mut directory)?;
        Ok(directory.finish())
    }

    fn refresh(&self, cached: &CachedDirectory) -> Result<Option<Arc<Directory>>> {
        let Some(written) = self.written_buckets(cached)? else { return Ok(None) };
        let (old, mut written) = (&*cached.directory, written.into_iter().peekable());
        let mut new = old.successor();
        for bucket in 0..old.buckets() {
            match written.next_if_eq(&bucket) {
                Some(_) => self.append(old.range(bucket), &mut new)?,
                None => new.copy(old, bucket),
            }
        }
        Ok(Some(new.finish()))
    }

    /// `None` if the changes are no longer retained, or if a scan is cheaper than following them.
    fn written_buckets(
        &self,
        CachedDirectory { rev, directory, .. }: &CachedDirectory,
    ) -> Result<Option<BTreeSet<usize>>> {
        let (mut position, upto) = (Position::after(self.pin.rev().min(*rev)), self.pin.rev().max(*rev));
        let mut written = BTreeSet::new();
        for _ in 0..directory.documents().div_ceil(2 * FEED_STEP.records as u64) {
            (self.step)()?;
            let note = |id: &str| written.extend([directory.bucket_of(id)]);
            let through = self.state.written_ids(self.collection, position, upto, FEED_STEP, note).map_err(failed)?;
            match through.filter(|_| written.len() <= directory.buckets() / 4) {
                Some(through) if through < Position::after(upto) => position = through,
                Some(_) => return Ok(Some(written)),
                None => break,
            }
        }
        Ok(None)
    }

    fn append(&self, range: (Bound<&str>, Bound<&str>), directory: &mut Directory) -> Result<()> {
        self.ids(range).try_for_each(|id| id.map(|id| directory.push(id.as_str(), 1)))
    }

    fn ids(&self, range: (Bound<&str>, Bound<&str>)) -> impl Iterator<Item = Result<DocumentId>> {
        DocScan::new(self.state.store().clone(), Some(self.collection), range, Order::Ascending, self.pin.clone())
            .map(|doc| (self.step)().and_then(|()| Ok(doc.map_err(failed)?.id)))
    }
}

fn failed(halt: Halt) -> Error {
    Error::internal(halt.to_string())
}
