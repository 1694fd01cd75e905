//! The functions that follow the order of a partition without a frame: shifts, fills and the moving average.

use bytes::Bytes;

use super::calculus::scaled_slope;
use super::function::{Function, float, write_number};
use super::partition::Inputs;
use crate::document::ValueModel;
use crate::document::expression::Expression;
use crate::document::number::numeric::Numeric;
use crate::document::number::statistics::to_float;
use crate::error::Result;
use crate::query::exec::row::Row;

pub(super) struct Shift {
    pub by: isize,
    pub default: Option<Expression>,
    /// In SQL, the default may read the current row, and does not replace a missing value.
    pub is_sql: bool,
}

impl Function for Shift {
    fn update(&mut self, current: usize, inputs: &mut Inputs<'_>, result: &mut Vec<u8>) -> Result<()> {
        if let Some(row) = current.checked_add_signed(self.by)
            && inputs.partition.has(row)?
            && (self.is_sql || inputs.value(row)?.is_some())
        {
            inputs.value_or_null(row)?.clone_into(result);
            return Ok(());
        }

        result.clear();
        match &self.default {
            None => result.extend_from_slice(b"null"),
            Some(default) if self.is_sql => {
                let row = Row::unpack(&Bytes::copy_from_slice(inputs.partition.row(current)?));
                result.extend_from_slice(default.evaluate_row(row.columns())?.as_deref().unwrap_or(b"null"));
            }
            Some(default) => result.extend_from_slice(default.evaluate(b"{}")?.as_deref().unwrap_or_default()),
        }
        Ok(())
    }

    fn oldest_needed(&self, current: usize) -> usize {
        current.saturating_add_signed(self.by)
    }
}

/// Last observation carried forward.
pub(super) struct Locf;

impl Function for Locf {
    fn update(&mut self, current: usize, inputs: &mut Inputs<'_>, result: &mut Vec<u8>) -> Result<()> {
        match inputs.non_null(current)? {
            Some(value) => value.bytes().clone_into(result),
            None if current == 0 => b"null".as_slice().clone_into(result),
            None => {}
        }
        Ok(())
    }
}

#[derive(Default)]
pub(super) struct LinearFill {
    /// The latest row with a value, and that value.
    previous: Option<(usize, Numeric)>,
    /// The row at which the search for the next value has stopped.
    next: usize,
}

impl Function for LinearFill {
    fn clear(&mut self) {
        *self = LinearFill::default();
    }

    fn update(&mut self, current: usize, inputs: &mut Inputs<'_>, result: &mut Vec<u8>) -> Result<()> {
        if current > 0 && inputs.partition.peer_group(current - 1)? == inputs.partition.peer_group(current)? {
            return Err(inputs.partition.error("$linearFill needs a sortBy field that is unique in each partition"));
        }

        result.clear();
        if let Some(value) = inputs.non_null(current)? {
            result.extend_from_slice(&value);
            self.previous = Some((current, inputs.required_number(current, "$linearFill")?));
        } else {
            write_number(self.interpolate(current, inputs)?, result);
        }
        Ok(())
    }

    fn oldest_needed(&self, current: usize) -> usize {
        self.previous.map_or(current, |(row, _)| row)
    }
}

impl LinearFill {
    fn interpolate(&mut self, current: usize, inputs: &mut Inputs<'_>) -> Result<Option<Numeric>> {
        let Some((previous, base)) = self.previous else { return Ok(None) };

        self.next = self.next.max(current);
        while inputs.partition.has(self.next)? && inputs.non_null(self.next)?.is_none() {
            self.next += 1;
        }
        if !inputs.partition.has(self.next)? {
            return Ok(None);
        }

        let rise = inputs.required_number(self.next, "$linearFill")?.subtract(base)?;
        let run = inputs.partition.distance(previous, self.next)?;
        let change = scaled_slope(rise, run, inputs.partition.distance(previous, current)?)?;
        change.map(|change| change.add(base)).transpose()
    }
}

/// Like MongoDB, a `bson` database computes it in decimals. A `json` database uses floats.
pub(super) struct MovingAverage {
    weight: Numeric,
    /// The weight of the previous average.
    decay: Numeric,
    average: Option<Numeric>,
    has_decimals: bool,
}

impl MovingAverage {
    pub fn new(weight: Numeric, model: ValueModel) -> Result<MovingAverage> {
        let in_model = |number: Numeric| if model.is_json() { Numeric::Double(number.to_f64()) } else { number };
        let decay = in_model(Numeric::Int(1).subtract(weight)?);
        Ok(MovingAverage { weight: in_model(weight), decay, average: None, has_decimals: false })
    }
}

impl Function for MovingAverage {
    fn clear(&mut self) {
        self.average = None;
        self.has_decimals = false;
    }

    fn update(&mut self, current: usize, inputs: &mut Inputs<'_>, result: &mut Vec<u8>) -> Result<()> {
        let model = inputs.model();
        if let Some(value) = inputs.number(current)? {
            let value = if model.is_json() {
                Numeric::Double(to_float(&value))
            } else {
                let number = Numeric::of(value)?;
                self.has_decimals |= matches!(number, Numeric::Decimal(_));
                Numeric::Decimal(number.to_decimal())
            };
            self.average = Some(match self.average {
                Some(average) => value.multiply(self.weight)?.add(average.multiply(self.decay)?)?,
                None => value,
            });
        }

        result.clear();
        match self.average {
            Some(average) if !self.has_decimals => write_number(Some(float(average.to_f64(), inputs)?), result),
            average => write_number(average, result),
        }
        Ok(())
    }
}
