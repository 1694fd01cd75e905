//! Collects the ids of a path that does not give the order, and reads their documents by id or by position.

use std::sync::Arc;

use bytes::Bytes;

use super::alternatives::MIN_BRANCHES;
use super::entries::{Entries, Step};
use super::reader::{FETCH_COST, Hit, Pending, Reader, SCAN_COST};
use super::{lookahead, natural};
use crate::error::Result;
use crate::query::logical::Demand;
use crate::query::memory::Reservation;
use crate::query::optimize::access::{ALL_IDS, Access, position_order};
use crate::query::source::Items;
use crate::storage::Order;

/// A path with fewer documents is never given up for a scan of the collection.
const MIN_IDS: u64 = 1_000;

/// The number of documents from which a scan of the whole collection is cheaper than reading them by id.
pub fn max_ids(reader: &Reader) -> u64 {
    (reader.source.estimated_count() * SCAN_COST / FETCH_COST).max(MIN_IDS)
}

enum Branch {
    Index(Box<Entries>),
    Documents(Items<Hit>),
}

/// Reads the branches of a path one after the other, without verifying their hits.
pub struct PathCursor {
    reader: Arc<Reader>,
    pub path: Access,
    /// The current branch, and the number of those that have been started.
    branch: Option<Branch>,
    started: usize,
}

impl PathCursor {
    pub fn new(reader: Arc<Reader>, path: Access) -> PathCursor {
        PathCursor { reader, path, branch: None, started: 0 }
    }

    pub fn step(&mut self) -> Result<Step> {
        let step = match &mut self.branch {
            Some(Branch::Index(entries)) => entries.step()?,
            Some(Branch::Documents(hits)) => hits.next().transpose()?.map_or(Step::End, Step::Hit),
            None => Step::End,
        };
        if !matches!(step, Step::End) {
            return Ok(step);
        }

        self.branch = Some(match self.path.branches().get(self.started) {
            Some(Access::Index(access)) => Branch::Index(Entries::all(&self.reader, access).into()),
            Some(Access::Documents { ids, .. }) => Branch::Documents(self.reader.documents(ids.clone())),
            Some(Access::Union(_)) | None => return Ok(Step::End),
        });
        self.started += 1;
        Ok(Step::Rejected)
    }
}

/// The hits of a path so far. Collecting can pause, so that paths can be compared.
pub struct Collector {
    pub reader: Arc<Reader>,
    cursor: PathCursor,
    /// `None` once there are too many.
    hits: Option<Vec<Hit>>,
    max_hits: u64,
    /// The number of lowest or highest ids that suffice, while every hit is known to match.
    needed: Option<usize>,
    memory: Reservation,
}

fn size(hit: &Hit) -> usize {
    size_of::<Hit>() + hit.id.len() + hit.key.len()
}

impl Collector {
    pub fn new(reader: Arc<Reader>, path: &Access) -> Collector {
        let needed = reader.scan.end().filter(|_| reader.tiebreaker_order().is_some());
        let memory = reader.memory();
        // A scan may have to evaluate every branch for each document.
        let max_hits = max_ids(&reader).saturating_mul(1 + (path.branches().len() / MIN_BRANCHES) as u64);
        Collector {
            cursor: PathCursor::new(reader.clone(), path.clone()),
            reader,
            hits: Some(Vec::new()),
            max_hits,
            needed,
            memory,
        }
    }

    /// The cost so far, with that of reading the collected documents.
    pub fn cost(&self) -> u64 {
        let Some(hits) = &self.hits else { return u64::MAX };
        let fetches = match self.reader.scan.demand {
            Demand::Count if self.cursor.path.is_covered() => 0,
            _ => hits.len().min(self.needed.unwrap_or(usize::MAX)),
        };
        self.reader.work.cost() + FETCH_COST * fetches as u64
    }

    /// Continues until the [cost](Self::cost) reaches `limit`. Returns whether the path has ended before that.
    pub fn advance(&mut self, limit: u64) -> Result<bool> {
        while self.cost() < limit {
            match self.cursor.step()? {
                Step::Hit(hit) => self.add(hit)?,
                Step::Rejected => {}
                Step::End => return Ok(true),
            }
        }
        Ok(false)
    }

    fn add(&mut self, mut hit: Hit) -> Result<()> {
        let is_absent = self.reader.tiebreaker_order().is_some() && !self.reader.locate(&mut hit)?;
        if is_absent || self.reader.is_passed(hit.position, &hit.id) {
            return Ok(());
        }

        if hit.pending == Pending::Residual {
            hit.pending = Pending::Branch(self.cursor.started as u32 - 1);
        }

        // A key would keep its whole block in memory.
        let is_key_read = matches!(self.reader.scan.demand, Demand::Fields { field: Some(_), .. });
        let hit =
            Hit { key: if is_key_read { Bytes::copy_from_slice(&hit.key) } else { Bytes::new() }, body: None, ..hit };
        let Some(hits) = &mut self.hits else { return Ok(()) };
        if hits.len() as u64 >= self.max_hits || !self.memory.try_grow(size(&hit))? {
            self.hits = None;
            self.memory.clear();
            return Ok(());
        }
        self.needed = self.needed.filter(|_| hit.pending == Pending::Nothing);
        hits.push(hit);
        if let Some(needed) = self.needed.filter(|needed| hits.len() / 4 > *needed) {
            sort(hits, &self.reader);
            hits.truncate(needed);
            self.memory.shrink(self.memory.bytes().saturating_sub(hits.iter().map(size).sum()));
        }
        Ok(())
    }

    /// The matching documents, in the order of the scan.
    pub fn finish(mut self) -> Result<Items<Hit>> {
        let reader = self.reader.clone();
        let path = self.cursor.path.clone();
        let mut order = reader.id_order();
        let cutoff = reader.cutoff();
        let hits = match &path {
            Access::Documents { ids, .. } => reader.screened_documents(ids.clone(), cutoff.clone()),
            _ if self.advance(u64::MAX)? => {
                let mut hits = self.hits.unwrap_or_default();
                let mut memory = self.memory;
                sort(&mut hits, &reader);
                order = reader.tiebreaker_order();
                reader.source.announce(hits.len().min(self.needed.unwrap_or(usize::MAX)));
                Box::new(hits.into_iter().inspect(move |hit| memory.shrink(hit.id.len())).map(Ok))
            }
            _ if let Some(direction) = position_order(&reader.scan.sort) => {
                return Ok(natural::hits(reader, direction));
            }
            _ => reader.screened_documents([ALL_IDS].into(), cutoff.clone()),
        };
        let hits = lookahead::verified(&reader, hits, &path);
        if order.is_some() { Ok(hits) } else { reader.sorted_with(hits, cutoff.as_deref()) }
    }
}

/// Sorts by position if that is the order of the scan, or else by id, and removes duplicates.
fn sort(hits: &mut Vec<Hit>, reader: &Reader) {
    if position_order(&reader.scan.sort).is_some() {
        hits.sort_unstable_by(|a, b| reader.tiebreaker(a).cmp(&reader.tiebreaker(b)));
    } else {
        hits.sort_unstable_by(|a, b| a.id.cmp(&b.id));
    }

    hits.dedup_by(|removed, kept| {
        let is_duplicate = removed.id == kept.id;
        if is_duplicate && removed.pending != kept.pending {
            let is_match = removed.pending.min(kept.pending) == Pending::Nothing;
            kept.pending = if is_match { Pending::Nothing } else { Pending::Filter };
        }
        is_duplicate
    });
    if reader.tiebreaker_order() == Some(Order::Descending) {
        hits.reverse();
    }
}
