//! What one index can do for a query: its key ranges, the conditions that remain, and the order that it gives.

use super::access::{IndexAccess, IndexOrder, KeyFilter, KeyRange, KeyTest, MAX_MERGED, Sortedness, Ties, direction};
use super::bounds::{Bounds, KeyPath, MAX_CONDITIONS, Scope};
use super::range::Range;
use crate::document::Collation;
use crate::document::filter::{Condition, Filter, Test, implies, needs_one_of};
use crate::document::index::contents::Contents;
use crate::document::index::key::KEY_PREFIX_BYTES;
use crate::document::sort::{Sort, SortPart};
use crate::document::value::order_key;
use crate::query::source::Index;
use crate::storage::keys::after_prefix;

/// The most combinations of values at several paths that are looked up one by one.
const MAX_COMBINATIONS: usize = 1_000;
/// The most streams that are merged if all rows are wanted.
const MAX_STREAMS: usize = 4;
/// A longer list of values is looked up only at the first path of an index.
const MAX_LATER_VALUES: usize = 1_000;

/// The part of a scan that decides its access paths.
#[derive(Clone, Copy)]
pub(super) struct Request<'a> {
    /// Tests that all hold. Those from position `required` on follow from the others.
    pub conjuncts: &'a [&'a Test],
    pub required: usize,
    /// Whether, without arrays, all tests with expressions follow in turn from those from position `required` on.
    pub is_implied_equivalent: bool,
    pub sort: &'a Sort,
    /// Whether only the first documents are wanted.
    pub is_limited: bool,
    /// The longest list of values that becomes key ranges.
    pub max_values: usize,
    /// Whether the path is read in a later state, in which the [`Contents`] of an index may have changed.
    pub is_for_later: bool,
    /// Whether entries with equal keys are in insertion order instead of by id.
    pub has_positions: bool,
}

/// The bounds that are used at one path of an index.
struct Constraint {
    bounds: Bounds,
    scope: Scope,
    /// The conjuncts that say nothing else.
    covered: Vec<usize>,
}

/// The ranges of the first paths, before they are combined.
struct Seek {
    /// The encoded values at each path that has single values.
    points: Vec<Vec<Vec<u8>>>,
    /// The encoded ranges at the next path.
    ranges: Option<Vec<Range>>,
}

impl Request<'_> {
    /// The reason that an index lacks documents that may match, if it does.
    pub fn obstacle(&self, index: &Index) -> Option<&'static str> {
        let definition = &index.definition;
        let is_scalar = !self.is_for_later && !index.contents.has(Contents::ARRAYS);
        if !index.is_ready || definition.model != self.sort.model() {
            Some("not_ready")
        } else if definition.hidden {
            Some("hidden")
        } else if definition
            .filter
            .as_ref()
            .is_some_and(|partial| !self.implies(partial, definition.filter_collation()))
        {
            Some("filter_not_implied")
        } else if definition.sparse
            && !definition.keys.is_empty()
            && !needs_one_of(self.conjuncts, &definition.keys, definition.model, is_scalar)
        {
            Some("sparse_would_miss")
        } else {
            None
        }
    }

    /// Whether every match satisfies the filter of a partial index that has this collation.
    fn implies(&self, partial: &Filter, collation: &Collation) -> bool {
        let is_comparable = |test: &&Test| test.suits(collation) || !partial.test.compares_strings();
        implies(&Vec::from_iter(self.conjuncts.iter().copied().filter(is_comparable)), partial)
    }

    pub fn key_path<'i>(&self, index: &'i Index, position: usize) -> KeyPath<'i> {
        KeyPath {
            path: &index.definition.keys[position].path,
            model: self.sort.model(),
            collation: index.definition.collation(),
            is_multikey: index.is_multikey_at(position),
            is_scalar: !index.contents.has(Contents::ARRAYS),
            max_values: if position == 0 { self.max_values } else { self.max_values.min(MAX_LATER_VALUES) },
        }
    }

    /// Whether the query has a condition on a path of an index.
    pub fn constrains(&self, index: &Index, position: usize) -> bool {
        let path = self.key_path(index, position);
        self.conjuncts.iter().any(|test| path.occurs_in(test))
    }

    /// The wanted values at a path, given the scopes of the bounds at the `earlier` paths.
    ///
    /// Outside one `$elemMatch`, each condition on an array may be met by another key. Only one of them counts then:
    /// that of the earlier path, and among those of one path, number `variant`.
    fn bounds(&self, index: &Index, position: usize, variant: usize, earlier: &[Scope]) -> Option<Constraint> {
        let path = self.key_path(index, position);
        let mut found = Vec::new();
        let mut covered = Vec::new();
        for (n, test) in self.conjuncts.iter().enumerate() {
            let before = found.len();
            let is_exact = path.collect(test, &mut |bounds, scope| found.push((bounds, scope, n)));
            if found.len() > MAX_CONDITIONS {
                found.truncate(MAX_CONDITIONS);
                break;
            }
            if is_exact && (found.len() == before + 1 || !path.is_multikey) {
                covered.push(n);
            }
        }

        let is_in_same_key = |scope: &Scope, other_position: usize, other: &Scope| {
            index.shared_array(position, other_position).is_none_or(|depth| scope.shares_element(other, depth))
        };
        if path.is_multikey {
            found.retain(|(bounds, scope, _)| {
                earlier.iter().enumerate().all(|(n, other)| is_in_same_key(scope, n, other))
                    && !(index.definition.omits_nulls() && bounds.depend_on_missing(path.model))
            });
            found.sort_by_key(|(bounds, ..)| bounds.breadth());
        }

        let (mut bounds, scope, conjunct) = found.remove(variant.min(found.len().checked_sub(1)?));
        covered.retain(|n| !path.is_multikey || *n == conjunct);
        for (other, ..) in found.iter().filter(|(_, other, _)| is_in_same_key(&scope, position, other)) {
            bounds = bounds.intersection(other);
        }

        if index.definition.unique && path.model.is_json() {
            bounds = bounds.with_missing_as_null();
            covered.retain(|_| bounds.are_exact);
        }
        Some(Constraint { bounds, scope, covered })
    }

    /// The access path of an index that has no [obstacle](Self::obstacle). It may have neither bounds nor an order.
    pub fn path(&self, index: &Index, variant: usize) -> IndexAccess {
        let (mut seek, mut bounds, mut key_filters) =
            (Seek { points: Vec::new(), ranges: None }, Vec::new(), Vec::new());
        let (mut is_covered, mut has_order) = (vec![false; self.conjuncts.len()], true);
        // The null key of a unique `json` index also stands for a missing field, which a sort puts first.
        let merges_nulls = index.definition.unique && self.sort.model().is_json();
        let mut scopes = Vec::new();
        for (position, part) in index.definition.keys.iter().enumerate() {
            let Some(Constraint { bounds: found, scope, covered }) = self.bounds(index, position, variant, &scopes)
            else {
                continue;
            };
            if seek.points.len() == position && seek.extend(&found, part) {
                has_order &= !merges_nulls || found.are_exact || !found.are_points || !self.sorts_by(part);
                bounds.push(found.ranges);
                scopes.push(scope);
            } else if index.is_multikey_at(position) {
                // An ordered scan returns a document at its first key in the ranges, which a filter might reject.
                continue;
            } else {
                key_filters.push(KeyFilter { position, test: KeyTest::Within(encoded(&found.ranges, part)) });
            }
            covered.into_iter().for_each(|n| is_covered[n] = true);
        }
        self.cover_expressions(index, &mut is_covered);
        key_filters.extend(self.patterns(index));
        let equalities = seek.points.len();
        has_order &= !merges_nulls || index.definition.keys.len() <= equalities + 1;
        let (ranges, are_exact) = seek.key_ranges(&seek.prefixes(equalities));
        let residual = self.conjuncts[..self.required].iter().zip(is_covered);
        let residual =
            residual.filter(|(_, is_covered)| !(are_exact && *is_covered)).map(|(test, _)| Test::clone(test));
        IndexAccess {
            index: index.clone(),
            order: has_order.then(|| self.order(index, &seek, &ranges)).flatten(),
            residual: Filter::new(Test::All(residual.collect()), self.sort.model()),
            bounds,
            equalities,
            ranges,
            key_filters,
            alternatives: None,
            key_offset: 0,
        }
    }

    /// Marks the expressions as covered if the index decides conditions that are equivalent to them.
    fn cover_expressions(&self, index: &Index, is_covered: &mut [bool]) {
        let (required, implied) = is_covered.split_at_mut(self.required);
        let is_ordinary = index.definition.layout().is_none() && !index.contents.has(Contents::ARRAYS);
        if self.is_implied_equivalent && is_ordinary && !implied.is_empty() && !implied.contains(&false) {
            required.iter_mut().zip(self.conjuncts).for_each(|(covered, test)| *covered |= test.has_expression());
        }
    }

    pub fn sorts_by(&self, key: &SortPart) -> bool {
        self.sort.parts.iter().any(|part| part.path == key.path)
    }

    /// The regular expressions that can reject an entry without its document.
    fn patterns(&self, index: &Index) -> impl Iterator<Item = KeyFilter> {
        self.conjuncts.iter().filter(|_| index.definition.collation().is_simple()).filter_map(|test| {
            let Test::At(path, Condition::Regex(pattern)) = test else { return None };
            let position = index.definition.keys.iter().position(|part| part.path == *path)?;
            (!index.is_multikey_at(position)).then(|| KeyFilter { position, test: KeyTest::Matches(pattern.clone()) })
        })
    }

    /// The better of two ways to get the order: to read the ranges one after the other, or to merge one stream for
    /// each combination of values.
    fn order(&self, index: &Index, seek: &Seek, ranges: &[KeyRange]) -> Option<IndexOrder> {
        let equalities = seek.points.len();
        let bounded = equalities + usize::from(seek.ranges.is_some());
        let constant = seek.points.iter().take_while(|points| points.len() == 1).count();
        let single = self.order_after(index, constant, bounded);
        let sortedness = single.as_ref().map_or(Sortedness::Unsorted, |order| order.ties.sortedness());
        if seek.combinations() <= if self.is_limited { MAX_MERGED } else { MAX_STREAMS }
            && let Some(merged) = self.order_after(index, equalities, bounded)
            && merged.ties.sortedness() > sortedness
        {
            let stream = |prefix: Vec<u8>| (prefix.clone(), seek.key_ranges(&[prefix]).0);
            return Some(IndexOrder { streams: seek.prefixes(equalities).into_iter().map(stream).collect(), ..merged });
        }
        single.map(|order| IndexOrder { streams: vec![(seek.prefixes(constant).concat(), ranges.to_vec())], ..order })
    }

    /// The order of entries whose first `constant` values are equal. The first `bounded` paths have bounds.
    fn order_after(&self, index: &Index, constant: usize, bounded: usize) -> Option<IndexOrder> {
        let (fixed, keys) = index.definition.keys.split_at(constant);
        let is_fixed =
            |part: &&SortPart| !index.multikey.covers(&part.path) && fixed.iter().any(|key| key.path == part.path);
        // No path after `_id` matters.
        let wanted = self.sort.parts.iter().take_while(|part| !self.sort.is_id(part)).filter(|part| !is_fixed(part));
        let ids_descend = self.sort.parts.iter().any(|part| self.sort.is_id(part) && part.is_descending);
        let is_backward = wanted.clone().next().map_or(ids_descend, |part| part.is_descending)
            != keys.first().is_some_and(|key| key.is_descending);
        let descends = |key: &SortPart| key.is_descending != is_backward;
        let collation = index.definition.collation();
        let pairs = keys.iter().zip(wanted.clone()).filter(|_| *collation == self.sort.collation);
        let sorted =
            pairs.take_while(|(key, part)| key.path == part.path && descends(key) == part.is_descending).count();
        let sorted = (constant..constant + sorted).take_while(|n| starts_at_sort_value(index, *n, bounded)).count();
        // Under its own collation, a sort that names `_id` has checked that the ids keep their order.
        let has_id_order = collation.is_simple()
            || (*collation == self.sort.collation
                && !self.sort.is_natural()
                && self.sort.parts.iter().any(|part| self.sort.is_id(part)));
        let ties = match keys.get(sorted) {
            _ if sorted < wanted.count() => self.is_limited.then_some(Ties::SortDocuments)?,
            None if self.has_positions != self.sort.uses_insertion => Ties::SortIds(direction(ids_descend)),
            None if is_backward == ids_descend => Ties::InOrder,
            None => Ties::Reversed,
            Some(_) if self.sort.uses_insertion => Ties::SortIds(direction(ids_descend)),
            Some(key) if key.path.is_id() && has_id_order && descends(key) == ids_descend => Ties::InOrder,
            Some(_) => Ties::SortIds(direction(ids_descend)),
        };
        // A hint may name an index that begins with `_id` for a sort by its paths.
        let is_useful = sorted > 0 || (ties == Ties::InOrder && (constant > 0 || self.sort.parts.len() > 1));
        let sorted = constant..constant + sorted;
        is_useful.then_some(IndexOrder { direction: direction(is_backward), sorted, ties, streams: Vec::new() })
    }
}

/// Whether the first key of each document in a scan has, at `position`, the value by which the document sorts. For an
/// array that is its least or greatest element, which bounds or the other fields of the elements can hide.
fn starts_at_sort_value(index: &Index, position: usize, bounded: usize) -> bool {
    !index.is_multikey_at(position)
        || (position >= bounded
            && !index.definition.has_unique_elements()
            && (0..position).all(|earlier| index.shared_array(earlier, position).is_none()))
}

impl Seek {
    fn combinations(&self) -> usize {
        self.points.iter().map(Vec::len).product()
    }

    /// Adds the bounds of the next path, unless they would multiply the ranges too much.
    fn extend(&mut self, bounds: &Bounds, part: &SortPart) -> bool {
        let count = bounds.ranges.len();
        if count > 1 && !self.points.is_empty() && self.combinations() * count > MAX_COMBINATIONS {
            return false;
        }
        if !bounds.are_points {
            self.ranges = Some(encoded(&bounds.ranges, part));
            return true;
        }
        let mut points: Vec<_> = bounds.ranges.iter().map(|range| range.from.clone()).collect();
        points.iter_mut().filter(|_| part.is_descending).for_each(|point| order_key::complement(point));
        self.points.push(points);
        true
    }

    /// Each combination of the values at the first `paths` paths.
    fn prefixes(&self, paths: usize) -> Vec<Vec<u8>> {
        let Some((first, later)) = self.points[..paths].split_first() else { return vec![Vec::new()] };
        let starts: Vec<_> = first.iter().map(|point| concat(&[], point)).collect();
        later.iter().fold(starts, |prefixes, points| {
            prefixes.iter().flat_map(|prefix| points.iter().map(|point| concat(prefix, point))).collect()
        })
    }

    /// The ranges under `prefixes`, and whether none had to be widened because long keys are truncated.
    fn key_ranges(&self, prefixes: &[Vec<u8>]) -> (Vec<KeyRange>, bool) {
        let end = |prefix: &[u8]| after_prefix(prefix).filter(|_| !prefix.is_empty());
        let (mut ranges, mut are_exact) = (Vec::with_capacity(prefixes.len()), true);
        for prefix in prefixes {
            match &self.ranges {
                None => ranges.push((prefix.clone(), end(prefix))),
                Some(parts) => ranges.extend(parts.iter().map(|Range { from, to, .. }| {
                    (concat(prefix, from), to.as_ref().map(|to| concat(prefix, to)).or_else(|| end(prefix)))
                })),
            }
        }
        for (from, to) in &mut ranges {
            are_exact &= from.len().max(to.as_ref().map_or(0, Vec::len)) <= KEY_PREFIX_BYTES;
            from.truncate(KEY_PREFIX_BYTES);
            if let Some(long) = to.take_if(|to| to.len() > KEY_PREFIX_BYTES) {
                *to = after_prefix(&long[..KEY_PREFIX_BYTES]);
            }
        }
        ranges.sort();
        // Widened ranges may overlap.
        ranges.dedup_by(|(from, to), (_, end)| {
            let overlaps = end.as_ref().is_none_or(|end| *from < *end);
            if overlaps {
                *end = end.take().zip(to.take()).map(|(end, to)| end.max(to));
            }
            overlaps
        });
        (ranges, are_exact)
    }
}

/// Stops one byte after the part that an index keeps of a long key.
fn concat(prefix: &[u8], value: &[u8]) -> Vec<u8> {
    [prefix, &value[..value.len().min(KEY_PREFIX_BYTES + 1 - prefix.len())]].concat()
}

/// Ranges of values in the encoding and order of an index.
pub(super) fn encoded(ranges: &[Range], part: &SortPart) -> Vec<Range> {
    if part.is_descending { ranges.iter().rev().map(Range::reversed).collect() } else { ranges.to_vec() }
}
