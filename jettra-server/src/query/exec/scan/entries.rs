//! A cursor over the ranges of an index. It applies the key filters, and seeks past long runs that they reject.

use std::collections::VecDeque;
use std::sync::Arc;

use bytes::Bytes;

use super::reader::{Hit, Pending, Reader, SEEK_COST};
use crate::document::index::key::KEY_PREFIX_BYTES;
use crate::document::index::key_conditions::RejectedRun;
use crate::document::index::special::geo_key::{self, RegionKeys, Verdict};
use crate::document::value::Kind;
use crate::document::value::key_parts::KeyPart;
use crate::error::Result;
use crate::query::optimize::access::{IndexAccess, KeyFilter, KeyRange, KeyTest};
use crate::query::optimize::range::Range;
use crate::query::source::{Entry, Items, Source};
use crate::storage::Order;
use crate::storage::keys::after_prefix;

/// After this many unwanted entries a seek is cheaper than reading on.
const MAX_SKIPPED: usize = 12;
/// After a long run, this many more are assumed to be long before one is measured again.
const ASSUMED_LONG_RUNS: usize = 15;

/// The result of reading one entry.
pub enum Step {
    Hit(Hit),
    Rejected,
    End,
}

pub struct Entries {
    pub reader: Arc<Reader>,
    pub access: Arc<IndexAccess>,
    direction: Order,
    /// The remaining ranges, in the order of reading.
    ranges: VecDeque<KeyRange>,
    /// The entries of the first range.
    open: Option<Items<Entry>>,
    peeked: Option<Hit>,
    skipped: usize,
    /// The number of further runs that [`Self::skip_run`] seeks past without reading them.
    long_runs: usize,
    rejected_run: RejectedRun,
    /// The key of the last step, if it satisfies none of the alternatives.
    rejected_key: Option<Bytes>,
}

impl Entries {
    pub fn new(reader: &Arc<Reader>, access: &Arc<IndexAccess>, ranges: &[KeyRange], direction: Order) -> Entries {
        let mut ranges = ranges.to_vec();
        if direction == Order::Descending {
            ranges.reverse();
        }
        let (reader, access) = (reader.clone(), access.clone());
        Entries {
            reader,
            access,
            direction,
            ranges: ranges.into(),
            open: None,
            peeked: None,
            skipped: 0,
            long_runs: 0,
            rejected_run: RejectedRun::default(),
            rejected_key: None,
        }
    }

    /// All entries of a path, in ascending order.
    pub fn all(reader: &Arc<Reader>, access: &Arc<IndexAccess>) -> Entries {
        Entries::new(reader, access, &access.ranges, Order::Ascending)
    }

    #[inline]
    pub fn step(&mut self) -> Result<Step> {
        self.rejected_key = None;
        let Some((from, to)) = self.ranges.front() else { return Ok(Step::End) };
        if self.open.is_none() {
            self.reader.charge(SEEK_COST)?;
            let open = if self.long_runs > 0 { Source::first_entries } else { Source::entries };
            self.open = Some(open(&*self.reader.source, self.access.index.id, from, to.as_deref(), self.direction));
        }
        let Some(Entry { key, position, id }) = self.open.as_mut().and_then(Iterator::next).transpose()? else {
            self.open = None;
            self.ranges.pop_front();
            return Ok(Step::Rejected);
        };
        self.reader.count_key()?;
        let pending = if key.len() >= KEY_PREFIX_BYTES {
            Pending::Filter
        } else if !self.access.key_filters.is_empty()
            && !self.accepts(&key).map_err(|error| self.reader.blame(error, &id, None))?
        {
            return Ok(Step::Rejected);
        } else if !self.satisfies_alternative(&key) {
            self.rejected_key = Some(key);
            return Ok(Step::Rejected);
        } else if self.is_shape(&key) {
            Pending::Filter
        } else if self.access.residual.is_all() {
            Pending::Nothing
        } else {
            Pending::Residual
        };
        Ok(Step::Hit(Hit { id, key, position, body: None, pending }))
    }

    #[inline]
    pub fn next_hit(&mut self) -> Result<Option<Hit>> {
        if self.peeked.is_some() {
            return Ok(self.peeked.take());
        }
        loop {
            match self.step()? {
                Step::Hit(hit) => return Ok(Some(hit)),
                Step::Rejected => {}
                Step::End => return Ok(None),
            }
        }
    }

    /// The next hit, if its key begins with `prefix`.
    pub fn next_under(&mut self, prefix: &[u8]) -> Result<Option<Hit>> {
        while self.peeked.is_none() {
            match self.step()? {
                Step::Hit(hit) => self.peeked = Some(hit),
                // The run has ended, and the next hit may be far away.
                Step::Rejected if self.rejected_key.as_ref().is_some_and(|key| !key.starts_with(prefix)) => break,
                Step::Rejected => {}
                Step::End => break,
            }
        }
        Ok(self.peeked.take_if(|hit| hit.key.starts_with(prefix)))
    }

    /// Drops the next hits as long as their keys begin with `prefix`.
    pub fn skip_run(&mut self, prefix: &[u8]) -> Result<()> {
        if self.long_runs > 0 && self.peeked.as_ref().is_none_or(|hit| hit.key.starts_with(prefix)) {
            self.long_runs -= 1;
        } else {
            self.long_runs = 0;
            for _ in 0..MAX_SKIPPED {
                if self.next_under(prefix)?.is_none() {
                    return Ok(());
                }
            }
            self.long_runs = ASSUMED_LONG_RUNS;
        }

        self.seek_past(prefix);
        Ok(())
    }

    /// Continues with the first key that begins with `prefix`, or else with the one that would follow it.
    pub fn seek_to(&mut self, prefix: &[u8]) {
        self.seek(if self.direction == Order::Ascending { Some(prefix.to_vec()) } else { after_prefix(prefix) });
    }

    pub fn seek_past(&mut self, prefix: &[u8]) {
        self.seek(if self.direction == Order::Ascending { after_prefix(prefix) } else { Some(prefix.to_vec()) });
    }

    /// Continues from a position just before the key `cut`; `None` is the end of the index.
    fn seek(&mut self, cut: Option<Vec<u8>>) {
        (self.open, self.peeked, self.skipped) = (None, None, 0);
        while let Some((from, to)) = self.ranges.front_mut() {
            match (self.direction, &cut) {
                (Order::Ascending, None) => return self.ranges.clear(),
                (Order::Ascending, Some(cut)) if *from < *cut => from.clone_from(cut),
                (Order::Descending, Some(cut)) if to.as_ref().is_none_or(|to| to > cut) => *to = Some(cut.clone()),
                _ => {}
            }
            if to.as_ref().is_none_or(|to| *from < *to) {
                return;
            }
            self.ranges.pop_front();
        }
    }

    /// The value at a position of a key; `None` if it may be truncated.
    pub fn part<'k>(&self, key: &'k [u8], position: usize) -> Option<KeyPart<'k>> {
        self.access.key_part(&key[..key.len().min(KEY_PREFIX_BYTES - 1)], position + 1)
    }

    fn accepts(&mut self, key: &[u8]) -> Result<bool> {
        for KeyFilter { position, test } in &self.access.clone().key_filters {
            let is_accepted = match test {
                KeyTest::Inside(region) => self.is_inside(key, region),
                KeyTest::Within(ranges) => self.part(key, *position).is_none_or(|part| self.is_within(&part, ranges)),
                KeyTest::Matches(pattern) => match self
                    .part(key, *position)
                    .filter(|part| part.kind == Kind::String)
                    .and_then(|part| part.to_json())
                {
                    Some(json) => pattern.holds(self.reader.scan.sort.model().value(&json), false)?,
                    None => true,
                },
            };
            if !is_accepted {
                return Ok(false);
            }
        }
        self.skipped = 0;
        Ok(true)
    }

    fn satisfies_alternative(&mut self, key: &[u8]) -> bool {
        let Some(alternatives) = &self.access.alternatives else { return true };
        let Some(target) = alternatives.skip_target(key, &self.access.index.definition, self.direction) else {
            return true;
        };

        if let Some(target) = self.rejected_run.add(target) {
            self.seek(Some(target));
        }
        false
    }

    /// Whether a key has only the bounds of a shape, so that the document must decide.
    fn is_shape(&self, key: &[u8]) -> bool {
        matches!(self.access.key_filters[..], [KeyFilter { test: KeyTest::Inside(_), .. }]) && geo_key::is_shape(key)
    }

    fn is_inside(&mut self, key: &[u8], region: &RegionKeys) -> bool {
        debug_assert!(self.direction == Order::Ascending);
        match region.test(key) {
            Verdict::Accept => return true,
            Verdict::Reject => self.skipped = 0,
            Verdict::RejectUntil(next) => {
                self.skipped += 1;
                // A transaction depends on every entry that it reads.
                if self.skipped >= MAX_SKIPPED || self.reader.source.unrecorded().is_some() {
                    self.seek(Some(next));
                }
            }
        }
        false
    }

    fn is_within(&mut self, part: &KeyPart<'_>, ranges: &[Range]) -> bool {
        let (before, after) = ranges.split_at(ranges.partition_point(|range| range.from.as_slice() <= part.bytes));
        let previous_end = before.last().map(|range| range.to.as_deref());
        if previous_end.is_some_and(|end| end.is_none_or(|end| part.bytes < end)) {
            return true;
        }
        self.skipped += 1;
        if self.skipped >= MAX_SKIPPED {
            let next = match self.direction {
                Order::Ascending => after.first().map(|range| range.from.as_slice()),
                Order::Descending => previous_end.flatten(),
            };
            match next {
                Some(bound) if part.prefix.len() + bound.len() <= KEY_PREFIX_BYTES => {
                    self.seek(Some([part.prefix, bound].concat()))
                }
                Some(_) => {}
                None => self.seek_past(part.prefix),
            }
        }
        false
    }
}
