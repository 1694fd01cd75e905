//! The facts about documents that decide to which source an unqualified field belongs. They are read at the revision of
//! the statement, through scans that a transaction validates.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use crate::dialect::checks::{self, Proofs, near_path};
use crate::dialect::text::SourcePosition;
use crate::document::filter::{Condition, Test};
use crate::document::path::Path;
use crate::document::path::set::PathSet;
use crate::document::{CollectionName, Filter, Sort, ValueModel};
use crate::error::Result;
use crate::query::exec::Executor;
use crate::query::logical::Scan;
use crate::query::source::{Found, Items};

/// In a join, a collection has the fields of this many documents with the least ids.
pub(in crate::dialect) const SAMPLE_DOCUMENTS: usize = 100;
/// The bytes of field names that are kept for one collection. With more, the sample is read again for each name.
const MAX_NAME_BYTES: usize = 8 << 10;

pub(in crate::dialect) struct FieldFinder<'a> {
    executor: &'a Executor,
    proofs: Option<&'a Proofs>,
    model: ValueModel,
    /// The top-level fields in the sample of each collection, if they are kept.
    names: RefCell<BTreeMap<CollectionName, Option<BTreeSet<String>>>>,
    stored: RefCell<BTreeMap<(CollectionName, Path), bool>>,
    /// Each field that was decided, with the name of its source.
    pub choices: RefCell<BTreeSet<(String, String)>>,
}

impl<'a> FieldFinder<'a> {
    pub fn new(executor: &'a Executor, proofs: Option<&'a Proofs>, model: ValueModel) -> Self {
        FieldFinder {
            executor,
            proofs,
            model,
            names: RefCell::default(),
            stored: RefCell::default(),
            choices: RefCell::default(),
        }
    }

    /// Whether the sample of one of the collections has a top-level field.
    pub fn is_sampled(&self, collections: &[CollectionName], name: &str) -> Result<bool> {
        let mut names = self.names.borrow_mut();
        for collection in collections {
            if !names.contains_key(collection) {
                names.insert(collection.clone(), self.sampled_names(collection)?);
            }
            let is_found = match names.get(collection) {
                Some(Some(names)) => names.contains(name),
                _ => self.search_sample(collection, name)?,
            };
            if is_found {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn sampled_names(&self, collection: &CollectionName) -> Result<Option<BTreeSet<String>>> {
        // A transaction would depend on every field of these documents.
        if self.executor.collections.is_observed(collection.as_str()) {
            return Ok(None);
        }

        let mut names = BTreeSet::new();
        let mut bytes = 0;
        for found in self.sample(collection, PathSet::All)? {
            for (name, _) in self.model.value(&found?.body).members() {
                if !names.contains(&*name) {
                    bytes += name.len() + size_of::<String>();
                    names.insert(name.into_owned());
                }
                if bytes > MAX_NAME_BYTES {
                    return Ok(None);
                }
            }
        }
        Ok(Some(names))
    }

    fn search_sample(&self, collection: &CollectionName, name: &str) -> Result<bool> {
        let mut reads = PathSet::Nothing;
        reads.add_names([name]);
        for found in self.sample(collection, reads)? {
            if self.model.value(&found?.body).member(name).is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn sample(&self, collection: &CollectionName, reads: PathSet) -> Result<Items<Found>> {
        let all = Scan::new(collection.as_str(), Filter::all(self.model));
        let sort = Sort::by_id(self.model).ignoring_insertion();
        self.executor.scan(&Scan { sort, limit: Some(SAMPLE_DOCUMENTS), reads, ..all })
    }

    /// Whether any document of the collections has a path. If none has, they are read to their ends.
    pub fn is_stored(&self, collections: &[CollectionName], path: &Path) -> Result<bool> {
        let mut stored = self.stored.borrow_mut();
        for collection in collections {
            let key = (collection.clone(), path.clone());
            let is_found = match stored.get(&key) {
                Some(known) => *known,
                None => self.search(collection, path)?,
            };
            stored.insert(key, is_found);
            if is_found {
                return Ok(true);
            }
        }
        Ok(false)
    }

    fn search(&self, collection: &CollectionName, path: &Path) -> Result<bool> {
        let Executor { collections, budget, .. } = self.executor;
        let name = collection.as_str();

        // A transaction must record the search, so it cannot take the result of an earlier one.
        if let (Some(proofs), Some(database)) = (self.proofs, self.executor.database())
            && !collections.is_observed(name)
            && !database.is_view(name)
        {
            return checks::is_stored(path, std::slice::from_ref(collection), database, budget, proofs);
        }
        self.executor.exists(name, &Filter::new(Test::At(path.clone(), Condition::Exists(true)), self.model))
    }

    /// Whether the collections have documents, none of which has the path.
    pub fn is_absent(&self, collections: &[CollectionName], path: &Path) -> Result<bool> {
        if self.is_stored(collections, path)? {
            return Ok(false);
        }
        for collection in collections {
            if self.executor.exists(collection.as_str(), &Filter::all(self.model))? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// A path in the sample that is nearly `path`.
    pub fn spelling(&self, collection: &CollectionName, path: &Path) -> Result<Option<String>> {
        for found in self.sample(collection, PathSet::Nothing)? {
            if let Some(stored) = near_path(path.text(), self.model.value(&found?.body)) {
                return Ok(Some(stored));
            }
        }
        Ok(None)
    }
}

/// A field without a qualifier that was bound to the source of a subquery.
#[derive(Debug, Clone)]
pub(in crate::dialect) struct Unqualified {
    pub path: Path,
    pub place: SourcePosition,
    pub inner: Vec<CollectionName>,
    /// The collections of the enclosing queries.
    pub outer: Vec<CollectionName>,
    /// Whether a derived table there has a column of this name.
    pub is_outer_column: bool,
}

impl Unqualified {
    /// Whether only an enclosing query has the field.
    pub fn is_outer(&self, finder: &FieldFinder<'_>) -> Result<bool> {
        Ok(finder.is_absent(&self.inner, &self.path)?
            && (self.is_outer_column || finder.is_stored(&self.outer, &self.path)?))
    }

    /// Fails if only an enclosing query has the field.
    pub fn check(&self, finder: &FieldFinder<'_>) -> Result<()> {
        let path = &self.path;
        if self.is_outer(finder)? {
            return Err(self.place.error(format!(
                "{path} is a field of the enclosing statement but of no document in the subquery: qualify it with its collection"
            )));
        }
        Ok(())
    }
}
