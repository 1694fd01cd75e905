//! Translates an `$or` into conditions on the keys of one index.
//!
//! The bounds of each path are the union of all branches, which loses their combinations. For example, the finished
//! jobs of a queue are unlocked like those that are due, and have no next run like those whose lock has expired.

use super::access::IndexAccess;
use super::bounds::KeyPath;
use super::index_path::{Request, encoded};
use super::range::Range;
use crate::document::filter::Test;
use crate::document::index::key_conditions::{END, KeyCondition, KeyConditions};
use crate::query::source::Index;

const MAX_BRANCHES: usize = 16;
/// A condition with more values, or with more bytes of bounds, is left to the document.
const MAX_VALUES: usize = 64;
const MAX_BYTES: usize = 1 << 10;

/// The conditions of the first `$or` of the residual filter all of whose branches constrain the key.
pub(super) fn of(request: Request<'_>, access: &IndexAccess) -> Option<KeyConditions> {
    let index = &access.index;
    if index.definition.special.is_some() || access.keys().len() < 2 || !access.residual.has_alternatives() {
        return None;
    }

    let of_branch = |branch: &Test| {
        let positions = (0..access.keys().len()).filter(|position| !index.is_multikey_at(*position));
        let conditions = Vec::from_iter(positions.filter_map(|position| at_position(request, index, position, branch)));
        (!conditions.is_empty()).then_some(conditions)
    };
    let choices = access.residual.conjuncts().into_iter().map(branches);
    let mut choices = choices.filter(|branches| (2..=MAX_BRANCHES).contains(&branches.len()));
    choices.find_map(|branches| branches.into_iter().map(of_branch).collect::<Option<_>>()).map(KeyConditions)
}

fn at_position(request: Request<'_>, index: &Index, position: usize, branch: &Test) -> Option<KeyCondition> {
    // An array of one element can arrive later without making the index multikey.
    let path = KeyPath { is_scalar: false, max_values: MAX_VALUES, ..request.key_path(index, position) };
    let mut bounds = path.bounds_of(branch)?;
    if index.definition.unique && path.model.is_json() {
        bounds = bounds.with_missing_as_null();
    }
    condition(position, &encoded(&bounds.ranges, &index.definition.keys[position]))
}

/// The condition that a value is in one of the encoded ranges, unless they are too large.
pub(super) fn condition(position: usize, ranges: &[Range]) -> Option<KeyCondition> {
    let bytes: usize = ranges.iter().map(|range| range.from.len() + range.to.as_ref().map_or(0, Vec::len)).sum();
    let bounds = |range: &Range| (range.from.clone(), range.to.clone().unwrap_or_else(|| END.to_vec()));
    (bytes <= MAX_BYTES).then(|| (position, ranges.iter().map(bounds).collect()))
}

/// The branches of an `$or` and of those directly inside it.
pub(super) fn branches(test: &Test) -> Vec<&Test> {
    match test.conjuncts()[..] {
        [Test::Any(inner)] => inner.iter().flat_map(branches).collect(),
        _ => vec![test],
    }
}
