//! Records a scan by its filter and by the used values of its matches.

use std::sync::Arc;

use super::reads::Read;
use super::recorded_scan::RecordedScan;
use super::source::{ReadRecorder, TransactionSource};
use super::writes::Documents;
use crate::document::Sort;
use crate::document::path::set::PathSet;
use crate::error::{Cause, Result};
use crate::query::logical::Scan;
use crate::query::source::{Candidates, Found, Items, Observable, Observer, Source};
use crate::state::{ObservedQuery, ScanPosition};

/// A scan of a whole collection that returns more documents depends on the collection, which keeps its commit small.
const MAX_UNINDEXED_MATCHES: usize = 10_000;

impl Observable for TransactionSource {
    fn observe(&self, scan: &Scan, is_narrowed: &dyn Fn() -> bool) -> Option<Box<dyn Observer>> {
        let (filter, is_exact) = scan.filter.logged(self.feature_level);
        // A condition that `apply` cannot evaluate may still narrow a range.
        if !is_exact && is_narrowed() {
            return None;
        }

        let query = ObservedQuery { filter, paths: scan.deciding_paths(), last: None };
        let mut equalities = Vec::new();
        for (path, value) in scan.filter.scalar_equalities() {
            equalities.extend(path.text().as_bytes().iter().chain(value.bytes()));
        }
        if !self.noting.record(|reads| reads.has_capacity(&query, &equalities)) {
            return None;
        }

        let mut used = scan.reads.clone();
        used.add(&query.paths);
        let mut sort = scan.sort.clone();
        sort.resolve(self.natural_order());
        Some(Box::new(ScanObserver {
            source: Arc::new(self.without_records()),
            noting: self.noting.clone(),
            own: self.own.clone(),
            query,
            equalities,
            used,
            sort,
            offset: scan.offset,
            has_limit: scan.row_goal().is_some(),
        }))
    }
}

struct ScanObserver {
    source: Arc<dyn Source>,
    noting: Arc<ReadRecorder>,
    own: Arc<Documents>,
    query: ObservedQuery,
    /// The text of the equalities by which `apply` finds the query.
    equalities: Vec<u8>,
    /// The paths that are used in each returned document.
    used: PathSet,
    sort: Sort,
    offset: usize,
    has_limit: bool,
}

impl Observer for ScanObserver {
    fn source(&self) -> Arc<dyn Source> {
        self.source.clone()
    }

    fn record(self: Box<Self>, mut matches: Items<Found>, candidates: Candidates<'_>) -> Result<Items<Found>> {
        let observer: Arc<ScanObserver> = self.into();
        if let Candidates::Ids(ids) = &candidates {
            ids.iter().try_for_each(|id| observer.record_candidate(id))?;
        } else {
            if !observer.own.is_empty() {
                observer.noting.record(|reads| reads.scan_own(&observer.query.paths));
            }
            let shared = observer.clone();
            matches =
                Box::new(RecordedScan::new(matches, &observer.noting.work, move |last| shared.record_query(last)));
        }

        let is_unbounded = matches!(candidates, Candidates::Collection) && !observer.has_limit;
        let max_matches = if is_unbounded { MAX_UNINDEXED_MATCHES } else { usize::MAX };
        Ok(Box::new(matches.enumerate().map(move |(position, found)| {
            match &found {
                _ if position > max_matches => {}
                Err(error) if error.has_cause(Cause::NeedsThread) => {}
                Ok(found) if position < max_matches => {
                    let paths = if position < observer.offset { &observer.query.paths } else { &observer.used };
                    observer.record_document(&found.id, &found.body, paths);
                }
                _ => observer.noting.record(|reads| reads.read_collection()),
            }
            found
        })))
    }

    fn record_unread_matches(&self) {
        // `apply` ignores a document if another read shows that it is unchanged at the paths of the query.
        let query = ObservedQuery { paths: self.used.clone(), ..self.query.clone() };
        self.noting.record(|reads| {
            if !self.own.is_empty() {
                reads.scan_own(&query.paths);
            }
            reads.query(query, &self.equalities, self.source.model());
        });
    }

    fn record_failure(&self) {
        self.noting.record(|reads| reads.read_collection());
    }
}

impl ScanObserver {
    /// Records why a document that the filter names matches or not. Such a scan needs no search for phantoms.
    fn record_candidate(&self, id: &str) -> Result<()> {
        match self.source.document(id)? {
            Some(body) => self.record_document(id, &body, &self.query.paths),
            None if self.own.contains_key(id) => {}
            None => self.noting.record(|reads| reads.read(Read::Document(id.to_owned(), 0)))?,
        }
        Ok(())
    }

    fn record_document(&self, id: &str, body: &[u8], paths: &PathSet) {
        self.noting.record(|reads| match self.own.contains_key(id) {
            true => reads.observe_own(id, paths),
            false => reads.observe(id, self.source.model().value(body), paths),
        });
    }

    fn position_of(&self, found: &Found) -> Option<ScanPosition> {
        let mut position = ScanPosition::of(&found.id, &found.body, &self.sort)?;
        if self.sort.uses_insertion {
            position.inserted = Some(self.source.position(&found.id).ok()??);
        }
        Some(position)
    }

    /// Records the query up to its `last` consumed match, or to its end.
    fn record_query(&self, last: Option<&Found>) {
        let last = last.and_then(|last| self.position_of(last));
        let query = ObservedQuery { last, ..self.query.clone() };
        self.noting.record(|reads| reads.query(query, &self.equalities, self.source.model()));
    }
}
