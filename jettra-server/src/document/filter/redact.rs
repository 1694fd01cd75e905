//! Filters and expressions with `?` in place of each value.

use std::collections::BTreeSet;

use super::show::comparison_name;
use super::{Condition, DateCondition, ElementTest, Filter, Test};
use crate::document::Value;
use crate::document::expression::Expression;
use crate::document::value::Kind;

const HIDDEN: &str = "?";

impl Filter {
    /// The fields and operators. The text does not depend on values, on the lengths of lists or on the order of conditions.
    pub fn redacted(&self) -> String {
        object(&self.test)
    }
}

impl Expression {
    /// The fields and operators of an expression that was parsed from JSON.
    pub fn redacted(&self) -> String {
        expression(self.model().value(self.json()))
    }
}

fn sorted(parts: impl Iterator<Item = String>) -> String {
    Vec::from_iter(parts.collect::<BTreeSet<_>>()).join(", ")
}

fn object(test: &Test) -> String {
    format!("{{{}}}", members(test))
}

fn members(test: &Test) -> String {
    match test {
        Test::All(_) => sorted(test.conjuncts().into_iter().map(members)),
        Test::Any(tests) => format!("$or: [{}]", sorted(tests.iter().map(object))),
        Test::Not(test) => format!("$nor: [{}]", object(test)),
        Test::At(path, Condition::Equal(_)) => format!("{}: ?", path.text()),
        Test::At(path, condition) => format!("{}: {{{}}}", path.text(), operators(condition)),
        Test::Schema(_) => format!("$jsonSchema: {HIDDEN}"),
        Test::Search(search) => search.redacted(),
        Test::Expression(expression) => format!("$expr: {}", expression.redacted()),
    }
}

fn operators(condition: &Condition) -> String {
    let name = match condition {
        Condition::Equal(_) => "$eq",
        Condition::In(_) | Condition::Any(_) | Condition::Date(DateCondition::In(_)) => "$in",
        Condition::Compare(comparison, _) | Condition::Date(DateCondition::Compare(comparison, _)) => {
            comparison_name(*comparison)
        }
        Condition::Bits(test) => test.name,
        Condition::Within(region) => region.operator,
        Condition::Exists(_) => "$exists",
        Condition::Type(_) => "$type",
        Condition::Regex(_) => "$regex",
        Condition::Size(_) => "$size",
        Condition::Remainder { .. } => "$mod",
        Condition::All(conditions) => return sorted(conditions.iter().map(operators)),
        Condition::Element(test) => match &**test {
            ElementTest::Value(condition) => return format!("$elemMatch: {{{}}}", operators(condition)),
            ElementTest::Object(test) => return format!("$elemMatch: {}", object(test)),
        },
        Condition::Not(negated) => match &**negated {
            Condition::Equal(_) => "$ne",
            Condition::In(_) => "$nin",
            negated => return format!("$not: {{{}}}", operators(negated)),
        },
    };
    format!("{name}: ?")
}

/// A part that refers to no field is hidden as a whole, because its keys and its length are data too.
fn expression(value: Value<'_>) -> String {
    if value.bytes().starts_with(b"\"$") {
        return value.text().into_owned();
    }
    if value.kind() == Kind::Array {
        let parts: Vec<_> = value.elements().map(expression).collect();
        if parts.iter().any(|part| part != HIDDEN) {
            return format!("[{}]", parts.join(", "));
        }
    } else if value.is_object() && value.member("$literal").is_none() {
        let parts: Vec<_> = value.members().map(|(name, value)| (name, expression(value))).collect();
        if parts.iter().any(|(_, part)| part != HIDDEN) {
            return format!("{{{}}}", sorted(parts.iter().map(|(name, part)| format!("{name}: {part}"))));
        }
    }
    HIDDEN.to_owned()
}
