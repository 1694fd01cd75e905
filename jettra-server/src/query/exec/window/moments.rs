//! Standard deviations and covariances. Infinities and NaN give the results that they give in MongoDB.

use std::ops::Range;

use super::frame::Aggregate;
use super::function::{float, write_count, write_number};
use super::partition::Inputs;
use super::sums::{Change, Compensated, HUGE, RemovableSum};
use crate::document::number::numeric::Numeric;
use crate::document::number::statistics::{Deviation, to_float};
use crate::document::value::{Kind, Value};
use crate::error::Result;

/// A sum of squares is rebuilt when it has shrunk by this factor, which costs it four of its 16 digits.
const MAX_SHRINKAGE: f64 = 1e4;
/// It is also rebuilt when the frame has been replaced this many times, so that rounding errors do not build up.
const MAX_TURNOVERS: i64 = 16;

/// The sum of the squared distances from the mean, with the update of Youngs and Cramer (1971).
#[derive(Default)]
struct Spread {
    count: i64,
    sum: Compensated,
    squares: Compensated,
    peak: f64,
    has_removed_huge: bool,
    /// The rows of the frame, including those without a number, and the rows that have left it.
    rows: i64,
    removals: i64,
}

impl Spread {
    fn change(&mut self, change: Change, value: Option<f64>) {
        self.rows += change.sign();
        self.removals += i64::from(change == Change::Remove);
        let Some(value) = value else { return };
        self.has_removed_huge |= change == Change::Remove && value.abs() > HUGE;

        let sign = change.sign() as f64;
        let before = self.count as f64;
        let distance = before * value - self.sum.total();
        self.count += change.sign();
        self.sum.add(sign * value);

        if self.count == 0 {
            self.sum = Compensated::default();
            self.squares = Compensated::default();
        } else if before > 0.0 {
            self.squares.add(sign * distance * distance / (before * self.count as f64));
            self.peak = self.peak.max(self.squares.total());
        }
    }

    fn is_imprecise(&self) -> bool {
        let squares = self.squares.total();
        if !squares.is_finite() {
            return self.has_removed_huge;
        }
        squares * MAX_SHRINKAGE < self.peak || self.removals > MAX_TURNOVERS * self.rows
    }
}

/// A standard deviation over a frame that only grows.
pub(super) struct RunningDeviation {
    pub deviation: Deviation,
    pub is_sample: bool,
}

impl Aggregate for RunningDeviation {
    fn clear(&mut self) {
        self.deviation = Deviation::new(self.deviation.is_variance);
    }

    fn add(&mut self, row: usize, inputs: &mut Inputs<'_>) -> Result<()> {
        if let Some(number) = inputs.number(row)? {
            self.deviation.add(&number);
        }
        Ok(())
    }

    fn rereads(&self) -> bool {
        false
    }

    fn write(&mut self, _rows: Range<usize>, inputs: &mut Inputs<'_>, out: &mut Vec<u8>) -> Result<()> {
        write_number(self.deviation.result(self.is_sample, inputs.model())?, out);
        Ok(())
    }
}

pub(super) struct SlidingDeviation {
    spread: Spread,
    non_finite: i64,
    is_variance: bool,
    is_sample: bool,
}

impl SlidingDeviation {
    pub fn new(is_sample: bool, is_variance: bool) -> SlidingDeviation {
        SlidingDeviation { spread: Spread::default(), non_finite: 0, is_variance, is_sample }
    }

    fn change(&mut self, change: Change, row: usize, inputs: &mut Inputs<'_>) -> Result<()> {
        let mut value = inputs.number(row)?.map(|number| to_float(&number));
        if inputs.model().is_bson() && value.take_if(|value| !value.is_finite()).is_some() {
            self.non_finite += change.sign();
        }
        self.spread.change(change, value);
        Ok(())
    }
}

impl Aggregate for SlidingDeviation {
    fn clear(&mut self) {
        *self = SlidingDeviation::new(self.is_sample, self.is_variance);
    }

    fn add(&mut self, row: usize, inputs: &mut Inputs<'_>) -> Result<()> {
        self.change(Change::Add, row, inputs)
    }

    fn remove(&mut self, row: usize, inputs: &mut Inputs<'_>) -> Result<()> {
        self.change(Change::Remove, row, inputs)
    }

    fn is_imprecise(&self) -> bool {
        self.spread.is_imprecise()
    }

    fn write(&mut self, _rows: Range<usize>, inputs: &mut Inputs<'_>, out: &mut Vec<u8>) -> Result<()> {
        let divisor = self.spread.count - i64::from(self.is_sample);
        if self.non_finite > 0 || divisor <= 0 {
            write_number(None, out);
        } else if self.spread.count == 1 {
            write_count(0, inputs.model(), out);
        } else {
            let variance = self.spread.squares.total() / divisor as f64;
            write_number(Some(float(if self.is_variance { variance } else { variance.sqrt() }, inputs)?), out);
        }
        Ok(())
    }
}

/// Welford's update for two variables. The numbers of a `json` database are taken as floats.
#[derive(Default)]
pub(super) struct Covariance {
    x: RemovableSum,
    y: RemovableSum,
    /// The sum of the products of the distances from both means.
    products: RemovableSum,
    /// `products` may be near zero at any time, so these detect a loss of precision instead.
    spreads: [Spread; 2],
    is_sample: bool,
}

impl Covariance {
    pub fn new(is_sample: bool) -> Covariance {
        Covariance { is_sample, ..Covariance::default() }
    }

    fn change(&mut self, change: Change, row: usize, inputs: &mut Inputs<'_>) -> Result<()> {
        let mut pair = inputs.value(row)?.map(numbers).transpose()?.flatten();
        let is_special = |number: &Numeric| !number.estimate().is_finite();
        if let Some(special) = pair.take_if(|pair| pair.iter().any(is_special)) {
            special.into_iter().filter(is_special).try_for_each(|number| self.products.change(change, number))?;
        }

        for (n, spread) in self.spreads.iter_mut().enumerate() {
            spread.change(change, pair.map(|pair| pair[n].estimate()));
        }
        let Some([x, y]) = pair else { return Ok(()) };

        // The product takes the mean of x without this pair, and the mean of y with it.
        match change {
            Change::Add => self.y.change(change, y)?,
            Change::Remove => self.x.change(change, x)?,
        }
        if let Some((mean_x, mean_y)) = self.x.average()?.zip(self.y.average()?) {
            let product = x.subtract(mean_x)?.multiply(y.subtract(mean_y)?)?;
            self.products.change(Change::Add, if change == Change::Add { product } else { product.negated() })?;
        }
        match change {
            Change::Add => self.x.change(change, x),
            Change::Remove => self.y.change(change, y),
        }
    }
}

/// The elements of an array of exactly two numbers.
fn numbers(array: Value<'_>) -> Result<Option<[Numeric; 2]>> {
    let read = |value: Value<'_>| match value.model().is_json() {
        true => Ok(Numeric::Double(to_float(&value))),
        false => Numeric::of(value),
    };

    let mut elements = array.elements();
    match (elements.next(), elements.next(), elements.next()) {
        (Some(x), Some(y), None) if x.kind() == Kind::Number && y.kind() == Kind::Number => {
            Ok(Some([read(x)?, read(y)?]))
        }
        _ => Ok(None),
    }
}

impl Aggregate for Covariance {
    fn clear(&mut self) {
        *self = Covariance::new(self.is_sample);
    }

    fn add(&mut self, row: usize, inputs: &mut Inputs<'_>) -> Result<()> {
        self.change(Change::Add, row, inputs)
    }

    fn remove(&mut self, row: usize, inputs: &mut Inputs<'_>) -> Result<()> {
        self.change(Change::Remove, row, inputs)
    }

    fn is_imprecise(&self) -> bool {
        self.spreads.iter().any(Spread::is_imprecise)
    }

    fn rereads(&self) -> bool {
        false
    }

    fn write(&mut self, _rows: Range<usize>, inputs: &mut Inputs<'_>, out: &mut Vec<u8>) -> Result<()> {
        let divisor = (self.x.count() - i64::from(self.is_sample)) as f64;
        let has_decimals = self.x.has_decimals() || self.y.has_decimals();

        let covariance = match self.products.total()? {
            _ if divisor <= 0.0 => None,
            _ if self.x.count() == 1 => Some(float(0.0, inputs)?),
            total @ Numeric::Decimal(sum) if has_decimals || !sum.is_finite() => total.divide(Numeric::Double(divisor)),
            total => Some(float(total.to_f64() / divisor, inputs)?),
        };
        write_number(covariance, out);
        Ok(())
    }
}
