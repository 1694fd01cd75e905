//! The interface of a running window function, and the encoding of its results.

use super::partition::Inputs;
use crate::document::ValueModel;
use crate::document::extended::Typed;
use crate::document::number::numeric::Numeric;
use crate::error::Result;

/// Computes one output for the rows of a partition, in order.
pub(super) trait Function: Send {
    /// Prepares for another partition.
    fn clear(&mut self) {}

    /// Turns the result for the previous row into that for `current`. An empty result is missing.
    fn update(&mut self, current: usize, inputs: &mut Inputs<'_>, result: &mut Vec<u8>) -> Result<()>;

    /// The first row whose arguments a later update may read. Those of `current` remain in any case.
    fn oldest_needed(&self, current: usize) -> usize {
        current
    }
}

/// A float in the value model of the rows.
pub(super) fn float(value: f64, inputs: &Inputs<'_>) -> Result<Numeric> {
    Numeric::of_f64(value, inputs.model())
        .ok_or_else(|| inputs.partition.error("a result is out of the range of a 64-bit float"))
}

/// Appends a number, or null.
pub(super) fn write_number(number: Option<Numeric>, out: &mut Vec<u8>) {
    match number {
        None => out.extend_from_slice(b"null"),
        Some(Numeric::Int(value)) => Typed::Int(value).write(out),
        Some(Numeric::Double(value)) => Typed::Double(value).write(out),
        Some(other) => out.extend(other.to_json()),
    }
}

pub(super) fn write_count(count: usize, model: ValueModel, out: &mut Vec<u8>) {
    // An int32 has the same text in both models.
    write_number(Some(i32::try_from(count).map_or_else(|_| Numeric::long(count as i64, model), Numeric::Int)), out);
}
