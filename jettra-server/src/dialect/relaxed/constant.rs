//! Constant expressions such as `Date.now() - 3600 * 1000`, computed in doubles as in JavaScript.

use super::constructors::{self, Constant};
use super::{Dates, Position, write};
use crate::dialect::text::Reader;
use crate::document::ValueModel;
use crate::document::expression::sql::numbers::json_number;
use crate::document::extended::Typed;
use crate::error::Result;

/// Below this magnitude a double holds every integer.
const EXACT_INTEGERS: f64 = 9_007_199_254_740_992.0;
/// The binary operators, from the lowest precedence to the highest.
const OPERATORS: [&str; 2] = ["+-", "*/"];

impl Constant {
    fn of_double(value: f64) -> Constant {
        let is_integer = value.fract() == 0.0 && value.abs() < EXACT_INTEGERS;
        Constant::Json(if is_integer {
            (value as i64).to_string().into_bytes()
        } else {
            Typed::Double(value).to_json()
        })
    }

    fn to_double(&self) -> Option<f64> {
        match self {
            Constant::Id(_) => None,
            Constant::Date(ms) => Some(*ms as f64),
            Constant::Json(json) => std::str::from_utf8(json).ok()?.parse().ok(),
        }
    }
}

/// Reads a number, a word or a constructor, and any arithmetic that follows it.
pub(super) fn read(reader: &mut Reader<'_>, depth: usize, dates: Dates) -> Result<Constant> {
    if reader.computes { binary(reader, &OPERATORS, depth, dates) } else { operand(reader, depth, dates) }
}

fn binary(reader: &mut Reader<'_>, levels: &[&str], depth: usize, dates: Dates) -> Result<Constant> {
    let Some((operators, tighter)) = levels.split_first() else { return operand(reader, depth, dates) };
    let mut left = binary(reader, tighter, depth, dates)?;
    while let Some(operator) = reader.peek().filter(|next| operators.contains(*next)) {
        let place = reader.place();
        reader.advance();
        let right = binary(reader, tighter, depth, dates)?;
        // JavaScript would concatenate two strings.
        if operator == '+' && (matches!(left, Constant::Date(_)) || matches!(right, Constant::Date(_))) {
            return Err(place.error("+ cannot add to a date: use new Date(Date.now() + …) or .getTime()"));
        }
        let operands = left.to_double().zip(right.to_double());
        let (a, b) = operands.ok_or_else(|| place.error(format!("{operator} takes two plain numbers")))?;
        let result = match operator {
            '+' => a + b,
            '-' => a - b,
            '*' => a * b,
            _ => a / b,
        };
        if ![a, b, result].iter().all(|value| value.abs() < EXACT_INTEGERS) {
            return Err(place.error(format!("{operator} divides by zero or exceeds 2^53: write the result itself")));
        }
        left = Constant::of_double(result);
    }
    Ok(left)
}

fn operand(reader: &mut Reader<'_>, depth: usize, dates: Dates) -> Result<Constant> {
    super::check_depth(reader, depth)?;
    let value = match reader.peek() {
        Some('(') => {
            reader.advance();
            if reader.peek() == Some(')') {
                return Err(reader.place().error(constructors::no_javascript("a function")));
            }
            let value = read(reader, depth + 1, dates)?;
            reader.expect(')').map(|()| value)?
        }
        Some('0'..='9' | '.' | '-' | '+') => Constant::Json(number(reader)?),
        Some(c) if c.is_alphabetic() => constructors::read(reader, depth, dates)?,
        _ => {
            let mut json = Vec::new();
            write(reader, &mut json, depth + 1, Dates { position: Position::Document, ..dates })?;
            Constant::Json(json)
        }
    };
    if !reader.take('.') {
        return Ok(value);
    }
    match (reader.place(), value, reader.word()) {
        (_, Constant::Date(ms), "getTime" | "valueOf") => {
            reader.expect('(')?;
            reader.expect(')').map(|()| Constant::Json(ms.to_string().into_bytes()))
        }
        (place, _, method) => Err(place.error(constructors::no_javascript(&format!(".{method}")))),
    }
}

fn number(reader: &mut Reader<'_>) -> Result<Vec<u8>> {
    let place = reader.place();
    if starts_with_date(reader.rest()) {
        return Err(place.error("invalid number: write a date as ISODate(\"2024-05-01\"), and other text in quotes"));
    }
    let mut text = String::new();
    // The mantissa and the exponent may each have a sign.
    for _ in 0..2 {
        text.push_str(reader.run(|c| matches!(c, '-' | '+')));
        text.push_str(reader.run(|c| c.is_alphanumeric() || c == '.'));
        if !text.ends_with(['e', 'E']) {
            break;
        }
    }
    let json = double(&text, reader.model).or_else(|| json_number(&text));
    json.ok_or_else(|| place.error(format!("invalid number: {text}")))
}

/// The doubles that mongosh prints without a point and that no integer type holds.
fn double(text: &str, model: ValueModel) -> Option<Vec<u8>> {
    let is_large = || text.len() >= 19 && !text.contains('.') && text.parse::<i64>().is_err();
    let is_special = matches!(text, "-0" | "-Infinity" | "+Infinity");
    let value: f64 = (model.is_bson() && (is_special || is_large())).then(|| text.parse().ok())??;
    (is_special || value.to_string() == text).then(|| Typed::Double(value).to_json())
}

/// Whether a text starts like `2024-05-01` or `1/5/2024`, which must not be computed.
fn starts_with_date(text: &str) -> bool {
    let digits = |text: &str| text.bytes().take_while(u8::is_ascii_digit).count();
    ['-', '/'].into_iter().any(|separator| {
        let second = text[digits(text)..].strip_prefix(separator).unwrap_or_default();
        let third = second[digits(second)..].strip_prefix(separator).unwrap_or_default();
        let is_small = || second[..digits(second)].parse::<u8>().is_ok_and(|value| value <= 31);
        matches!((digits(text), digits(third)), (4, 1 | 2) | (1 | 2, 4)) && is_small()
    })
}
