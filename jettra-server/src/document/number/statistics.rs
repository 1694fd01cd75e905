//! Running sums and standard deviations, shared by expressions and accumulators.

use super::numeric::{Numeric, of_digits};
use crate::document::extended::{Common, Digits, nan};
use crate::document::model::ValueModel;
use crate::document::number;
use crate::error::{Error, Result};

/// A running sum. Small integers are accumulated separately in an `i64`, which is much faster.
pub(crate) struct Sum {
    count: i64,
    whole: i64,
    others: Numeric,
    /// Decimals are added apart from the other BSON numbers, as in MongoDB.
    decimals: Option<DecimalSum>,
    /// The rounding error of a sum of doubles (Neumaier's compensated summation).
    error: f64,
    /// The types among the terms, which decide the type of the total.
    has_long: bool,
    has_double: bool,
    /// Whether the first decimal NaN had a sign, which the result keeps.
    has_negative_nan: bool,
    model: ValueModel,
}

/// A sum of decimal128 values. Prices and the like are added as integers, which is much faster.
#[derive(Clone, Copy)]
enum DecimalSum {
    Short(Digits),
    Any(Numeric),
}

impl DecimalSum {
    fn value(self) -> Numeric {
        match self {
            DecimalSum::Short(digits) => Numeric::Decimal(of_digits(digits)),
            DecimalSum::Any(sum) => sum,
        }
    }
}

/// What an int64 loses when it is converted to a double.
fn conversion_error(number: Numeric) -> f64 {
    match number {
        Numeric::Long(value) => (i128::from(value) - value as f64 as i128) as f64,
        _ => 0.0,
    }
}

impl Sum {
    pub fn new(model: ValueModel) -> Self {
        Sum {
            count: 0,
            whole: 0,
            others: Numeric::of_i64(0, model),
            decimals: None,
            error: 0.0,
            has_long: false,
            has_double: false,
            has_negative_nan: false,
            model,
        }
    }

    pub fn add(&mut self, value: &[u8]) -> Result<()> {
        self.count += 1;
        // Counts, such as `{"$sum":1}`.
        if let (Numeric::Int(sum @ ..2_000_000_000), [digit @ b'0'..=b'9']) = (&mut self.others, value) {
            *sum += i32::from(digit - b'0');
            return Ok(());
        }
        if let Some(sum) = self.short_decimals_with(value) {
            self.decimals = Some(DecimalSum::Short(sum));
            return Ok(());
        }
        match number::short(value).filter(|_| self.model.is_json()).and_then(|value| self.whole.checked_add(value)) {
            Some(whole) => self.whole = whole,
            None => {
                let old = self.others;
                let json = value;
                let value = Numeric::of(self.model.value(json))?;
                if let Numeric::Decimal(term) = value {
                    if term.is_nan() && !self.decimals.is_some_and(|sum| sum.value().to_decimal().is_nan()) {
                        self.has_negative_nan = json.contains(&b'-');
                    }
                    let sum = self.decimals.map_or(Numeric::Int(0), DecimalSum::value);
                    self.decimals = Some(DecimalSum::Any(sum.add(value)?));
                    return Ok(());
                }
                self.has_long |= matches!(value, Numeric::Long(_));
                self.has_double |= matches!(value, Numeric::Double(_));
                self.others = old.add(value)?;
                if let Numeric::Double(sum) = self.others
                    && sum.is_finite()
                {
                    let (a, b) = (old.to_f64(), value.to_f64());
                    self.error += if a.abs() >= b.abs() { (a - sum) + b } else { (b - sum) + a };
                    self.error += conversion_error(old) + conversion_error(value);
                }
            }
        }
        Ok(())
    }

    /// The sum of the decimals and `term`, if that is a decimal too and all of them are short.
    fn short_decimals_with(&self, term: &[u8]) -> Option<Digits> {
        let sum = match self.decimals {
            None if self.model.is_bson() => Digits::of_integer(0),
            Some(DecimalSum::Short(sum)) => sum,
            _ => return None,
        };
        let (Common::Decimal(term), _) = Common::of_wrapper(term)? else { return None };
        sum.plus(Digits::of_decimal(term)?)
    }

    pub fn model(&self) -> ValueModel {
        self.model
    }

    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// The sum. Its type is wider than that of every term only if its value requires that.
    pub fn total(&self) -> Result<Numeric> {
        let exact = match self.others {
            _ if self.has_double || self.decimals.is_some() => return self.widened_total(),
            Numeric::Long(sum) => sum.into(),
            Numeric::Double(sum) => sum as i128 + self.error as i128,
            _ => return self.widened_total(),
        };
        Ok(Numeric::integer(exact, !self.has_long))
    }

    /// The sum in the widest type of any partial sum.
    pub fn widened_total(&self) -> Result<Numeric> {
        match (self.others, self.decimals.map(DecimalSum::value)) {
            (Numeric::Double(sum), Some(decimals)) => {
                decimals.add(Numeric::decimal_of(sum).add(Numeric::decimal_of(self.error))?)
            }
            (Numeric::Double(sum), None) => Ok(Numeric::Double(sum + self.error)),
            (others, decimals) => others.add(decimals.unwrap_or(Numeric::of_i64(self.whole, self.model))),
        }
    }

    /// The stored form of its total or its mean.
    pub fn result_json(&self, result: Numeric) -> Vec<u8> {
        if self.has_negative_nan { nan::NEGATIVE.to_vec() } else { result.to_json() }
    }

    /// The mean; `None` without values.
    pub fn average(&self) -> Result<Option<Numeric>> {
        Ok(self.widened_total()?.divide(Numeric::of_i64(self.count, self.model)))
    }
}

/// The nearest float of a checked number, bare or wrapped.
pub(crate) fn to_float(number: &[u8]) -> f64 {
    let number = if number.starts_with(b"{") { crate::document::extended::number_text(number) } else { number };
    std::str::from_utf8(number).ok().and_then(|text| text.parse().ok()).unwrap_or(f64::NAN)
}

/// A running mean and sum of squared deviations, by Welford's algorithm (1962). It uses floats, since roots are inexact.
#[derive(Default)]
pub(crate) struct Deviation {
    count: u64,
    mean: f64,
    squares: f64,
    /// Whether the result is the square of the standard deviation.
    pub is_variance: bool,
}

impl Deviation {
    pub fn new(is_variance: bool) -> Deviation {
        Deviation { is_variance, ..Deviation::default() }
    }

    pub fn add(&mut self, number: &[u8]) {
        let value = to_float(number);
        self.count += 1;
        let distance = value - self.mean;
        self.mean += distance / self.count as f64;
        self.squares += distance * (value - self.mean);
    }

    /// The standard deviation of a sample or of a population; `None` if there are too few values.
    pub fn result(&self, is_sample: bool, model: ValueModel) -> Result<Option<Numeric>> {
        let Some(count) = self.count.checked_sub(is_sample.into()).filter(|count| *count > 0) else { return Ok(None) };
        let overflow = || Error::bad_request("the standard deviation is out of the range of a 64-bit float");
        let variance = self.squares / count as f64;
        Numeric::of_f64(if self.is_variance { variance } else { variance.sqrt() }, model).ok_or_else(overflow).map(Some)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn decimals_are_added_and_written_as_by_the_library(
            terms in prop::collection::vec(r"-?(0|1|[1-9][0-9]{0,18})(\.0{0,5}[0-9]{1,2})?", 1..6),
        ) {
            let mut sum = Sum::new(ValueModel::Bson);
            let mut expected = dec::Decimal128::ZERO;
            for term in terms {
                sum.add(format!(r#"{{"$numberDecimal":"{term}"}}"#).as_bytes()).unwrap();
                expected += term.parse::<dec::Decimal128>().unwrap();
                let total = String::from_utf8(sum.total().unwrap().to_json()).unwrap();
                prop_assert_eq!(total, format!(r#"{{"$numberDecimal":"{}"}}"#, expected));
            }
        }
    }

    proptest! {
        #[test]
        fn digits_are_summed_like_other_integers(start in prop_oneof![any::<i32>(), i32::MAX - 9..], digit in 0..10) {
            let mut sum = Sum::new(ValueModel::Bson);
            [start, digit].iter().for_each(|value| sum.add(value.to_string().as_bytes()).unwrap());
            prop_assert_eq!(sum.total().unwrap().to_json(), Numeric::Int(start).add(Numeric::Int(digit)).unwrap().to_json());
        }
    }
}
