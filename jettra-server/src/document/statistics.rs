//! Running sums and standard deviations, shared by expressions and accumulators.

use super::decimal::Decimal;
use super::number;
use crate::error::{Error, Result};

/// An exact sum. Whole numbers of the common size are added by themselves, which is much faster.
pub(crate) struct Sum {
    count: i64,
    whole: i64,
    others: Decimal,
}

impl Default for Sum {
    fn default() -> Self {
        Sum { count: 0, whole: 0, others: Decimal::ZERO }
    }
}

impl Sum {
    pub fn add(&mut self, value: &[u8]) -> Result<()> {
        self.count += 1;
        match number::short(value).and_then(|value| self.whole.checked_add(value)) {
            Some(whole) => self.whole = whole,
            None => self.others = self.others.add(Decimal::of(value)?)?,
        }
        Ok(())
    }

    pub fn total(&self) -> Result<Decimal> {
        self.others.add(Decimal::from(self.whole))
    }

    /// The mean; `None` without values.
    pub fn average(&self) -> Result<Option<Decimal>> {
        Ok(self.total()?.divide(Decimal::from(self.count)))
    }
}

/// Mean and squared distance from it, after B. P. Welford (1962). Roots have no exact value, so these are floats.
#[derive(Default)]
pub(crate) struct Deviation {
    count: u64,
    mean: f64,
    squares: f64,
}

impl Deviation {
    pub fn add(&mut self, number: &[u8]) {
        let value = std::str::from_utf8(number).ok().and_then(|text| text.parse().ok()).unwrap_or(f64::NAN);
        self.count += 1;
        let distance = value - self.mean;
        self.mean += distance / self.count as f64;
        self.squares += distance * (value - self.mean);
    }

    /// The standard deviation of a sample or of a population; `None` if there are too few values.
    pub fn result(&self, is_sample: bool) -> Result<Option<Decimal>> {
        let Some(count) = self.count.checked_sub(is_sample.into()).filter(|count| *count > 0) else { return Ok(None) };
        let overflow = || Error::bad_request("the standard deviation is out of the range of a 64-bit float");
        Decimal::of_f64((self.squares / count as f64).sqrt()).ok_or_else(overflow).map(Some)
    }
}
