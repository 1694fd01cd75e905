//! Arithmetic and functions. Numbers are decimals and exact; what cannot be worked out is an error, not a wrong value.

use std::borrow::Cow;
use std::collections::HashSet;

use bytes::Bytes;

use super::{Scalar, Type, Value, quoted};
use crate::document::decimal::{Decimal, Rounding};
use crate::document::json::push_string;
use crate::document::number::Number;
use crate::document::numeric_id;
use crate::document::value::{self, Kind};
use crate::error::{Error, Result};

/// Bytes in the longest text that is put together: those of the largest document.
const LONGEST_TEXT: usize = 16 << 20;

/// What makes one value of others. But for `CASE`, `COALESCE` and `NULLIF`, it is NULL where one of them is.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::dialect) enum Function {
    /// Operators from left to right, one less than operands.
    Arithmetic(Vec<Operator>),
    Negated,
    /// `||`
    Joined,
    /// Conditions, each with its result behind it; then the result where none is true.
    Case,
    /// Values, each with its result behind it; then the result where none is equal to the last operand; then that.
    Switch,
    Coalesce,
    /// The first one, unless both are equal.
    NullIf,
    Lower,
    Upper,
    Length,
    /// Text, first character from 1 on, and maybe how many.
    Substring,
    /// Text, and maybe the characters to take away.
    Trim(Side),
    /// Number, and maybe places behind the point.
    Round,
    Floor,
    Ceiling,
    Absolute,
    /// The operand as it is compared with `_id`. The binder inserts it; it has no name in SQL.
    AsId,
    Cast {
        to: Type,
        /// Whether it is NULL where it cannot be done.
        is_lenient: bool,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::dialect) enum Operator {
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
}

/// Where characters are taken away.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::dialect) enum Side {
    Both,
    Start,
    End,
}

impl Function {
    /// What it makes of its operands for a row.
    pub fn apply<'a>(&'a self, operands: &'a [Scalar], row: &'a [Bytes]) -> Result<Value<'a>> {
        let are_equal = |a: &Value<'_>, b: &Value<'_>| match (a, b) {
            (Some(a), Some(b)) => value::equal(a, b),
            _ => false,
        };
        match (self, operands) {
            (Function::Case, branches) => return first_result(branches, row, |condition| condition.is_true(row)),
            (Function::Switch, [branches @ .., operand]) => {
                let operand = operand.value(row)?;
                return first_result(branches, row, |case| Ok(are_equal(&operand, &case.value(row)?)));
            }
            (Function::NullIf, [one, other]) => {
                let one = one.value(row)?;
                return Ok(if are_equal(&one, &other.value(row)?) { None } else { one });
            }
            (Function::Coalesce, operands) => {
                for operand in operands {
                    if let Some(value) = operand.value(row)? {
                        return Ok(Some(value));
                    }
                }
                return Ok(None);
            }
            _ => {}
        }
        let mut values = Vec::with_capacity(operands.len());
        for operand in operands {
            match operand.value(row)? {
                Some(value) => values.push(value),
                None => return Ok(None),
            }
        }
        if let Function::Cast { to, is_lenient } = self {
            let [value] = &values[..] else { return Err(self.miscounted(&values)) };
            return match to.of(value) {
                Err(_) if *is_lenient => Ok(None),
                cast => cast.map(|value| Some(Cow::Owned(value))),
            };
        }
        self.of(&values).map(|value| Some(Cow::Owned(value)))
    }

    fn of(&self, values: &[Cow<'_, [u8]>]) -> Result<Vec<u8>> {
        match (self, values) {
            (Function::Arithmetic(operators), [first, rest @ ..]) => {
                let mut result = self.number(first)?;
                for (operator, operand) in operators.iter().zip(rest) {
                    result = operator.apply(result, self.number(operand)?)?;
                }
                Ok(result.to_json())
            }
            (Function::Negated, [number]) => Ok(self.number(number)?.negated().to_json()),
            (Function::Absolute, [number]) => Ok(self.number(number)?.absolute().to_json()),
            (Function::Floor, [number]) => Ok(self.number(number)?.rounded(0, Rounding::Down).to_json()),
            (Function::Ceiling, [number]) => Ok(self.number(number)?.rounded(0, Rounding::Up).to_json()),
            (Function::Round, [number, places @ ..]) => {
                let places = places.first().map_or(Ok(0), |places| self.whole(places))?.clamp(-100, 100);
                Ok(self.number(number)?.rounded(places as i32, Rounding::HalfUp).to_json())
            }
            (Function::AsId, [value]) => Ok(numeric_id::of_each(value).into_owned()),
            (Function::Joined, values) => self.joined(values),
            (Function::Lower, [text]) => Ok(string(&self.text(text)?.to_lowercase())),
            (Function::Upper, [text]) => Ok(string(&self.text(text)?.to_uppercase())),
            (Function::Length, [text]) => Ok(self.text(text)?.chars().count().to_string().into_bytes()),
            (Function::Substring, [text, start, count @ ..]) => {
                let (text, start) = (self.text(text)?, self.whole(start)?);
                let end = match count.first().map(|count| self.whole(count)).transpose()? {
                    Some(count) if count < 0 => return Err(Error::bad_request("SUBSTRING takes no negative length")),
                    Some(count) => start.saturating_add(count),
                    None => i64::MAX,
                };
                let skipped = start.max(1) - 1;
                let taken = (end.max(1) - 1).saturating_sub(skipped).max(0);
                Ok(string(&text.chars().skip(skipped as usize).take(taken as usize).collect::<String>()))
            }
            (Function::Trim(side), [text, characters @ ..]) => {
                let characters =
                    characters.first().map_or(Ok(Cow::Borrowed(" ")), |characters| self.text(characters))?;
                let characters: HashSet<char> = characters.chars().collect();
                let is_taken = |c: char| characters.contains(&c);
                let text = self.text(text)?;
                Ok(string(match side {
                    Side::Both => text.trim_matches(is_taken),
                    Side::Start => text.trim_start_matches(is_taken),
                    Side::End => text.trim_end_matches(is_taken),
                }))
            }
            _ => Err(self.miscounted(values)),
        }
    }

    /// Texts one after the other; numbers and truth values as they are written.
    fn joined(&self, values: &[Cow<'_, [u8]>]) -> Result<Vec<u8>> {
        let mut text = String::new();
        for value in values {
            match value::kind(value) {
                Kind::Number | Kind::False | Kind::True => text.push_str(&String::from_utf8_lossy(value)),
                _ => text.push_str(&self.text(value)?),
            }
            if text.len() > LONGEST_TEXT {
                return Err(Error::too_large(format!("|| makes a text of more than {} MiB", LONGEST_TEXT >> 20)));
            }
        }
        Ok(string(&text))
    }

    fn text<'v>(&self, value: &'v [u8]) -> Result<Cow<'v, str>> {
        if value::kind(value) == Kind::String { Ok(value::text(value)) } else { Err(self.refused("text", value)) }
    }

    fn number(&self, value: &[u8]) -> Result<Decimal> {
        if value::kind(value) == Kind::Number { Decimal::of(value) } else { Err(self.refused("numbers", value)) }
    }

    fn whole(&self, value: &[u8]) -> Result<i64> {
        let whole = (value::kind(value) == Kind::Number).then(|| Number::of(value).to_i64()).flatten();
        whole.ok_or_else(|| self.refused("whole numbers there", value))
    }

    fn refused(&self, wanted: &str, value: &[u8]) -> Error {
        let name = match self {
            Function::Arithmetic(operators) => match operators.first() {
                Some(Operator::Subtract) => "-",
                Some(Operator::Multiply) => "*",
                Some(Operator::Divide) => "/",
                Some(Operator::Remainder) => "%",
                Some(Operator::Add) | None => "+",
            },
            Function::Negated => "-",
            Function::Joined => "||",
            Function::Case | Function::Switch => "CASE",
            Function::NullIf => "NULLIF",
            Function::Coalesce => "COALESCE",
            Function::Lower => "LOWER",
            Function::Upper => "UPPER",
            Function::Length => "LENGTH",
            Function::Substring => "SUBSTRING",
            Function::Trim(_) => "TRIM",
            Function::Round => "ROUND",
            Function::Floor => "FLOOR",
            Function::Ceiling => "CEILING",
            Function::Absolute => "ABS",
            Function::AsId | Function::Cast { .. } => "CAST",
        };
        Error::bad_request(format!("{name} takes {wanted}, not {}; CAST turns one into the other", quoted(value)))
    }

    fn miscounted(&self, values: &[Cow<'_, [u8]>]) -> Error {
        Error::internal(format!("{self:?} has {} operands", values.len()))
    }
}

/// The result behind the first operand that `is_it`, or the last one.
fn first_result<'a>(
    branches: &'a [Scalar],
    row: &'a [Bytes],
    is_it: impl Fn(&'a Scalar) -> Result<bool>,
) -> Result<Value<'a>> {
    let pairs = branches.chunks_exact(2);
    let otherwise = pairs.remainder().first();
    for pair in pairs {
        if let [case, result] = pair
            && is_it(case)?
        {
            return result.value(row);
        }
    }
    otherwise.map_or(Ok(None), |otherwise| otherwise.value(row))
}

impl Operator {
    fn apply(self, a: Decimal, b: Decimal) -> Result<Decimal> {
        let by_zero = || Error::bad_request("a division by 0; NULLIF(x, 0) gives NULL instead");
        match self {
            Operator::Add => a.add(b),
            Operator::Subtract => a.subtract(b),
            Operator::Multiply => a.multiply(b),
            Operator::Divide => a.divide(b).ok_or_else(by_zero),
            Operator::Remainder => a.remainder(b)?.ok_or_else(by_zero),
        }
    }
}

fn string(text: &str) -> Vec<u8> {
    let mut json = Vec::with_capacity(text.len() + 2);
    push_string(&mut json, text);
    json
}
