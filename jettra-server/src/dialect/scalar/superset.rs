//! From an SQL condition to the filter that finds its documents by an index. The filter may let more pass, never less:
//! the condition itself is looked at afterwards.
//!
//! The two differ where arrays are: SQL takes the one value at a path, a filter also what is in arrays on the way and
//! the elements of the last one. So what is true in SQL also passes `$eq`, `$in` and the comparisons, whose way
//! includes SQL's; but not their negations, nor "it is null" below an array.

use super::{Constants, Relation, Scalar, Test};
use crate::document::filter::{Comparison, Condition, Filter, Operand, Test as FilterTest};
use crate::document::json::push_string;
use crate::document::path::Path;
use crate::document::{Value, ValueModel};

/// The longest array of `= ANY(…)` that becomes a filter. Each element then takes far more memory than its text.
const MAX_ELEMENTS: usize = 100_000;

/// What all documents pass that stand at `place` of a row for which `condition` is true.
pub(in crate::dialect) fn superset(condition: &Scalar, place: usize, model: ValueModel) -> Filter {
    test(condition, place, model).map_or_else(|| Filter::all(model), |test| Filter::new(test, model))
}

fn test(condition: &Scalar, at: usize, model: ValueModel) -> Option<FilterTest> {
    let here = |path: &Path, condition| Some(FilterTest::At(path.clone(), condition));
    let field = |scalar| path_at(scalar, at);
    let Scalar::Test(test, operands) = condition else {
        return here(field(condition)?, Condition::Equal(Operand::new(model.value(b"true"))));
    };
    match (test, &operands[..]) {
        (Test::And, operands) => {
            let mut all = Vec::new();
            operands.iter().filter_map(|operand| self::test(operand, at, model)).for_each(|test| add(&mut all, test));
            if all.len() > 1 { Some(FilterTest::All(all)) } else { all.pop() }
        }
        (Test::Or, operands) => {
            operands.iter().map(|operand| self::test(operand, at, model)).collect::<Option<_>>().map(FilterTest::Any)
        }
        (Test::Compare(relation), [a, b]) => match (field(a), constant(b, model)) {
            (Some(path), Some(constant)) => here(path, compared(*relation, constant)),
            _ => here(field(b)?, compared(relation.turned(), constant(a, model)?)),
        },
        (Test::Between, [one, low, high]) => {
            let low = constant(low, model).map(|low| compared(Relation::GreaterOrEqual, low));
            let high = constant(high, model).map(|high| compared(Relation::LessOrEqual, high));
            let bounds: Vec<Condition> = low.into_iter().chain(high).collect();
            if bounds.is_empty() { None } else { here(field(one)?, Condition::All(bounds)) }
        }
        (Test::In(constants), [one]) => here(field(one)?, among(constants, model)),
        (Test::AnyOf(Relation::Equal), [one, array]) => match (constant(one, model), field(array)) {
            (Some(constant), Some(path)) => here(path, Condition::Equal(Operand::new(constant))),
            _ => {
                let array = constant(array, model).filter(|array| array.elements().nth(MAX_ELEMENTS).is_none())?;
                let elements = array.elements().filter(|element| *element != b"null");
                let elements = elements.map(|element| Some(element.into())).collect();
                here(field(one)?, among(&Constants::new(elements, model), model))
            }
        },
        (Test::Like(like), [text, pattern]) => {
            here(field(text)?, begins_with(&like.beginning(constant(pattern, model)?), model)?)
        }
        // Below an array there may be values where SQL sees none.
        (Test::IsNull, [one]) => here(
            field(one).filter(|path| path.names().len() == 1)?,
            Condition::Equal(Operand::new(model.value(b"null"))),
        ),
        (Test::Not, [Scalar::Test(Test::IsNull, operands)]) => here(field(operands.first()?)?, Condition::Exists(true)),
        _ => None,
    }
}

/// The path of a field of the documents at a place.
fn path_at(scalar: &Scalar, at: usize) -> Option<&Path> {
    if let Scalar::Field { place, path } = scalar { Some(path).filter(|_| *place == at) } else { None }
}

fn constant(scalar: &Scalar, model: ValueModel) -> Option<Value<'_>> {
    if let Scalar::Literal(constant) = scalar { constant.as_deref().map(|json| model.value(json)) } else { None }
}

fn among(constants: &Constants, model: ValueModel) -> Condition {
    Condition::In(constants.values.iter().map(|constant| Operand::new(model.value(constant))).collect())
}

/// Adds a test to those that must all hold: one path has one place, as people write it, so that a range is seen as one.
fn add(all: &mut Vec<FilterTest>, test: FilterTest) {
    let (path, condition) = match test {
        FilterTest::All(tests) => return tests.into_iter().for_each(|test| add(all, test)),
        FilterTest::At(path, condition) => (path, condition),
        other => return all.push(other),
    };
    let new = if let Condition::All(conditions) = condition { conditions } else { vec![condition] };
    let same = all.iter_mut().find_map(|test| match test {
        FilterTest::At(other, condition) if *other == path => Some(condition),
        _ => None,
    });
    match same {
        // An operator stands in an object once.
        Some(Condition::All(known))
            if !new.iter().any(|new| known.iter().any(|known| is_same_operator(known, new))) =>
        {
            known.extend(new)
        }
        Some(known) if !matches!(known, Condition::All(_)) && !new.iter().any(|new| is_same_operator(known, new)) => {
            let first = std::mem::replace(known, Condition::All(Vec::new()));
            *known = Condition::All(std::iter::once(first).chain(new).collect());
        }
        _ if new.len() == 1 => all.extend(new.into_iter().map(|condition| FilterTest::At(path.clone(), condition))),
        _ => all.push(FilterTest::At(path, Condition::All(new))),
    }
}

fn is_same_operator(a: &Condition, b: &Condition) -> bool {
    match (a, b) {
        (Condition::Compare(a, _), Condition::Compare(b, _)) => a == b,
        (a, b) => std::mem::discriminant(a) == std::mem::discriminant(b),
    }
}

fn compared(relation: Relation, constant: Value<'_>) -> Condition {
    let operand = Operand::new(constant);
    match relation {
        Relation::Equal => Condition::Equal(operand),
        Relation::NotEqual => Condition::Exists(true),
        Relation::Less => Condition::Compare(Comparison::Less, operand),
        Relation::LessOrEqual => Condition::Compare(Comparison::LessOrEqual, operand),
        Relation::Greater => Condition::Compare(Comparison::Greater, operand),
        Relation::GreaterOrEqual => Condition::Compare(Comparison::GreaterOrEqual, operand),
    }
}

/// From the text itself up to the next one that does not begin so; `None` where every text begins so.
fn begins_with(text: &str, model: ValueModel) -> Option<Condition> {
    let bound = |comparison, text: &str| {
        let mut json = Vec::with_capacity(text.len() + 2);
        push_string(&mut json, text);
        Condition::Compare(comparison, Operand::new(model.value(&json)))
    };
    let mut conditions = vec![bound(Comparison::GreaterOrEqual, Some(text).filter(|text| !text.is_empty())?)];
    let mut next: Vec<char> = text.chars().collect();
    while let Some(last) = next.pop() {
        // Halves of surrogate pairs are no characters.
        let after = if last == '\u{d7ff}' { Some('\u{e000}') } else { char::from_u32(u32::from(last) + 1) };
        if let Some(after) = after {
            next.push(after);
            conditions.push(bound(Comparison::Less, &next.iter().collect::<String>()));
            break;
        }
    }
    Some(Condition::All(conditions))
}
