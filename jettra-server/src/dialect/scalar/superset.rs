//! Derives a filter from an SQL condition, so that an index can find the candidate documents. The filter may match more
//! documents than the condition, but never fewer; the condition itself is evaluated afterwards.
//!
//! The two differ on arrays. SQL reads the single value at a path, whereas a filter also searches the arrays along the path
//! and the elements of the final value. A document that satisfies an SQL comparison therefore also matches `$eq`, `$in` or
//! the range operators. That does not hold for their negations, or for `IS NULL` on a path through an array.

use super::{Constants, Relation, Scalar, Test};
use crate::document::expression::sql::compare::typed_text;
use crate::document::expression::sql::time_filter;
use crate::document::filter::{Comparison, Condition, Filter, Operand, Test as FilterTest};
use crate::document::json::push_string;
use crate::document::path::Path;
use crate::document::value::Kind;
use crate::document::{Value, ValueModel};

/// The longest array of `= ANY(…)` that becomes a filter. Each element then takes far more memory than its text.
const MAX_ELEMENTS: usize = 100_000;

/// A filter that matches the document in the column `place` of every row that satisfies `condition`.
pub(in crate::dialect) fn superset(condition: &Scalar, place: usize, model: ValueModel) -> Filter {
    test(condition, place, model).map_or_else(|| Filter::all(model), |test| Filter::new(test, model))
}

impl Scalar {
    /// Like [`Self::equals_its_superset`], given the paths on which no document has an array.
    pub fn is_filter(&self, is_scalar: &dyn Fn(&Path) -> bool, model: ValueModel) -> bool {
        let is_field = |scalar: &Scalar| path_at(scalar, 0).is_some_and(is_scalar);
        let is_plain = |value: Value<'_>| {
            matches!(value.kind(), Kind::String | Kind::Number | Kind::ObjectId | Kind::Date | Kind::False | Kind::True)
        };
        let is_constant = |scalar: &Scalar| scalar.constant(model).is_some_and(is_plain);
        let Scalar::Test(test, operands) = self else { return false };
        match (test, &operands[..]) {
            (Test::And | Test::Or, parts) => parts.iter().all(|part| part.is_filter(is_scalar, model)),
            (Test::Compare(Relation::NotEqual), _) => false,
            (Test::Compare(_), [a, b]) => (is_field(a) && is_constant(b)) || (is_field(b) && is_constant(a)),
            (Test::Between, [field, low, high]) => is_field(field) && is_constant(low) && is_constant(high),
            (Test::In(constants), [field]) => {
                is_field(field) && constants.values.iter().all(|value| is_plain(model.value(value)))
            }
            _ => false,
        }
    }

    /// Whether this condition on one collection is true for every document that passes its [`superset`]. That holds for
    /// equalities on `_id`, the only field that is never an array.
    pub fn equals_its_superset(&self, model: ValueModel) -> bool {
        let is_id = |value: Value<'_>| {
            matches!(value.kind(), Kind::String | Kind::Number | Kind::ObjectId | Kind::Date | Kind::Binary)
        };
        let is_equality = |field: &Scalar, value: &Scalar| {
            path_at(field, 0).is_some_and(Path::is_id) && value.constant(model).is_some_and(is_id)
        };
        match (self, self.operands()) {
            (Scalar::Test(Test::Compare(Relation::Equal), _), [a, b]) => is_equality(a, b) || is_equality(b, a),
            (Scalar::Test(Test::In(constants), _), [field]) => {
                path_at(field, 0).is_some_and(Path::is_id)
                    && constants.values.iter().all(|value| is_id(model.value(value)))
            }
            _ => self.constant(model).is_some_and(|value| value == b"true"),
        }
    }
}

fn test(condition: &Scalar, at: usize, model: ValueModel) -> Option<FilterTest> {
    let here = |path: &Path, condition| Some(FilterTest::At(path.clone(), condition));
    let field = |scalar| path_at(scalar, at);
    let Scalar::Test(test, operands) = condition else {
        return here(field(condition)?, Condition::Equal(Operand::new(model.value(b"true"))));
    };
    if operands.iter().any(|operand| time_at(operand, at).is_some()) {
        return chronological(test, operands, at, model);
    }

    match (test, &operands[..]) {
        (Test::And, operands) => conjunction(operands.iter().filter_map(|operand| self::test(operand, at, model))),
        (Test::Or, operands) => {
            let mut branches = Vec::new();
            for operand in operands {
                match self::test(operand, at, model)? {
                    // The planner finds no index for the nested alternatives of a date range.
                    FilterTest::Any(nested) if model.is_bson() => branches.extend(nested),
                    branch => branches.push(branch),
                }
            }
            Some(FilterTest::Any(branches))
        }
        (Test::Compare(relation), [a, b]) => match (field(a), b.constant(model)) {
            (Some(path), Some(constant)) => Some(comparison(path, *relation, constant)),
            _ => Some(comparison(field(b)?, relation.commuted(), a.constant(model)?)),
        },
        (Test::Between, [one, low, high]) => {
            let path = field(one)?;
            let low = low.constant(model).map(|low| comparison(path, Relation::GreaterOrEqual, low));
            let high = high.constant(model).map(|high| comparison(path, Relation::LessOrEqual, high));
            conjunction(low.into_iter().chain(high))
        }
        (Test::In(constants), [one]) => here(field(one)?, among(constants, model)),
        (Test::AnyOf(Relation::Equal), [one, array]) => match (one.constant(model), field(array)) {
            (Some(constant), Some(path)) => Some(comparison(path, Relation::Equal, constant)),
            _ => {
                let array = array.constant(model).filter(|array| array.elements().nth(MAX_ELEMENTS).is_none())?;
                let elements = array.elements().filter(|element| *element != b"null");
                let typed = array.elements().filter_map(typed_text).map(Vec::into_boxed_slice);
                let elements = elements.map(Box::<[u8]>::from).chain(typed).map(Some).collect();
                here(field(one)?, among(&Constants::new(elements, model), model))
            }
        },
        (Test::Like(like), [text, pattern]) => {
            here(field(text)?, begins_with(&like.beginning(pattern.constant(model)?), model)?)
        }
        // Only top-level fields qualify: through an array, a filter may find values where SQL sees NULL.
        (Test::IsNull, [one]) => here(
            field(one).filter(|path| path.names().len() == 1)?,
            Condition::Equal(Operand::new(model.value(b"null"))),
        ),
        (Test::Not, [Scalar::Test(Test::IsNull, operands)]) => here(field(operands.first()?)?, Condition::Exists(true)),
        _ => None,
    }
}

/// The path of `scalar`, if it is a field of the column `at`.
fn path_at(scalar: &Scalar, at: usize) -> Option<&Path> {
    if let Scalar::Field { place, path } = scalar { (*place == at).then_some(path) } else { None }
}

/// A comparison of a field with a constant. Text that spells a date or an ObjectId matches values of either type.
fn comparison(path: &Path, relation: Relation, constant: Value<'_>) -> FilterTest {
    let here = |condition| FilterTest::At(path.clone(), condition);
    let typed = typed_text(constant);
    match (relation, typed.as_deref().map(|json| constant.model().value(json))) {
        (Relation::NotEqual, _) | (_, None) => here(compared(relation, constant)),
        // Strings sort before ObjectIds and dates.
        (Relation::Equal, Some(typed)) => here(Condition::In([Operand::new(constant), Operand::new(typed)].into())),
        (_, Some(typed)) => FilterTest::Any(vec![here(compared(relation, constant)), here(compared(relation, typed))]),
    }
}

/// The path of `scalar`, if it is a field of the column `at` that is compared chronologically.
fn time_at(scalar: &Scalar, at: usize) -> Option<&Path> {
    path_at(scalar.time_field()?, at)
}

/// A test that compares a field with times.
fn chronological(test: &Test, operands: &[Scalar], at: usize, model: ValueModel) -> Option<FilterTest> {
    let limited = |field: &Scalar, relation: Relation, time: &Scalar| {
        let path = time_at(field, at)?;
        let time = time.constant(model)?;
        match relation {
            Relation::Equal => time_filter::among(path, [time], model),
            Relation::NotEqual => None,
            Relation::Greater | Relation::GreaterOrEqual => time_filter::between(path, Some(time), None, model),
            Relation::Less | Relation::LessOrEqual => time_filter::between(path, None, Some(time), model),
        }
    };
    let either_way = |a: &Scalar, relation: Relation, b: &Scalar| {
        limited(a, relation, b).or_else(|| limited(b, relation.commuted(), a))
    };

    match (test, operands) {
        (Test::Compare(relation), [a, b]) => either_way(a, *relation, b),
        (Test::Between, [one, low, high]) => {
            let limits = [either_way(one, Relation::GreaterOrEqual, low), either_way(one, Relation::LessOrEqual, high)];
            conjunction(limits.into_iter().flatten())
        }
        (Test::In(constants), [one]) => {
            time_filter::among(time_at(one, at)?, constants.values.iter().map(|value| model.value(value)), model)
        }
        (Test::AnyOf(Relation::Equal), [one, array]) => match array.constant(model) {
            Some(list) if list.elements().nth(MAX_ELEMENTS).is_none() => {
                time_filter::among(time_at(one, at)?, list.elements().filter(|element| !element.is_null()), model)
            }
            _ => limited(array, Relation::Equal, one),
        },
        _ => None,
    }
}

fn conjunction(tests: impl Iterator<Item = FilterTest>) -> Option<FilterTest> {
    let mut all = Vec::new();
    tests.for_each(|test| add(&mut all, test));
    if all.len() > 1 { Some(FilterTest::All(all)) } else { all.pop() }
}

/// The path and the second type, if the branches compare one path with a string and with a date or an ObjectId.
fn two_ranges(branches: &[FilterTest]) -> Option<(&Path, Kind)> {
    let [FilterTest::At(path, Condition::Compare(_, text)), FilterTest::At(other, Condition::Compare(_, typed))] =
        branches
    else {
        return None;
    };
    (path == other && text.kind() == Kind::String && matches!(typed.kind(), Kind::Date | Kind::ObjectId))
        .then(|| (path, typed.kind()))
}

/// Adds alternatives to the tests that must all hold. SQL sees one value of one type at a path, so two bounds that both
/// have [`two_ranges`] combine branch by branch, and an index reads only the values between them.
fn add_alternatives(all: &mut Vec<FilterTest>, branches: Vec<FilterTest>) {
    let same = two_ranges(&branches).and_then(|ranges| {
        all.iter().position(|test| matches!(test, FilterTest::Any(known) if two_ranges(known) == Some(ranges)))
    });
    match same.and_then(|position| all.get_mut(position)) {
        Some(FilterTest::Any(known)) => {
            let pairs = std::mem::take(known).into_iter().zip(branches);
            known.extend(pairs.filter_map(|(a, b)| conjunction([a, b].into_iter())));
        }
        _ => all.push(FilterTest::Any(branches)),
    }
}

fn among(constants: &Constants, model: ValueModel) -> Condition {
    Condition::In(constants.values.iter().map(|constant| Operand::new(model.value(constant))).collect())
}

/// Adds a test to a conjunction. Conditions on the same path are merged, so that two bounds are recognized as one range.
fn add(all: &mut Vec<FilterTest>, test: FilterTest) {
    let (path, condition) = match test {
        FilterTest::All(tests) => return tests.into_iter().for_each(|test| add(all, test)),
        FilterTest::At(path, condition) => (path, condition),
        FilterTest::Any(branches) => return add_alternatives(all, branches),
        other => return all.push(other),
    };
    let new = if let Condition::All(conditions) = condition { conditions } else { vec![condition] };
    let same = all.iter_mut().find_map(|test| match test {
        FilterTest::At(other, condition) if *other == path => Some(condition),
        _ => None,
    });
    match same {
        // An object cannot repeat an operator, so conditions merge only if their operators differ.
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

/// The range of the strings that start with `text`. Returns `None` for the empty prefix, which restricts nothing.
fn begins_with(text: &str, model: ValueModel) -> Option<Condition> {
    let bound = |comparison, text: &str| {
        let mut json = Vec::with_capacity(text.len() + 2);
        push_string(&mut json, text);
        Condition::Compare(comparison, Operand::binary(model.value(&json)))
    };
    let mut conditions = vec![bound(Comparison::GreaterOrEqual, Some(text).filter(|text| !text.is_empty())?)];
    let mut next: Vec<char> = text.chars().collect();
    while let Some(last) = next.pop() {
        // Skip the surrogate code points, which are not valid characters.
        let after = if last == '\u{d7ff}' { Some('\u{e000}') } else { char::from_u32(u32::from(last) + 1) };
        if let Some(after) = after {
            next.push(after);
            conditions.push(bound(Comparison::Less, &next.iter().collect::<String>()));
            break;
        }
    }
    Some(Condition::All(conditions))
}
