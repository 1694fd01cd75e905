//! Access paths through wildcard, geospatial and text indexes.
//!
//! Each presents its index as an ordinary index on the one path that it serves. It then takes part in races, unions and
//! reports like any other path.

use std::sync::Arc;

use super::access::{IndexAccess, KeyFilter, KeyRange, KeyTest};
use super::index_path::Request;
use super::range::Range;
use crate::document::IndexDefinition;
use crate::document::filter::{Condition, Filter, SearchForm, Test};
use crate::document::geo::region::Region;
use crate::document::index::contents::Contents;
use crate::document::index::key::KEY_PREFIX_BYTES;
use crate::document::index::multikey::Multikey;
use crate::document::index::special::Layout;
use crate::document::index::special::geo::GeoIndex;
use crate::document::index::special::geo_key::{RegionKeys, shape_prefix};
use crate::document::index::special::text::{TERM_KEY, term_key};
use crate::document::index::special::wildcard::WildcardIndex;
use crate::document::path::Path;
use crate::document::sort::SortPart;
use crate::document::text::TextMatcher;
use crate::document::value::Kind;
use crate::document::value::order_key;
use crate::query::source::Index;
use crate::storage::keys::after_prefix;

/// The paths that one index contributes, and the conditions that are tried for them.
const MAX_PATHS: usize = 4;
const MAX_CONDITIONS: usize = 64;

/// The paths through an index that has no obstacle.
pub(super) fn paths(request: Request<'_>, index: &Index) -> Vec<IndexAccess> {
    let path = |(n, test): (usize, &&Test)| match (index.definition.layout()?, test) {
        (Layout::Wildcard(layout), Test::At(path, _)) => wildcard(request, index, layout, path),
        (Layout::Geo(layout), Test::At(path, condition)) => within(request, index, layout, (n, path, condition)),
        (Layout::Text(_), Test::Search(search)) => {
            let SearchForm::BoundText(matcher) = &search.form else { return None };
            text(index, matcher, request.conjuncts, residual(request, (!matcher.needs_document()).then_some(n)))
        }
        _ => None,
    };
    request.conjuncts.iter().enumerate().take(MAX_CONDITIONS).filter_map(path).take(MAX_PATHS).collect()
}

/// The required conditions, without the one at position `served`.
fn residual(request: Request<'_>, served: Option<usize>) -> Filter {
    let others = (0..request.required).filter(|n| Some(*n) != served).map(|n| request.conjuncts[n].clone());
    Filter::new(Test::All(others.collect()), request.sort.model())
}

fn as_index_on(index: &Index, path: &Path, multikey: Multikey) -> Index {
    let keys = vec![SortPart { path: path.clone(), is_descending: false }];
    let definition = IndexDefinition { keys, unique: false, ..IndexDefinition::clone(&index.definition) };
    Index { definition: Arc::new(definition), multikey, contents: Contents::UNKNOWN, ..index.clone() }
}

/// A path without an order. `shown` describes its ranges in a report.
pub fn unordered(
    index: &Index,
    path: &Path,
    shown: impl IntoIterator<Item = (String, String)>,
    ranges: Vec<KeyRange>,
    residual: Filter,
) -> IndexAccess {
    let range = |(from, to)| Range { from: Vec::new(), to: None, shown: [format!("[{from}"), format!("{to}]")] };
    let index = as_index_on(index, path, Multikey::Anywhere);
    let bounds = vec![shown.into_iter().map(range).collect()];
    IndexAccess {
        index,
        bounds,
        equalities: 0,
        ranges,
        key_filters: Vec::new(),
        alternatives: None,
        residual,
        order: None,
        key_offset: 0,
    }
}

fn wildcard(request: Request<'_>, index: &Index, layout: &WildcardIndex, path: &Path) -> Option<IndexAccess> {
    let prefix = [layout.partition.of_query(request.conjuncts, true)?, layout.path_key(path)?].concat();
    let multikey = match &index.multikey {
        // `apply` cannot read a wildcard index, so exact bounds would only displace an index that it can read.
        _ if request.is_for_later => Multikey::Anywhere,
        Multikey::At(_) if index.multikey.covers(path) => index.multikey.clone(),
        Multikey::At(_) => Multikey::No,
        Multikey::No | Multikey::Anywhere => Multikey::Anywhere,
    };
    let mut access = request.path(&as_index_on(index, path, multikey), 0);

    let start = |kind| vec![order_key::first_byte(kind, index.definition.model)];
    let (numbers, objects, after_arrays) =
        (start(Kind::Number), start(Kind::Object), after_prefix(&start(Kind::Array))?);
    for (from, to) in &mut access.ranges {
        // The index has no entries for missing fields, nulls, objects and arrays.
        let to = to.as_mut().filter(|to| (*from >= numbers && **to <= objects) || *from >= after_arrays)?;
        (*from, *to) = ([&prefix[..], from].concat(), [&prefix[..], to].concat());
        if from.len().max(to.len()) > KEY_PREFIX_BYTES {
            return None;
        }
    }

    let mut order = access.order.take().filter(|_| !access.index.multikey.is_set());
    for (constant, ranges) in order.iter_mut().flat_map(|order| &mut order.streams) {
        let ends = ranges.iter_mut().flat_map(|(from, to)| std::iter::once(from).chain(to));
        ends.chain([constant]).for_each(|key| *key = [&prefix[..], key].concat());
    }
    Some(IndexAccess { order, key_offset: prefix.len(), ..access })
}

fn region(condition: &Condition) -> Option<&Arc<Region>> {
    match condition {
        Condition::Within(region) => Some(region),
        Condition::All(parts) => parts.iter().find_map(region),
        _ => None,
    }
}

/// The path for the condition at position `n`.
fn within(
    request: Request<'_>,
    index: &Index,
    layout: &GeoIndex,
    (n, path, condition): (usize, &Path, &Condition),
) -> Option<IndexAccess> {
    let region = region(condition)?;
    let prefix = layout.prefix_of_query(path, request.conjuncts)?;

    let cells = layout.grid.cover(&region.bounds);
    let mut ranges: Vec<_> = cells.into_iter().map(|codes| cell_keys(&prefix, codes)).collect();
    if layout.is_spherical && region.is_spherical() {
        let shapes = shape_prefix(&prefix);
        ranges.push((shapes.clone(), after_prefix(&shapes)));
    }

    let shown = region.bounds.iter().map(|rect| (format!("{:?}", rect.min().x_y()), format!("{:?}", rect.max().x_y())));
    let is_served = matches!(condition, Condition::Within(_)) && !path.ends_in_position();
    Some(IndexAccess {
        key_filters: vec![KeyFilter {
            position: 0,
            test: KeyTest::Inside(RegionKeys::new(region.clone(), &prefix).into()),
        }],
        ..unordered(index, path, shown, ranges, residual(request, is_served.then_some(n)))
    })
}

/// The keys of a geospatial index from the first to the last of some cell codes.
pub fn cell_keys(prefix: &[u8], (first, last): (u64, u64)) -> KeyRange {
    ([prefix, &first.to_be_bytes()].concat(), after_prefix(&[prefix, &last.to_be_bytes()].concat()))
}

/// One range for each term, in the order of the terms. `None` unless `conjuncts` select a partition.
pub fn term_keys<'t>(
    index: &Index,
    terms: impl IntoIterator<Item = &'t String>,
    conjuncts: &[&Test],
) -> Option<Vec<KeyRange>> {
    let partition = index.definition.text()?.partition.of_query(conjuncts, false)?;
    let prefixes = terms.into_iter().map(|term| [&partition[..], &term_key(term)].concat());
    Some(prefixes.map(|prefix| (prefix.clone(), after_prefix(&prefix))).collect())
}

/// The path to the documents that have one of the terms.
pub fn text(index: &Index, matcher: &TextMatcher, conjuncts: &[&Test], residual: Filter) -> Option<IndexAccess> {
    let (path, ranges) = (Path::parse(TERM_KEY, residual.model()).ok()?, term_keys(index, &matcher.terms, conjuncts)?);
    let shown = matcher.terms.iter().map(|term| (format!("{term:?}"), format!("{term:?}")));
    Some(unordered(index, &path, shown, ranges, residual))
}
