//! Reads documents in the order of their bounds, until no bound reaches the results.
//!
//! That is fast if many documents match the filter. If few do, an index is faster, so the two take turns with equal
//! effort, and an index that ends first restricts the candidates. If the bounds rule out too little, a scan finishes.

use std::sync::Arc;

use super::filter_fields::{FilterFields, MAX_ROW_SETS};
use super::probe::Probe;
use crate::error::Result;
use crate::query::cursor::Cursor;
use crate::query::exec::scan::reader::{Hit, Pending, Reader};
use crate::query::exec::scan::search::top_vectors::TopVectors;
use crate::query::exec::scan::{self, Choice};
use crate::query::logical::Scan;
use crate::query::memory::Reservation;
use crate::query::optimize::access::Access;
use crate::query::source::Found;
use crate::state::{CachedVectors, Candidate, Extent, QuantizedQuery, RowSet, VectorReader};

/// Reading one candidate takes about as long as probing this many index entries.
const ENTRIES_PER_CANDIDATE: usize = 32;
/// The first turn has one candidate for this many cached bytes, so its probes cost less than one pass over the table.
const BYTES_PER_CANDIDATE: usize = 1 << 20;
/// A scan takes over after one of this many documents has been read as a candidate, or after too many passes.
const DOCUMENTS_PER_CANDIDATE: usize = 16;
const MAX_PASSES: usize = 8;
/// The first pass over the table selects this many candidates beyond four for each result.
const SPARE_CANDIDATES: usize = 512;
const PASS_GROWTH: usize = 8;
const MAX_PASS_CANDIDATES: usize = 32_768;

pub struct CachedRanking<'a, 't> {
    /// Has the filter, without the search.
    reader: &'a Arc<Reader>,
    vectors: &'a VectorReader,
    cached: &'a CachedVectors,
    top: &'a mut TopVectors<'t>,
    query: QuantizedQuery,
    /// The current rows that may match and have not been read.
    unread: RowSet,
    /// The lowest of them, in ascending order.
    candidates: std::vec::IntoIter<Candidate>,
    passes: usize,
    /// Each with the rows that it has reached.
    probes: Vec<(Probe, RowSet)>,
    path: Access,
    /// Covers the changed ids and the sets of rows.
    _memory: Reservation,
    pass_memory: Reservation,
}

impl<'a, 't> CachedRanking<'a, 't> {
    /// `None` if there is not enough memory.
    pub fn new(
        reader: &'a Arc<Reader>,
        vectors: &'a VectorReader,
        cached: &'a CachedVectors,
        top: &'a mut TopVectors<'t>,
        mut memory: Reservation,
    ) -> Result<Option<Self>> {
        let probes = Probe::all(reader)?;
        let mut unread = cached.table.all_rows();
        let filter_sets = if top.field.filters.is_empty() { 0 } else { MAX_ROW_SETS };
        if !memory.try_grow((1 + probes.len() + filter_sets) * unread.bytes())? {
            return Ok(None);
        }
        cached.changed.iter().filter_map(|id| cached.table.find(id)).for_each(|row| unread.remove(row));
        FilterFields { reader, table: &cached.table, paths: &top.field.filters }.restrict(&mut unread)?;

        Ok(Some(CachedRanking {
            reader,
            vectors,
            cached,
            query: QuantizedQuery::new(&top.query.vector, top.field.similarity),
            top,
            probes: probes.into_iter().map(|probe| (probe, unread.cleared())).collect(),
            unread,
            candidates: Vec::new().into_iter(),
            passes: 0,
            path: Access::all(&reader.scan.sort),
            pass_memory: memory.sibling(),
            _memory: memory,
        }))
    }

    /// Offers every match that may be among the nearest `limit`.
    pub fn run(mut self, limit: usize) -> Result<Choice> {
        let cached = self.cached;
        for id in &cached.changed {
            self.offer(id.clone())?;
        }

        let is_complete = self.read_candidates(limit)?;
        self.candidates = Vec::new().into_iter();
        self.pass_memory.clear();

        match &cached.table.extent {
            Extent::All if is_complete => {}
            Extent::Through(last) if is_complete => self.scan(Some(Cursor::after_id(last.clone())))?,
            _ => self.scan(None)?,
        }
        Ok(Choice { path: self.path, work: self.reader.work.clone(), losers: Vec::new() })
    }

    /// Returns false if it gives up while unread rows may still be among the results.
    fn read_candidates(&mut self, limit: usize) -> Result<bool> {
        let expected = 4 * limit + SPARE_CANDIDATES;
        let max_candidates = expected + self.reader.source.estimated_count() as usize / DOCUMENTS_PER_CANDIDATE;
        let turn = 1 + limit + self.unread.count() * self.top.field.dimensions / BYTES_PER_CANDIDATE;

        for count in 0..max_candidates {
            if count.is_multiple_of(turn) {
                self.advance_probes(turn * ENTRIES_PER_CANDIDATE)?;
            }
            if self.candidates.as_slice().is_empty() && !self.select_candidates(expected)? {
                return Ok(false);
            }

            let Some(next) = self.candidates.next().filter(|next| self.top.admits(next.min_distance)) else {
                return Ok(true);
            };
            debug_assert!(self.unread.contains(next.row));
            self.unread.remove(next.row);
            self.offer(self.cached.table.id(next.row))?;
        }
        Ok(false)
    }

    /// Passes over the unread rows. Returns false if there is no memory for that, or if it has been done too often.
    fn select_candidates(&mut self, expected: usize) -> Result<bool> {
        let unread = self.unread.count();
        if unread == 0 || self.passes == MAX_PASSES {
            return Ok(unread == 0);
        }

        let mut count =
            expected.saturating_mul(PASS_GROWTH.pow(self.passes as u32)).min(MAX_PASS_CANDIDATES).min(unread);
        self.pass_memory.clear();
        while !self.pass_memory.try_grow(count * Candidate::SCAN_BYTES)? {
            count /= 2;
            if count == 0 {
                return Ok(false);
            }
        }

        self.reader.budget.check()?;
        self.passes += 1;
        self.reader.work.count_vectors(unread as u64);
        self.candidates = self.vectors.nearest(&self.cached.table, &self.query, &self.unread, count).into_iter();
        Ok(true)
    }

    fn advance_probes(&mut self, entries: usize) -> Result<()> {
        let table = &self.cached.table;
        for (probe, rows) in &mut self.probes {
            if !probe.advance(entries as u64, |id| table.find(id).into_iter().for_each(|row| rows.insert(row)))? {
                continue;
            }

            self.unread.intersect(rows);
            self.candidates = Vec::from_iter(self.candidates.by_ref().filter(|one| rows.contains(one.row))).into_iter();
            self.path = probe.cursor.path.clone();
            self.reader.record_use(&self.path);
            self.probes.clear();
            break;
        }
        Ok(())
    }

    fn offer(&mut self, id: String) -> Result<()> {
        metrics::counter!("jettra_vector_candidates_total").increment(1);
        let hit = self.reader.verify(Hit { id, pending: Pending::Filter, ..Hit::default() }, None)?;
        let Some(Hit { id, body: Some(body), .. }) = hit else { return Ok(()) };

        self.reader.work.count_returned();
        self.top.offer(Found { id, body })
    }

    /// Runs the ordinary scan, and offers the matches that have been neither offered nor ruled out.
    fn scan(&mut self, after: Option<Cursor>) -> Result<()> {
        let table = &self.cached.table;
        let scan = Scan { after, ..self.reader.scan.clone() };
        let (matches, choice) = scan::start(&self.reader.source, &scan, &self.reader.budget)?;

        for found in matches {
            let found = found?;
            let is_open = |row| self.unread.contains(row) && self.top.admits(table.min_distance(&self.query, row));
            if !table.extent.contains(&found.id) || table.find(&found.id).is_some_and(is_open) {
                self.top.offer(found)?;
            }
        }

        self.reader.work.include(&choice.work);
        self.path = choice.path;
        Ok(())
    }
}
