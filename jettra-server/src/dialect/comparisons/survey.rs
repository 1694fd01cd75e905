//! The search for the values that the comparisons of one attempt meet. It adds nothing to the reads of a transaction.

use std::ops::Bound::Unbounded;
use std::sync::Arc;

use bytes::Bytes;

use super::comparison::{Site, Source};
use super::decision::Decision;
use super::statement::{Statement, Target};
use super::tally::{Need, Tally};
use crate::dialect::diagnostics::{Strictness, strict_error};
use crate::document::{CollectionName, Filter};
use crate::error::Result;
use crate::query::logical::Scan;
use crate::query::{Budget, Database};
use crate::storage::Order;

/// A search begins with this many documents at each end of a collection, where they tend to differ most.
const DOCUMENTS_PER_END: usize = 100;
/// A larger document counts as several.
const BYTES_PER_DOCUMENT: usize = 4 << 10;
/// The search for a mere warning reads as many documents as the statement has, and at least this many.
const MIN_SEARCHED: usize = 1_000;

pub struct Survey<'s> {
    /// `None` if there is nothing to check.
    statement: Option<&'s Statement>,
    tallies: Vec<Tally<'s>>,
    /// The first document that the write selects.
    first_match: Option<Bytes>,
}

/// The documents of one revision, and how many of them each need justifies.
struct Search<'a> {
    database: Arc<Database>,
    budget: &'a Budget,
    is_enforced: bool,
    has_writes: bool,
    examined: usize,
}

impl<'s> Survey<'s> {
    pub(super) fn new(statement: Option<&'s Statement>, tallies: Vec<Tally<'s>>) -> Self {
        Survey { statement, tallies, first_match: None }
    }

    /// Adds a document that the write selects.
    pub fn observe_match(&mut self, document: &Bytes) {
        let Some(Target { source, .. }) = self.statement.and_then(|statement| statement.target.as_ref()) else {
            return;
        };
        self.first_match.get_or_insert_with(|| document.clone());

        self.tallies.retain_mut(|tally| {
            if tally.observe(source, document) {
                tally.witness.get_or_insert_with(|| document.clone());
            }
            !tally.is_settled()
        });
    }

    /// Whether a write that has shown it `observed` matches must look for another one.
    pub fn needs_match(&self, observed: usize) -> bool {
        let is_enforced = self.statement.is_some_and(|statement| statement.is_enforced);
        !self.tallies.is_empty() && (is_enforced || observed < MIN_SEARCHED)
    }

    /// Whether the documents so far may lead to a warning.
    pub fn has_suspects(&self) -> bool {
        self.tallies.iter().any(Tally::is_suspect)
    }

    /// Searches for the values that are missing, and records the warnings. Blocks.
    ///
    /// # Errors
    /// Only if the check is enforced: `bad_request` with the warnings, and those of a scan.
    pub fn finish(mut self, database: &Arc<Database>, budget: &Budget, has_writes: bool) -> Result<()> {
        let Some(statement) = self.statement else { return Ok(()) };

        if !self.tallies.is_empty() {
            let search = Search {
                database: database.unobserved(),
                budget,
                is_enforced: statement.is_enforced,
                has_writes,
                examined: budget.documents_examined() as usize,
            };
            match self.find_values(&search).and_then(|()| self.keep_decisive(statement, &search)) {
                Err(error) if statement.is_enforced => return Err(error),
                Err(_) => self.tallies.clear(),
                Ok(()) => {}
            }
        }

        let warnings: Vec<_> = self.tallies.iter().map(Tally::warning).collect();
        if statement.is_enforced && !warnings.is_empty() {
            return Err(strict_error(warnings, Strictness::All));
        }
        *statement.warnings.lock() = warnings;
        Ok(())
    }

    fn find_values(&mut self, search: &Search<'_>) -> Result<()> {
        let mut sources: Vec<&Source> = self.tallies.iter().flat_map(|tally| tally.comparison.sources()).collect();
        sources.sort_by_key(|source| source.number);
        sources.dedup();

        // An operand shows a mismatch only when the other one has had a value.
        for is_first_round in [true, false] {
            for source in &sources {
                let limit = |tally: &Tally<'_>| match tally.need(source) {
                    need if (need == Need::Value) == is_first_round => search.limit(need),
                    _ => 0,
                };
                if self.tallies.iter().all(|tally| limit(tally) == 0) {
                    continue;
                }

                search.visit(&source.collection, |document, read| {
                    let mut is_needed = false;
                    for tally in self.tallies.iter_mut().filter(|tally| limit(tally) > 0) {
                        tally.observe(source, document);
                        is_needed |= limit(tally) > read;
                    }
                    is_needed
                })?;
            }
        }
        Ok(())
    }

    /// Keeps the suspects that decide whether the write changes some document.
    fn keep_decisive(&mut self, statement: &Statement, search: &Search<'_>) -> Result<()> {
        self.tallies.retain(Tally::is_suspect);
        let leaf = |tally: &Tally<'_>| if let Site::Where(leaf) = tally.comparison.site { Some(leaf) } else { None };
        let doubtful: Vec<usize> = self.tallies.iter().filter_map(leaf).collect();
        let (Some(Target { source, condition }), false) = (&statement.target, doubtful.is_empty()) else {
            return Ok(());
        };

        let collation = search.database.source(source.collection.as_str()).collation();
        let decision = Decision::new(condition, &doubtful, &collation, statement.model);
        let witnesses = self.tallies.iter().filter_map(|tally| tally.witness.clone());
        let known: Vec<Bytes> = self.first_match.take().into_iter().chain(witnesses).collect();

        let mut undecided: Vec<Tally<'s>> = self.tallies.extract_if(.., |tally| leaf(tally).is_some()).collect();
        let mut examine = |document: &Bytes| {
            if decision.depends_on_doubtful_tests(document) {
                let is_affected = |tally: &mut Tally<'_>| {
                    let reads_documents = tally.comparison.sources().next().is_some();
                    !(reads_documents && tally.comparison.reads_only_target()) || tally.observe(source, document)
                };
                self.tallies.extend(undecided.extract_if(.., is_affected));
            }
            !undecided.is_empty()
        };

        if known.iter().all(&mut examine) {
            let limit = search.limit(Need::Proof);
            search.visit(&source.collection, |document, read| examine(document) && read < limit)?;
        }
        Ok(())
    }
}

impl Search<'_> {
    fn limit(&self, need: Need) -> usize {
        match need {
            Need::Nothing => 0,
            Need::Value if self.is_enforced && self.has_writes => usize::MAX,
            Need::Sample | Need::Value => 2 * DOCUMENTS_PER_END,
            Need::Proof if self.is_enforced => usize::MAX,
            Need::Proof => MIN_SEARCHED.max(self.examined),
        }
    }

    /// Shows documents to `visitor` while it returns true. It also gets the number of documents so far.
    fn visit(&self, collection: &CollectionName, mut visitor: impl FnMut(&Bytes, usize) -> bool) -> Result<()> {
        let mut read = 0;
        for document in self.documents(collection.as_str())? {
            self.budget.step()?;
            let document = document?;
            read += document.len().div_ceil(BYTES_PER_DOCUMENT);
            if !visitor(&document, read) {
                break;
            }
        }
        Ok(())
    }

    /// The first documents, the last ones, and then the others.
    fn documents(&self, name: &str) -> Result<Box<dyn Iterator<Item = Result<Bytes>>>> {
        if self.database.is_view(name) {
            // A view may read its whole source for its first row.
            if !self.is_enforced {
                return Ok(Box::new(std::iter::empty()));
            }
            let scan = Scan::new(name, Filter::all(self.database.model()));
            return Ok(Box::new(self.database.executor(self.budget.clone()).scan(&scan)?.map(|row| Ok(row?.body))));
        }

        let source = self.database.source(name);
        let parts = [
            (Order::Ascending, 0, DOCUMENTS_PER_END),
            (Order::Descending, 0, DOCUMENTS_PER_END),
            (Order::Ascending, DOCUMENTS_PER_END, usize::MAX),
        ];
        let found = parts
            .into_iter()
            .flat_map(move |(order, skip, take)| source.documents(Unbounded, Unbounded, order).skip(skip).take(take));
        Ok(Box::new(found.map(|found| Ok(found?.body))))
    }
}
