//! Window functions, for `$setWindowFields` and SQL's `OVER`.
//!
//! The operator sorts its input, and reads ahead only as far as the frames reach. Both ends of a frame only move
//! forward, so each row enters and leaves an aggregate once, whatever the size of the frame.
//!
//! - `input`: the sorted rows; `coordinate`: their sort keys as numbers; `partition`: the rows within reach
//! - `function`: the interface of the functions; `build`: the implementation for each
//! - `ranks`, `series`: the functions without a frame
//! - `frame`: moves a frame, and updates an aggregate
//! - `sums`, `moments`, `calculus`, `selection`, `collection`, `percentiles`: the aggregates

mod build;
mod calculus;
mod collection;
mod coordinate;
mod frame;
mod function;
mod input;
mod moments;
mod partition;
mod percentiles;
mod ranks;
mod selection;
mod series;
mod sums;
#[cfg(test)]
mod tests;

use std::sync::Arc;

use bytes::Bytes;

use super::context::Executor;
use super::row::{self, Row, Rows};
use crate::document::ValueModel;
use crate::document::value::compose;
use crate::error::Result;
use crate::query::logical::{Window, placed};
use crate::query::memory::{Reservation, RowMemory, pack};
use function::Function;
use partition::{Inputs, Partition};

pub(super) fn run(
    spec: Arc<Window>,
    input: Rows,
    model: ValueModel,
    executor: &Executor,
    memory: Reservation,
) -> Result<Rows> {
    let sorted = input::sorted(spec.clone(), input, model, executor.has_stable_sorts, memory.sibling())?;
    let functions = spec.outputs.iter().map(|output| build::start(output, &spec, model, &memory));

    let mut operator = WindowOperator {
        functions: functions.collect::<Result<_>>()?,
        results: vec![Vec::new(); spec.outputs.len()],
        partition: Partition::new(spec.clone(), sorted, model, &memory),
        current: 0,
        large: RowMemory::new(memory.budget()),
        spec,
        memory,
    };
    Ok(row::from_fn(move || operator.next_row()))
}

struct WindowOperator {
    spec: Arc<Window>,
    partition: Partition,
    /// The position of the next row in its partition.
    current: usize,
    functions: Vec<Box<dyn Function>>,
    /// The latest result of each function.
    results: Vec<Vec<u8>>,
    large: RowMemory,
    memory: Reservation,
}

impl WindowOperator {
    fn next_row(&mut self) -> Result<Option<Row>> {
        if !self.partition.has(self.current)? {
            if !self.partition.start_next()? {
                return Ok(None);
            }
            self.current = 0;
            self.functions.iter_mut().for_each(|function| function.clear());
        }

        let at = self.memory.consumer().name();
        let mut oldest = self.current;
        let mut bytes = 0;
        for (output, (function, result)) in self.functions.iter_mut().zip(&mut self.results).enumerate() {
            function.update(self.current, &mut Inputs { partition: &mut self.partition, output }, result)?;
            oldest = oldest.min(function.oldest_needed(self.current));
            bytes += result.len();
            compose::check_object_length(bytes).map_err(|error| placed(error, at))?;
        }

        let stored = self.partition.row(self.current)?;
        self.large.hold(stored.len() + bytes)?;
        let row = match &self.spec.into {
            Some(shape) => {
                let values: Vec<&[u8]> = self.results.iter().map(Vec::as_slice).collect();
                Row::Document(shape.apply_all(stored, &values, at)?)
            }
            None => {
                let mut packed = Vec::with_capacity(stored.len() + bytes + size_of::<u32>() * self.results.len());
                packed.extend_from_slice(stored);
                self.results.iter().for_each(|result| pack(&mut packed, result));
                Row::unpack(&Bytes::from(packed))
            }
        };

        self.current += 1;
        self.partition.release(self.current, oldest);
        Ok(Some(row))
    }
}
