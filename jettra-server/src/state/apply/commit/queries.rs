//! Tests changed documents against the filters of a transaction's queries.
//!
//! A transaction may run thousands of lookups that differ only in their values. They are grouped by the paths of their
//! equalities, so a document is tested only against those that name its values. Most of them never meet such a document,
//! and are not parsed at all.

use std::cell::OnceCell;
use std::collections::{BTreeMap, HashMap};

use crate::document::budget::combining_marks::charge_combining_marks;
use crate::document::budget::steps::{Shape, StepBudget};
use crate::document::collation::COLLATION_SCANS;
use crate::document::environment::PARSE_STEPS;
use crate::document::filter::MeteredFilter;
use crate::document::path::Path;
use crate::document::path::member_cache::MemberCache;
use crate::document::path::set::PathSet;
use crate::document::{Collation, Sort, Value, ValueModel};
use crate::error::Result;
use crate::state::command::{ObservedQuery, ReadSet};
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
    level: u64,
    model: ValueModel,
}

struct Query<'a> {
    observed: &'a ObservedQuery,
    filter: OnceCell<Box<MeteredFilter>>,
    /// The sort of [`ObservedQuery::last`].
    sort: Option<Sort>,
}

impl<'a> Queries<'a> {
    /// Prepares the queries of a read set whose values have passed validation.
    pub fn parse(seen: &'a ReadSet, level: u64, model: ValueModel, budget: &StepBudget) -> Result<Self> {
        let mut queries = Queries { groups: BTreeMap::new(), unchanged: HashMap::new(), level, model };
        // The queries are sorted by their text, so lookups on the same paths are usually adjacent.
        let mut rest = &seen.queries[..];
        while let Some(first) = rest.split_off_first() {
            rest = &rest[queries.add_similar(first, rest, budget)?..];
        }

        for values in &seen.values {
            queries.unchanged.extend(values.documents.iter().map(|(id, _)| (id.as_str(), &values.paths)));
        }
        Ok(queries)
    }

    /// Adds a query, and the first of the `following` ones that differ only in their values. Returns their number.
    fn add_similar(
        &mut self,
        first: &'a ObservedQuery,
        following: &'a [ObservedQuery],
        budget: &StepBudget,
    ) -> Result<usize> {
        let model = self.model;
        budget.charge(QUERY_STEPS)?;
        let filter = first.filter.parse(self.level, model, budget)?;

        let equalities = filter.filter().scalar_equalities();
        let paths: Vec<Path> = equalities.iter().map(|(path, _)| Path::clone(path)).collect();
        let key = key_of(equalities.into_iter().map(|(_, value)| value));
        let group = self.groups.entry(paths.clone()).or_default();
        group.entry(key).or_default().push(Query::new(first, Box::new(filter).into(), model)?);

        if following.is_empty() || first.filter.lookup_operands(&paths, model).is_none() {
            return Ok(0);
        }
        for (count, observed) in following.iter().enumerate() {
            let Some(operands) = observed.filter.lookup_operands(&paths, model) else { return Ok(count) };
            budget.charge(QUERY_STEPS + PARSE_STEPS * observed.filter.json.len() as u64)?;
            group.entry(key_of(operands)).or_default().push(Query::new(observed, OnceCell::new(), model)?);
        }
        Ok(following.len())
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
                if query.filter(self.level, self.model)?.matches_measuring(&document, &shape.into(), budget)?
                    && !query.stopped_before(id, inserted, document, shape, budget)?
                {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }
}

impl<'a> Query<'a> {
    fn new(observed: &'a ObservedQuery, filter: OnceCell<Box<MeteredFilter>>, model: ValueModel) -> Result<Self> {
        let sort = observed.last.as_ref().map(|last| last.parse_sort(model)).transpose()?;
        Ok(Query { observed, filter, sort })
    }

    fn filter(&self, level: u64, model: ValueModel) -> Result<&MeteredFilter> {
        if let Some(filter) = self.filter.get() {
            return Ok(filter);
        }
        // The steps were charged when the query was added.
        let filter = self.observed.filter.parse(level, model, &StepBudget::new(u64::MAX))?;
        Ok(self.filter.get_or_init(|| Box::new(filter)))
    }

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
        if !sort.collation.is_simple() {
            charge_combining_marks(&document, budget)?;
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

fn key_of<'a>(values: impl IntoIterator<Item = Value<'a>>) -> Vec<u8> {
    let mut key = Vec::with_capacity(KEY_CAPACITY);
    values.into_iter().for_each(|value| push_key(&mut key, value));
    key
}

fn push_key(key: &mut Vec<u8>, value: Value<'_>) {
    Collation::SIMPLE.push_key(key, Some(value.bytes()), false, value.model());
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::document::Environment;
    use crate::document::filter::LoggedFilter;
    use crate::replay;

    const OBJECT: &str = r#"\{"_id":(1|"1"|"x")(,"a":(0|1|1\.0|"x"|"\\u0078"|\[1\]))?\}"#;

    proptest! {
        #[test]
        fn unparsed_lookups_give_the_same_results_and_steps(
            filters in prop::collection::vec(OBJECT, 1..8),
            documents in prop::collection::vec(OBJECT, 4),
            model in prop::sample::select(vec![ValueModel::Json, ValueModel::Bson]),
        ) {
            // A time costs nothing, but sends every filter through the parser.
            let [lazy, parsed] = [None, Some(1)].map(|now_ms| {
                let query = |json: &String| {
                    let filter = LoggedFilter { json: json.clone(), environment: Environment { now_ms, ..Environment::default() } };
                    ObservedQuery { filter, paths: PathSet::All, last: None }
                };
                let seen = ReadSet { queries: filters.iter().map(query).collect(), ..ReadSet::default() };
                let budget = StepBudget::new(u64::MAX);
                let queries = Queries::parse(&seen, replay::OBSERVED_READS.level, model, &budget).unwrap();

                let mut outcomes = Vec::new();
                for json in documents.iter().map(String::as_bytes) {
                    let gains = queries.may_gain("x", InsertPosition::new(1, 0), json, Shape::of(json), &budget).unwrap();
                    outcomes.push((gains, budget.used()));
                }
                outcomes
            });
            prop_assert_eq!(lazy, parsed);
        }
    }
}
