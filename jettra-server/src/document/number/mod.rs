//! Compares JSON numbers by their exact decimal value, without converting them to floats.
//!
//! A number has the form `±0.d₁d₂… × 10^magnitude`, where neither the first nor the last digit is 0. Thus `1`, `1.0` and
//! `10e-1` have the same digits and magnitude, and an exponent is never expanded into zeros.
//!
//! - [`decimal`]: exact arithmetic; [`numeric`]: arithmetic in either value model
//! - [`statistics`], `percentile`: sums, deviations and percentiles

pub mod decimal;
pub mod numeric;
pub(crate) mod percentile;
pub mod statistics;

use std::cmp::Ordering;

/// The magnitudes of infinity and NaN, above that of any written number.
const INFINITE: i128 = 10i128.pow(31);
const NAN: i128 = INFINITE + 1;

/// A JSON number split into sign, digits and magnitude. Zero has no digits.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Number<'a> {
    is_negative: bool,
    /// The significant digits before and after the decimal point. Together they have no leading or trailing zeros.
    digits: [&'a [u8]; 2],
    /// The exponent of the form `0.d₁d₂… × 10^magnitude`.
    magnitude: i128,
}

impl<'a> Number<'a> {
    /// Reads a number that was checked before, bare or wrapped. Infinities lie beyond all other numbers, and NaN below them.
    pub fn of(text: &'a [u8]) -> Number<'a> {
        let text = if text.first() == Some(&b'{') { super::extended::number_text(text) } else { text };
        if let Some(last @ (b'N' | b'y')) = text.last() {
            let (is_negative, magnitude) = if *last == b'N' { (true, NAN) } else { (text[0] == b'-', INFINITE) };
            return Number { is_negative, digits: [b"1", &[]], magnitude };
        }
        let (is_negative, text) = match text.split_first() {
            Some((b'-', rest)) => (true, rest),
            _ => (false, text),
        };
        let exponent_at = text.iter().position(|byte| matches!(byte, b'e' | b'E')).unwrap_or(text.len());
        let (mantissa, exponent) = text.split_at(exponent_at);
        let point_at = mantissa.iter().position(|byte| *byte == b'.').unwrap_or(mantissa.len());
        let (whole, fraction) = mantissa.split_at(point_at);
        let (whole, fraction) = (without_leading(whole), without_trailing(fraction.get(1..).unwrap_or_default()));
        let exponent = exponent_of(exponent.get(1..).unwrap_or_default());
        if whole.is_empty() {
            let digits = without_leading(fraction);
            if digits.is_empty() {
                return Number { is_negative: false, digits: [&[], &[]], magnitude: 0 };
            }
            let magnitude = exponent.saturating_sub((fraction.len() - digits.len()) as i128);
            return Number { is_negative, digits: [&[], digits], magnitude };
        }
        let magnitude = exponent.saturating_add(whole.len() as i128);
        let whole = if fraction.is_empty() { without_trailing(whole) } else { whole };
        Number { is_negative, digits: [whole, fraction], magnitude }
    }

    pub fn is_zero(&self) -> bool {
        self.digits.iter().all(|digits| digits.is_empty())
    }

    pub fn is_negative(&self) -> bool {
        self.is_negative
    }

    pub fn is_nan(&self) -> bool {
        self.magnitude == NAN
    }

    /// Whether the number is an integer.
    pub fn is_whole(&self) -> bool {
        self.is_zero() || (self.digit_count() as i128..INFINITE).contains(&self.magnitude)
    }

    /// The exponent of the form `0.d₁d₂… × 10^magnitude`: 1 for `1`, and -1 for `0.01`.
    pub fn magnitude(&self) -> i128 {
        self.magnitude
    }

    /// The significant digits in ASCII, without leading or trailing zeros.
    pub fn digits(&self) -> impl Iterator<Item = u8> + use<'a> {
        self.digits[0].iter().chain(self.digits[1]).copied()
    }

    pub fn digit_count(&self) -> usize {
        self.digits[0].len() + self.digits[1].len()
    }

    /// The remainder of a division by `divisor`, with the sign of the number. Returns `None` if the number is not an integer
    /// or the divisor is 0.
    pub fn remainder(self, divisor: i64) -> Option<i64> {
        if !self.is_whole() || divisor == 0 {
            return None;
        }
        let divisor = i128::from(divisor).abs();
        let digits = self.digits().fold(0i128, |value, digit| (value * 10 + i128::from(digit - b'0')) % divisor);
        // The exponent may be huge, so account for the trailing zeros by modular exponentiation.
        let (mut zeros, mut power, mut factor) =
            ((self.magnitude - self.digit_count() as i128).max(0), 10 % divisor, 1 % divisor);
        while zeros > 0 {
            if zeros % 2 == 1 {
                factor = factor * power % divisor;
            }
            power = power * power % divisor;
            zeros /= 2;
        }
        let remainder = digits * factor % divisor;
        i64::try_from(if self.is_negative { -remainder } else { remainder }).ok()
    }

    /// The value as an `i64`, or `None` if it has a fraction or is out of range.
    pub fn to_i64(self) -> Option<i64> {
        if self.is_zero() {
            return Some(0);
        }
        if !self.is_whole() || self.magnitude > 19 {
            return None;
        }
        let zeros = self.magnitude as usize - self.digit_count();
        let digits = self.digits().chain(std::iter::repeat_n(b'0', zeros));
        let value = digits.fold(0i128, |value, digit| value * 10 + i128::from(digit - b'0'));
        i64::try_from(if self.is_negative { -value } else { value }).ok()
    }
}

impl Ord for Number<'_> {
    fn cmp(&self, other: &Self) -> Ordering {
        let sign = |number: &Self| match number.is_zero() {
            true => 0,
            false if number.is_negative => -1,
            false => 1,
        };
        sign(self).cmp(&sign(other)).then_with(|| {
            let larger = self.magnitude.cmp(&other.magnitude).then_with(|| self.digits().cmp(other.digits()));
            if self.is_negative { larger.reverse() } else { larger }
        })
    }
}

impl PartialOrd for Number<'_> {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Number<'_> {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Number<'_> {}

/// Compares the texts of two checked numbers by their value.
pub(crate) fn compare(a: &[u8], b: &[u8]) -> Ordering {
    match (short(a), short(b)) {
        (Some(a), Some(b)) => a.cmp(&b),
        _ => Number::of(a).cmp(&Number::of(b)),
    }
}

/// A fast path for the most common numbers: parses an integer of up to 18 digits.
pub(crate) fn short(text: &[u8]) -> Option<i64> {
    let (is_negative, digits) = match text.split_first()? {
        (b'-', rest) => (true, rest),
        _ => (false, text),
    };
    if digits.len() > 18 || !digits.iter().all(u8::is_ascii_digit) {
        return None;
    }
    let value = digits.iter().fold(0i64, |value, digit| value * 10 + i64::from(digit - b'0'));
    Some(if is_negative { -value } else { value })
}

fn without_leading(digits: &[u8]) -> &[u8] {
    let zeros = digits.iter().take_while(|digit| **digit == b'0').count();
    &digits[zeros..]
}

fn without_trailing(digits: &[u8]) -> &[u8] {
    let zeros = digits.iter().rev().take_while(|digit| **digit == b'0').count();
    &digits[..digits.len() - zeros]
}

/// Parses an exponent, saturating at ±10^30 to prevent overflow. Exponents beyond that are not distinguished.
fn exponent_of(text: &[u8]) -> i128 {
    const MAX_EXPONENT: i128 = 10i128.pow(30);
    let (is_negative, digits) = match text.split_first() {
        Some((b'-', rest)) => (true, rest),
        Some((b'+', rest)) => (false, rest),
        _ => (false, text),
    };
    let value =
        digits.iter().fold(0i128, |value, digit| (value * 10 + i128::from(digit.wrapping_sub(b'0'))).min(MAX_EXPONENT));
    if is_negative { -value } else { value }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn they_compare_by_their_exact_value() {
        // The list is strictly ascending.
        let ascending = [
            "-1e999999999999999999999",
            "-1e2",
            "-99.5",
            "-1",
            "-0.1",
            "-1e-999999999",
            "0",
            "1e-999999999",
            "0.1",
            "0.1000000000000000055511151231257827",
            "0.5",
            "1",
            "1.0000000000000000000000000000000000000000000000001",
            "9007199254740992",
            "9007199254740993",
            "9007199254740993.5",
            "1e17",
            "1e999999999999999999998",
            "1e999999999999999999999",
        ];
        for (n, a) in ascending.iter().enumerate() {
            for (m, b) in ascending.iter().enumerate() {
                assert_eq!(compare(a.as_bytes(), b.as_bytes()), n.cmp(&m), "{a} {b}");
            }
        }
        for equal in [
            ["1", "1.0"],
            ["1e0", "10e-1"],
            ["-0", "0"],
            ["0.0e5", "-0.00"],
            ["100", "1e2"],
            ["0.010", "1E-2"],
            ["1200e-2", "12"],
        ] {
            assert_eq!(compare(equal[0].as_bytes(), equal[1].as_bytes()), Ordering::Equal, "{equal:?}");
        }
    }

    #[test]
    fn whole_ones_are_known_however_they_are_written() {
        for (text, whole) in [
            ("1", Some(1)),
            ("-12.0", Some(-12)),
            ("1.5e1", Some(15)),
            ("1.5", None),
            ("0e9", Some(0)),
            ("1e18", Some(10i64.pow(18))),
            ("-9223372036854775808", Some(i64::MIN)),
            ("9223372036854775808", None),
            ("1e400", None),
        ] {
            assert_eq!(Number::of(text.as_bytes()).to_i64(), whole, "{text}");
        }
        for (text, divisor, remainder) in [
            ("7", 3, Some(1)),
            ("-7", 3, Some(-1)),
            ("1e999999999999", 7, Some(6)),
            ("7.0", -4, Some(3)),
            ("7.5", 2, None),
            ("0", 5, Some(0)),
            ("8", i64::MIN, Some(8)),
        ] {
            assert_eq!(Number::of(text.as_bytes()).remainder(divisor), remainder, "{text} {divisor}");
        }
        assert!(Number::of(b"1e400").is_whole() && !Number::of(b"1e-1").is_whole());
    }
}
