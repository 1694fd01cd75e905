//! The rows of the current partition that the functions can still reach, with their evaluated arguments.

use std::sync::Arc;

use bytes::Buf;

use super::coordinate;
use super::input::KeyedRow;
use crate::document::ValueModel;
use crate::document::number::numeric::Numeric;
use crate::document::parsing::context::quoted;
use crate::document::value::{Kind, Value};
use crate::error::{Error, Result};
use crate::query::exec::row::Row;
use crate::query::logical::{Window, WindowFunction, placed};
use crate::query::memory::{Consumer, Reservation, Spool};
use crate::query::source::Items;

/// The columns of the arguments. From `OUTPUTS` on, each output has a key and a value.
const PEER_GROUP: usize = 0;
const COORDINATE: usize = 1;
const OUTPUTS: usize = 2;

/// A function reads at both ends of its frame, on both sides of a page boundary, and at the rows that it has selected.
const READERS_PER_OUTPUT: usize = 6;

/// Positions count from 0 in each partition.
pub(super) struct Partition {
    spec: Arc<Window>,
    model: ValueModel,
    label: Consumer,
    input: Items<KeyedRow>,
    /// The first row of the next partition.
    next: Option<KeyedRow>,
    is_complete: bool,
    /// The number of rows that have been read.
    length: usize,
    key: Vec<u8>,
    /// The order key and the number of the latest group of peers.
    order_key: Vec<u8>,
    peer_group: i64,
    has_coordinates: bool,
    has_dates: bool,
    /// The rows that have not been returned yet.
    rows: Spool,
    arguments: Spool,
    scratch: Vec<u8>,
}

impl Partition {
    pub fn new(spec: Arc<Window>, input: Items<KeyedRow>, model: ValueModel, memory: &Reservation) -> Partition {
        let outputs = spec.outputs.len();
        Partition {
            has_coordinates: spec.has_distances(),
            spec,
            model,
            label: memory.consumer().clone(),
            input,
            next: None,
            is_complete: false,
            length: 0,
            key: Vec::new(),
            order_key: Vec::new(),
            peer_group: 0,
            has_dates: false,
            rows: Spool::new(1, 1, memory.sibling()),
            arguments: Spool::new(OUTPUTS + 2 * outputs, READERS_PER_OUTPUT * outputs, memory.sibling()),
            scratch: Vec::new(),
        }
    }

    /// Reads ahead until it has `count` rows. Returns `count`, or the size of a smaller partition.
    pub fn fill(&mut self, count: usize) -> Result<usize> {
        while self.length < count && !self.is_complete {
            match self.input.next().transpose()? {
                Some(row) if self.length == 0 || row.partition_key() == self.key => self.push(row)?,
                other => {
                    self.next = other;
                    self.is_complete = true;
                }
            }
        }
        Ok(self.length.min(count))
    }

    /// Reads ahead to a row, and returns whether it exists.
    pub fn has(&mut self, row: usize) -> Result<bool> {
        Ok(row < self.length || row < self.fill(row.saturating_add(1))?)
    }

    /// Reads the whole partition, and returns the number of its rows.
    pub fn size(&mut self) -> Result<usize> {
        self.fill(usize::MAX)
    }

    /// Moves to the next partition, if there is one.
    pub fn start_next(&mut self) -> Result<bool> {
        debug_assert!(self.is_complete);
        let Some(first) = self.next.take() else { return Ok(false) };

        self.rows.clear();
        self.arguments.clear();
        self.length = 0;
        self.is_complete = false;
        self.push(first).map(|()| true)
    }

    fn push(&mut self, keyed: KeyedRow) -> Result<()> {
        if self.length == 0 {
            keyed.partition_key().clone_into(&mut self.key);
            self.peer_group = 0;
        }
        if self.length == 0 || keyed.order_key() != self.order_key {
            keyed.order_key().clone_into(&mut self.order_key);
            self.peer_group += 1;
        }

        let stored = keyed.into_stored();
        self.rows.push(&stored)?;
        self.rows.end_row()?;

        let row = if self.spec.into.is_some() { Row::Document(stored) } else { Row::unpack(&stored) };
        self.arguments.push(&self.peer_group.to_be_bytes())?;
        self.push_coordinate(&row)?;
        for output in &self.spec.outputs {
            let (key, value) = match &output.function {
                WindowFunction::Aggregate(accumulator) => accumulator.input(row.columns())?,
                other => (Vec::new(), other.argument().map_or(Ok(None), |value| value.evaluate_row(row.columns()))?),
            };
            self.arguments.push(&key)?;
            self.arguments.push(value.as_deref().unwrap_or_default())?;
        }

        self.length += 1;
        self.arguments.end_row()
    }

    fn push_coordinate(&mut self, row: &Row) -> Result<()> {
        self.scratch.clear();
        let at = self.label.name();

        if self.has_coordinates
            && let Some(found) = coordinate::of_row(&self.spec, row, self.model).map_err(|error| placed(error, at))?
        {
            if self.length > 0 && found.is_date != self.has_dates && self.model.is_bson() {
                return Err(self.error("the sortBy field has both numbers and dates in one partition"));
            }
            self.has_dates = found.is_date;
            coordinate::encode(found.number, &mut self.scratch);
        }
        self.arguments.push(&self.scratch)
    }

    /// The document, or the packed columns of an SQL row.
    pub fn row(&mut self, row: usize) -> Result<&[u8]> {
        self.rows.cell(row, 0)
    }

    /// The number of a row's group of peers, from 1.
    pub fn peer_group(&mut self, row: usize) -> Result<i64> {
        Ok(self.arguments.cell(row, PEER_GROUP)?.get_i64())
    }

    pub fn coordinate(&mut self, row: usize) -> Result<Option<Numeric>> {
        debug_assert!(self.has_coordinates);
        coordinate::decode(self.arguments.cell(row, COORDINATE)?, self.model)
    }

    /// The difference of two sort keys, for a function that has required their type.
    pub fn distance(&mut self, from: usize, to: usize) -> Result<Numeric> {
        match (self.coordinate(from)?, self.coordinate(to)?) {
            (Some(from), Some(to)) => to.subtract(from),
            _ => Err(Error::internal("a sort key is neither a number nor a date")),
        }
    }

    /// Drops the rows before `next_row`, and the arguments before `oldest_argument`.
    pub fn release(&mut self, next_row: usize, oldest_argument: usize) {
        self.rows.release(next_row);
        self.arguments.release(oldest_argument);
    }

    pub fn model(&self) -> ValueModel {
        self.model
    }

    /// A `bad_request` that names the stage.
    pub fn error(&self, message: impl Into<String>) -> Error {
        placed(Error::bad_request(message), self.label.name())
    }
}

/// The partition as the function of one output sees it.
pub(super) struct Inputs<'a> {
    pub partition: &'a mut Partition,
    pub output: usize,
}

impl Inputs<'_> {
    pub fn model(&self) -> ValueModel {
        self.partition.model
    }

    /// The key from an accumulator's own `sortBy`.
    pub fn key(&mut self, row: usize) -> Result<&[u8]> {
        self.partition.arguments.cell(row, OUTPUTS + 2 * self.output)
    }

    /// The argument; `None` if it is missing.
    pub fn value(&mut self, row: usize) -> Result<Option<Value<'_>>> {
        let model = self.model();
        let cell = self.partition.arguments.cell(row, OUTPUTS + 2 * self.output + 1)?;
        Ok((!cell.is_empty()).then(|| model.value(cell)))
    }

    pub fn value_or_null(&mut self, row: usize) -> Result<&[u8]> {
        Ok(self.value(row)?.map_or(b"null".as_slice(), Value::bytes))
    }

    pub fn non_null(&mut self, row: usize) -> Result<Option<Value<'_>>> {
        Ok(self.value(row)?.filter(|value| !matches!(value.kind(), Kind::Null | Kind::Undefined)))
    }

    /// The argument, if it is a number.
    pub fn number(&mut self, row: usize) -> Result<Option<Value<'_>>> {
        Ok(self.value(row)?.filter(|value| value.kind() == Kind::Number))
    }

    /// The argument of a function that accepts only numbers.
    pub fn required_number(&mut self, row: usize, function: &str) -> Result<Numeric> {
        if let Some(number) = self.number(row)? {
            return Numeric::of(number);
        }

        let found = quoted(self.value_or_null(row)?);
        Err(self.partition.error(format!("{function} takes numbers, not {found}")))
    }
}
