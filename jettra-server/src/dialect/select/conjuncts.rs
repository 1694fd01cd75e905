//! The parts of a condition, and the sources on which they depend.

use super::tree::{Item, Member, Source};
use crate::dialect::scalar::{Conversion, Function, Relation, Scalar, Test};
use crate::document::path::Path;

/// A set of the sources of one `SELECT`, with a bit for each place.
pub(super) type Places = u128;

/// The bit for the rows of the enclosing queries.
pub(super) const OUTER: Places = 1 << (Places::BITS - 1);

/// The equalities that [`transitive`] considers, and those that it adds.
const MAX_TRANSITIVE: usize = 16;

/// The sources that an expression reads before the grouping.
pub(super) fn places(scalar: &Scalar) -> Places {
    match scalar {
        Scalar::Field { place, .. } => 1 << *place,
        Scalar::Outer { .. } => OUTER,
        _ => scalar.operands().iter().fold(0, |all, operand| all | places(operand)),
    }
}

pub(super) fn has_subquery(scalar: &Scalar) -> bool {
    scalar.has(&|part| matches!(part, Scalar::Test(Test::Subquery(..), _)))
}

/// Whether some row could make it fail. Otherwise it may be evaluated for rows that the statement would never reach.
pub(super) fn can_fail(scalar: &Scalar) -> bool {
    scalar.has(&|part| match part {
        Scalar::Call(function, _) => !matches!(function, Function::Convert(_)),
        Scalar::Test(Test::Like(_), operands) => operands.last().is_some_and(Scalar::reads_row),
        Scalar::Test(Test::Subquery(..), _) => true,
        _ => false,
    })
}

/// The conditions that must all hold for `condition` to hold.
pub(super) fn split(condition: &Scalar) -> Vec<&Scalar> {
    match condition {
        Scalar::Test(Test::And, parts) => parts.iter().flat_map(split).collect(),
        one => vec![one],
    }
}

pub(super) fn all(mut parts: Vec<Scalar>) -> Scalar {
    if parts.len() == 1 { parts.remove(0) } else { Scalar::Test(Test::And, parts) }
}

/// Like [`split`], but an `OR` is preceded by the conditions that all of its branches have, such as the key of a join.
pub(super) fn factored(condition: &Scalar) -> Vec<&Scalar> {
    let mut parts = Vec::new();
    for part in split(condition) {
        if let Scalar::Test(Test::Or, branches) = part
            && let Some((first, others)) = branches.split_first()
        {
            let is_common = |candidate: &&Scalar| others.iter().all(|branch| split(branch).contains(candidate));
            parts.extend(split(first).into_iter().filter(|candidate| !can_fail(candidate)).filter(is_common));
        }
        parts.push(part);
    }
    parts
}

/// The equalities that follow from two others: `a.x = c.z` from `a.x = b.y AND b.y = c.z`. They allow more join orders.
pub(super) fn transitive<'a>(conditions: impl Iterator<Item = &'a Scalar>) -> Vec<Scalar> {
    let mut pairs = Vec::new();
    for condition in conditions {
        if let Scalar::Test(Test::Compare(Relation::Equal), sides) = condition
            && let [a @ Scalar::Field { .. }, b @ Scalar::Field { .. }] = &sides[..]
            && pairs.len() < 2 * MAX_TRANSITIVE
        {
            pairs.extend([(a, b), (b, a)]);
        }
    }

    let mut implied = Vec::new();
    for &(first, middle) in &pairs {
        for &(_, last) in pairs.iter().filter(|(other, _)| *other == middle) {
            let pair = (first, last);
            if implied.len() < MAX_TRANSITIVE
                && places(first) < places(last)
                && !pairs.contains(&pair)
                && !implied.contains(&pair)
            {
                implied.push(pair);
            }
        }
    }
    implied.into_iter().map(|(a, b)| Scalar::Test(Test::Compare(Relation::Equal), vec![a.clone(), b.clone()])).collect()
}

/// An equality that can be the key of a join.
#[derive(Clone, Copy, PartialEq)]
pub(super) struct Equality<'a> {
    pub local: &'a Scalar,
    pub foreign: &'a Scalar,
}

impl<'a> Equality<'a> {
    /// Matches an equality of which one side reads only `foreign`, and the other only other sources.
    pub fn of(condition: &'a Scalar, foreign: Places) -> Option<Equality<'a>> {
        let Scalar::Test(Test::Compare(Relation::Equal), sides) = condition else { return None };
        let [a, b] = &sides[..] else { return None };
        Equality::between(a, b, foreign)
    }

    /// Like [`Self::of`], for the operands of any comparison.
    pub fn between(a: &'a Scalar, b: &'a Scalar, foreign: Places) -> Option<Equality<'a>> {
        let is_within = |side: &Scalar, allowed: Places| places(side) != 0 && places(side) & !allowed == 0;

        let both = [Equality { foreign: a, local: b }, Equality { foreign: b, local: a }];
        both.into_iter()
            .find(|one| is_within(one.foreign, foreign) && is_within(one.local, !foreign) && !has_subquery(one.foreign))
    }

    /// The first equality of a field at `place` with the sources before it.
    pub fn with_earlier(condition: &'a Scalar, place: usize) -> Option<Equality<'a>> {
        let mut equalities = split(condition).into_iter().filter_map(|part| Equality::of(part, 1 << place));
        equalities.find(|equality| equality.field().is_some() && places(equality.local) >> place == 0)
    }

    /// The foreign side, if it is a field.
    pub fn field(&self) -> Option<&'a Path> {
        if let Scalar::Field { path, .. } = without_id_conversion(self.foreign) { Some(path) } else { None }
    }

    /// Whether neither side is computed.
    pub fn is_plain(&self) -> bool {
        self.field().is_some()
            && matches!(without_id_conversion(self.local), Scalar::Field { .. } | Scalar::Outer { .. })
    }
}

fn without_id_conversion(scalar: &Scalar) -> &Scalar {
    match (scalar, scalar.operands()) {
        (Scalar::Call(Function::Convert(Conversion::Id), _), [operand]) => operand,
        _ => scalar,
    }
}

impl Member {
    pub(super) fn places(&self) -> Places {
        match self {
            Member::Source(place) => 1 << *place,
            Member::Nested(items) => items.iter().fold(0, |all, item| all | item.member.places()),
        }
    }

    /// The other sources without which its rows cannot be computed.
    pub(super) fn dependencies(&self, sources: &[Source]) -> Places {
        match self {
            Member::Source(place) => match &sources[*place] {
                Source::Stored(_) => 0,
                Source::Derived(_, arguments) => arguments.iter().fold(0, |all, argument| all | places(argument)),
                Source::Elements(array) => places(array),
                Source::WorkingTable(_) => OUTER,
            },
            Member::Nested(items) => {
                let of_item = |item: &Item| item.member.dependencies(sources) | item.on.as_ref().map_or(0, places);
                items.iter().fold(0, |all, item| all | of_item(item)) & !self.places()
            }
        }
    }
}
