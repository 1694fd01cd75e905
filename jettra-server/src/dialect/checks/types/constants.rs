//! Constants that a statement writes in several types on purpose, as in `zip IN (123, '123')`.

use std::collections::{BTreeMap, BTreeSet};

use crate::dialect::scalar::{Relation, Scalar, Test};
use crate::document::ValueModel;
use crate::document::expression::sql::compare::typed_text;
use crate::document::value::{Kind, Value};

/// The constants of one type that stand for the others of their list.
const LISTED_PER_TYPE: usize = 2;

/// Adds the tests that allow for a second type, as in `a = 1 OR a = '1'`. The binder limits the recursion.
pub(super) fn find_twins(scalar: &Scalar, model: ValueModel, twins: &mut Vec<Scalar>) {
    scalar.operands().iter().for_each(|operand| find_twins(operand, model, twins));
    let (wanted, tests) = match scalar {
        Scalar::Test(Test::Or, tests) => (Test::Compare(Relation::Equal), tests),
        Scalar::Test(Test::And, tests) => (Test::Compare(Relation::NotEqual), tests),
        _ => return,
    };

    let candidates = tests.iter().filter(|test| matches!(test, Scalar::Test(own, _) if *own == wanted));
    if candidates.clone().count() < 2 {
        return;
    }

    let mut spellings: BTreeMap<String, Vec<(&Scalar, Kind)>> = BTreeMap::new();
    for test in candidates {
        let Some(constant) = test.operands()[1].constant(model) else { continue };
        spellings.entry(spelling(constant)).or_default().push((test, type_of(constant)));
    }

    let has_two_types = |alike: &&Vec<(&Scalar, Kind)>| alike.iter().any(|(_, kind)| *kind != alike[0].1);
    for alike in spellings.values().filter(has_two_types) {
        let has_twin = |(test, kind): &&(&Scalar, Kind)| {
            alike.iter().any(|(other, other_kind)| other_kind != kind && other.operands()[0] == test.operands()[0])
        };
        twins.extend(alike.iter().filter(has_twin).map(|(test, _)| (*test).clone()));
    }
}

/// Some constants of each type in a list. One that the list also has in another type is left out, as is a word among
/// values of another type: the author of `IN (5, 6, 'exempt')` expects mixed data.
pub(super) fn representatives<'v>(list: impl Iterator<Item = Value<'v>>) -> Vec<Value<'v>> {
    let mut types: BTreeMap<Kind, Vec<Value<'v>>> = BTreeMap::new();
    list.filter(|value| !value.is_null()).for_each(|value| types.entry(type_of(value)).or_default().push(value));

    // The binder adds the date or the ObjectId that text spells.
    let derived: BTreeSet<Vec<u8>> = match types.get(&Kind::String) {
        Some(texts) if types.len() > 1 => texts.iter().copied().filter_map(typed_text).collect(),
        _ => BTreeSet::new(),
    };
    types.values_mut().for_each(|values| values.retain(|value| !derived.contains(value.bytes())));

    let is_mixed = types.iter().any(|(kind, values)| *kind != Kind::String && !values.is_empty());
    if is_mixed && let Some(texts) = types.get_mut(&Kind::String) {
        texts.retain(|text| !may_be_placeholder(*text));
    }

    let mut spellings: BTreeMap<String, BTreeSet<Kind>> = BTreeMap::new();
    for value in types.values().filter(|_| types.len() > 1).flatten() {
        spellings.entry(spelling(*value)).or_default().insert(type_of(*value));
    }
    let is_alone = |value: &&Value<'_>| spellings.get(&spelling(**value)).is_none_or(|kinds| kinds.len() == 1);

    types.values().flat_map(|values| values.iter().filter(is_alone).take(LISTED_PER_TYPE)).copied().collect()
}

pub(super) fn type_of(value: Value<'_>) -> Kind {
    if value.kind() == Kind::False { Kind::True } else { value.kind() }
}

/// The text that the forms of one value in several types share: `TRUE`, `'true'`, `'1'` and `1`, for example.
fn spelling(value: Value<'_>) -> String {
    let typed = typed_text(value);
    let text = String::from_utf8_lossy(typed.as_deref().unwrap_or(value.bytes())).trim_matches('"').to_lowercase();
    match &*text {
        "true" => "1".to_owned(),
        "false" => "0".to_owned(),
        _ => text,
    }
}

/// Whether it is text such as `''` or `'none'`, which may stand for the absence of a value of any type.
pub(super) fn may_be_placeholder(value: Value<'_>) -> bool {
    value.kind() == Kind::String && !spelling(value).contains(|c: char| c.is_ascii_digit())
}
