//! The parts of a join's condition that narrow its search although they are not equalities of two values.

use super::conjuncts::{self, Equality, Places, has_subquery};
use crate::dialect::scalar::{Relation, Scalar, Test};
use crate::query::logical::ArraySide;

/// The branches of an `OR` that are searched.
const MAX_SEARCHES: usize = 16;

/// One way for a pair of rows to match.
pub(super) enum Search<'a> {
    /// The side that is an array must contain the other.
    Equal(Equality<'a>, Option<ArraySide>),
    /// One or two foreign values with limits.
    Ranges(Vec<Range<'a>>),
}

pub(super) struct Range<'a> {
    pub foreign: &'a Scalar,
    pub lower: Option<&'a Scalar>,
    pub upper: Option<&'a Scalar>,
}

/// Searches of which every pair that satisfies all `conditions` matches one. Recursion is limited by the depth of
/// expressions.
pub(super) fn of<'a>(conditions: &[&'a Scalar], foreign: Places) -> Option<Vec<Search<'a>>> {
    let alternatives = conditions.iter().filter_map(|condition| alternatives(condition, foreign));
    alternatives.min_by_key(Vec::len).or_else(|| ranges(conditions, foreign).map(|ranges| vec![Search::Ranges(ranges)]))
}

fn alternatives(condition: &Scalar, foreign: Places) -> Option<Vec<Search<'_>>> {
    let Scalar::Test(test, operands) = condition else { return None };
    let searches = match (test, &operands[..]) {
        (Test::Compare(Relation::Equal), [one, other]) => vec![Search::Equal(sides(one, other, foreign)?, None)],
        (Test::AnyOf(Relation::Equal), [value, array]) => {
            let sides = sides(value, array, foreign)?;
            let side = if std::ptr::eq(sides.foreign, array) { ArraySide::Foreign } else { ArraySide::Local };
            vec![Search::Equal(sides, Some(side))]
        }
        (Test::In(constants), [value, items @ ..]) if constants.values.is_empty() => {
            items.iter().map(|item| Some(Search::Equal(sides(value, item, foreign)?, None))).collect::<Option<_>>()?
        }
        (Test::Or, branches) => {
            let each = branches.iter().map(|branch| of(&conjuncts::split(branch), foreign));
            each.collect::<Option<Vec<_>>>()?.into_iter().flatten().collect()
        }
        _ => return None,
    };
    (1..=MAX_SEARCHES).contains(&searches.len()).then_some(searches)
}

/// The two operands, if one reads only `foreign` and the other only other sources.
fn sides<'a>(one: &'a Scalar, other: &'a Scalar, foreign: Places) -> Option<Equality<'a>> {
    Equality::between(one, other, foreign).filter(|sides| !has_subquery(sides.local))
}

fn ranges<'a>(conditions: &[&'a Scalar], foreign: Places) -> Option<Vec<Range<'a>>> {
    let mut ranges: Vec<Range<'a>> = Vec::new();
    for (less, greater) in conditions.iter().flat_map(|condition| ordered_pairs(condition)) {
        let Some(sides) = sides(less, greater, foreign) else { continue };
        let position = ranges.iter().position(|range| range.foreign == sides.foreign).unwrap_or_else(|| {
            ranges.push(Range { foreign: sides.foreign, lower: None, upper: None });
            ranges.len() - 1
        });

        let range = &mut ranges[position];
        let limit = if std::ptr::eq(sides.local, less) { &mut range.lower } else { &mut range.upper };
        limit.get_or_insert(sides.local);
    }

    // A value with both limits is the most selective, and only the first can use both.
    ranges.sort_by_key(|range| range.lower.is_none() || range.upper.is_none());
    ranges.truncate(2);
    (!ranges.is_empty()).then_some(ranges)
}

/// The pairs of operands of which the first must not be greater than the second.
fn ordered_pairs(condition: &Scalar) -> Vec<(&Scalar, &Scalar)> {
    let Scalar::Test(test, operands) = condition else { return Vec::new() };
    match (test, &operands[..]) {
        (Test::Compare(Relation::Less | Relation::LessOrEqual), [less, greater])
        | (Test::Compare(Relation::Greater | Relation::GreaterOrEqual), [greater, less]) => vec![(less, greater)],
        (Test::Between, [value, low, high]) => vec![(low, value), (value, high)],
        _ => Vec::new(),
    }
}
