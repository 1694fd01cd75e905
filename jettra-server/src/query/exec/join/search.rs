//! Finds the foreign rows for a join that has no equality, but an `ANY`, a range or an `OR` of such conditions.
//!
//! As in `candidates`, an index of the collection serves until a table in memory would have been cheaper. Either finds
//! every row that can match, so the condition of the join still decides.

use std::sync::Arc;

use bytes::Bytes;

use super::candidates::{Candidates, accepted};
use crate::document::expression::Expression;
use crate::document::expression::sql::compare::typed_text;
use crate::document::expression::sql::time_filter;
use crate::document::filter::{Comparison, Condition, Operand, Test};
use crate::document::{Collation, Filter, Sort, Value, ValueModel};
use crate::error::Result;
use crate::query::exec::context::Executor;
use crate::query::logical::{
    ArraySide, Foreign, ForeignCollection, JoinKey, JoinKind, JoinMode, JoinRange, JoinSearch,
};
use crate::query::memory::{KeyRange, RangeEntry, RangeTable};
use crate::query::source::Items;

/// A row that asks for more values uses the table.
const MAX_LOOKUP_VALUES: usize = 1_000;
/// A subquery often needs only its first match. If many rows match, one of the first does, and the search is saved.
const ROWS_BEFORE_SEARCH: usize = 16;

/// The values that one row gives to a search, as JSON.
enum Probe {
    Values(Vec<Vec<u8>>),
    /// For each range of the search.
    Limits(Vec<Limits>),
}

#[derive(Default)]
struct Limits {
    lower: Option<Vec<u8>>,
    upper: Option<Vec<u8>>,
}

/// Whether an index finds the documents for these searches.
pub fn is_indexed(collection: &ForeignCollection, searches: &[JoinSearch], executor: &Executor) -> Result<bool> {
    // An index that finds a string under the collation finds every value.
    let text = |limit: bool| limit.then(|| JoinKey::EXAMPLE.to_vec());
    let example = |search: &JoinSearch| match search {
        JoinSearch::Equal(..) => Probe::Values(text(true).into_iter().collect()),
        JoinSearch::Ranges(ranges) => {
            let limits =
                |range: &JoinRange| Limits { lower: text(range.lower.is_some()), upper: text(range.upper.is_some()) };
            Probe::Limits(ranges.iter().map(limits).collect())
        }
    };

    let model = collection.filter.model();
    let probes: Vec<_> = searches.iter().map(example).enumerate().collect();
    let Some(filter) = filter(searches, &probes, model) else { return Ok(false) };
    Ok(executor.access(collection.name.as_str(), &filter, &Sort::by_id(model))?.is_narrowed)
}

/// The foreign rows that may match a row, in their order.
pub(super) fn candidates_of(candidates: &mut Candidates, row: &[Bytes]) -> Result<Items<Bytes>> {
    let join = candidates.join.clone();
    if join.searches.is_empty() {
        return candidates.of(row);
    }
    if matches!(&join.foreign, Foreign::Collection(collection) if collection.order.is_some()) {
        return in_order(candidates, row);
    }
    // Only the condition knows whether an operand that fails is reached.
    let Ok(probes) = probes(&join.searches, row) else { return candidates.of(row) };
    if probes.is_empty() {
        return Ok(Box::new(std::iter::empty()));
    }

    let state = candidates.state.clone();
    let model = join.condition.model();
    let may_look_up = !matches!(state.range_table.get(), Some(Some(_))) && has_index(candidates)?;
    let lookup = if may_look_up { filter(&join.searches, &probes, model) } else { None };
    if state.range_table.get().is_none() && (lookup.is_none() || candidates.has_paid_for_table()) {
        let table = build_table(candidates)?;
        state.range_table.get_or_init(|| table);
    }

    match (state.range_table.get(), lookup) {
        (Some(Some(table)), _) => {
            let ranges =
                key_ranges(&join.searches, &probes, Keys { collation: candidates.executor.collation(), model });
            let leading = if matches!(join.mode, JoinMode::Repeated(_)) { ROWS_BEFORE_SEARCH } else { 0 };
            Ok(rows_in(table.clone(), ranges, leading))
        }
        (_, Some(filter)) => candidates.look_up(filter),
        (_, None) => candidates.of(row),
    }
}

/// A table never pays for an ordered search, because its reader stops after the first rows.
fn in_order(candidates: &Candidates, row: &[Bytes]) -> Result<Items<Bytes>> {
    let join = &candidates.join;
    let model = join.condition.model();
    let lookup = match probes(&join.searches, row) {
        Ok(probes) if probes.is_empty() => return Ok(Box::new(std::iter::empty())),
        Ok(probes) => filter(&join.searches, &probes, model),
        Err(_) => None,
    };
    candidates.look_up(lookup.unwrap_or_else(|| Filter::all(model)))
}

fn has_index(candidates: &Candidates) -> Result<bool> {
    let join = &candidates.join;
    let known = &candidates.state.is_search_indexed;
    match (known.get(), &join.foreign) {
        (Some(known), _) => Ok(*known),
        (None, Foreign::Collection(collection)) if join.kind != JoinKind::Full => {
            let is_indexed = is_indexed(collection, &join.searches, &candidates.executor)?;
            Ok(*known.get_or_init(|| is_indexed))
        }
        (None, _) => Ok(false),
    }
}

/// The probes of the searches that can match, each with the position of its search.
fn probes(searches: &[JoinSearch], row: &[Bytes]) -> Result<Vec<(usize, Probe)>> {
    let mut probes = Vec::new();
    for (position, search) in searches.iter().enumerate() {
        let probe = match search {
            JoinSearch::Equal(key, array) => {
                let values = values(&key.local, *array == Some(ArraySide::Local), row)?;
                (!values.is_empty()).then_some(Probe::Values(values))
            }
            JoinSearch::Ranges(ranges) => {
                let limits = ranges.iter().map(|range| limits(range, row)).collect::<Result<Option<_>>>()?;
                limits.map(Probe::Limits)
            }
        };
        probes.extend(probe.map(|probe| (position, probe)));
    }
    Ok(probes)
}

/// The value of an expression, or its elements, without NULL.
fn values(expression: &Expression, is_array: bool, row: &[Bytes]) -> Result<Vec<Vec<u8>>> {
    let Some(value) = expression.evaluate_row(row)? else { return Ok(Vec::new()) };
    if !is_array {
        return Ok(vec![value.into_owned()]);
    }
    let elements = expression.model().value(&value).elements();
    Ok(elements.filter(|element| !element.is_null()).map(|element| element.to_vec()).collect())
}

/// `None` if a limit is NULL, so that nothing matches.
fn limits(range: &JoinRange, row: &[Bytes]) -> Result<Option<Limits>> {
    let mut limits = Limits::default();
    for (expression, limit) in [(&range.lower, &mut limits.lower), (&range.upper, &mut limits.upper)] {
        let Some(expression) = expression else { continue };
        let Some(value) = expression.evaluate_row(row)? else { return Ok(None) };
        *limit = (!has_two_orders(expression, &value)).then(|| value.into_owned());
    }
    Ok(Some(limits))
}

/// Whether a value is computed text that is compared as text with some values, and as a date or an ObjectId with others.
fn has_two_orders(expression: &Expression, value: &[u8]) -> bool {
    !expression.is_field() && typed_text(expression.model().value(value)).is_some()
}

/// The filter for an index of the collection; `None` if it would match every document.
fn filter(searches: &[JoinSearch], probes: &[(usize, Probe)], model: ValueModel) -> Option<Filter> {
    let mut branches = Vec::new();
    for (position, probe) in probes {
        let branch = match (&searches[*position], probe) {
            (JoinSearch::Equal(key, _), Probe::Values(values)) if values.len() <= MAX_LOOKUP_VALUES => {
                key.probe(values.iter().map(|value| model.value(value)))
            }
            (JoinSearch::Ranges(ranges), Probe::Limits(limits)) => {
                let tests = ranges.iter().zip(limits).filter_map(|(range, limits)| range_test(range, limits, model));
                tests.fold(Filter::all(model), |all, test| all.and(Filter::new(test, model)))
            }
            _ => return None,
        };
        branches.push(Some(branch).filter(|branch| !branch.is_all())?);
    }

    if branches.len() == 1 {
        return branches.pop();
    }
    Some(Filter::new(Test::Any(branches.into_iter().map(|branch| branch.test).collect()), model))
}

fn range_test(range: &JoinRange, limits: &Limits, model: ValueModel) -> Option<Test> {
    if range.is_chronological {
        let lower = limits.lower.as_deref().map(|json| model.value(json));
        let upper = limits.upper.as_deref().map(|json| model.value(json));
        return time_filter::between(range.field.as_ref()?, lower, upper, model);
    }

    let compare = |comparison, limit: &Option<Vec<u8>>| {
        Some(Condition::Compare(comparison, Operand::new(model.value(limit.as_ref()?))))
    };
    let condition =
        match (compare(Comparison::GreaterOrEqual, &limits.lower), compare(Comparison::LessOrEqual, &limits.upper)) {
            (Some(lower), Some(upper)) => Condition::All(vec![lower, upper]),
            (lower, upper) => lower.or(upper)?,
        };
    Some(Test::At(range.field.clone()?, condition))
}

/// Encodes values as the keys of the table.
#[derive(Clone, Copy)]
struct Keys<'c> {
    collation: &'c Collation,
    model: ValueModel,
}

impl Keys<'_> {
    fn ordered(self, json: &[u8], is_descending: bool) -> Vec<u8> {
        let mut key = Vec::new();
        self.collation.push_key(&mut key, Some(json), is_descending, self.model);
        key
    }

    /// Text gets the key of the date or the ObjectId that it may equal.
    fn equal(self, value: Value<'_>) -> Vec<u8> {
        self.ordered(typed_text(value).as_deref().unwrap_or(&value), false)
    }
}

/// The table limits its second key only from below, so a key with only an upper limit is reversed.
fn is_reversed(second: &JoinRange) -> bool {
    second.lower.is_none()
}

fn key_ranges(searches: &[JoinSearch], probes: &[(usize, Probe)], keys: Keys<'_>) -> Vec<KeyRange> {
    let mut all = Vec::new();
    for &(index, ref probe) in probes {
        match (&searches[index], probe) {
            (JoinSearch::Ranges(ranges), Probe::Limits(limits)) => {
                let key =
                    |limit: &Option<Vec<u8>>, is_reversed| limit.as_ref().map(|json| keys.ordered(json, is_reversed));
                let min_second = ranges.get(1).and_then(|second| match is_reversed(second) {
                    true => key(&limits[1].upper, true),
                    false => key(&limits[1].lower, false),
                });
                all.push(KeyRange {
                    index,
                    min: key(&limits[0].lower, false).unwrap_or_default(),
                    max: key(&limits[0].upper, false),
                    min_second: min_second.unwrap_or_default(),
                });
            }
            (_, Probe::Values(values)) => {
                let mut values: Vec<_> = values.iter().map(|value| keys.equal(keys.model.value(value))).collect();
                values.sort_unstable();
                values.dedup();
                all.extend(values.into_iter().map(|key| KeyRange {
                    index,
                    min: key.clone(),
                    max: Some(key),
                    ..KeyRange::default()
                }));
            }
            (JoinSearch::Equal(..), Probe::Limits(_)) => debug_assert!(false, "a probe does not fit its search"),
        }
    }
    all
}

/// `None` if the rows do not fit into memory.
fn build_table(candidates: &Candidates) -> Result<Option<Arc<RangeTable>>> {
    let join = &candidates.join;
    let keys = Keys { collation: candidates.executor.collation(), model: join.condition.model() };
    let mut table = RangeTable::new(join.searches.len(), candidates.memory.sibling());
    let mut payload = Vec::new();

    for (number, row) in (0_u64..).zip(candidates.rows(None)?) {
        let Some(row) = accepted(join, row?)? else { continue };
        let entries = join.searches.iter().map(|search| entries(search, row.columns(), keys)).collect();

        candidates.encode(number, &row, &mut payload);
        if !table.try_push(&payload, entries)? {
            return Ok(None);
        }
    }

    table.finish();
    Ok(Some(Arc::new(table)))
}

/// The entries of a foreign row; `None` if only the condition can tell which rows it matches.
fn entries(search: &JoinSearch, row: &[Bytes], keys: Keys<'_>) -> Option<Vec<RangeEntry>> {
    let ranges = match search {
        JoinSearch::Ranges(ranges) => ranges,
        JoinSearch::Equal(key, array) => {
            let values = values(&key.foreign, *array == Some(ArraySide::Foreign), row).ok()?;
            let entry = |value: &Vec<u8>| RangeEntry {
                key: keys.equal(keys.model.value(value)).into(),
                second: Box::default(),
            };
            return Some(values.iter().map(entry).collect());
        }
    };

    let mut encoded = [Vec::new(), Vec::new()];
    for (position, range) in ranges.iter().enumerate() {
        let Some(value) = range.foreign.evaluate_row(row).ok()? else { return Some(Vec::new()) };
        if has_two_orders(&range.foreign, &value) {
            return None;
        }
        encoded[position] = keys.ordered(&value, position == 1 && is_reversed(range));
    }

    let [key, second] = encoded;
    Some(vec![RangeEntry { key: key.into(), second: second.into() }])
}

/// The first `leading` rows, and then the later ones in the ranges.
fn rows_in(table: Arc<RangeTable>, ranges: Vec<KeyRange>, leading: usize) -> Items<Bytes> {
    let leading = leading.min(table.row_count());
    let searched = table.clone();
    let later = std::iter::once_with(move || searched.find(&ranges)).flatten().filter(move |number| *number >= leading);
    Box::new((0..leading).chain(later).map(move |number| Ok(table.row(number))))
}
