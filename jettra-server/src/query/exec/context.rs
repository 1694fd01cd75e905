//! The collections that a query reads.

use std::collections::BTreeMap;
use std::sync::Arc;

use bytes::Bytes;

use super::row::Rows;
use super::scan::find;
use crate::document::path::Path;
use crate::document::path::set::PathSet;
use crate::document::sort::NaturalOrder;
use crate::document::vector::VectorField;
use crate::document::{Collate, Collation, Filter, Sort};
use crate::error::{Error, Result};
use crate::query::Database;
use crate::query::logical::{CommandTime, Plan, Report, Scan};
use crate::query::memory::{Budget, Table};
use crate::query::optimize::candidates::Planner;
use crate::query::source::{Found, Items, Source};

/// What indexes can contribute to a scan, judged by their definitions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Access {
    /// Whether the scan reads only a part of the collection.
    pub is_narrowed: bool,
    /// Whether the scan needs no sort.
    pub is_ordered: bool,
}

/// The collections of one database at one revision. A collection that does not exist is empty.
pub trait Collections: Send + Sync {
    /// Starts a scan.
    fn scan(&self, scan: &Scan, budget: &Budget) -> Result<Items<Found>>;

    /// Plans a scan without running it.
    fn access(&self, collection: &str, filter: &Filter, sort: &Sort) -> Result<Access>;

    /// The rows of `$collStats` or `$indexStats`.
    ///
    /// # Errors
    /// `bad_request` for invalid options; `not_found`.
    fn report(&self, collection: &str, _report: &Report) -> Result<Vec<Bytes>> {
        Err(Error::bad_request(format!("the statistics of {collection} are not available in this operation")))
    }

    /// Sets the time for all views, unless it is set.
    fn fix_time(&self, _time: CommandTime) {}

    /// See [`Source::collation`].
    fn collation(&self, _collection: &str) -> Collation {
        Collation::default()
    }

    /// Whether the collection, or the source of the view, has the option `insertionOrder`.
    fn keeps_insertion_order(&self, _collection: &str) -> bool {
        false
    }

    /// See [`Source::is_scalar`].
    fn is_scalar(&self, _collection: &str, _path: &Path) -> bool {
        false
    }

    /// The fields of the vector indexes, each with the name of its index.
    fn vector_fields(&self, _collection: &str) -> Vec<(String, VectorField)> {
        Vec::new()
    }

    /// The stored documents, outside the reads of a transaction; `None` for a view.
    fn for_estimates(&self, _collection: &str) -> Option<Arc<dyn Source>> {
        None
    }

    /// Whether [`Scan::reads`] matters for a collection.
    fn is_observed(&self, _collection: &str) -> bool {
        false
    }

    /// Whether two equal scans may return different rows, because the collection is a view that draws random numbers.
    fn is_random(&self, _collection: &str) -> bool {
        false
    }
}

/// Collections that a function opens by name.
pub struct Sources<F>(pub F);

impl<F: Fn(&str) -> Result<Arc<dyn Source>> + Send + Sync> Collections for Sources<F> {
    fn scan(&self, scan: &Scan, budget: &Budget) -> Result<Items<Found>> {
        find(&(self.0)(&scan.collection)?, scan, budget)
    }

    fn access(&self, collection: &str, filter: &Filter, sort: &Sort) -> Result<Access> {
        let source = (self.0)(collection)?;
        let mut scan = Scan { sort: sort.clone(), goal: Some(1), ..Scan::new(collection, filter.clone()) };
        scan.sort.resolve(source.natural_order());

        let paths = Planner::new(&*source, &scan).candidates();
        Ok(Access {
            is_narrowed: paths.iter().any(|path| path.is_narrowed()),
            is_ordered: paths.iter().any(|path| path.is_ordered()),
        })
    }

    fn collation(&self, collection: &str) -> Collation {
        (self.0)(collection).map(|source| source.collation()).unwrap_or_default()
    }

    fn keeps_insertion_order(&self, collection: &str) -> bool {
        (self.0)(collection).is_ok_and(|source| source.natural_order() == NaturalOrder::ByInsertion)
    }

    fn is_scalar(&self, collection: &str, path: &Path) -> bool {
        (self.0)(collection).is_ok_and(|source| source.is_scalar(path))
    }

    fn vector_fields(&self, collection: &str) -> Vec<(String, VectorField)> {
        let Ok(source) = (self.0)(collection) else { return Vec::new() };
        let mut all = Vec::new();
        for index in source.indexes() {
            let fields = index.definition.vector().into_iter().flat_map(|layout| &layout.fields);
            all.extend(fields.map(|field| (index.definition.name.clone(), field.clone())));
        }
        all
    }

    fn for_estimates(&self, collection: &str) -> Option<Arc<dyn Source>> {
        let source = (self.0)(collection).ok()?;
        Some(source.unrecorded().unwrap_or(source))
    }

    fn is_observed(&self, collection: &str) -> bool {
        (self.0)(collection).is_ok_and(|source| source.observable().is_some())
    }
}

/// The data and the resources of a running query.
#[derive(Clone)]
pub struct Executor {
    pub collections: Arc<dyn Collections>,
    pub budget: Budget,
    /// The database behind `collections`, unless those are only given.
    pub(in crate::query) database: Option<Arc<Database>>,
    /// The collation of the running plan, which also applies to the other collections that it reads.
    pub(super) collation: Option<Collation>,
    /// Whether `$sort` leaves its ties in the order of its input, instead of ordering them by `_id`.
    pub(super) has_stable_sorts: bool,
    /// The arguments of the correlated subquery that is running.
    pub(super) parameters: Bytes,
    /// The rows of the previous iteration of each running recursion, by its number.
    pub(super) working_tables: BTreeMap<usize, Arc<Table>>,
}

/// Starts a plan inside an operator.
pub(super) type StartPlan = fn(Plan, &Executor) -> Result<Rows>;

impl Executor {
    pub fn new(collections: Arc<dyn Collections>, budget: Budget) -> Executor {
        Executor {
            collections,
            budget,
            database: None,
            collation: None,
            has_stable_sorts: false,
            parameters: Bytes::new(),
            working_tables: BTreeMap::new(),
        }
    }

    /// An executor for a statement that reads all of its collections under this collation.
    #[must_use]
    pub fn with_collation(&self, collation: Collation) -> Executor {
        Executor { collation: Some(collation), ..self.clone() }
    }

    pub fn database(&self) -> Option<&Arc<Database>> {
        self.database.as_ref()
    }

    /// The collation of the running plan.
    pub fn collation(&self) -> &Collation {
        self.collation.as_ref().unwrap_or(Collation::SIMPLE)
    }

    /// The collation for a scan of `collection` that names none.
    pub fn default_collation(&self, collection: &str) -> Collation {
        self.collation.clone().unwrap_or_else(|| self.collections.collation(collection))
    }

    /// Plans a scan without running it.
    pub fn access(&self, collection: &str, filter: &Filter, sort: &Sort) -> Result<Access> {
        let (collation, mut filter, mut sort) = (self.default_collation(collection), filter.clone(), sort.clone());
        filter.collate(&collation);
        sort.collate(&collation);
        self.collections.access(collection, &filter, &sort)
    }

    /// The documents of a scan, with their ids.
    pub fn scan(&self, scan: &Scan) -> Result<Items<Found>> {
        if scan.collation.is_none() && self.collation.is_some() {
            return self.collections.scan(&Scan { collation: self.collation.clone(), ..scan.clone() }, &self.budget);
        }
        self.collections.scan(scan, &self.budget)
    }

    /// Whether a document matches `filter`.
    pub fn exists(&self, collection: &str, filter: &Filter) -> Result<bool> {
        let mut reads = PathSet::Nothing;
        reads.add_test(&filter.test);

        let scan = Scan { limit: Some(1), reads, ..Scan::new(collection, filter.clone()) };
        Ok(self.scan(&scan)?.next().transpose()?.is_some())
    }
}
