//! Evaluates a filter on a document.

use std::cell::Cell;

use super::operand::{has_null, is_in};
use super::{Condition, ElementTest, Test};
use crate::document::number::Number;
use crate::document::number::decimal::Rounding;
use crate::document::number::numeric::Numeric;
use crate::document::path::Path;
use crate::document::projection::metadata;
use crate::document::value::compose::ObjectWriter;
use crate::document::value::{self, Kind, Value};
use crate::error::Result;

impl Test {
    pub fn holds(&self, document: Value<'_>) -> Result<bool> {
        Ok(match self {
            Test::All(tests) => {
                for test in tests {
                    if !test.holds(document)? {
                        return Ok(false);
                    }
                }
                true
            }
            Test::Any(tests) => {
                for test in tests {
                    if test.holds(document)? {
                        return Ok(true);
                    }
                }
                false
            }
            Test::Not(test) => !test.holds(document)?,
            Test::At(path, condition) => condition.holds_at(path, document)?,
            Test::Search(search) => search.holds(document)?,
            Test::Expression(expression) => expression.is_true(&document)?,
            Test::Schema(schema) => schema.matches(document.model().value(&metadata::without(&document)))?,
        })
    }
}

/// Passes values to a visitor until the visitor returns true, and returns whether it did.
type AnyOf<'f, 'a> = dyn FnMut(&mut dyn FnMut(Value<'a>) -> bool) -> bool + 'f;

impl Condition {
    /// Whether the values at `path` satisfy the condition.
    pub(super) fn holds_at<'a>(&self, path: &Path, document: Value<'a>) -> Result<bool> {
        let rest = path.enter(document);
        let is_missing = |has_no_value| if document.model().is_bson() { rest.has_gap() } else { has_no_value };
        let elements = Cell::new(true);
        if document.model().is_json() || !path.ends_in_position() {
            return self.holds(&mut |visit| rest.any(visit), &elements, &is_missing);
        }
        // MongoDB does not look into an array that the path names by its position in another array.
        let mut any = |visit: &mut dyn FnMut(Value<'a>) -> bool| {
            rest.any(&mut |value| {
                elements.set(value::is_member(&document, &value));
                visit(value)
            })
        };
        self.holds(&mut any, &elements, &is_missing)
    }

    /// Whether a single value satisfies the condition. With `elements`, a matching element of the value suffices.
    pub(super) fn holds_for(&self, value: Value<'_>, elements: bool) -> Result<bool> {
        self.holds(&mut |visit| visit(value), &Cell::new(elements), &|_| false)
    }

    /// Whether the values from `any` satisfy the condition. With `elements`, their elements are tested too.
    /// `is_missing` decides whether the field counts as missing; its argument is whether `any` produced no value.
    fn holds<'a>(
        &self,
        any: &mut AnyOf<'_, 'a>,
        elements: &Cell<bool>,
        is_missing: &dyn Fn(bool) -> bool,
    ) -> Result<bool> {
        Ok(match self {
            Condition::All(conditions) => {
                for condition in conditions {
                    if !condition.holds(any, elements, is_missing)? {
                        return Ok(false);
                    }
                }
                true
            }
            Condition::Any(conditions) => {
                for condition in conditions {
                    if condition.holds(any, elements, is_missing)? {
                        return Ok(true);
                    }
                }
                false
            }
            Condition::Not(condition) => !condition.holds(any, elements, is_missing)?,
            Condition::Exists(wanted) => any(&mut |_| true) == *wanted,
            Condition::Equal(operand) if operand.is_null() => {
                none_or(any, elements, is_missing, |value| operand.equals(value))
            }
            Condition::In(operands) if has_null(operands) => {
                none_or(any, elements, is_missing, |value| is_in(operands, value))
            }
            Condition::Compare(comparison, operand) if comparison.holds(operand.model.value(b"null"), operand) => {
                none_or(any, elements, is_missing, |value| comparison.holds(value, operand))
            }
            Condition::Date(date) if date.accepts_null() => {
                none_or(any, elements, is_missing, |value| date.is_met_by(value))
            }
            Condition::Regex(pattern) => one(any, |value| pattern.holds(value, elements.get()))?,
            Condition::Within(region) => one(any, |value| region.holds(value, elements.get()))?,
            Condition::Element(test) => one(any, |value| {
                for element in value.elements() {
                    if test.matches(element)? {
                        return Ok(true);
                    }
                }
                Ok(false)
            })?,
            simple => any(&mut |value| simple.is_met_by(value, elements.get())),
        })
    }

    /// Whether a value satisfies a simple condition. With `elements`, a matching element of the value suffices.
    fn is_met_by(&self, value: Value<'_>, elements: bool) -> bool {
        let itself = match self {
            Condition::Equal(operand) => operand.equals(value),
            Condition::In(operands) => is_in(operands, value),
            Condition::Compare(comparison, operand) => comparison.holds(value, operand),
            Condition::Date(date) => date.is_met_by(value),
            Condition::Bits(test) => test.is_met_by(value),
            Condition::Type(names) => names.iter().any(|name| name.is_of(value)),
            Condition::Size(size) => {
                return value.kind() == Kind::Array && value.elements().count() as u64 == *size;
            }
            Condition::Remainder { divisor, remainder } => {
                let whole = match value.kind() {
                    Kind::Number if value.model().is_bson() => {
                        truncated(value).map(|whole| whole.wrapping_rem(*divisor))
                    }
                    Kind::Number => Number::of(&value).remainder(*divisor),
                    _ => None,
                };
                whole == Some(*remainder)
            }
            Condition::Exists(_)
            | Condition::Within(_)
            | Condition::Regex(_)
            | Condition::Element(_)
            | Condition::All(_)
            | Condition::Any(_)
            | Condition::Not(_) => false,
        };
        itself || (elements && value.kind() == Kind::Array && value.elements().any(|one| self.is_met_by(one, false)))
    }
}

impl ElementTest {
    /// Whether an element satisfies `$elemMatch`. MongoDB reads a nested array as an object whose names are the positions.
    pub fn matches(&self, element: Value<'_>) -> Result<bool> {
        match self {
            ElementTest::Object(test) if element.model().is_bson() && element.kind() == Kind::Array => {
                let mut json = Vec::with_capacity(2 * element.len());
                let mut object = ObjectWriter::new(&mut json);
                for (position, value) in element.elements().enumerate() {
                    object.key(&position.to_string()).extend_from_slice(&value);
                }
                object.end();
                test.holds(element.model().value(&json))
            }
            _ => self.holds(element, false),
        }
    }

    /// Whether an array element passes the test. With `elements`, the elements of a nested array are tested too.
    pub fn holds(&self, element: Value<'_>, elements: bool) -> Result<bool> {
        match self {
            ElementTest::Value(condition) => condition.holds_for(element, elements),
            ElementTest::Object(_) if element.kind() != Kind::Object => Ok(false),
            ElementTest::Object(test) => test.holds(element),
        }
    }
}

/// Whether any value passes a fallible test. Stops at the first error.
fn one<'a>(any: &mut AnyOf<'_, 'a>, mut test: impl FnMut(Value<'a>) -> Result<bool>) -> Result<bool> {
    let mut failed = None;
    let found = any(&mut |value| {
        test(value).unwrap_or_else(|error| {
            failed.get_or_insert(error);
            true
        })
    });
    failed.map_or(Ok(found), Err)
}

/// Whether the field is missing or has a value that passes `test`. With `elements`, array elements are tested too.
fn none_or<'a>(
    any: &mut AnyOf<'_, 'a>,
    elements: &Cell<bool>,
    is_missing: &dyn Fn(bool) -> bool,
    test: impl Fn(Value<'_>) -> bool,
) -> bool {
    let mut has_no_value = true;
    any(&mut |value| {
        has_no_value = false;
        test(value) || (elements.get() && value.elements().any(&test))
    }) || is_missing(has_no_value)
}

/// The integer part of a number, as MongoDB's `$mod` uses it.
pub(super) fn truncated(number: Value<'_>) -> Option<i64> {
    Numeric::of(number).ok()?.rounded(0, Rounding::ToZero).to_i64()
}
