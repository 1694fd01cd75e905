//! The functions of `$setWindowFields`.

use super::WindowFunction;
use crate::document::date::DAY;
use crate::document::expression::{Expression, Unit};
use crate::document::number::numeric::Numeric;
use crate::document::parsing::context::{ParseContext, quoted, unknown};
use crate::document::parsing::table::{self, Entry, entry};
use crate::document::value::compose::ObjectWriter;
use crate::document::value::{Kind, Value};
use crate::error::Result;
use crate::query::logical::Accumulator;
use crate::query::logical::arguments::{check_members, constant, constant_expression, integer, parse_unit};

type Parse = fn(Value<'_>, &ParseContext) -> Result<WindowFunction>;

/// The functions that are not accumulators.
static FUNCTIONS: &[Entry<Parse>] = &[
    entry("$documentNumber", "`{}`: the position in the partition, from 1", |json, at| {
        check_empty(json, at).map(|()| WindowFunction::RowNumber)
    }),
    entry("$rank", "`{}`: the position of the first document with an equal sort key", |json, at| {
        check_empty(json, at).map(|()| WindowFunction::Rank)
    }),
    entry("$denseRank", "`{}`: the rank without gaps", |json, at| {
        check_empty(json, at).map(|()| WindowFunction::DenseRank)
    }),
    entry("$shift", "`{output, by, default?}`: the value for the document `by` positions later", shift),
    entry("$locf", "The latest value that is not null", |json, at| {
        Expression::parse(json, at).map(WindowFunction::Locf)
    }),
    entry("$linearFill", "The value or, in place of null, a linear interpolation along the sort key", |json, at| {
        Expression::parse(json, at).map(WindowFunction::LinearFill)
    }),
    entry("$expMovingAvg", "`{input, N}` or `{input, alpha}`: the exponential moving average", moving_average),
    entry("$covariancePop", "`[x, y]`: the population covariance in the window", |json, at| {
        Expression::parse(json, at).map(|pair| WindowFunction::Covariance { pair, is_sample: false })
    }),
    entry("$covarianceSamp", "`[x, y]`: the sample covariance in the window", |json, at| {
        Expression::parse(json, at).map(|pair| WindowFunction::Covariance { pair, is_sample: true })
    }),
    entry("$derivative", "`{input, unit?}`: the slope between the ends of the window", |json, at| {
        input_and_unit(json, at).map(|(input, unit)| WindowFunction::Derivative(input, unit))
    }),
    entry("$integral", "`{input, unit?}`: the area over the window, by the trapezoidal rule", |json, at| {
        input_and_unit(json, at).map(|(input, unit)| WindowFunction::Integral(input, unit))
    }),
];

/// The rows of the reference page.
#[cfg(test)]
pub(crate) fn reference() -> Vec<[String; 2]> {
    FUNCTIONS.iter().map(Entry::row).collect()
}

/// Parses the function of the output field at `at`.
pub(super) fn parse(name: &str, operand: Value<'_>, at: &ParseContext) -> Result<WindowFunction> {
    let here = at.below(name);
    if let Some(function) = table::find(FUNCTIONS, name) {
        return (function.value)(operand, &here);
    }

    let mut known = Accumulator::names();
    known.retain(|known| *known != "$mergeObjects");
    if !known.contains(&name) {
        known.extend(table::names(FUNCTIONS));
        return Err(unknown(name, at, &here, &known));
    }

    let mut call = Vec::new();
    let mut object = ObjectWriter::new(&mut call);
    object.key(name).extend_from_slice(&operand);
    object.end();

    let accumulator = Accumulator::parse(at.model.value(&call), at)?;
    if accumulator.has_variable_count() {
        return Err(here.below("n").error("n must be a constant in a window"));
    }
    Ok(WindowFunction::Aggregate(accumulator))
}

fn check_empty(json: Value<'_>, at: &ParseContext) -> Result<()> {
    if json == b"{}" { Ok(()) } else { Err(at.error(format!("expected {{}}, not {}", quoted(json)))) }
}

fn required<'a>(json: Value<'a>, name: &str, at: &ParseContext) -> Result<Value<'a>> {
    json.member(name).ok_or_else(|| at.error(format!("the argument {name} is missing")))
}

fn shift(json: Value<'_>, at: &ParseContext) -> Result<WindowFunction> {
    check_members(json, &["output", "by", "default"], at)?;

    let value = Expression::parse(required(json, "output", at)?, &at.below("output"))?;
    let by = constant(required(json, "by", at)?, &at.below("by"))?;
    let by = integer(at.model.value(&by), &at.below("by"))?;
    let default = json.member("default").map(|value| constant_expression(value, &at.below("default"))).transpose()?;
    Ok(WindowFunction::Shift { value, by, default })
}

fn moving_average(json: Value<'_>, at: &ParseContext) -> Result<WindowFunction> {
    check_members(json, &["input", "N", "alpha"], at)?;
    let input = Expression::parse(required(json, "input", at)?, &at.below("input"))?;

    let weight = match (json.member("N").map(Value::integer), json.member("alpha")) {
        (Some(Some(count @ 1..)), None) => {
            Numeric::Decimal(Numeric::Int(2).to_decimal()).divide(Numeric::Long(count.saturating_add(1)))
        }
        (None, Some(alpha)) if alpha.kind() == Kind::Number => {
            let alpha = Numeric::of(alpha)?;
            let is_fraction = alpha.compare(Numeric::Int(0)).is_gt() && alpha.compare(Numeric::Int(1)).is_lt();
            is_fraction.then(|| Numeric::Decimal(alpha.to_decimal()))
        }
        _ => None,
    };
    let Some(weight) = weight else {
        let forms = "either a positive integer N, or an alpha above 0 and below 1";
        return Err(at.error(format!("$expMovingAvg takes {forms}, not {}", quoted(json))));
    };
    Ok(WindowFunction::ExpMovingAvg(input, weight))
}

/// The unit is in milliseconds.
fn input_and_unit(json: Value<'_>, at: &ParseContext) -> Result<(Expression, Option<i64>)> {
    check_members(json, &["input", "unit"], at)?;
    let input = Expression::parse(required(json, "input", at)?, &at.below("input"))?;
    let Some(name) = json.member("unit") else { return Ok((input, None)) };

    let at = at.below("unit");
    match parse_unit(name, &at)? {
        Unit::Months(_) => Err(at.error(format!("the unit must be a week or shorter, not {}", quoted(name)))),
        Unit::Days(days) => Ok((input, Some(days * DAY))),
        Unit::Milliseconds(ms) => Ok((input, Some(ms))),
    }
}
