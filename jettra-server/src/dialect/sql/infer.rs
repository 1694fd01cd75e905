//! The second pass: infers the type of each operation from those of its operands.

use super::term::{AggregateCall, AggregateForm, Kind, SubqueryUsage, Term, WindowFunction};
use crate::dialect::data_type::DataType;
use crate::dialect::scalar::{Function, Operator, Type};
use crate::dialect::select::Summary;
use crate::document::ValueModel;
use crate::document::expression::sql::date_arithmetic::{is_interval_text, is_time};

pub(super) fn annotate(term: &mut Term, model: ValueModel) {
    term.operands.iter_mut().for_each(|operand| annotate(operand, model));
    let operands = &term.operands[..];
    let first = || operands.first().map(|operand| operand.data_type.clone()).unwrap_or_default();

    term.data_type = match &term.kind {
        Kind::Value(_) => return,
        Kind::Test(_) | Kind::In | Kind::Like { .. } => DataType::Boolean,
        Kind::Call(function) => of_call(function, operands, model),
        Kind::TypedConstant(to) => of_cast(*to),
        Kind::Arithmetic(operators) => {
            let mut types = operands.iter().map(|operand| arithmetic_operand(operand, model));
            let start = types.next().unwrap_or_default();
            operators.iter().zip(types).fold(start, |left, (operator, right)| of_operator(&left, *operator, &right))
        }
        Kind::Negation if first().is_temporal() => first(),
        Kind::Negation | Kind::Extract(_) | Kind::Grouping => DataType::Number,
        Kind::Aggregate(call) => of_aggregate(call, first()),
        Kind::Expansion => first().element(),
        Kind::Window(call) => match &call.function {
            WindowFunction::Ranking(_) => DataType::Number,
            WindowFunction::Nth(_) | WindowFunction::Last => first(),
            WindowFunction::Shift(_) if first().is_temporal() => first(),
            WindowFunction::Shift(_) => {
                let arguments = operands.len() - call.partition_keys - call.order.len();
                either(&operands[..arguments], model).lenient()
            }
            WindowFunction::Aggregate(call) => of_aggregate(call, first()),
        },
        Kind::Subquery(subquery) => match &subquery.usage {
            SubqueryUsage::Value(data_type) => data_type.clone(),
            SubqueryUsage::Exists | SubqueryUsage::Any { .. } => DataType::Boolean,
        },
    };
}

/// The type of a value that is one of the terms.
fn either<'t>(terms: impl IntoIterator<Item = &'t Term>, model: ValueModel) -> DataType {
    let types: Vec<_> = terms.into_iter().map(|term| &term.data_type).collect();
    let either = types.iter().fold(DataType::Null, |all, one| all.or((*one).clone(), model));
    if types.contains(&&DataType::Text) { either.lenient() } else { either }
}

/// `GREATEST` and `LEAST` compare their operands, so text that spells a time may meet a stored date.
fn of_extreme(operands: &[Term], model: ValueModel) -> DataType {
    let spells_time =
        |term: &Term| term.data_type == DataType::Text && arithmetic_operand(term, model) == DataType::Time;
    match either(operands, model) {
        DataType::Unknown if model.is_bson() && operands.iter().any(spells_time) => DataType::TemporalOrOther,
        either => either,
    }
}

fn of_call(function: &Function, operands: &[Term], model: ValueModel) -> DataType {
    match function {
        Function::Cast { to, .. } => of_cast(*to),
        Function::Array => DataType::Array(Box::new(either(operands, model))),
        Function::Case => of_branches(operands, model),
        Function::Switch => of_branches(&operands[..operands.len() - 1], model).lenient(),
        Function::Named(entry) => of_function(entry.name, operands, model).unwrap_or_default(),
        _ => DataType::Unknown,
    }
}

/// `operands` are conditions, each followed by its result, and then the default.
fn of_branches(operands: &[Term], model: ValueModel) -> DataType {
    either(operands.iter().skip(1).step_by(2).chain(operands.last()), model)
}

fn of_cast(to: Type) -> DataType {
    match to {
        Type::Text(_) => DataType::Text,
        Type::Whole | Type::Number | Type::Decimal { .. } | Type::Long | Type::Double => DataType::Number,
        Type::Boolean => DataType::Boolean,
        Type::Date | Type::Timestamp => DataType::Time,
        Type::Interval => DataType::Interval,
        Type::ObjectId => DataType::Unknown,
    }
}

/// `None` for a function that is missing here.
fn of_function(name: &str, operands: &[Term], model: ValueModel) -> Option<DataType> {
    Some(match name {
        "COALESCE" | "IFNULL" | "NULLIF" => either(operands, model),
        "GREATEST" | "LEAST" => of_extreme(operands, model),
        "IIF" => of_branches(operands, model).lenient(),
        "GENERATE_SERIES" => DataType::Array(Box::new(of_series(operands))),
        "STRING_TO_ARRAY" => DataType::Array(Box::new(DataType::Text)),
        "STARTS_WITH" | "REGEXP_LIKE" => DataType::Boolean,

        "NOW" | "CURRENT_DATE" | "CURRENT_TIMESTAMP" | "DATE" | "DATETIME" | "DATE_TRUNC" | "TIMEZONE"
        | "FROM_TIMEZONE" | "MAKE_DATE" | "TO_DATE" | "TO_TIMESTAMP" => DataType::Time,
        "AGE" => DataType::Interval,

        "LOWER" | "LCASE" | "UPPER" | "UCASE" | "SUBSTRING" | "TRIM" | "LTRIM" | "RTRIM" | "BTRIM" | "CONCAT"
        | "CONCAT_WS" | "REPLACE" | "LEFT" | "RIGHT" | "LPAD" | "RPAD" | "REPEAT" | "REVERSE" | "INITCAP"
        | "TRANSLATE" | "SPLIT_PART" | "ARRAY_TO_STRING" | "TIME" | "CURRENT_TIME" | "STRFTIME" | "TO_CHAR" => {
            DataType::Text
        }

        "LENGTH" | "CHAR_LENGTH" | "CHARACTER_LENGTH" | "STRPOS" | "INSTR" | "CARDINALITY" | "ARRAY_LENGTH"
        | "JSON_ARRAY_LENGTH" | "JSONB_ARRAY_LENGTH" | "ROUND" | "FLOOR" | "CEILING" | "ABS" | "TRUNC" | "SIGN"
        | "MOD" | "DIV" | "POWER" | "POW" | "SQRT" | "EXP" | "LN" | "LOG" | "COSINE_DISTANCE" | "L2_DISTANCE"
        | "INNER_PRODUCT" | "UNIXEPOCH" | "JULIANDAY" | "YEAR" | "MONTH" | "DAY" | "HOUR" | "MINUTE" | "SECOND"
        | "DATE_PART" => DataType::Number,
        _ => return None,
    })
}

fn of_series(operands: &[Term]) -> DataType {
    match operands.first().map(|start| &start.data_type) {
        Some(DataType::Number | DataType::Days) => DataType::Number,
        _ if operands.iter().any(|operand| operand.data_type.is_temporal()) => DataType::Time,
        Some(DataType::Date) => DataType::Date,
        _ => DataType::Unknown,
    }
}

/// The type in which arithmetic reads an operand.
pub(super) fn arithmetic_operand(operand: &Term, model: ValueModel) -> DataType {
    match (&operand.data_type, operand.as_value().and_then(|value| value.constant(model))) {
        (DataType::Date, _) => DataType::Time,
        (DataType::Text, Some(text)) if is_time(text) => DataType::Time,
        (DataType::Text, Some(text)) if is_interval_text(text) => DataType::Interval,
        (other, _) => other.clone(),
    }
}

pub(super) fn of_operator(left: &DataType, operator: Operator, right: &DataType) -> DataType {
    use DataType::{Arithmetic, Days, Interval, Number, Temporal, Time, Unknown};
    use Operator::{Add, Subtract};

    let scales = !matches!(operator, Add | Subtract);
    match (left, operator, right) {
        (Time | Unknown, Subtract, Time) => Days,
        (Time, Add | Subtract, Interval | Days | Number) | (Time, Add, _) | (_, Add, Time) => Time,
        // A field that has a number instead gets a warning.
        (Unknown, Add | Subtract, Interval) | (Interval, Add, Unknown) => Time,
        (Interval, _, Interval | Days | Number) | (Days | Number, _, Interval) => Interval,
        (Days, _, Days | Number) | (Number, _, Days) => Days,
        (Interval, _, _) | (_, _, Interval) if scales => Interval,
        (Days, _, _) | (_, _, Days) if scales => Days,
        _ if left.is_temporal() || right.is_temporal() => Temporal,
        (Number, _, Number) => Number,
        _ if scales => Number,
        _ => Arithmetic,
    }
}

fn of_aggregate(call: &AggregateCall, value: DataType) -> DataType {
    match &call.form {
        AggregateForm::Boolean(_) => DataType::Boolean,
        AggregateForm::Listing(listing) if listing.is_text => DataType::Text,
        AggregateForm::Listing(_) => DataType::Array(Box::new(value)),
        AggregateForm::Value(Summary::Count) => DataType::Number,
        // The least of some truth values is 0 or 1.
        AggregateForm::Value(Summary::Least | Summary::Greatest) if value == DataType::Boolean => DataType::Unknown,
        AggregateForm::Value(Summary::Least | Summary::Greatest) => value,
        AggregateForm::Value(_) if value == DataType::Interval => value,
        AggregateForm::Value(_) if value.is_temporal() => DataType::Days,
        AggregateForm::Value(_) => DataType::Number,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dialect::scalar::FUNCTIONS;

    #[test]
    fn every_function_has_a_type() {
        for function in FUNCTIONS {
            assert!(of_function(function.name, &[], ValueModel::Json).is_some(), "{}", function.name);
        }
    }
}
