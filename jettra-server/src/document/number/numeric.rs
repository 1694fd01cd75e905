//! Arithmetic in either value model: exact decimals for `json`, and MongoDB's four number types for `bson`.

use std::cmp::Ordering;

use dec::{Context, Decimal128};

use super::Number;
use super::decimal::{Decimal, Rounding};
use crate::document::extended::{Digits, Typed};
use crate::document::model::ValueModel;
use crate::document::parsing::context::quoted;
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};

/// A number. In a `bson` database a result has the wider type of its operands, or the next one if it overflows.
#[derive(Debug, Clone, Copy)]
pub enum Numeric {
    /// Every number of a `json` database.
    Exact(Decimal),
    Int(i32),
    Long(i64),
    Double(f64),
    Decimal(Decimal128),
}

/// Two operands in their common type.
enum Pair {
    Exact(Decimal, Decimal),
    /// With whether both are int32s.
    Integers(i128, i128, bool),
    Doubles(f64, f64),
    Decimals(Decimal128, Decimal128),
}

impl Numeric {
    /// Reads a checked number.
    ///
    /// # Errors
    /// `bad_request` if it is beyond the range or precision of the model.
    pub fn of(json: Value<'_>) -> Result<Numeric> {
        if json.model().is_json() {
            return Decimal::of(&json).map(Numeric::Exact);
        }
        match Typed::parse(json.bytes()) {
            Some(Typed::Int(value)) => Ok(Numeric::Int(value)),
            Some(Typed::Long(value)) => Ok(Numeric::Long(value)),
            Some(Typed::Double(value)) => Ok(Numeric::Double(value)),
            Some(Typed::Decimal(value)) => Ok(Numeric::Decimal(of_bson(value))),
            _ => Err(Error::bad_request(format!("{} is not a BSON number", quoted(json)))),
        }
    }

    /// An integer that is an int64 in a `bson` database, however small it is.
    pub fn long(value: i64, model: ValueModel) -> Numeric {
        if model.is_bson() { Numeric::Long(value) } else { Numeric::Exact(value.into()) }
    }

    /// An integer of the narrowest type that holds it.
    pub fn of_i64(value: i64, model: ValueModel) -> Numeric {
        if model.is_bson() { Numeric::integer(value.into(), true) } else { Numeric::Exact(value.into()) }
    }

    /// A float; `None` if the model cannot represent it.
    pub fn of_f64(value: f64, model: ValueModel) -> Option<Numeric> {
        if model.is_bson() { Some(Numeric::Double(value)) } else { Decimal::of_f64(value).map(Numeric::Exact) }
    }

    /// A double as a decimal128, to 34 digits.
    pub fn decimal_of(value: f64) -> Numeric {
        let shortest = Context::<Decimal128>::default().reduce(decimal(&format!("{value:.33e}")));
        Numeric::Decimal(shortest + Decimal128::ZERO)
    }

    /// Whether it is an int32 or an int64.
    pub fn is_integer_type(self) -> bool {
        matches!(self, Numeric::Int(_) | Numeric::Long(_))
    }

    /// The nearest float.
    pub fn to_f64(self) -> f64 {
        match self {
            Numeric::Int(value) => value.into(),
            Numeric::Long(value) => value as f64,
            Numeric::Double(value) => value,
            Numeric::Exact(value) => String::from_utf8_lossy(&value.to_json()).parse().unwrap_or(f64::NAN),
            Numeric::Decimal(value) => value.to_string().parse().unwrap_or(f64::NAN),
        }
    }

    /// A cheap approximation that is finite for every finite number. Not for `apply`, since it is not portable.
    pub fn estimate(self) -> f64 {
        let (coefficient, exponent) = match self {
            Numeric::Exact(value) => value.parts(),
            Numeric::Decimal(value) if value.is_finite() => (value.coefficient(), value.exponent()),
            _ => return self.to_f64(),
        };
        (coefficient as f64 * 10_f64.powi(exponent.min(f64::MAX_10_EXP))).clamp(f64::MIN, f64::MAX)
    }

    /// Compares as a sort does.
    pub fn compare(self, other: Numeric) -> Ordering {
        // Below this, every integer is a double.
        const EXACT: f64 = (1_u64 << f64::MANTISSA_DIGITS) as f64;

        let quick = match self.with(other) {
            Pair::Integers(a, b, _) => Some(a.cmp(&b)),
            Pair::Doubles(a, b) if a.abs() < EXACT => a.partial_cmp(&b),
            Pair::Exact(a, b) => a.aligned(b).ok().map(|(a, b, _)| a.cmp(&b)),
            _ => None,
        };
        quick.unwrap_or_else(|| super::compare(&self.to_json(), &other.to_json()))
    }

    /// As a decimal128. Like MongoDB, this keeps 15 digits of a double.
    pub fn to_decimal(self) -> Decimal128 {
        match self {
            Numeric::Int(value) => value.into(),
            Numeric::Long(value) => value.into(),
            Numeric::Double(value) if value == 0.0 || !value.is_finite() => decimal(&value.to_string()),
            Numeric::Double(value) => decimal(&format!("{value:.14e}")),
            Numeric::Exact(value) => decimal(&String::from_utf8_lossy(&value.to_json())),
            Numeric::Decimal(value) => value,
        }
    }

    /// As an integer, if it is one that fits.
    pub fn to_i64(self) -> Option<i64> {
        Number::of(&self.to_json()).to_i64()
    }

    /// As MongoDB reads a count: a decimal128 is rounded, any other number is truncated, and the result saturates.
    /// `None` for NaN.
    pub fn coerced(self) -> Option<i64> {
        let rounding = if matches!(self, Numeric::Decimal(_)) { Rounding::HalfEven } else { Rounding::ToZero };
        let nearest = self.to_f64();
        (!nearest.is_nan()).then(|| self.rounded(0, rounding).to_i64().unwrap_or(nearest as i64))
    }

    /// The stored form.
    pub fn to_json(self) -> Vec<u8> {
        match self {
            Numeric::Exact(value) => value.to_json(),
            Numeric::Int(value) => Typed::Int(value).to_json(),
            Numeric::Long(value) => Typed::Long(value).to_json(),
            Numeric::Double(value) => Typed::Double(value).to_json(),
            Numeric::Decimal(value) if value.is_nan() => br#"{"$numberDecimal":"NaN"}"#.to_vec(),
            Numeric::Decimal(value) if let Some(short) = short_to_bson(value) => Typed::Decimal(short).to_json(),
            Numeric::Decimal(value) => format!(r#"{{"$numberDecimal":"{value}"}}"#).into_bytes(),
        }
    }

    fn with(self, other: Numeric) -> Pair {
        use Numeric::{Decimal, Exact, Int, Long};
        match (self, other) {
            (Exact(a), Exact(b)) => Pair::Exact(a, b),
            (Int(a), Int(b)) => Pair::Integers(a.into(), b.into(), true),
            (Int(a), Long(b)) => Pair::Integers(a.into(), b.into(), false),
            (Long(a), Int(b)) => Pair::Integers(a.into(), b.into(), false),
            (Long(a), Long(b)) => Pair::Integers(a.into(), b.into(), false),
            (Decimal(_) | Exact(_), _) | (_, Decimal(_) | Exact(_)) => {
                Pair::Decimals(self.to_decimal(), other.to_decimal())
            }
            _ => Pair::Doubles(self.to_f64(), other.to_f64()),
        }
    }

    pub(in crate::document) fn integer(value: i128, may_be_int: bool) -> Numeric {
        match (i32::try_from(value), i64::try_from(value)) {
            (Ok(value), _) if may_be_int => Numeric::Int(value),
            (_, Ok(value)) => Numeric::Long(value),
            _ => Numeric::Double(value as f64),
        }
    }

    pub fn add(self, other: Numeric) -> Result<Numeric> {
        Ok(match self.with(other) {
            Pair::Exact(a, b) => Numeric::Exact(a.add(b)?),
            Pair::Integers(a, b, are_ints) => Numeric::integer(a + b, are_ints),
            Pair::Doubles(a, b) => Numeric::Double(a + b),
            Pair::Decimals(a, b) => Numeric::Decimal(a + b),
        })
    }

    pub fn subtract(self, other: Numeric) -> Result<Numeric> {
        Ok(match self.with(other) {
            Pair::Exact(a, b) => Numeric::Exact(a.subtract(b)?),
            Pair::Integers(a, b, are_ints) => Numeric::integer(a - b, are_ints),
            Pair::Doubles(a, b) => Numeric::Double(a - b),
            Pair::Decimals(a, b) => Numeric::Decimal(a - b),
        })
    }

    pub fn multiply(self, other: Numeric) -> Result<Numeric> {
        // Every product of a list starts with 1.
        if matches!((self, other), (Numeric::Int(1), Numeric::Decimal(factor)) if factor.is_finite()) {
            return Ok(other);
        }
        Ok(match self.with(other) {
            Pair::Exact(a, b) => Numeric::Exact(a.multiply(b)?),
            // MongoDB rounds the factors of a product that overflows, not the product.
            Pair::Integers(a, b, _) if i64::try_from(a * b).is_err() => Numeric::Double(a as f64 * b as f64),
            Pair::Integers(a, b, are_ints) => Numeric::integer(a * b, are_ints),
            Pair::Doubles(a, b) => Numeric::Double(a * b),
            Pair::Decimals(a, b) => Numeric::Decimal(a * b),
        })
    }

    /// The quotient; `None` if `other` is 0.
    pub fn divide(self, other: Numeric) -> Option<Numeric> {
        match self.with(other) {
            Pair::Exact(a, b) => a.divide(b).map(Numeric::Exact),
            Pair::Decimals(a, b) => (!b.is_zero()).then(|| Numeric::Decimal(a / b)),
            _ => (other.to_f64() != 0.0).then(|| Numeric::Double(self.to_f64() / other.to_f64())),
        }
    }

    /// The remainder, with the sign of the dividend; `None` if `other` is 0.
    pub fn remainder(self, other: Numeric) -> Result<Option<Numeric>> {
        Ok(match self.with(other) {
            Pair::Exact(a, b) => a.remainder(b)?.map(Numeric::Exact),
            Pair::Integers(a, b, are_ints) => a.checked_rem(b).map(|rest| Numeric::integer(rest, are_ints)),
            Pair::Doubles(a, b) => (b != 0.0).then(|| Numeric::Double(a % b)),
            Pair::Decimals(a, b) => (!b.is_zero()).then(|| Numeric::Decimal(decimal_remainder(a, b))),
        })
    }

    pub fn negated(self) -> Numeric {
        match self {
            Numeric::Exact(value) => Numeric::Exact(value.negated()),
            Numeric::Int(value) => Numeric::integer(-i128::from(value), true),
            Numeric::Long(value) => Numeric::integer(-i128::from(value), false),
            Numeric::Double(value) => Numeric::Double(-value),
            Numeric::Decimal(value) => Numeric::Decimal(-value),
        }
    }

    pub fn absolute(self) -> Numeric {
        match self {
            Numeric::Exact(value) => Numeric::Exact(value.absolute()),
            Numeric::Decimal(value) => Numeric::Decimal(Context::<Decimal128>::default().abs(value)),
            _ if self.to_f64().is_sign_negative() => self.negated(),
            _ => self,
        }
    }

    /// A decimal128 with trailing zeros up to 34 digits.
    pub fn padded(self) -> Numeric {
        Numeric::Decimal(self.to_decimal() + decimal("0E-6176"))
    }

    /// Rounded to `places` after the point, or before it if negative. The type stays the same.
    pub fn rounded(self, places: i32, how: Rounding) -> Numeric {
        match self {
            Numeric::Exact(value) => Numeric::Exact(value.rounded(places, how)),
            Numeric::Decimal(value) => Numeric::Decimal(quantized(value, places, how)),
            Numeric::Double(value) if !value.is_finite() => self,
            Numeric::Double(value) => {
                Numeric::Double(Numeric::Decimal(quantized(decimal(&format!("{value:.33e}")), places, how)).to_f64())
            }
            Numeric::Int(_) | Numeric::Long(_) if places >= 0 => self,
            Numeric::Int(_) | Numeric::Long(_) => {
                let rounded = Numeric::Decimal(quantized(self.to_decimal(), places, how));
                let as_integer = |value: i64| Numeric::integer(value.into(), matches!(self, Numeric::Int(_)));
                rounded.to_i64().map_or_else(|| Numeric::Double(rounded.to_f64()), as_integer)
            }
        }
    }
}

impl Value<'_> {
    /// Any number as an integer, by [`Numeric::coerced`]. NaN counts as 0.
    pub(crate) fn coerced_integer(self) -> Option<i64> {
        if self.kind() != Kind::Number {
            return None;
        }
        Some(Numeric::of(self).ok()?.coerced().unwrap_or(0))
    }
}

/// The two libraries encode a decimal128 differently.
fn of_bson(value: bson::Decimal128) -> Decimal128 {
    // An integer has no negative zero.
    let short = Digits::of_decimal(value).filter(|digits| digits.coefficient > 0 || !digits.is_negative);
    short.map_or_else(|| decimal(&value.to_string()), of_digits)
}

/// The inverse of [`of_bson`] for prices and the like.
fn short_to_bson(value: Decimal128) -> Option<bson::Decimal128> {
    if !value.is_finite() || value.is_zero() {
        return None;
    }
    let digits = Digits::of_integer(value.coefficient().try_into().ok()?);
    Digits { places: (-value.exponent()).try_into().ok()?, ..digits }.decimal()
}

/// The digits must not be a negative zero.
pub(in crate::document) fn of_digits(digits: Digits) -> Decimal128 {
    let Digits { is_negative, coefficient, places } = digits;
    let mut number = u32::try_from(coefficient).map_or_else(|_| coefficient.into(), Decimal128::from);
    Context::<Decimal128>::default().set_exponent(&mut number, -(places as i32));
    if is_negative { -number } else { number }
}

fn decimal(text: &str) -> Decimal128 {
    text.parse().unwrap_or(Decimal128::NAN)
}

/// The library gives up if the quotient has more than 34 digits.
fn decimal_remainder(a: Decimal128, b: Decimal128) -> Decimal128 {
    let rest = a % b;
    if !rest.is_nan() || !a.is_finite() || !b.is_finite() {
        return rest;
    }
    let divisor = b.coefficient();
    let rest = (b.exponent()..a.exponent()).fold(a.coefficient() % divisor, |rest, _| rest * 10 % divisor);
    decimal(&format!("{}{}E{}", if a.is_negative() { "-" } else { "" }, rest.abs(), b.exponent()))
}

/// A value that would need more than 34 digits is padded to 34.
fn quantized(value: Decimal128, places: i32, how: Rounding) -> Decimal128 {
    let mut context = Context::<Decimal128>::default();
    context.set_rounding(match how {
        Rounding::HalfEven => dec::Rounding::HalfEven,
        Rounding::HalfUp => dec::Rounding::HalfUp,
        Rounding::Down => dec::Rounding::Floor,
        Rounding::Up => dec::Rounding::Ceiling,
        Rounding::ToZero => dec::Rounding::Down,
    });
    let rounded = context.quantize(value, decimal(&format!("1E{}", -places)));
    if rounded.is_nan() { value + decimal("0E-6176") } else { rounded }
}
