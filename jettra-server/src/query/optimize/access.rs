//! Which index serves a query. The choice rests on definitions alone, so that every node chooses alike, and each index
//! that is not taken has its reason.

use std::cmp::Reverse;
use std::ops::Bound;
use std::sync::Arc;

use super::bounds::{self, Bounds, Range};
use crate::document::extended::id;
use crate::document::filter::{Comparison, Condition, Filter, Operand, Test};
use crate::document::index::PRIMARY;
use crate::document::index_key::KEPT;
use crate::document::names::shown;
use crate::document::order_key;
use crate::document::sort::{Sort, SortPart};
use crate::document::value::Kind;
use crate::document::{DocumentId, ValueModel};
use crate::error::{Error, Result};
use crate::query::source::{Index, Source};
use crate::storage::Order;
use crate::storage::keys::after_prefix;

/// Combinations of values at the first paths of an index that are looked up one by one.
const COMBINATIONS: usize = 1_000;
/// Each branch of an `$or` is planned with a copy of the other conditions. This limits the size of all copies.
const MAX_UNION_BYTES: usize = 16 << 20;

/// How a query is answered.
#[derive(Debug)]
pub(in crate::query) struct AccessPath {
    pub access: Access,
    /// Whether documents come in the order that is wanted.
    pub is_in_order: bool,
    pub candidates: Vec<Candidate>,
}

/// Where documents are looked for.
#[derive(Debug)]
pub(in crate::query) enum Access {
    /// Among all documents, by id.
    Documents { ids: Vec<IdRange>, order: Order },
    /// In an index.
    Index(IndexAccess),
    /// In several indexes, one for each branch of an `$or`.
    Union(Vec<Access>),
}

/// Ids between two bounds.
pub(in crate::query) type IdRange = (Bound<String>, Bound<String>);

#[derive(Debug, Clone)]
pub(in crate::query) struct IndexAccess {
    pub index: Index,
    /// From one key on and before another, in order.
    pub ranges: Vec<KeyRange>,
    pub order: Order,
    /// What of the filter is still to be looked at: all of it where a document may have several keys, or a key was cut.
    pub rest: Arc<Filter>,
    /// For people: what is looked for at each path.
    pub bounds: Vec<(SortPart, Vec<Range>)>,
    /// How many paths have given values.
    pub equal: usize,
    /// Those values, where there is one combination of them.
    pub fixed: Vec<u8>,
}

pub(in crate::query) type KeyRange = (Vec<u8>, Option<Vec<u8>>);

/// An index, and why it was taken or not.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::query) struct Candidate {
    pub index: String,
    pub taken: bool,
    pub why: String,
}

/// What an index can do for a query.
struct Offer {
    access: Access,
    name: String,
    rank: Rank,
    sorts: bool,
    why: String,
}

/// Better ones are greater: one document by a unique key, then more paths with given values, the order where only some
/// documents are wanted, a range, the order, fewer paths, the name.
type Rank = (bool, usize, bool, bool, bool, Reverse<usize>, Reverse<String>);

/// Chooses. `is_limited` says whether only the first documents are wanted.
pub(in crate::query) fn plan(
    source: &dyn Source,
    filter: &Filter,
    sort: &Sort,
    is_limited: bool,
    hint: Option<&str>,
) -> Result<AccessPath> {
    debug_assert_eq!((filter.model(), sort.model()), (source.model(), source.model()));
    let plan = choose(source, filter, sort, is_limited, hint)?;
    declare_assumptions(source, &plan.access, plan.is_in_order, filter, sort);
    Ok(plan)
}

/// Tells `source` if `access` covers the query only because no document has several keys in its index.
///
/// With an array, each condition on a path may be met by a different element, and the element that decides the order may
/// lie outside the bounds. Such a document matches without having a key in the ranges that the plan reads.
fn declare_assumptions(source: &dyn Source, access: &Access, is_in_order: bool, filter: &Filter, sort: &Sort) {
    let Access::Index(access) = access else { return };
    if access.index.is_multikey || !source.tracks_reads() {
        return;
    }
    let multikey = Index { is_multikey: true, ..access.index.clone() };
    match offered_ranges(&multikey, filter, sort) {
        Some((ranges, sorts)) if ranges == access.ranges && (sorts || !is_in_order) => {}
        Some((ranges, _)) => source.assume_single_key(multikey.id, &ranges),
        None => source.assume_single_key(multikey.id, &[(Vec::new(), None)]),
    }
}

/// The key ranges that `index` would read for a query, and whether it gives the order; `None` if it cannot serve.
fn offered_ranges(index: &Index, filter: &Filter, sort: &Sort) -> Option<(Vec<KeyRange>, bool)> {
    let Offer { access, sorts, .. } = offer(index, filter, &filter.conjuncts(), sort, false).ok()?;
    if let Access::Index(access) = access { Some((access.ranges, sorts)) } else { None }
}

fn choose(
    source: &dyn Source,
    filter: &Filter,
    sort: &Sort,
    is_limited: bool,
    hint: Option<&str>,
) -> Result<AccessPath> {
    let conjuncts = filter.conjuncts();
    let mut offers = Vec::new();
    let mut candidates = Vec::new();
    let mut consider = |name: &str, offer: std::result::Result<Offer, &str>| match offer {
        Ok(offer) => offers.push(offer),
        Err(why) => candidates.push(Candidate { index: name.to_owned(), taken: false, why: why.to_owned() }),
    };
    for index in source.indexes() {
        consider(&index.definition.name, offer(index, filter, &conjuncts, sort, is_limited));
    }
    consider(PRIMARY, primary(&conjuncts, sort, is_limited));
    if let Some(hint) = hint {
        return hinted(hint, source, offers, candidates, sort);
    }
    offers.sort_by(|a, b| b.rank.cmp(&a.rank));
    let has_bounds = offers.first().is_some_and(|best| best.rank.0 || best.rank.1 > 0 || best.rank.3);
    if !has_bounds && let Some(union) = union(source, &conjuncts) {
        let not_taken = offers.into_iter().map(|offer| Candidate {
            index: offer.name,
            taken: false,
            why: "no_condition".to_owned(),
        });
        candidates.extend(not_taken);
        for access in &union {
            let name = access.name().to_owned();
            candidates.retain(|candidate| candidate.index != name);
            candidates.push(Candidate { index: name, taken: true, why: "serves a branch of $or".to_owned() });
        }
        return Ok(AccessPath { access: Access::Union(union), is_in_order: false, candidates });
    }
    let mut offers = offers.into_iter();
    let Some(best) = offers.next() else { return Ok(whole(sort, candidates)) };
    let taken = Candidate { index: best.name.clone(), taken: true, why: best.why };
    let others = offers.map(|offer| Candidate {
        index: offer.name,
        taken: false,
        why: lost(&offer.rank, &best.rank).to_owned(),
    });
    let candidates = std::iter::once(taken).chain(others).chain(candidates).collect();
    Ok(AccessPath { access: best.access, is_in_order: best.sorts, candidates })
}

impl AccessPath {
    /// Whether it reads only a part of the collection.
    pub fn is_narrowed(&self) -> bool {
        match &self.access {
            Access::Documents { ids, .. } => ids.iter().any(|range| *range != (Bound::Unbounded, Bound::Unbounded)),
            Access::Index(access) => !access.bounds.is_empty(),
            Access::Union(_) => true,
        }
    }
}

/// Every document, since nothing helps.
fn whole(sort: &Sort, mut candidates: Vec<Candidate>) -> AccessPath {
    // What is looked at all the same has nothing to say against it.
    candidates.sort_by_key(|candidate| candidate.index != PRIMARY);
    let access = Access::Documents { ids: vec![(Bound::Unbounded, Bound::Unbounded)], order: Order::Ascending };
    AccessPath { access, is_in_order: sort.is_by_id(), candidates }
}

fn hinted(
    hint: &str,
    source: &dyn Source,
    offers: Vec<Offer>,
    candidates: Vec<Candidate>,
    sort: &Sort,
) -> Result<AccessPath> {
    let others = |candidate: Candidate| Candidate { taken: false, why: "hint_names_other".to_owned(), ..candidate };
    let mut rejected: Vec<Candidate> = offers
        .iter()
        .filter(|offer| offer.name != hint)
        .map(|offer| others(Candidate { index: offer.name.clone(), taken: false, why: String::new() }))
        .collect();
    rejected.extend(candidates.iter().filter(|candidate| candidate.index != hint).cloned().map(others));
    if let Some(offer) = offers.into_iter().find(|offer| offer.name == hint) {
        let taken = Candidate { index: offer.name, taken: true, why: format!("hint, {}", offer.why) };
        let candidates = std::iter::once(taken).chain(rejected).collect();
        return Ok(AccessPath { access: offer.access, is_in_order: offer.sorts, candidates });
    }
    if hint == PRIMARY {
        let mut plan = whole(sort, Vec::new());
        plan.candidates = vec![Candidate { index: hint.to_owned(), taken: true, why: "hint".to_owned() }];
        plan.candidates.extend(rejected);
        return Ok(plan);
    }
    let known = source.indexes().iter().map(|index| index.definition.name.as_str());
    Err(Error::bad_request(match candidates.iter().find(|candidate| candidate.index == hint) {
        Some(candidate) => format!("hint: the index {} cannot serve this query: {}", shown(hint), candidate.why),
        None => format!(
            "hint: there is no index {}; the indexes are {}",
            shown(hint),
            known.chain([PRIMARY]).collect::<Vec<_>>().join(", ")
        ),
    }))
}

/// Why an index was not taken although it could serve.
fn lost(rank: &Rank, best: &Rank) -> &'static str {
    if rank.1 < best.1 || best.0 {
        "fewer_equalities"
    } else if (best.2 || best.4) && !rank.4 {
        "does_not_sort"
    } else {
        "no_condition"
    }
}

/// What an index can do.
fn offer(
    index: &Index,
    filter: &Filter,
    conjuncts: &[&Test],
    sort: &Sort,
    is_limited: bool,
) -> std::result::Result<Offer, &'static str> {
    let definition = &index.definition;
    if !index.is_ready {
        return Err("not_ready");
    }
    if definition.filter.as_ref().is_some_and(|partial| !filter.implies(partial)) {
        return Err("filter_not_implied");
    }
    let paths: Vec<_> = definition.keys.iter().map(|part| part.path.clone()).collect();
    if definition.sparse && !filter.needs_one_of(&paths) {
        return Err("sparse_would_miss");
    }
    let mut covered = vec![false; conjuncts.len()];
    let mut prefixes: Vec<Vec<u8>> = vec![Vec::new()];
    let (mut equal, mut bounds, mut range) = (0, Vec::new(), None);
    let mut has_condition = false;
    // A unique index has null and what is missing in one place, and a sort has not.
    let mut is_vague = false;
    for part in &definition.keys {
        let said = bounds::of_path(conjuncts, &part.path, filter.model());
        has_condition |= !said.is_empty();
        let found = chosen(said, index.is_multikey);
        let found =
            if definition.unique { found.map(|found| found.with_missing_as_null(filter.model())) } else { found };
        let Some(found) = found.filter(|found| prefixes.len() * found.ranges.len() <= COMBINATIONS) else { break };
        for (covered, test) in covered.iter_mut().zip(conjuncts) {
            *covered |= bounds::covers(test, &part.path, filter.model()) && (found.are_exact || !definition.unique);
        }
        bounds.push((part.clone(), found.ranges.clone()));
        if !found.are_points {
            range = Some(match part.is_descending {
                true => found.ranges.iter().rev().map(Range::reversed).collect(),
                false => found.ranges,
            });
            break;
        }
        let mut points: Vec<Vec<u8>> = found.ranges.into_iter().map(|range| range.from).collect();
        if part.is_descending {
            points.reverse();
            points.iter_mut().for_each(|point| order_key::complement(point));
        }
        prefixes =
            prefixes.iter().flat_map(|prefix| points.iter().map(|point| [&prefix[..], point].concat())).collect();
        equal += 1;
        is_vague |= definition.unique && !found.are_exact && sort.parts.iter().any(|wanted| wanted.path == part.path);
    }
    let is_one = prefixes.len() == 1;
    let is_bounded = range.is_some() || equal == definition.keys.len();
    // Of several documents without a value the order is not that of what is missing and null.
    let has_order = is_one && !is_vague && (!definition.unique || definition.keys.len() <= equal + 1);
    let sorts = has_order.then(|| order_given(&definition.keys, equal, sort, index.is_multikey, is_bounded)).flatten();
    if bounds.is_empty() && sorts.is_none() {
        let is_later = definition
            .keys
            .iter()
            .skip(1)
            .any(|part| !bounds::of_path(conjuncts, &part.path, filter.model()).is_empty());
        return Err(if is_later && !has_condition {
            "not_first_path"
        } else if has_condition {
            "array_bounds"
        } else {
            "no_condition"
        });
    }
    let has_range = range.is_some();
    let is_unique = definition.unique && equal == definition.keys.len();
    let (ranges, are_exact) = key_ranges(&prefixes, range);
    let is_sure = are_exact && !index.is_multikey;
    let rest = conjuncts.iter().zip(&covered).filter(|(_, covered)| !is_sure || !**covered);
    let rest = Filter::new(Test::All(rest.map(|(test, _)| (*test).clone()).collect()), filter.model());
    let access = IndexAccess {
        index: index.clone(),
        ranges,
        order: sorts.unwrap_or(Order::Ascending),
        rest: Arc::new(rest),
        bounds,
        equal,
        fixed: prefixes.first().cloned().unwrap_or_default(),
    };
    let why = why(&access.bounds, equal, sorts.is_some() && !sort.is_by_id());
    let rank = (
        is_unique,
        equal,
        sorts.is_some() && is_limited,
        has_range,
        sorts.is_some(),
        Reverse(definition.keys.len()),
        Reverse(definition.name.clone()),
    );
    Ok(Offer { access: Access::Index(access), name: definition.name.clone(), rank, sorts: sorts.is_some(), why })
}

/// `range on total, gives the sort`.
fn why(bounds: &[(SortPart, Vec<Range>)], equal: usize, sorts: bool) -> String {
    let names = |parts: &[(SortPart, Vec<Range>)]| {
        parts.iter().map(|(part, _)| part.path.text()).collect::<Vec<_>>().join(", ")
    };
    let (points, ranges) = bounds.split_at(equal.min(bounds.len()));
    let mut reasons = Vec::new();
    if !points.is_empty() {
        reasons.push(format!("equality on {}", names(points)));
    }
    if !ranges.is_empty() {
        reasons.push(format!("range on {}", names(ranges)));
    }
    if sorts {
        reasons.push("gives the sort".to_owned());
    }
    if reasons.is_empty() { "gives the order".to_owned() } else { reasons.join(", ") }
}

/// What is looked for at a path, of all that a filter says of it. Where documents have several keys, each condition may be
/// met by another one, so only one of them counts.
fn chosen(said: Vec<Bounds>, is_multikey: bool) -> Option<Bounds> {
    if is_multikey {
        return said.into_iter().min_by_key(|bounds| (!bounds.are_points, bounds.ranges.len()));
    }
    said.into_iter().reduce(|joined, bounds| joined.both(&bounds))
}

/// In which direction an index gives the order that is wanted, after `equal` paths with one value each.
fn order_given(keys: &[SortPart], equal: usize, sort: &Sort, is_multikey: bool, is_bounded: bool) -> Option<Order> {
    let (fixed, rest) = keys.split_at(equal);
    // What is the same in all documents decides nothing; of arrays only one element is.
    let is_same = |part: &SortPart| !is_multikey && fixed.iter().any(|fixed| fixed.path == part.path);
    let mut wanted: Vec<&SortPart> = sort.parts.iter().filter(|part| !is_same(part)).collect();
    if wanted.last().is_some_and(|part| part.path.is_id() && !part.is_descending) {
        wanted.pop();
    }
    if wanted.len() != rest.len() {
        return None;
    }
    if rest.is_empty() {
        return Some(Order::Ascending);
    }
    let is_along = |is_reversed: bool| {
        rest.iter()
            .zip(&wanted)
            .all(|(key, wanted)| key.path == wanted.path && (key.is_descending != wanted.is_descending) == is_reversed)
    };
    match () {
        // The least element may lie outside the bounds.
        () if is_multikey && is_bounded => None,
        () if is_along(false) => Some(Order::Ascending),
        () if is_along(true) => Some(Order::Descending),
        () => None,
    }
}

/// Where the keys stand that are looked for, and whether nothing else does.
fn key_ranges(prefixes: &[Vec<u8>], range: Option<Vec<Range>>) -> (Vec<KeyRange>, bool) {
    let mut ranges: Vec<KeyRange> = match range {
        None => prefixes
            .iter()
            .map(|prefix| (prefix.clone(), after_prefix(prefix).filter(|_| !prefix.is_empty())))
            .collect(),
        Some(parts) => prefixes
            .iter()
            .flat_map(|prefix| {
                parts.iter().map(move |part| {
                    let to = match &part.to {
                        Some(to) => Some([&prefix[..], to].concat()),
                        None if prefix.is_empty() => None,
                        None => after_prefix(prefix),
                    };
                    ([&prefix[..], &part.from].concat(), to)
                })
            })
            .collect(),
    };
    let is_exact = |(from, to): &KeyRange| from.len().max(to.as_ref().map_or(0, Vec::len)) <= KEPT;
    let are_exact = ranges.iter().all(is_exact);
    ranges.iter_mut().for_each(shorten);
    ranges.sort();
    ranges.dedup();
    (ranges, are_exact)
}

/// Long keys were cut: only their beginning can be looked for.
fn shorten((from, to): &mut KeyRange) {
    from.truncate(KEPT);
    if let Some(end) = to.take_if(|to| to.len() > KEPT) {
        *to = after_prefix(&end[..KEPT]);
    }
}

/// What the index by `_id` can do.
fn primary(conjuncts: &[&Test], sort: &Sort, is_limited: bool) -> std::result::Result<Offer, &'static str> {
    let said = ids(conjuncts, sort.model());
    let is_backward = sort.parts.first().is_some_and(|part| part.path.is_id() && part.is_descending);
    let sorts = sort.is_by_id() || is_backward;
    let order = if is_backward { Order::Descending } else { Order::Ascending };
    let (has_points, has_range) =
        (said.as_ref().is_some_and(|(points, _)| *points), said.as_ref().is_some_and(|(points, _)| !points));
    if said.is_none() && (!sorts || sort.parts.is_empty()) {
        return Err("no_condition");
    }
    let why = match (has_points, has_range) {
        (true, _) => "equality on _id",
        (_, true) => "range on _id",
        _ => "gives the sort",
    };
    let ids = said.map_or_else(|| vec![(Bound::Unbounded, Bound::Unbounded)], |(_, ids)| ids);
    let rank = (
        has_points,
        usize::from(has_points),
        sorts && is_limited,
        has_range,
        sorts,
        Reverse(1),
        Reverse(PRIMARY.to_owned()),
    );
    Ok(Offer { access: Access::Documents { ids, order }, name: PRIMARY.to_owned(), rank, sorts, why: why.to_owned() })
}

/// Which ids a filter allows, and whether they are single ones.
fn ids(conjuncts: &[&Test], model: ValueModel) -> Option<(bool, Vec<IdRange>)> {
    let mut points: Option<Vec<String>> = None;
    let (mut from, mut to, mut has_range) = (Bound::Unbounded, Bound::Unbounded, false);
    let mut look = |condition: &Condition| match condition {
        Condition::Equal(operand) => {
            points.get_or_insert_with(|| texts(std::slice::from_ref(operand), model));
        }
        Condition::In(operands) => {
            points.get_or_insert_with(|| texts(operands, model));
        }
        Condition::Compare(comparison, operand) if model.is_bson() => {
            let (kind, key) = (operand.kind(), id::key(operand.bytes()));
            if matches!(kind, Kind::MinKey | Kind::MaxKey | Kind::False | Kind::True) || !DocumentId::is_usable(&key) {
                return;
            }
            if !std::mem::replace(&mut has_range, true) {
                from = Bound::Included(id::class(kind).into());
                to = Bound::Excluded(char::from(id::class(kind) as u8 + 1).into());
            }
            // Any one bound on each side will do, because the whole filter is evaluated too.
            *(if comparison.is_below() { &mut to } else { &mut from }) =
                if comparison.takes_equal() { Bound::Included(key) } else { Bound::Excluded(key) };
        }
        Condition::Compare(comparison, operand) if operand.kind() == Kind::String => {
            let text = operand.value().text().into_owned();
            let bound = if comparison.takes_equal() { Bound::Included(text) } else { Bound::Excluded(text) };
            let place =
                if matches!(comparison, Comparison::Less | Comparison::LessOrEqual) { &mut to } else { &mut from };
            // The others are looked at with the whole filter.
            if *place == Bound::Unbounded {
                *place = bound;
            }
            has_range = true;
        }
        _ => {}
    };
    for test in conjuncts {
        match test {
            Test::At(path, Condition::All(conditions)) if path.is_id() => conditions.iter().for_each(&mut look),
            Test::At(path, condition) if path.is_id() => look(condition),
            _ => {}
        }
    }
    match points {
        Some(mut points) => {
            points.sort();
            points.dedup();
            Some((true, points.into_iter().map(|id| (Bound::Included(id.clone()), Bound::Included(id))).collect()))
        }
        None => has_range.then_some((false, vec![(from, to)])),
    }
}

fn texts(operands: &[Operand], model: ValueModel) -> Vec<String> {
    if model.is_bson() {
        return operands
            .iter()
            .map(|operand| id::key(operand.bytes()))
            .filter(|key| DocumentId::is_usable(key))
            .collect();
    }
    operands
        .iter()
        .filter(|operand| operand.kind() == Kind::String)
        .map(|operand| operand.value().text().into_owned())
        .collect()
}

/// An access for each branch of an `$or`, where all have one.
fn union(source: &dyn Source, conjuncts: &[&Test]) -> Option<Vec<Access>> {
    let (mut total, mut copied) = (None, 0_usize);
    conjuncts.iter().enumerate().find_map(|(n, test)| {
        let Test::Any(branches) = test else { return None };
        let total: usize = *total.get_or_insert_with(|| conjuncts.iter().map(|test| test.memory()).sum());
        copied = copied.saturating_add(branches.len() * (total - test.memory()));
        if copied > MAX_UNION_BYTES {
            return None;
        }
        let others = conjuncts.iter().enumerate().filter(|(m, _)| *m != n).map(|(_, test)| (*test).clone());
        let others: Vec<Test> = others.collect();
        let serve = |branch: &Test| {
            let filter = Filter::new(
                Test::All(std::iter::once(branch.clone()).chain(others.iter().cloned()).collect()),
                source.model(),
            );
            let parts = filter.conjuncts();
            let indexes = source
                .indexes()
                .iter()
                .filter_map(|index| offer(index, &filter, &parts, &Sort::by_id(source.model()), false).ok());
            let best =
                indexes.chain(primary(&parts, &Sort::by_id(source.model()), false)).max_by(|a, b| a.rank.cmp(&b.rank));
            let best = best.filter(|best| best.rank.1 > 0 || best.rank.3)?;
            declare_assumptions(source, &best.access, false, &filter, &Sort::by_id(source.model()));
            Some(best.access)
        };
        branches.iter().map(serve).collect()
    })
}

impl Access {
    /// The index's name.
    pub fn name(&self) -> &str {
        match self {
            Access::Index(access) => &access.index.definition.name,
            Access::Documents { .. } | Access::Union(_) => PRIMARY,
        }
    }
}
