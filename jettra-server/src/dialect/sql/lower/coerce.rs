//! The one rule that converts values which are compared with each other, whatever the syntax of the comparison.
//!
//! 1. If one value is a time or an interval, all are compared chronologically. Times are stored as text in several
//!    forms, so `'2024-05-01 11:00'` would otherwise sort before `'2024-05-01T10:00'`, and have no order with a date.
//! 2. In an equality with an id, a number stands for its text.
//! 3. Otherwise, in a `bson` database, computed text may equal the date or the ObjectId that it spells. Stored text
//!    may not.

use crate::dialect::data_type::DataType;
use crate::dialect::scalar::{Conversion, Function, Relation, Scalar, Type};
use crate::dialect::sql::input::Input;
use crate::dialect::sql::term::Typed;
use crate::document::ValueModel;
use crate::document::expression::sql::date_arithmetic::{is_interval_text, is_time};
use crate::document::parsing::context::quoted;
use crate::document::parsing::numeric_id;
use crate::document::value::{Kind, Value};
use crate::error::Result;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Purpose {
    Equality,
    Order,
}

impl Purpose {
    pub fn of(relation: Relation) -> Purpose {
        if matches!(relation, Relation::Equal | Relation::NotEqual) { Purpose::Equality } else { Purpose::Order }
    }
}

/// The conversion of each operand. Constants must have been folded.
pub(super) fn conversions(operands: &[Typed], purpose: Purpose, model: ValueModel) -> Vec<Option<Conversion>> {
    let has = |wanted: &[DataType]| operands.iter().any(|operand| wanted.contains(&operand.data_type));
    let texts = || operands.iter().filter_map(|operand| text_constant(operand, model));
    let each = |choose: &dyn Fn(&Typed) -> Option<Conversion>| operands.iter().map(choose).collect();

    let is_computed_number = |operand: &Typed| {
        matches!(operand.data_type, DataType::Number | DataType::Arithmetic) && operand.scalar.reads_row()
    };
    let compares_lengths = operands.iter().any(is_computed_number)
        && !has(&[DataType::Unknown, DataType::Id])
        && texts().next().is_some()
        && texts().all(is_interval_text);

    if operands.iter().any(|operand| operand.data_type.is_temporal()) || compares_lengths {
        // In a `bson` database, a field that meets only intervals stays a number, which an index can find.
        let converts_fields = model.is_json() || has(&[DataType::Time, DataType::Temporal]);
        return each(&|operand| (converts_fields || !is_stored_field(operand)).then_some(Conversion::Chronological));
    }
    if has(&[DataType::TemporalOrOther]) && texts().all(|text| is_time(text) || is_interval_text(text)) {
        return each(&|_| Some(Conversion::ChronologicalKey));
    }

    // The first operand is compared with each other one. An id among those must not convert the rest.
    let compares_ids = purpose == Purpose::Equality
        && operands.split_first().is_some_and(|(first, others)| is_id(first) || others.iter().all(is_id));
    let may_have_typed_values = model.is_bson() && has(&[DataType::Unknown, DataType::Date, DataType::Id]);
    each(&|operand| match operand.data_type {
        DataType::Text if may_have_typed_values && operand.is_column() => Some(Conversion::Computed),
        DataType::Id => None,
        _ => compares_ids.then_some(Conversion::Id),
    })
}

/// Converts the operands of a comparison, and evaluates those that are constant and converted.
pub(super) fn apply(operands: Vec<Typed>, purpose: Purpose, input: &Input<'_>) -> Result<Vec<Scalar>> {
    if purpose == Purpose::Order {
        check_id_order(&operands, input)?;
    }

    let conversions = conversions(&operands, purpose, input.model());
    operands
        .into_iter()
        .zip(conversions)
        .map(|(operand, conversion)| convert(operand.scalar, conversion, input))
        .collect()
}

pub(super) fn convert(mut scalar: Scalar, conversion: Option<Conversion>, input: &Input<'_>) -> Result<Scalar> {
    let Some(conversion) = conversion else { return Ok(scalar) };
    if conversion == Conversion::Chronological {
        if let Some(text) = scalar.constant(input.model()).filter(|value| value.kind() == Kind::String)
            && !is_time(text)
            && !is_interval_text(text)
        {
            return Err(input.error(format!("{} is not a time or an interval; write '2026-01-31'", quoted(text))));
        }
        scalar.rewrite(&mut allow_times);
    }
    input.fold(scalar.converted(conversion))
}

/// The value by which an expression is sorted.
pub(in crate::dialect::sql) fn sort_key(value: Typed, model: ValueModel) -> Scalar {
    let conversion = sort_conversion(&value, model);
    value.scalar.converted(conversion)
}

pub(super) fn sort_conversion(value: &Typed, model: ValueModel) -> Option<Conversion> {
    value.data_type.sort_key().filter(|_| !has_one_form(value, model))
}

/// The conversion after which equal values of an expression are duplicates.
pub(in crate::dialect::sql) fn equality_conversion(value: &Typed, model: ValueModel) -> Option<Conversion> {
    value.data_type.equality_key().filter(|_| !has_one_form(value, model))
}

/// Whether it is a constant, or a time that is always written in the same way.
fn has_one_form(value: &Typed, model: ValueModel) -> bool {
    match &value.scalar {
        Scalar::Call(Function::Cast { to: Type::Date | Type::Timestamp, .. }, _) => true,
        Scalar::Call(Function::DateArithmetic(_), _) if model.is_bson() && value.data_type == DataType::Time => true,
        Scalar::Call(Function::Named(function), _)
            if matches!(function.name, "DATE" | "DATETIME" | "DATE_TRUNC" | "TIMEZONE" | "FROM_TIMEZONE") =>
        {
            true
        }
        other => !other.reads_row(),
    }
}

pub(super) fn is_id(operand: &Typed) -> bool {
    matches!(operand.data_type, DataType::Id | DataType::IdOrOther)
}

fn is_stored_field(operand: &Typed) -> bool {
    matches!(operand.scalar, Scalar::Field { .. })
        && matches!(operand.data_type, DataType::Unknown | DataType::Id | DataType::Date)
}

fn text_constant(operand: &Typed, model: ValueModel) -> Option<Value<'_>> {
    operand.scalar.constant(model).filter(|_| operand.data_type == DataType::Text)
}

/// A write has plain arithmetic, which `apply` can evaluate, until a comparison shows that it is about times.
fn allow_times(scalar: &mut Scalar) {
    let Scalar::Call(function, _) = scalar else { return };
    if let Function::Arithmetic(operators) = function {
        *function = Function::DateArithmetic(std::mem::take(operators));
    }
}

/// Rejects an ordering comparison of an id with a number, which would never be true.
pub(super) fn check_id_order(operands: &[Typed], input: &Input<'_>) -> Result<()> {
    let model = input.model();
    let has_id = operands.iter().any(|operand| operand.data_type == DataType::Id && operand.is_column());
    let mut constants = operands.iter().filter_map(|operand| operand.scalar.constant(model));
    match constants.find(|constant| constant.kind() == Kind::Number) {
        Some(number) if has_id && model.is_json() => Err(input.error(numeric_id::range_message(&number))),
        _ => Ok(()),
    }
}
