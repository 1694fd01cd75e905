//! The access paths of a scan, and those among them that may be the cheapest. `exec::scan::race` decides the rest.

use std::cmp::Reverse;
use std::sync::Arc;

use super::access::{Access, IndexAccess, Sortedness, id_order, position_order, single_id, tiebreaker_order};
use super::id_path;
use super::implied::Implied;
use super::index_path::Request;
use super::{key_alternatives, special_path};
use crate::document::filter::Test;
use crate::document::index::PRIMARY;
use crate::document::index::multikey::Multikey;
use crate::document::names::quote_truncated;
use crate::document::path::Path;
use crate::document::sort::NaturalOrder;
use crate::error::{Error, Result};
use crate::query::logical::{Demand, IndexChoice, Scan};
use crate::query::source::{Index, Source};
use crate::storage::Order;

/// The values that all paths of a scan may look up together. One path may always look up the second number.
const MAX_VALUES: usize = 100_000;
const MIN_VALUES: usize = 1_000;
/// Each branch of an `$or` is planned with a copy of the other conditions. This limits the size of all copies.
const MAX_UNION_BYTES: usize = 16 << 20;
/// The paths of a larger `$or` are chosen without probes.
const MAX_PROBED_BRANCHES: usize = 16;
/// The conditions on one array that are each tried as its bounds.
const MAX_VARIANTS: usize = 4;
const MAX_CONTENDERS: usize = 8;
/// The entries after which a probe stops, in two rounds.
const PROBE_ENTRIES: [usize; 2] = [24, 120];

/// Finds access paths for one scan.
pub struct Planner<'a> {
    source: &'a dyn Source,
    scan: &'a Scan,
    implied: Vec<Test>,
    is_implied_equivalent: bool,
    is_for_later: bool,
}

impl<'a> Planner<'a> {
    pub fn new(source: &'a dyn Source, scan: &'a Scan) -> Self {
        Planner::assuming(source, scan, &|path| source.is_scalar(path))
    }

    /// A planner whose paths for `$expr` stay valid if a document gains an array before they are read.
    pub fn for_later_state(source: &'a dyn Source, scan: &'a Scan) -> Self {
        Planner { is_for_later: true, ..Planner::assuming(source, scan, &Path::is_id) }
    }

    fn assuming(source: &'a dyn Source, scan: &'a Scan, is_scalar: &dyn Fn(&Path) -> bool) -> Self {
        debug_assert_eq!((scan.filter.model(), scan.sort.model()), (source.model(), source.model()));
        let implied = Implied { model: source.model(), is_scalar };
        let mut expressions = scan.filter.conjuncts();
        expressions.retain(|test| test.has_expression());
        Planner {
            source,
            scan,
            implied: expressions.iter().filter_map(|test| implied.by(test)).collect(),
            is_implied_equivalent: expressions.iter().all(|test| implied.is_equivalent(test)),
            is_for_later: false,
        }
    }

    fn with_request<T>(&self, plan: impl FnOnce(Request<'_>) -> T) -> T {
        let mut conjuncts = self.scan.filter.conjuncts();
        let (required, is_limited) = (conjuncts.len(), self.scan.row_goal().is_some());
        conjuncts.extend(self.implied.iter().flat_map(Test::conjuncts));
        plan(Request {
            conjuncts: &conjuncts,
            required,
            is_implied_equivalent: self.is_implied_equivalent && !self.is_for_later,
            sort: &self.scan.sort,
            is_limited,
            max_values: MAX_VALUES,
            is_for_later: self.is_for_later,
            has_positions: self.source.natural_order() == NaturalOrder::ByInsertion,
        })
    }

    /// The path through the ids.
    pub fn primary_path(&self) -> Access {
        self.with_request(by_id)
    }

    /// Every path that narrows or orders the scan, the most promising first.
    pub fn candidates(&self) -> Vec<Access> {
        self.with_request(|request| {
            let mut paths = self.paths(request, true);
            paths.extend(self.unions(request));
            paths
        })
    }

    /// The paths whose costs must be compared: at least one.
    ///
    /// # Errors
    /// `bad_request` for a hint that cannot serve the scan.
    pub fn contenders(&self) -> Result<Vec<Access>> {
        match self.hinted() {
            Ok(Some(paths)) => return Ok(paths),
            Err(error) if !self.scan.is_hint_optional => return Err(error),
            _ => {}
        }
        Ok(self.with_request(|request| {
            let mut paths = self.paths(request, false);
            let needs_order = request.is_limited && self.scan.demand != Demand::Count;
            if let Some(best) = paths.iter().position(|path| is_optimal(path, needs_order)) {
                return vec![paths.swap_remove(best)];
            }
            let unions = self.unions(request);
            let narrowed = paths.iter().take_while(|path| path.is_narrowed()).count().min(MAX_CONTENDERS / 2);
            paths.splice(narrowed..narrowed, unions);
            let mut paths = undominated(paths, request.is_limited);
            if paths.is_empty() {
                paths.push(Access::all(request.sort));
            }
            paths
        }))
    }

    /// The name of the index that the scan asks for.
    ///
    /// # Errors
    /// `bad_request` unless the keys of the hint belong to exactly one index.
    pub fn hint(&self) -> Result<Option<&'a str>> {
        let keys = match &self.scan.hint {
            None => return Ok(None),
            Some(IndexChoice::Name(name)) => return Ok(Some(if name == "_id_" { PRIMARY } else { name })),
            Some(IndexChoice::Keys(keys)) if keys.is_primary() => return Ok(Some(PRIMARY)),
            Some(IndexChoice::Keys(keys)) => keys,
        };
        let mut matching = self.source.indexes().iter().filter(|index| index.definition.has_pattern(keys));
        let shown = || String::from_utf8_lossy(&keys.to_json()).into_owned();
        match (matching.next(), matching.next()) {
            (Some(index), None) => Ok(Some(&index.definition.name)),
            (None, _) => Err(Error::bad_request(format!("hint: there is no index on {}", shown()))),
            _ => Err(Error::bad_request(format!("hint: several indexes are on {}; name one of them", shown()))),
        }
    }

    fn hinted(&self) -> Result<Option<Vec<Access>>> {
        let Some(hint) = self.hint()? else { return Ok(None) };
        if hint == PRIMARY {
            return Ok(Some(vec![self.primary_path()]));
        }
        let Some(index) = self.source.indexes().iter().find(|index| index.definition.name == hint) else {
            let known = self.source.indexes().iter().map(|index| index.definition.name.as_str());
            let known = known.chain([PRIMARY]).collect::<Vec<_>>().join(", ");
            return Err(Error::bad_request(format!(
                "hint: there is no index {}; the indexes are {known}",
                quote_truncated(hint)
            )));
        };
        let paths = self.with_request(|request| index_paths(request, index));
        if paths.is_empty() {
            let (name, reason) = (quote_truncated(hint), self.why_unusable(index));
            return Err(Error::bad_request(format!("hint: the index {name} cannot serve this query: {reason}")));
        }
        Ok(Some(paths))
    }

    /// Whether an index is available and has all documents that may match.
    pub fn may_use(&self, index: &Index) -> bool {
        self.with_request(|request| request.obstacle(index).is_none())
    }

    /// The reason that an index gives no candidate.
    pub fn why_unusable(&self, index: &Index) -> &'static str {
        self.with_request(|request| {
            let first = (0..index.definition.keys.len()).find(|position| request.constrains(index, *position));
            request.obstacle(index).unwrap_or(match first {
                _ if *index.definition.collation() != request.sort.collation
                    && (first == Some(0) || index.definition.keys.first().is_some_and(|key| request.sorts_by(key))) =>
                {
                    "other_collation"
                }
                Some(0) if index.is_multikey_at(0) => "array_bounds",
                Some(0) | None => "no_condition",
                Some(_) => "not_first_path",
            })
        })
    }

    /// The path through an index, even a whole one, if its ranges hold exactly the matching documents.
    pub fn exact_path(&self, index: &Index) -> Option<IndexAccess> {
        let path = self.with_request(|request| request.obstacle(index).is_none().then(|| request.path(index, 0)));
        path.filter(IndexAccess::is_exact)
    }

    /// The paths that use one index, the most promising first. Unless `is_exhaustive`, some that cannot win are omitted.
    fn paths(&self, mut request: Request<'_>, is_exhaustive: bool) -> Vec<Access> {
        let primary = by_id(request);
        if primary.is_unique() && !is_exhaustive {
            return vec![primary];
        }

        // A range of ids does not give insertion order, so it competes with the whole collection.
        let needs_whole = position_order(request.sort).is_some() && !primary.is_ordered();
        let mut paths = Vec::from_iter(Some(primary).filter(|path| path.is_narrowed() || path.is_ordered()));
        paths.extend(needs_whole.then(|| Access::all(request.sort)));
        let may_narrow = |index: &&Index| index.definition.keys.is_empty() || request.constrains(index, 0);
        let (narrowing, others): (Vec<_>, Vec<_>) = self.source.indexes().iter().partition(may_narrow);
        add_index_paths(&mut paths, &mut request, &narrowing);

        // The other indexes can only give the order, so they rank below every narrowed path.
        let is_decided = paths.iter().any(|path| path.is_narrowed() && is_optimal(path, request.is_limited));
        if is_exhaustive || !is_decided {
            add_index_paths(&mut paths, &mut request, &others);
        }

        let promise = |path: &Access| {
            let (bounded, length) = path.as_index().map_or((0, 0), |access| (access.bounds.len(), access.keys().len()));
            let limited = request.is_limited.then(|| path.sortedness());
            (
                path.is_unique(),
                path.is_narrowed(),
                path.equalities(),
                limited,
                bounded,
                path.sortedness(),
                Reverse(length),
            )
        };
        paths.sort_by(|a, b| promise(b).cmp(&promise(a)).then_with(|| a.name().cmp(b.name())));
        paths
    }

    /// Paths for each `$or` all of whose branches have one.
    fn unions(&self, request: Request<'_>) -> Vec<Access> {
        let (mut unions, mut total, mut copied) = (Vec::new(), None, 0_usize);
        let choices = request.conjuncts.iter().enumerate().filter(|(_, test)| matches!(test, Test::Any(_)));
        for (n, test) in choices.filter(|(_, test)| !test.has_expression()) {
            let branches = key_alternatives::branches(test);
            let total: usize = *total.get_or_insert_with(|| request.conjuncts.iter().map(|test| test.memory()).sum());
            copied = copied.saturating_add(branches.len() * (total - test.memory()));
            if copied > MAX_UNION_BYTES || unions.len() >= MAX_CONTENDERS / 2 {
                break;
            }
            unions.extend(self.unions_at(request, n, &branches).into_iter().flatten());
        }
        unions
    }

    /// The union that reads the fewest entries, and one that gives the order, for the `$or` at position `n`.
    fn unions_at(&self, request: Request<'_>, n: usize, branches: &[&Test]) -> Option<Vec<Access>> {
        let is_probed = branches.len() <= MAX_PROBED_BRANCHES;
        let (mut smallest, mut ordered) = (Vec::new(), Vec::new());
        let mut max_values = request.max_values;
        for branch in branches {
            let own = branch.conjuncts();
            let conjuncts = [&request.conjuncts[..n], &own, &request.conjuncts[n + 1..]].concat();
            let required = if n < request.required { request.required + own.len() - 1 } else { request.required };
            let mut paths = self.paths(Request { conjuncts: &conjuncts, required, max_values, ..request }, false);
            // An index that only the other conditions narrow would be read once for each branch.
            let own = Request { conjuncts: &own, ..request };
            paths.retain(|path| match path.as_index() {
                Some(access) if access.index.definition.text().is_some() => true,
                Some(access) => (0..access.bounds.len()).any(|position| own.constrains(&access.index, position)),
                None => path.is_narrowed() && by_id(own).is_narrowed(),
            });
            ordered.extend(paths.iter().find(|path| path.is_ordered()).cloned());
            let paths = undominated(paths, false);
            let best = (is_probed && paths.len() > 1).then(|| find_small(self.source, &paths)).flatten();
            let best = paths.into_iter().nth(best.unwrap_or(0))?;
            max_values = max_values.checked_sub(best.as_index().map_or(0, |access| access.ranges.len()))?;
            smallest.push(best);
        }
        let smallest = Access::Union(smallest);
        let can_merge = ordered.len() == branches.len();
        let merged = (request.is_limited && can_merge && !smallest.is_ordered())
            .then_some(Access::Union(ordered))
            .filter(Access::is_ordered);
        Some([smallest].into_iter().chain(merged).collect())
    }

    /// Tells the source if `path` finds every match only because some paths of its index have no arrays.
    ///
    /// With an array, each condition on a path may be met by a different element, and the element that decides the order
    /// may lie outside the bounds. Such a document matches without having a key among those that the path reads.
    pub fn declare_assumptions(&self, path: &Access) {
        for access in path.branches().iter().filter_map(Access::as_index) {
            if access.index.multikey == Multikey::Anywhere {
                continue;
            }

            let index = Index { multikey: Multikey::Anywhere, ..access.index.clone() };
            let other = self.with_request(|request| request.path(&index, 0));
            let is_same = other.ranges == access.ranges && other.order == access.order;
            if !is_same || access.is_special() || !access.key_filters.is_empty() || access.alternatives.is_some() {
                self.source.assume_single_key(index.id);
            }
        }
    }
}

fn by_id(request: Request<'_>) -> Access {
    let Some(ids) = id_path::ranges(request.conjuncts, request.sort.model()) else { return Access::all(request.sort) };
    let is_one_document = matches!(&ids[..], [only] if single_id(only).is_some());
    let order = if is_one_document { tiebreaker_order(request.sort) } else { id_order(request.sort) };
    Access::Documents { ids: ids.into(), order }
}

fn add_index_paths(paths: &mut Vec<Access>, request: &mut Request<'_>, indexes: &[&Index]) {
    for index in indexes {
        for path in index_paths(*request, index) {
            let values = path.as_index().map_or(0, |access| access.ranges.len());
            request.max_values = request.max_values.saturating_sub(values).max(MIN_VALUES);
            paths.push(path);
        }
    }
}

fn index_paths(request: Request<'_>, index: &Index) -> Vec<Access> {
    let mut paths: Vec<IndexAccess> = Vec::new();
    let Some(first) = index.definition.keys.first() else {
        let paths = if request.obstacle(index).is_none() { special_path::paths(request, index) } else { paths };
        return paths.into_iter().map(|path| Access::Index(Arc::new(path))).collect();
    };
    let is_relevant = request.sorts_by(first) || request.constrains(index, 0);
    if is_relevant && request.obstacle(index).is_none() {
        for variant in 0..if index.multikey.is_set() { MAX_VARIANTS } else { 1 } {
            let path = request.path(index, variant);
            if (path.bounds.is_empty() && path.order.is_none())
                || paths.last().is_some_and(|last| last.ranges == path.ranges)
            {
                break;
            }
            paths.push(IndexAccess { alternatives: key_alternatives::of(request, &path), ..path });
        }
    }
    paths.into_iter().map(|path| Access::Index(Arc::new(path))).collect()
}

/// Whether no other path can be much cheaper, whatever the data.
fn is_optimal(path: &Access, needs_order: bool) -> bool {
    let is_exact = path.as_index().is_some_and(|access| access.is_exact());
    path.is_unique() || (is_exact && (!needs_order || path.sortedness() == Sortedness::Sorted))
}

/// Removes each path that reads at least the entries of another one, without giving a better order.
fn undominated(paths: Vec<Access>, needs_order: bool) -> Vec<Access> {
    let dominates = |a: &Access, b: &Access| {
        let is_narrower = match (a.as_index(), b.as_index()) {
            (Some(a), Some(b)) if [a, b].iter().all(|path| !path.index.multikey.is_set() && !path.is_special()) => {
                let is_bounded = |n: usize| a.keys()[..a.bounds.len()].iter().any(|key| key.path == b.keys()[n].path);
                let is_complete = b.index.definition.filter.is_none() && !b.index.definition.sparse;
                is_complete
                    && (0..b.bounds.len()).chain(b.key_filters.iter().map(|filter| filter.position)).all(is_bounded)
            }
            _ => !b.is_narrowed(),
        };
        is_narrower && (!needs_order || !b.is_ordered() || a.sortedness() == Sortedness::Sorted)
    };
    let mut kept: Vec<Access> = Vec::new();
    for path in paths {
        // The last places are kept for paths that give the order, which come late.
        let room = if needs_order && path.is_ordered() { MAX_CONTENDERS + 2 } else { MAX_CONTENDERS };
        if kept.len() < room && !kept.iter().any(|other| dominates(other, &path)) {
            kept.push(path);
        }
    }
    kept
}

/// The position of a path that reads few index entries, if a short probe finds one.
pub(super) fn find_small(source: &dyn Source, paths: &[Access]) -> Option<usize> {
    let unrecorded = source.unrecorded();
    let source = unrecorded.as_deref().unwrap_or(source);
    let is_within = |path: &Access, limit: usize| {
        path.as_index().filter(|access| access.ranges.len() < limit).is_some_and(|access| {
            let entries = |(from, to): &(Vec<u8>, Option<Vec<u8>>)| {
                source.entries(access.index.id, from, to.as_deref(), Order::Ascending)
            };
            access.ranges.iter().flat_map(entries).nth(limit - 1).is_none()
        })
    };
    PROBE_ENTRIES.into_iter().find_map(|limit| paths.iter().position(|path| is_within(path, limit)))
}
