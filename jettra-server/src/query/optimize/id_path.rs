//! The ranges of ids that a filter allows. They may be too wide, since the whole filter is evaluated too.

use std::ops::Bound;

use super::access::IdRange;
use crate::document::extended::id;
use crate::document::filter::{Comparison, Condition, Operand, Test, is_nan};
use crate::document::value::Kind;
use crate::document::{Collation, DocumentId, ValueModel};

/// A position between ids.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord)]
enum Cut {
    Start,
    /// Just before an id, or with `true` just after it.
    At(String, bool),
    End,
}

/// Disjoint and in ascending order.
type Intervals = Vec<(Cut, Cut)>;

/// `None` if the conditions allow any id.
pub(super) fn ranges(conjuncts: &[&Test], model: ValueModel) -> Option<Vec<IdRange>> {
    let allowed = conjuncts.iter().filter_map(|test| match test {
        Test::At(path, condition) if path.is_id() => intervals(condition, model),
        _ => None,
    });
    let bound = |cut, is_end| match cut {
        Cut::At(id, is_after) if is_after == is_end => Bound::Included(id),
        Cut::At(id, _) => Bound::Excluded(id),
        Cut::Start | Cut::End => Bound::Unbounded,
    };
    let intervals = allowed.reduce(intersection)?.into_iter().filter(|(from, to)| from < to);
    Some(intervals.map(|(from, to)| (bound(from, false), bound(to, true))).collect())
}

fn intervals(condition: &Condition, model: ValueModel) -> Option<Intervals> {
    match condition {
        _ if !condition.suits(Collation::SIMPLE) => None,
        Condition::Equal(operand) => Some(points(std::slice::from_ref(operand), model)),
        Condition::In(operands) => Some(points(operands, model)),
        Condition::Compare(comparison, operand) => Some(vec![compared(*comparison, operand, model)?]),
        Condition::All(parts) => parts.iter().filter_map(|part| intervals(part, model)).reduce(intersection),
        Condition::Not(negated) if negated.suits(Collation::SIMPLE) => {
            let Condition::Compare(comparison, operand) = &**negated else { return None };
            let (from, to) = compared(*comparison, operand, model)?;
            Some(vec![(Cut::Start, from), (to, Cut::End)])
        }
        Condition::Regex(pattern) => {
            let mut stem = pattern.prefix();
            let last = stem.pop()?;
            if model.is_bson() {
                stem.insert(0, id::class(Kind::String));
            }
            let before = |last| Cut::At(format!("{stem}{last}"), false);
            Some(vec![(before(last), before(char::from_u32(u32::from(last) + 1)?))])
        }
        _ => None,
    }
}

/// The id of a document whose `_id` equals `operand`, if there can be one.
fn key(operand: &Operand, model: ValueModel) -> Option<String> {
    match model {
        ValueModel::Bson => Some(id::key(operand.bytes())).filter(|key| DocumentId::is_usable(key)),
        ValueModel::Json => (operand.kind() == Kind::String).then(|| operand.value().text().into_owned()),
    }
}

fn points(operands: &[Operand], model: ValueModel) -> Intervals {
    let mut ids: Vec<_> = operands.iter().filter_map(|operand| key(operand, model)).collect();
    ids.sort();
    ids.dedup();
    ids.into_iter().map(|id| (Cut::At(id.clone(), false), Cut::At(id, true))).collect()
}

/// Exactly the ids that satisfy a comparison.
fn compared(comparison: Comparison, operand: &Operand, model: ValueModel) -> Option<(Cut, Cut)> {
    let cut = Cut::At(key(operand, model)?, comparison.takes_equal() == comparison.is_below());
    let class = |number: u8| Cut::At(char::from(number).into(), false);
    let (first, end) = match operand.kind() {
        _ if model.is_json() => (Cut::Start, Cut::End),
        Kind::MinKey | Kind::MaxKey | Kind::False | Kind::True => return None,
        Kind::Number if is_nan(operand.bytes()) => return None,
        // NaN sorts below all numbers without being less than them.
        Kind::Number => (Cut::At(id::key(br#"{"$numberDouble":"-Infinity"}"#), false), class(Kind::Number as u8 + 1)),
        kind => (class(kind as u8), class(kind as u8 + 1)),
    };
    Some(if comparison.is_below() { (first, cut) } else { (cut, end) })
}

fn intersection(a: Intervals, b: Intervals) -> Intervals {
    /// A long list is not narrowed further by each of many conditions.
    const MAX_INTERVALS: usize = 8;
    let (long, short) = if a.len() < b.len() { (b, a) } else { (a, b) };
    if long.len() > MAX_INTERVALS {
        return long;
    }
    let pairs = long.iter().flat_map(|a| short.iter().map(move |b| ((&a.0).max(&b.0), (&a.1).min(&b.1))));
    pairs.filter(|(from, to)| from < to).map(|(from, to)| (from.clone(), to.clone())).collect()
}
