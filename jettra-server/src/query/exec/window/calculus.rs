//! `$derivative` and `$integral`.

use std::ops::Range;

use super::coordinate;
use super::frame::Aggregate;
use super::function::write_number;
use super::partition::Inputs;
use super::sums::{Change, RemovableSum};
use crate::document::ValueModel;
use crate::document::number::numeric::Numeric;
use crate::document::parsing::context::quoted;
use crate::error::Result;

/// `rise / run × scale`; `None` if `run` is 0.
pub(super) fn scaled_slope(rise: Numeric, run: Numeric, scale: Numeric) -> Result<Option<Numeric>> {
    match rise {
        // Dividing last keeps a whole result exact. BSON numbers are rounded as in MongoDB instead.
        Numeric::Exact(_) => Ok(rise.multiply(scale)?.divide(run)),
        _ => rise.divide(run).map(|slope| slope.multiply(scale)).transpose(),
    }
}

pub(super) struct Derivative {
    pub unit_ms: Option<i64>,
}

impl Aggregate for Derivative {
    fn write(&mut self, rows: Range<usize>, inputs: &mut Inputs<'_>, out: &mut Vec<u8>) -> Result<()> {
        if rows.is_empty() {
            write_number(None, out);
            return Ok(());
        }

        let model = inputs.model();
        let first = coordinate::of_value(model.value(inputs.value_or_null(rows.start)?))?;
        let last = coordinate::of_value(model.value(inputs.value_or_null(rows.end - 1)?))?;
        let Some((first, last)) = first.zip(last).filter(|(first, last)| first.is_date == last.is_date) else {
            let first = quoted(inputs.value_or_null(rows.start)?);
            let last = quoted(inputs.value_or_null(rows.end - 1)?);
            return Err(inputs.partition.error(format!("$derivative takes numbers or dates, not {first} and {last}")));
        };

        let run = inputs.partition.distance(rows.start, rows.end - 1)?;
        let unit = Numeric::long(self.unit_ms.unwrap_or(1), model);
        write_number(scaled_slope(last.number.subtract(first.number)?, run, unit)?, out);
        Ok(())
    }
}

/// The sum of the trapezoids between adjacent rows.
pub(super) struct Integral {
    unit_ms: Option<i64>,
    area: RemovableSum,
    points: usize,
}

impl Integral {
    pub fn new(unit_ms: Option<i64>, model: ValueModel) -> Integral {
        Integral { unit_ms, area: RemovableSum::new(model), points: 0 }
    }

    /// Adds or removes a row with the trapezoid between it and `neighbor`.
    fn change(&mut self, change: Change, row: usize, neighbor: Option<usize>, inputs: &mut Inputs<'_>) -> Result<()> {
        let height = inputs.required_number(row, "$integral")?;
        if height.estimate().is_nan() || inputs.partition.coordinate(row)?.is_some_and(|key| key.estimate().is_nan()) {
            self.area.change(change, Numeric::Double(f64::NAN))?;
        }
        let Some(neighbor) = neighbor else { return Ok(()) };

        let heights = height.add(inputs.required_number(neighbor, "$integral")?)?;
        let width = inputs.partition.distance(row.min(neighbor), row.max(neighbor))?;
        let area = heights.multiply(width)?.divide(Numeric::of_i64(2, inputs.model()));
        area.map_or(Ok(()), |area| self.area.change(change, area))
    }
}

impl Aggregate for Integral {
    fn clear(&mut self) {
        self.area.clear();
        self.points = 0;
    }

    fn add(&mut self, row: usize, inputs: &mut Inputs<'_>) -> Result<()> {
        self.points += 1;
        self.change(Change::Add, row, (self.points > 1).then(|| row - 1), inputs)
    }

    fn remove(&mut self, row: usize, inputs: &mut Inputs<'_>) -> Result<()> {
        self.points -= 1;
        self.change(Change::Remove, row, (self.points > 0).then_some(row + 1), inputs)
    }

    fn is_imprecise(&self) -> bool {
        self.area.is_imprecise()
    }

    fn write(&mut self, rows: Range<usize>, inputs: &mut Inputs<'_>, out: &mut Vec<u8>) -> Result<()> {
        let area = match self.unit_ms {
            _ if rows.is_empty() => None,
            Some(unit) => self.area.total()?.divide(Numeric::long(unit, inputs.model())),
            None => Some(self.area.total()?),
        };
        write_number(area, out);
        Ok(())
    }
}
