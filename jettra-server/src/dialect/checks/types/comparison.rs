//! One comparison of two traced operands, and the text of its finding.

use super::kinds::{Kinds, Reading};
use crate::dialect::scalar::{Conversion, Function, Relation, Scalar};
use crate::document::names::quote_truncated;
use crate::document::path::Path;
use crate::document::value::Kind;
use crate::document::{CollectionName, Value, ValueModel};

#[derive(Debug, Clone, PartialEq)]
pub(in crate::dialect::checks) struct Comparison {
    pub(super) demand: Demand,
    /// If only one is a constant, it is the second.
    pub(super) operands: [Operand; 2],
    pub(super) site: Site,
}

/// What a statement expects of two operands. Except for `Relation`, the second is an example of the expected type.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Demand {
    Relation(Relation),
    Condition,
    Pattern,
    Array,
    /// The first operand is the argument of an aggregate that skips everything but numbers.
    Number,
    /// The first operand is a call that gives NULL for a value that it cannot read.
    Readable,
    /// The first operand is a path, which must not lead through an array.
    Path,
    /// The first operand is a field, whose dates the second must not replace by text.
    Assignment,
}

/// The part of a statement that has a comparison.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Site {
    Condition,
    /// A value of `SET`, which matters only if the write selects a document.
    Set,
}

#[derive(Debug, Clone, PartialEq)]
pub(super) struct Operand {
    /// Its fields have the place 0.
    pub scalar: Scalar,
    /// `None` for a constant.
    pub source: Option<Source>,
    /// Whether its text may equal a date or an ObjectId.
    pub converts_text: bool,
    /// Whether the elements of its value are compared.
    pub is_array: bool,
}

/// One use of a collection. The target of a write has the number 0.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Source {
    pub number: usize,
    pub collection: CollectionName,
}

impl Operand {
    pub fn constant(&self, model: ValueModel) -> Option<Value<'_>> {
        self.scalar.constant(model)
    }

    /// Its expression without the conversion to an id, which hides whether a value was a number.
    pub fn unconverted(&self) -> &Scalar {
        match &self.scalar {
            Scalar::Call(Function::Convert(Conversion::Id), operands) => &operands[0],
            other => other,
        }
    }

    /// The path that it reads, if it has the stored value or the id for it.
    pub fn field(&self) -> Option<&Path> {
        if let (Scalar::Field { path, .. }, false) = (self.unconverted(), self.is_array) { Some(path) } else { None }
    }

    /// The first path in its expression; `None` for a constant.
    pub fn first_field(&self) -> Option<&Path> {
        first_field(&self.scalar)
    }

    /// Its text without values, or the type of a constant.
    fn label(&self, model: ValueModel) -> String {
        match self.constant(model) {
            Some(value) => Kinds::stored(value.kind()).name().to_owned(),
            None => aggregated(&self.scalar).unwrap_or(&self.scalar).redacted(&[]),
        }
    }

    /// A constant by its type, or else its name with the types that it has had.
    fn describe(&self, kinds: Kinds, model: ValueModel) -> String {
        let label = self.label(model);
        match (&self.source, &*label) {
            (Some(source), _) => format!("{} ({} in {})", quote_truncated(&label), kinds.plural(), source.collection),
            (None, "text") if kinds.is_time_text() => "the text of a time".to_owned(),
            (None, "text") => label,
            (None, "array" | "object" | "ObjectId") => format!("an {label}"),
            (None, _) => format!("a {label}"),
        }
    }
}

impl Comparison {
    pub(super) fn reading(&self, side: usize) -> Reading {
        let is_order = matches!(self.demand, Demand::Relation(relation) if !is_equality(relation));
        let is_id = |operand: &Operand| matches!(operand.scalar, Scalar::Call(Function::Convert(Conversion::Id), _));
        let compares_ids = self.operands.iter().any(is_id);
        Reading { converts_text: self.operands[side].converts_text, is_order, compares_ids }
    }

    /// Whether one of its operands has the same values as this one.
    pub(super) fn reads(&self, operand: &Operand) -> bool {
        self.operands.iter().any(|own| own.scalar == operand.scalar && own.source == operand.source && !own.is_array)
    }

    /// Whether one document gives both operands their values.
    pub(super) fn reads_one_row(&self) -> bool {
        let [one, other] = &self.operands;
        other.source.is_none() || one.source == other.source
    }

    /// The words by which a statement confirms it.
    pub fn subject(&self, model: ValueModel) -> String {
        let [one, other] = &self.operands;
        match self.demand {
            Demand::Path => one.label(model),
            Demand::Readable => format!("{} as NULL", one.label(model)),
            Demand::Assignment => format!("{} as text", one.label(model)),
            _ => format!("{} with {}", one.label(model), other.label(model)),
        }
    }

    /// The finding if its operands have had only these types.
    pub(super) fn mismatch(&self, kinds: [Kinds; 2], model: ValueModel) -> String {
        let name = quote_truncated(&self.operands[0].label(model));
        let one = self.operands[0].describe(kinds[0], model);
        let other = self.operands[1].describe(kinds[1], model);

        let [first, second] = &self.operands;
        let is_chronological = matches!(first.scalar, Scalar::Call(Function::Convert(Conversion::Chronological), _));
        let is_text = second.constant(model).is_some_and(|value| value.kind() == Kind::String);

        match self.demand {
            Demand::Relation(_) if is_chronological && first.source.is_some() && second.source.is_none() => format!(
                "{name} is compared with a time or an interval, but none of its values is one: TO_TIMESTAMP converts seconds since 1970, and text with a template"
            ),
            Demand::Relation(_) if is_text && kinds[0].is_time_text() => {
                format!("{one} is compared with text that is not a time: write it as in '2024-05-31'")
            }
            Demand::Relation(_) => format!(
                "{one} is compared with {other}, and no two of these values are equal or ordered: use CAST, or a value of the same type"
            ),
            Demand::Condition => {
                format!("{one} is used as a condition, but is neither true nor false: compare it with a value")
            }
            Demand::Pattern => format!("LIKE matches only text, and is applied to {one}: use CAST(... AS TEXT)"),
            Demand::Array => format!("ANY matches only the elements of an array, and is applied to {one}: use = or IN"),
            Demand::Number => format!("an aggregate that reads only numbers is applied to {one}: use CAST"),
            Demand::Readable => format!(
                "{name} can read none of the stored values, so it is NULL: it needs times in ISO 8601, or arrays"
            ),
            Demand::Path => format!(
                "{name} leads through an array, so it is read as NULL: use UNNEST, or the position of an element"
            ),
            Demand::Assignment => {
                format!("SET replaces the dates in {name} by text: write NOW(), DATE '...' or CAST(... AS TIMESTAMP)")
            }
        }
    }

    /// The finding if these two times have another order as text.
    pub(super) fn misorder(&self, [one, other]: &[String; 2], model: ValueModel) -> String {
        format!(
            "{} compares the times {} and {} as text, which gives another result than their order in time: use CAST(... AS TIMESTAMP)",
            quote_truncated(&self.operands[0].label(model)),
            quote_truncated(one),
            quote_truncated(other)
        )
    }
}

/// Recursion is limited by the depth of expressions, which the binder checks.
fn first_field(scalar: &Scalar) -> Option<&Path> {
    if let Scalar::Field { path, .. } = scalar { Some(path) } else { scalar.operands().iter().find_map(first_field) }
}

/// The argument of a traced `ARRAY_AGG` or `STRING_AGG`, which is the first value of its only entry.
fn aggregated(scalar: &Scalar) -> Option<&Scalar> {
    let Scalar::Call(Function::Listing(_), lists) = scalar else { return None };
    lists.first()?.operands().first()?.operands().first()
}

pub(super) fn is_equality(relation: Relation) -> bool {
    matches!(relation, Relation::Equal | Relation::NotEqual)
}
