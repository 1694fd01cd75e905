//! Tests changed documents against the filters of a transaction's queries.
//!
//! A transaction may run thousands of lookups that differ only in their values. They are grouped by the paths of their
//! equalities, so a document is tested only against those that name its values.

use std::collections::{BTreeMap, HashMap};

use crate::document::collation::COLLATION_SCANS;
use crate::document::filter::MeteredFilter;
use crate::document::member_cache::MemberCache;
use crate::document::path::Path;
use crate::document::path_set::PathSet;
use crate::document::steps::{Shape, StepBudget};
use crate::document::{Collation, Sort, Value, ValueModel};
use crate::error::Result;
use crate::state::command::{ObservedQuery, Seen};
use crate::state::model::InsertPosition;

/// Steps to prepare a query or its sort, apart from the filter.
const QUERY_STEPS: u64 = 10_000;
/// An order key costs as much as this many scans of its value at each level.
const KEY_SCANS: u64 = 16;
const KEY_CAPACITY: usize = 128;

/// The queries on one collection.
pub(super) struct Queries<'a> {
    /// By the paths of their equalities, and then by the order key of the values at those paths.
    groups: BTreeMap<Vec<Path>, BTreeMap<Vec<u8>, Vec<Query<'a>>>>,
    /// The parts of documents that are known to be unchanged, by id.
    unchanged: HashMap<&'a str, &'a PathSet>,
    model: ValueModel,
}

struct Query<'a> {
    observed: &'a ObservedQuery,
    filter: MeteredFilter,
    /// The sort of [`ObservedQuery::last`].
    sort: Option<Sort>,
}

impl<'a> Queries<'a> {
    /// Prepares the queries of a read set whose values have passed validation.
    pub fn parse(seen: &'a Seen, level: u64, model: ValueModel, budget: &StepBudget) -> Result<Self> {
        let mut queries = Queries { groups: BTreeMap::new(), unchanged: HashMap::new(), model };
        for observed in &seen.queries {
            budget.charge(QUERY_STEPS)?;
            let filter = observed.filter.parse(level, model, budget)?;
            let sort = observed.last.as_ref().map(|last| last.parse_sort(model)).transpose()?;

            let equalities = filter.filter().scalar_equalities();
            let paths = equalities.iter().map(|(path, _)| Path::clone(path)).collect();
            let mut key = Vec::with_capacity(KEY_CAPACITY);
            equalities.iter().for_each(|(_, value)| push_key(&mut key, *value));
            queries.groups.entry(paths).or_default().entry(key).or_default().push(Query { observed, filter, sort });
        }

        for values in &seen.values {
            queries.unchanged.extend(values.documents.iter().map(|(id, _)| (id.as_str(), &values.paths)));
        }
        Ok(queries)
    }

    pub fn is_empty(&self) -> bool {
        self.groups.is_empty()
    }

    /// Whether the current version of a changed document may have entered the result of a query.
    ///
    /// # Errors
    /// If the budget is exhausted or an expression fails.
    pub fn may_gain(
        &self,
        id: &str,
        inserted: InsertPosition,
        document: &[u8],
        shape: Shape,
        budget: &StepBudget,
    ) -> Result<bool> {
        let document = self.model.value(document);
        let unchanged = self.unchanged.get(id).copied().unwrap_or(&PathSet::Nothing);

        let mut members = MemberCache::new(document);
        for (paths, by_key) in &self.groups {
            let candidates = match scalar_key(paths, &mut members, shape, budget)? {
                Some(key) => by_key.range::<Vec<u8>, _>(&key..=&key),
                None => by_key.range(Vec::new()..),
            };
            for query in candidates.flat_map(|(_, queries)| queries) {
                budget.charge(query.observed.paths.bytes() as u64)?;
                // The query treats such a document as it did in the snapshot.
                if unchanged.covers(&query.observed.paths) {
                    continue;
                }
                if query.filter.matches_measuring(&document, &shape.into(), budget)?
                    && !query.stopped_before(id, inserted, document, shape, budget)?
                {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }
}

impl Query<'_> {
    fn stopped_before(
        &self,
        id: &str,
        inserted: InsertPosition,
        document: Value<'_>,
        shape: Shape,
        budget: &StepBudget,
    ) -> Result<bool> {
        let (Some(last), Some(sort)) = (&self.observed.last, &self.sort) else { return Ok(false) };

        let scans = if sort.collation.is_simple() { KEY_SCANS } else { COLLATION_SCANS };
        for part in &sort.parts {
            budget.charge(2 * shape.walk(&part.path))?;
            let values = Shape::at(&part.path, document);
            budget.charge(scans * values.scan() * (1 + values.depth))?;
        }
        Ok(last.precedes(&sort.values(&document), inserted, id))
    }
}

/// The order key of the values at `paths`; `None` if one is not a single scalar. If one is missing, the key is
/// empty, and no query on these paths has that key.
fn scalar_key(
    paths: &[Path],
    document: &mut MemberCache<'_>,
    shape: Shape,
    budget: &StepBudget,
) -> Result<Option<Vec<u8>>> {
    let mut key = Vec::with_capacity(KEY_CAPACITY);
    for path in paths {
        budget.charge(2 * shape.walk(path))?;
        let found = document.enter(path);
        if !found.any(&mut |_| true) {
            return Ok(Some(Vec::new()));
        }

        let Some(value) = found.scalar().filter(|value| !value.is_object()) else { return Ok(None) };
        budget.charge(KEY_SCANS * value.len() as u64)?;
        push_key(&mut key, value);
    }
    Ok(Some(key))
}

fn push_key(key: &mut Vec<u8>, value: Value<'_>) {
    Collation::SIMPLE.push_key(key, Some(value.bytes()), false, value.model());
}
