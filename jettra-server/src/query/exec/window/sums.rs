//! Counts, sums and means.

use std::ops::Range;

use super::frame::Aggregate;
use super::function::{write_count, write_number};
use super::partition::Inputs;
use crate::document::number::numeric::Numeric;
use crate::document::number::statistics::Sum;
use crate::document::{ValueModel, number};
use crate::error::Result;

/// A sum is rebuilt when its terms have shrunk by this factor. It has about 32 digits, so over 20 remain correct.
const MAX_SHRINKAGE: f64 = 1e9;
/// Keeps a sum of magnitudes from overflowing.
const MAGNITUDE_SCALE: f64 = 1e-18;
/// Smaller terms overflow neither a sum nor a sum of squares.
pub(super) const HUGE: f64 = 1e135;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Change {
    Add,
    Remove,
}

impl Change {
    pub fn sign(self) -> i64 {
        if self == Change::Add { 1 } else { -1 }
    }
}

/// A sum of floats with its rounding error (Neumaier, 1974).
#[derive(Clone, Copy, Default)]
pub(super) struct Compensated {
    sum: f64,
    error: f64,
}

impl Compensated {
    pub fn add(&mut self, value: f64) {
        let old = self.sum;
        self.sum += value;
        if self.sum.is_finite() {
            self.error += if old.abs() >= value.abs() { (old - self.sum) + value } else { (value - self.sum) + old };
        }
    }

    pub fn total(self) -> f64 {
        self.sum + self.error
    }
}

/// A sum from which terms can be removed. Its type is the widest among the remaining terms.
#[derive(Default)]
pub(super) struct RemovableSum {
    is_json: bool,
    count: i64,
    integers: i128,
    doubles: Compensated,
    double_count: i64,
    /// The sum of the decimal128s, or of the numbers of a `json` database.
    decimals: Option<Numeric>,
    decimal_count: i64,
    /// These terms are only counted, because they cannot be subtracted.
    nans: i64,
    infinities: i64,
    negative_infinities: i64,
    /// The scaled sum of the absolute terms that may have been rounded, and its maximum so far.
    magnitude: f64,
    peak: f64,
    has_removed_huge: bool,
}

impl RemovableSum {
    pub fn new(model: ValueModel) -> RemovableSum {
        RemovableSum { is_json: model.is_json(), ..RemovableSum::default() }
    }

    pub fn clear(&mut self) {
        *self = RemovableSum::new(self.model());
    }

    fn model(&self) -> ValueModel {
        if self.is_json { ValueModel::Json } else { ValueModel::Bson }
    }

    pub fn count(&self) -> i64 {
        self.count
    }

    pub fn has_decimals(&self) -> bool {
        self.decimal_count > 0
    }

    /// An int64 is accepted in either model.
    pub fn change(&mut self, change: Change, term: Numeric) -> Result<()> {
        let sign = change.sign();
        self.count += sign;
        match term {
            Numeric::Int(value) => self.integers += i128::from(value) * i128::from(sign),
            Numeric::Long(value) => self.integers += i128::from(value) * i128::from(sign),
            Numeric::Double(_) => self.double_count += sign,
            Numeric::Decimal(_) | Numeric::Exact(_) => self.decimal_count += sign,
        }
        if term.is_integer_type() {
            return Ok(());
        }

        match term.estimate() {
            f64::INFINITY => self.infinities += sign,
            f64::NEG_INFINITY => self.negative_infinities += sign,
            estimate if estimate.is_nan() => self.nans += sign,
            estimate => {
                self.magnitude += sign as f64 * estimate.abs() * MAGNITUDE_SCALE;
                self.peak = self.peak.max(self.magnitude);
                self.has_removed_huge |= change == Change::Remove && estimate.abs() > HUGE;
                self.add_finite(if change == Change::Add { term } else { term.negated() })?;
            }
        }

        if self.double_count == 0 {
            self.doubles = Compensated::default();
        }
        if self.decimal_count == 0 {
            self.decimals = None;
        }
        Ok(())
    }

    fn add_finite(&mut self, term: Numeric) -> Result<()> {
        match (term, self.decimals) {
            (Numeric::Double(value), _) => self.doubles.add(value),
            (_, Some(decimals)) => self.decimals = Some(decimals.add(term)?),
            (_, None) => self.decimals = Some(term),
        }
        Ok(())
    }

    /// Whether the removed terms were far larger than the remaining ones, or may have caused an overflow.
    pub fn is_imprecise(&self) -> bool {
        let is_finite = || self.doubles.sum.is_finite() && self.decimals.is_none_or(|sum| sum.estimate().is_finite());
        self.magnitude * MAX_SHRINKAGE < self.peak || (self.has_removed_huge && !is_finite())
    }

    pub fn total(&self) -> Result<Numeric> {
        if self.nans + self.infinities + self.negative_infinities > 0 {
            let total = Numeric::Double(match (self.nans, self.infinities, self.negative_infinities) {
                (0, _, 0) => f64::INFINITY,
                (0, 0, _) => f64::NEG_INFINITY,
                _ => f64::NAN,
            });
            return Ok(if self.has_decimals() { Numeric::Decimal(total.to_decimal()) } else { total });
        }

        let integers = match i64::try_from(self.integers) {
            Ok(integers) if self.double_count == 0 => Numeric::of_i64(integers, self.model()),
            _ if self.is_json => Numeric::of(ValueModel::Json.value(self.integers.to_string().as_bytes()))?,
            _ => return self.total_with_doubles(),
        };
        self.decimals.map_or(Ok(integers), |decimals| decimals.add(integers))
    }

    fn total_with_doubles(&self) -> Result<Numeric> {
        let mut doubles = self.doubles;
        if self.integers != 0 {
            let rounded = self.integers as f64;
            doubles.add(rounded);
            doubles.add((self.integers - rounded as i128) as f64);
        }

        match self.decimals {
            Some(decimals) => decimals.add(Numeric::decimal_of(doubles.sum).add(Numeric::decimal_of(doubles.error))?),
            None => Ok(Numeric::Double(doubles.total())),
        }
    }

    /// `None` without terms.
    pub fn average(&self) -> Result<Option<Numeric>> {
        Ok(self.total()?.divide(Numeric::of_i64(self.count, self.model())))
    }
}

/// The result that is taken from a sum.
#[derive(Clone, Copy)]
pub(super) enum SumResult {
    Total,
    /// SQL's sum, which is NULL without terms.
    TotalOrNull,
    Average,
}

/// A sum over a frame that only grows. It equals that of a group, also in its type.
pub(super) struct RunningSum(pub Sum, pub SumResult);

impl Aggregate for RunningSum {
    fn clear(&mut self) {
        self.0 = Sum::new(self.0.model());
    }

    fn add(&mut self, row: usize, inputs: &mut Inputs<'_>) -> Result<()> {
        inputs.number(row)?.map_or(Ok(()), |number| self.0.add(&number))
    }

    fn rereads(&self) -> bool {
        false
    }

    fn write(&mut self, _rows: Range<usize>, _inputs: &mut Inputs<'_>, out: &mut Vec<u8>) -> Result<()> {
        match self.1 {
            SumResult::Average => write_number(self.0.average()?, out),
            SumResult::TotalOrNull if self.0.is_empty() => write_number(None, out),
            _ => write_number(Some(self.0.total()?), out),
        }
        Ok(())
    }
}

pub(super) struct SlidingSum(pub RemovableSum, pub SumResult);

impl SlidingSum {
    fn change(&mut self, change: Change, row: usize, inputs: &mut Inputs<'_>) -> Result<()> {
        let Some(value) = inputs.number(row)? else { return Ok(()) };
        let term = match number::short(&value).filter(|_| self.0.is_json) {
            Some(integer) => Numeric::Long(integer),
            None => Numeric::of(self.0.model().value(&value))?,
        };
        self.0.change(change, term)
    }
}

impl Aggregate for SlidingSum {
    fn clear(&mut self) {
        self.0.clear();
    }

    fn add(&mut self, row: usize, inputs: &mut Inputs<'_>) -> Result<()> {
        self.change(Change::Add, row, inputs)
    }

    fn remove(&mut self, row: usize, inputs: &mut Inputs<'_>) -> Result<()> {
        self.change(Change::Remove, row, inputs)
    }

    fn is_imprecise(&self) -> bool {
        self.0.is_imprecise()
    }

    fn write(&mut self, _rows: Range<usize>, _inputs: &mut Inputs<'_>, out: &mut Vec<u8>) -> Result<()> {
        match self.1 {
            SumResult::Average => write_number(self.0.average()?, out),
            SumResult::TotalOrNull if self.0.count == 0 => write_number(None, out),
            _ => write_number(Some(self.0.total()?), out),
        }
        Ok(())
    }
}

/// The number of rows whose argument is not missing.
#[derive(Default)]
pub(super) struct Count(usize);

impl Aggregate for Count {
    fn clear(&mut self) {
        self.0 = 0;
    }

    fn add(&mut self, row: usize, inputs: &mut Inputs<'_>) -> Result<()> {
        self.0 += usize::from(inputs.value(row)?.is_some());
        Ok(())
    }

    fn remove(&mut self, row: usize, inputs: &mut Inputs<'_>) -> Result<()> {
        self.0 -= usize::from(inputs.value(row)?.is_some());
        Ok(())
    }

    fn rereads(&self) -> bool {
        false
    }

    fn write(&mut self, _rows: Range<usize>, inputs: &mut Inputs<'_>, out: &mut Vec<u8>) -> Result<()> {
        write_count(self.0, inputs.model(), out);
        Ok(())
    }
}
