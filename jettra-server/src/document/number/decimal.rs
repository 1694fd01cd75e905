//! Arithmetic on decimals, exact up to 34 digits.
//!
//! A longer result of exact operands is an error. If an operand is already inexact, such as the quotient `10/3`, the
//! result is rounded to 34 digits, half to even, as in decimal128.

use std::cmp::Ordering;

use super::Number;
use crate::error::{Error, Result};

/// The maximum number of significant digits, as in decimal128.
const DIGITS: u32 = 34;
const LIMIT: i128 = 10i128.pow(DIGITS);
/// Digits of an intermediate result that is rounded afterwards. With one more digit it still fits in an `i128`.
const WIDE_DIGITS: u32 = 37;

/// The number `coefficient × 10^exponent`. The exponent preserves the scale, so `12.50 + 18` is `30.50`.
#[derive(Debug, Clone, Copy)]
pub struct Decimal {
    coefficient: i128,
    exponent: i32,
}

impl Decimal {
    pub const ZERO: Decimal = Decimal { coefficient: 0, exponent: 0 };

    /// Parses a checked JSON number.
    ///
    /// # Errors
    /// `bad_request` if it has more than 34 digits, or an exponent beyond ±10,000.
    pub fn of(text: &[u8]) -> Result<Decimal> {
        if let Some(whole) = super::short(text) {
            return Ok(whole.into());
        }
        Decimal::of_short_fraction(text).map_or_else(|| Decimal::of_any(text), Ok)
    }

    /// A shortcut for prices and the like, with exactly the result of [`Decimal::of_any`].
    fn of_short_fraction(text: &[u8]) -> Option<Decimal> {
        const MAX_BYTES: usize = i64::MAX.ilog10() as usize;

        let unsigned = Some(text.strip_prefix(b"-").unwrap_or(text)).filter(|digits| digits.len() <= MAX_BYTES)?;
        let mut coefficient = 0_i64;
        let mut places = None;
        for (position, byte) in unsigned.iter().enumerate() {
            match byte {
                b'0'..=b'9' => coefficient = 10 * coefficient + i64::from(byte - b'0'),
                b'.' => places = Some((unsigned.len() - position - 1) as i32),
                _ => return None,
            }
        }

        let signed = if unsigned.len() < text.len() { -coefficient } else { coefficient };
        (coefficient != 0).then_some(Decimal { coefficient: signed.into(), exponent: -places? })
    }

    fn of_any(text: &[u8]) -> Result<Decimal> {
        let number = Number::of(text);
        let digits = number
            .digits()
            .fold(0i128, |value, digit| value.saturating_mul(10).saturating_add(i128::from(digit - b'0')));
        let exponent = number.magnitude() - number.digit_count() as i128;
        if number.digit_count() > DIGITS as usize || exponent.unsigned_abs() > 10_000 {
            return Err(too_long());
        }
        let value =
            Decimal { coefficient: if number.is_negative() { -digits } else { digits }, exponent: exponent as i32 };
        // Preserve the trailing zeros of the fraction, unless the number has an exponent.
        let written = text.iter().position(|byte| matches!(byte, b'e' | b'E')).map_or(text, |end| &text[..end]);
        let places = written.iter().position(|byte| *byte == b'.').map_or(0, |point| written.len() - point - 1);
        Ok(if written.len() == text.len() { value.with_places(places).unwrap_or(value) } else { value })
    }

    /// The same value with at least `places` decimal places, or `None` if that needs too many digits.
    fn with_places(self, places: usize) -> Option<Decimal> {
        let missing = i32::try_from(places).ok()? + self.exponent;
        if missing <= 0 { Some(self) } else { self.shifted(missing) }
    }

    /// Lowers the exponent by `by` without changing the value. Returns `None` if that needs too many digits.
    fn shifted(self, by: i32) -> Option<Decimal> {
        if self.coefficient == 0 {
            return Some(Decimal { coefficient: 0, exponent: self.exponent - by });
        }
        let factor = 10i128.checked_pow(u32::try_from(by).ok()?)?;
        let coefficient = self.coefficient.checked_mul(factor).filter(|value| value.abs() < LIMIT)?;
        Some(Decimal { coefficient, exponent: self.exponent - by })
    }

    /// Removes the trailing zeros of the coefficient without changing the value.
    pub fn shortest(mut self) -> Decimal {
        if self.coefficient == 0 {
            return Decimal::ZERO;
        }
        while self.coefficient % 10 == 0 {
            self.coefficient /= 10;
            self.exponent += 1;
        }
        self
    }

    /// The coefficient and the exponent.
    pub(in crate::document) fn parts(self) -> (i128, i32) {
        (self.coefficient, self.exponent)
    }

    /// Scales both numbers to a common exponent. Returns the two coefficients and that exponent.
    pub(in crate::document) fn aligned(self, other: Decimal) -> Result<(i128, i128, i32)> {
        let align = |a: Decimal, b: Decimal| {
            let exponent = a.exponent.min(b.exponent);
            Some((
                a.shifted(a.exponent - exponent)?.coefficient,
                b.shifted(b.exponent - exponent)?.coefficient,
                exponent,
            ))
        };
        let with_zero = || match (self.coefficient, other.coefficient) {
            (0, number) => Some((0, number, other.exponent)),
            (number, 0) => Some((number, 0, self.exponent)),
            _ => None,
        };
        let aligned = align(self, other).or_else(|| align(self.shortest(), other.shortest()));
        aligned.or_else(with_zero).ok_or_else(too_long)
    }

    fn checked(coefficient: i128, exponent: i32) -> Result<Decimal> {
        let value = Decimal { coefficient, exponent };
        if coefficient.abs() < LIMIT {
            return Ok(value);
        }
        Some(value.shortest()).filter(|value| value.coefficient.abs() < LIMIT).ok_or_else(too_long)
    }

    pub fn add(self, other: Decimal) -> Result<Decimal> {
        match self.aligned(other).and_then(|(a, b, exponent)| Decimal::checked(a + b, exponent)) {
            Err(_) if self.is_inexact() || other.is_inexact() => Ok(self.rounded_sum(other)),
            sum => sum,
        }
    }

    /// Whether the value looks like the result of a rounding. Numbers travel as JSON text, so only the digits can tell:
    /// there are more places than a quantity is written with, or nearly all 34 digits are used and it is not a plain integer.
    fn is_inexact(self) -> bool {
        let Decimal { coefficient, exponent } = self.shortest();
        exponent <= -16 || (digit_count(coefficient) >= 30 && exponent != 0)
    }

    fn rounded_sum(self, other: Decimal) -> Decimal {
        let (high, low) = if self.exponent >= other.exponent { (self, other) } else { (other, self) };
        let distance = high.exponent.abs_diff(low.exponent);
        let shift = distance.min(WIDE_DIGITS - digit_count(high.coefficient));
        let (kept, dropped) = match 10i128.checked_pow(distance - shift) {
            Some(power) => (low.coefficient / power, low.coefficient % power),
            None => (0, low.coefficient),
        };
        Decimal::nearest(high.coefficient * 10i128.pow(shift) + kept, dropped, high.exponent - shift as i32)
    }

    /// Multiplies in two halves of 17 digits, since the full product has up to 68.
    fn rounded_product(self, other: Decimal) -> Decimal {
        const HALF: i128 = 10i128.pow(DIGITS / 2);
        let (a, b) = (self.coefficient.abs(), other.coefficient.abs());
        let middle = (a / HALF) * (b % HALF) + (a % HALF) * (b / HALF);
        let low = middle % HALF * HALF + (a % HALF) * (b % HALF);
        let (high, low) = ((a / HALF) * (b / HALF) + middle / HALF + low / LIMIT, low % LIMIT);
        let shift = DIGITS.min(WIDE_DIGITS - digit_count(high));
        let power = 10i128.pow(DIGITS - shift);
        let exponent = self.exponent + other.exponent + (DIGITS - shift) as i32;
        let product = Decimal::nearest(high * 10i128.pow(shift) + low / power, low % power, exponent);
        if (self.coefficient < 0) == (other.coefficient < 0) { product } else { product.negated() }
    }

    /// Rounds a wide coefficient to 34 digits. `dropped` is what was already cut off below it; its sign breaks ties.
    fn nearest(coefficient: i128, dropped: i128, exponent: i32) -> Decimal {
        let wide = Decimal { coefficient: coefficient * 10 + dropped.signum(), exponent: exponent - 1 };
        let excess = digit_count(wide.coefficient).saturating_sub(DIGITS) as i32;
        wide.rounded(-wide.exponent - excess, Rounding::HalfEven).shortest()
    }

    pub fn subtract(self, other: Decimal) -> Result<Decimal> {
        self.add(other.negated())
    }

    pub fn multiply(self, other: Decimal) -> Result<Decimal> {
        match self.exact_product(other) {
            Err(_) if self.is_inexact() || other.is_inexact() => Ok(self.rounded_product(other)),
            product => product,
        }
    }

    fn exact_product(self, other: Decimal) -> Result<Decimal> {
        let exponent = self.exponent + other.exponent;
        if let Some(product) = self.coefficient.checked_mul(other.coefficient) {
            return Decimal::checked(product, exponent);
        }
        // Move factors of 10 into the exponent first: a 2 in one operand and a 5 in the other only add a trailing zero.
        let (mut a, mut b, mut exponent) = (self.coefficient, other.coefficient, exponent);
        for (by, with) in [(2, 5), (5, 2)] {
            while a % by == 0 && b % with == 0 {
                (a, b, exponent) = (a / by, b / with, exponent + 1);
            }
        }
        Decimal::checked(a.checked_mul(b).ok_or_else(too_long)?, exponent)
    }

    /// The quotient, rounded half to even to 34 digits. Returns `None` if `other` is 0.
    pub fn divide(self, other: Decimal) -> Option<Decimal> {
        if other.coefficient == 0 {
            return None;
        }
        let is_negative = (self.coefficient < 0) != (other.coefficient < 0);
        let (divisor, mut exponent) = (other.coefficient.abs(), self.exponent - other.exponent);
        let (mut quotient, mut rest) = (self.coefficient.abs() / divisor, self.coefficient.abs() % divisor);
        while rest != 0 && quotient < LIMIT / 10 {
            rest *= 10;
            quotient = quotient * 10 + rest / divisor;
            rest %= divisor;
            exponent -= 1;
        }
        match (rest * 2).cmp(&divisor) {
            Ordering::Greater => quotient += 1,
            Ordering::Equal => quotient += quotient % 2,
            Ordering::Less => {}
        }
        let coefficient = if is_negative { -quotient } else { quotient };
        let value = Decimal { coefficient, exponent }.shortest();
        // Give an integer the exponent 0 if it fits.
        Some(if value.exponent > 0 { value.shifted(value.exponent).unwrap_or(value) } else { value })
    }

    /// The remainder, which has the sign of the dividend. Returns `None` if `other` is 0.
    pub fn remainder(self, other: Decimal) -> Result<Option<Decimal>> {
        if other.coefficient == 0 {
            return Ok(None);
        }
        if let Ok((a, b, exponent)) = self.aligned(other) {
            return Ok(Some(Decimal { coefficient: a % b, exponent }));
        }
        // The operands do not align within 34 digits, but their remainder always fits.
        let Ok(distance) = u32::try_from(self.exponent - other.exponent) else { return Ok(Some(self)) };
        if distance > 2 * DIGITS {
            return Err(too_long());
        }
        let rest = (0..distance).fold(self.coefficient % other.coefficient, |rest, _| rest * 10 % other.coefficient);
        Ok(Some(Decimal { coefficient: rest, exponent: other.exponent }))
    }

    pub fn negated(self) -> Decimal {
        Decimal { coefficient: -self.coefficient, ..self }
    }

    pub fn absolute(self) -> Decimal {
        Decimal { coefficient: self.coefficient.abs(), ..self }
    }

    /// Rounds to `places` decimal places. A negative `places` rounds to tens, hundreds and so on.
    pub fn rounded(self, places: i32, how: Rounding) -> Decimal {
        let drop = -self.exponent - places;
        if drop <= 0 {
            return self;
        }
        let power = u32::try_from(drop).ok().filter(|drop| *drop <= 38).and_then(|drop| 10i128.checked_pow(drop));
        let (kept, rest, half) = match power {
            Some(power) => (self.coefficient / power, self.coefficient % power, power / 2),
            None => (0, self.coefficient, i128::MAX),
        };
        let away = match how {
            Rounding::HalfEven => rest.abs() > half || (rest.abs() == half && kept % 2 != 0),
            Rounding::HalfUp => rest.abs() >= half,
            Rounding::Down => rest < 0,
            Rounding::Up => rest > 0,
            Rounding::ToZero => false,
        };
        let kept = if away { kept + self.coefficient.signum() } else { kept };
        let value = Decimal { coefficient: kept, exponent: -places };
        if places < 0 { value.shifted(-places).unwrap_or(value) } else { value }
    }

    /// The value as an `i64`, or `None` if it has a fraction or is out of range.
    pub fn to_i64(self) -> Option<i64> {
        Number::of(&self.to_json()).to_i64()
    }

    /// The shortest decimal that round-trips to this float. Returns `None` for NaN and the infinities.
    pub fn of_f64(value: f64) -> Option<Decimal> {
        value.is_finite().then(|| Decimal::of(format!("{value:e}").as_bytes()).ok()).flatten()
    }

    /// As a JSON number.
    pub fn to_json(self) -> Vec<u8> {
        let digits = self.coefficient.unsigned_abs().to_string();
        let sign = if self.coefficient < 0 { "-" } else { "" };
        let point = digits.len() as i64 + i64::from(self.exponent);
        let text = match self.exponent {
            0 => format!("{sign}{digits}"),
            _ if self.coefficient == 0 && self.exponent > 0 => "0".to_owned(),
            exponent if exponent > 0 && point <= i64::from(DIGITS) => {
                format!("{sign}{digits}{}", "0".repeat(exponent as usize))
            }
            exponent if exponent < 0 && point > 0 => {
                format!("{sign}{}.{}", &digits[..point as usize], &digits[point as usize..])
            }
            exponent if exponent < 0 && point > -(i64::from(DIGITS)) => {
                format!("{sign}0.{}{digits}", "0".repeat(-point as usize))
            }
            exponent => format!("{sign}{digits}e{exponent}"),
        };
        text.into_bytes()
    }
}

/// A rounding mode.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rounding {
    /// To the nearest value, with ties to the even digit.
    HalfEven,
    /// To the nearest value, with ties away from zero.
    HalfUp,
    /// Down, towards minus infinity.
    Down,
    /// Up, towards infinity.
    Up,
    /// Towards zero.
    ToZero,
}

impl From<i64> for Decimal {
    fn from(value: i64) -> Self {
        Decimal { coefficient: value.into(), exponent: 0 }
    }
}

fn digit_count(coefficient: i128) -> u32 {
    coefficient.unsigned_abs().checked_ilog10().map_or(0, |log| log + 1)
}

fn too_long() -> Error {
    Error::bad_request(format!("a number needs more than {DIGITS} digits, the limit of exact arithmetic"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(text: &str) -> Decimal {
        Decimal::of(text.as_bytes()).unwrap()
    }

    fn shown(value: Decimal) -> String {
        String::from_utf8(value.to_json()).unwrap()
    }

    proptest::proptest! {
        #[test]
        fn the_shortcut_for_fractions_changes_no_digit(text in r"-?(0|[1-9][0-9]{0,9}0?)\.0?[0-9]{1,9}0?") {
            let text = text.as_bytes();
            proptest::prop_assert_eq!(Decimal::of(text).unwrap().parts(), Decimal::of_any(text).unwrap().parts());
        }
    }

    #[test]
    fn sums_and_products_are_exact_and_keep_their_places() {
        assert_eq!(shown(of("12.50").add(of("18")).unwrap()), "30.50");
        assert_eq!(shown(of("0.1").add(of("0.2")).unwrap()), "0.3");
        assert_eq!(shown(of("9007199254740993").add(of("1")).unwrap()), "9007199254740994");
        assert_eq!(shown(of("-1e20").add(of("0.000001")).unwrap()), "-99999999999999999999.999999");
        assert_eq!(shown(of("1.5").multiply(of("-2.0")).unwrap()), "-3.00");
        assert_eq!(shown(of("1e30").multiply(of("1e30")).unwrap()), "1e60");
        assert_eq!(shown(of("1e-50").add(of("0")).unwrap()), "1e-50");
        assert_eq!(shown(of("0").add(of("1e40")).unwrap()), "1e40");
        assert_eq!(shown(of("1e40").add(of("0.00")).unwrap()), "1e40");
        assert_eq!(shown(of("0.00")), "0.00");
        assert!(of("1e30").add(of("0.00001")).is_err());
        assert!(Decimal::of(b"1e999999999").is_err() && Decimal::of("9".repeat(35).as_bytes()).is_err());
        // The factors have many significant digits, but their product has few.
        let product = Decimal::from(2i64.pow(62)).multiply(of("4656612873077392578125")).unwrap();
        assert_eq!(shown(product.shortest()), "2147483648e31");
    }

    #[test]
    fn quotients_have_34_digits_at_most() {
        assert_eq!(shown(of("30.50").divide(of("2")).unwrap()), "15.25");
        assert_eq!(shown(of("10").divide(of("2")).unwrap()), "5");
        assert_eq!(shown(of("1000").divide(of("1")).unwrap()), "1000");
        assert_eq!(shown(of("1").divide(of("3")).unwrap()), format!("0.{}", "3".repeat(34)));
        assert_eq!(shown(of("-2").divide(of("3")).unwrap()), format!("-0.{}7", "6".repeat(33)));
        assert!(of("1").divide(of("0")).is_none());
        assert_eq!(shown(of("-7").remainder(of("3")).unwrap().unwrap()), "-1");
        assert_eq!(shown(of("7.5").remainder(of("2")).unwrap().unwrap()), "1.5");
    }

    #[test]
    fn rounding_goes_where_it_is_told() {
        for (value, places, how, want) in [
            ("2.5", 0, Rounding::HalfEven, "2"),
            ("3.5", 0, Rounding::HalfEven, "4"),
            ("2.5", 0, Rounding::HalfUp, "3"),
            ("-2.5", 0, Rounding::HalfUp, "-3"),
            ("-2.1", 0, Rounding::Down, "-3"),
            ("-2.9", 0, Rounding::Up, "-2"),
            ("-2.9", 0, Rounding::ToZero, "-2"),
            ("1.2345", 2, Rounding::HalfUp, "1.23"),
            ("1250", -2, Rounding::HalfEven, "1200"),
            ("7", 3, Rounding::HalfUp, "7"),
            ("1e-60", 0, Rounding::HalfUp, "0"),
        ] {
            assert_eq!(shown(of(value).rounded(places, how)), want, "{value} {places} {how:?}");
        }
    }
}
