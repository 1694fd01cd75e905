//! Comparisons. Values of different types are neither equal nor ordered.
//!
//! In a `bson` database, text that is compared with a date or an ObjectId is converted to that type. The text of a field
//! is not, because an index could not find all of its spellings.

use std::cmp::Ordering;

use super::operands::{ternary, unless_null};
use super::{Definition, Parameter, unprepared};
use crate::document::date::Moment;
use crate::document::expression::arguments::{Arguments, MANY, owned, truth};
use crate::document::expression::{Evaluated, Node, bson_casts};
use crate::document::filter::is_nan;
use crate::document::parsing::numeric_id;
use crate::document::value::{Kind, Value};
use crate::document::{Collation, ValueModel};
use crate::error::Result;

/// Requires [`Parameter::Relation`].
pub(crate) static COMPARE: Definition = Definition::new("COMPARE", 2, 2, compare);
/// Compares a value with the elements of an array. Requires [`Parameter::Relation`].
pub(crate) static ANY: Definition = Definition::new("ANY", 2, 2, any);
pub(crate) static BETWEEN: Definition = Definition::new("BETWEEN", 3, 3, between);
/// Looks for the first argument among [`Parameter::Constants`] and the other arguments.
pub(crate) static IN: Definition = Definition::new("IN", 1, MANY, among);
/// A value as it is compared with `_id` in a `json` database.
pub(crate) static AS_ID: Definition = Definition::new("AS ID", 1, 1, |args| {
    unless_null("=", args, |operands| owned(numeric_id::of_each(operands.value(0)).into()))
});

/// A comparison operator.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Relation {
    Equal,
    NotEqual,
    Less,
    LessOrEqual,
    Greater,
    GreaterOrEqual,
}

/// The constant operands of an `IN` list, prepared for binary search.
#[derive(Debug, Clone, PartialEq, Default)]
pub(crate) struct Constants {
    /// Sorted and without duplicates.
    pub values: Vec<Box<[u8]>>,
    pub has_null: bool,
}

impl Constants {
    pub fn new(constants: Vec<Option<Box<[u8]>>>, model: ValueModel) -> Constants {
        let count = constants.len();
        let mut values: Vec<Box<[u8]>> = constants.into_iter().flatten().collect();
        let has_null = values.len() < count;
        values.sort_by(|a, b| model.value(a).compare(model.value(b)));
        values.dedup_by(|a, b| model.value(a).equals(model.value(b)));
        Constants { values, has_null }
    }

    fn has(&self, value: Value<'_>, collation: &Collation) -> bool {
        self.values.binary_search_by(|constant| collation.compare(value.model().value(constant), value)).is_ok()
    }
}

impl Relation {
    /// The equivalent relation with the operands swapped.
    pub fn commuted(self) -> Relation {
        match self {
            Relation::Equal | Relation::NotEqual => self,
            Relation::Less => Relation::Greater,
            Relation::LessOrEqual => Relation::GreaterOrEqual,
            Relation::Greater => Relation::Less,
            Relation::GreaterOrEqual => Relation::LessOrEqual,
        }
    }

    /// Whether `a` has this relation to `b`; `None` if that is unknown.
    pub(super) fn holds(self, a: Side<'_>, b: Side<'_>) -> Option<bool> {
        match (a.value.kind(), b.value.kind()) {
            (Kind::String, Kind::Date | Kind::ObjectId) => self.commuted().holds(b, a),
            (kind @ (Kind::Date | Kind::ObjectId), Kind::String) if !b.is_field => {
                let typed = typed_text(b.value);
                let typed = typed.as_deref().map(|json| b.value.model().value(json));
                let order = typed.filter(|typed| typed.kind() == kind).map(|typed| a.value.compare(typed));
                // A mistyped date must not make `NOT (at > '…')` true for every document.
                (order.is_some() || matches!(self, Relation::Equal | Relation::NotEqual)).then(|| self.accepts(order))
            }
            (Kind::Number, Kind::Number) if is_nan(&a.value) != is_nan(&b.value) => Some(self.accepts(None)),
            (kind, other) => {
                Some(self.accepts(kind.is_comparable(other).then(|| a.collation.compare(a.value, b.value))))
            }
        }
    }

    /// Whether it holds for two values in this order; `None` if they are not comparable.
    pub fn accepts(self, order: Option<Ordering>) -> bool {
        match self {
            Relation::Equal => order == Some(Ordering::Equal),
            Relation::NotEqual => order != Some(Ordering::Equal),
            Relation::Less => order == Some(Ordering::Less),
            Relation::LessOrEqual => order.is_some_and(Ordering::is_le),
            Relation::Greater => order == Some(Ordering::Greater),
            Relation::GreaterOrEqual => order.is_some_and(Ordering::is_ge),
        }
    }
}

/// The date or ObjectId that a string spells in a `bson` database.
pub(crate) fn typed_text(value: Value<'_>) -> Option<Vec<u8>> {
    if value.model().is_json() || value.kind() != Kind::String {
        return None;
    }
    let date = Moment::parse_stored(&value.text()).map(|moment| moment.to_json(value.model()));
    date.or_else(|| bson_casts::cast(value, "objectId"))
}

/// One side of a comparison.
#[derive(Clone, Copy)]
pub(super) struct Side<'a> {
    value: Value<'a>,
    is_field: bool,
    collation: &'a Collation,
}

impl<'a> Side<'a> {
    /// The side for `value`, the result of argument `n`; `None` if that is NULL.
    pub fn of(args: Arguments<'a, '_>, n: usize, value: &'a Evaluated<'_>) -> Option<Side<'a>> {
        let is_field = matches!(args.node(n), Some(Node::Field(..)));
        Some(Side { value: args.model().value(value.as_deref()?), is_field, collation: args.scope.collation })
    }

    /// Compares this side with argument `n`.
    fn is(self, relation: Relation, args: Arguments<'_, '_>, n: usize) -> Result<Option<bool>> {
        Ok(Side::of(args, n, &args.value(n)?).and_then(|other| relation.holds(self, other)))
    }
}

fn compare<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Parameter::Relation(relation) = args.call.parameter() else { return unprepared(args) };
    let one = args.value(0)?;
    let Some(one) = Side::of(args, 0, &one) else { return Ok(None) };
    ternary(one.is(*relation, args, 1)?)
}

fn between<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let one = args.value(0)?;
    let Some(one) = Side::of(args, 0, &one) else { return Ok(None) };
    let (above, below) = (one.is(Relation::GreaterOrEqual, args, 1)?, one.is(Relation::LessOrEqual, args, 2)?);
    ternary(if above == Some(false) || below == Some(false) { Some(false) } else { above.and(below) })
}

fn any<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Parameter::Relation(relation) = args.call.parameter() else { return unprepared(args) };
    let (one, array) = (args.value(0)?, args.value(1)?);
    let (Some(one), Some(array)) = (Side::of(args, 0, &one), Side::of(args, 1, &array)) else { return Ok(None) };
    let mut result = Some(false);
    for value in array.value.elements() {
        match relation.holds(one, Side { value, ..array }).filter(|_| !value.is_null()) {
            Some(true) => return truth(true),
            other => result = result.and(other),
        }
    }
    ternary(result)
}

fn among<'a>(args: Arguments<'a, '_>) -> Result<Evaluated<'a>> {
    let Parameter::Constants(constants) = args.call.parameter() else { return unprepared(args) };
    let one = args.value(0)?;
    let Some(one) = Side::of(args, 0, &one) else { return Ok(None) };
    let has_typed =
        || typed_text(one.value).is_some_and(|typed| constants.has(args.model().value(&typed), one.collation));
    if constants.has(one.value, one.collation) || (!one.is_field && has_typed()) {
        return truth(true);
    }
    let mut result = (!constants.has_null).then_some(false);
    for n in 1..args.count() {
        match one.is(Relation::Equal, args, n)? {
            Some(true) => return truth(true),
            other => result = result.and(other),
        }
    }
    ternary(result)
}
