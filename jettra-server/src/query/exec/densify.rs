//! `$densify`: adds a document for each missing point of a series.
//!
//! The points of each partition arrive in ascending order, but partitions may interleave. As in MongoDB, a gap is
//! filled directly before the document that ends it, and those at the ends of partitions after the last document.

use std::cmp::Ordering;
use std::collections::HashMap;
use std::sync::Arc;

use super::row::{self, Row, Rows};
use crate::document::parsing::context::quoted;
use crate::document::{Collation, Sort};
use crate::error::{Error, Result};
use crate::query::logical::densify::{Bounds, Densify};
use crate::query::logical::placed;
use crate::query::memory::{Reservation, RowMemory, Sorter};

/// The documents that one stage may add. MongoDB has the same limit.
const MAX_GENERATED: usize = 500_000;
/// The memory of a partition, beyond its key and its fields.
const PARTITION_BYTES: usize = 160;

pub(super) fn run(spec: Arc<Densify>, mut input: Rows, collation: Collation, memory: Reservation) -> Result<Rows> {
    let label = memory.consumer().clone();
    if spec.has_text_dates() {
        input = sort_by_instant(&spec, input, &collation, memory.sibling())?;
    }

    let mut densifier = Densifier {
        spec,
        input: Box::new(input.fuse()),
        collation,
        positions: HashMap::new(),
        partitions: Vec::new(),
        first_point: None,
        last_point: None,
        pending: None,
        completed: 0,
        generated: 0,
        row: RowMemory::new(memory.budget()),
        memory,
    };
    Ok(row::from_fn(move || densifier.next_row().map_err(|error| placed(error, label.name()))))
}

fn sort_by_instant(spec: &Densify, input: Rows, collation: &Collation, memory: Reservation) -> Result<Rows> {
    let label = memory.consumer().clone();
    let outer = Sort::new(spec.outer_order.clone(), spec.model).under(collation.clone());
    let mut sorter = Sorter::new(memory, None);

    for row in input {
        let document = row?.into_document();
        let point = spec.point(&document).map_err(|error| placed(error, label.name()))?;
        let mut key = outer.values(&document);
        key.extend(point.unwrap_or_default());
        sorter.push(&key, &document)?;
    }
    super::sort::documents(sorter)
}

struct Partition {
    /// The object to which a point is added.
    fields: Box<[u8]>,
    /// The first point that has no document yet; `None` beyond the range of dates.
    next: Option<Vec<u8>>,
}

struct Densifier {
    spec: Arc<Densify>,
    input: Rows,
    collation: Collation,
    /// The position in `partitions` for each key.
    positions: HashMap<Vec<u8>, usize>,
    partitions: Vec<Partition>,
    first_point: Option<Vec<u8>>,
    last_point: Option<Vec<u8>>,
    /// The row at `last_point` and its partition, until the gap before it is filled.
    pending: Option<(Row, usize)>,
    /// The number of partitions that have been filled up to the upper bound.
    completed: usize,
    generated: usize,
    row: RowMemory,
    memory: Reservation,
}

impl Densifier {
    fn next_row(&mut self) -> Result<Option<Row>> {
        let (row, position) = match self.pending.take() {
            Some(pending) => pending,
            None => {
                let Some(row) = self.input.next().transpose()? else { return self.fill_ends() };
                let Some(point) = self.spec.point(row.document())? else { return Ok(Some(row)) };
                self.first_point.get_or_insert_with(|| point.clone());
                self.last_point = Some(point);

                let position = self.partition_of(row.document())?;
                (row, position)
            }
        };

        match self.compare_next(position, self.last_point.as_deref()) {
            Ordering::Less if self.is_within_bounds(position) => {
                self.pending = Some((row, position));
                return self.generate(position).map(Some);
            }
            // The series continues in the number type of the document.
            Ordering::Equal => {
                self.partitions[position].next = self.spec.after(self.last_point.as_deref().unwrap_or_default())?;
            }
            _ => {}
        }
        Ok(Some(row))
    }

    /// The next document after the end of the input.
    fn fill_ends(&mut self) -> Result<Option<Row>> {
        match &self.spec.bounds {
            Bounds::Partition => return Ok(None),
            Bounds::Explicit { lower, .. } if self.partitions.is_empty() => {
                self.partitions.push(Partition { fields: b"{}".as_slice().into(), next: Some(lower.clone()) });
            }
            _ => {}
        }

        while self.completed < self.partitions.len() {
            if self.is_within_bounds(self.completed) {
                return self.generate(self.completed).map(Some);
            }
            self.completed += 1;
        }
        Ok(None)
    }

    /// Finds or starts the partition of the document at `last_point`.
    fn partition_of(&mut self, document: &[u8]) -> Result<usize> {
        let fields = self.spec.partition.evaluate(document)?.unwrap_or_default();
        let key = self.collation.key(self.spec.model.value(&fields));

        if let Some(&position) = self.positions.get(&key) {
            // Equal keys may be spelled differently. A gap takes the spelling of the document after it.
            let known = &mut self.partitions[position].fields;
            if **known != *fields {
                self.memory.grow(fields.len())?;
                self.memory.shrink(known.len());
                *known = fields.into();
            }
            return Ok(position);
        }

        let next = match &self.spec.bounds {
            Bounds::Full => self.first_point.clone(),
            Bounds::Partition => self.last_point.clone(),
            Bounds::Explicit { lower, .. } => Some(lower.clone()),
        };
        self.memory.grow(key.len() + fields.len() + next.as_ref().map_or(0, Vec::len) + PARTITION_BYTES)?;
        self.positions.insert(key, self.partitions.len());
        self.partitions.push(Partition { fields: fields.into(), next });
        Ok(self.partitions.len() - 1)
    }

    /// Compares the next point of a partition with `point`. A series that has ended is greater.
    fn compare_next(&self, position: usize, point: Option<&[u8]>) -> Ordering {
        let model = self.spec.model;
        let pair = self.partitions[position].next.as_deref().zip(point);
        pair.map_or(Ordering::Greater, |(next, point)| model.value(next).compare(model.value(point)))
    }

    fn is_within_bounds(&self, position: usize) -> bool {
        match &self.spec.bounds {
            Bounds::Full | Bounds::Partition => self.compare_next(position, self.last_point.as_deref()).is_le(),
            Bounds::Explicit { lower, upper } => {
                self.compare_next(position, Some(upper)).is_lt() || self.compare_next(position, Some(lower)).is_eq()
            }
        }
    }

    /// Creates the document for the next point of a partition.
    fn generate(&mut self, position: usize) -> Result<Row> {
        debug_assert!(self.is_within_bounds(position));
        self.memory.budget().step()?;
        self.generated += 1;
        if self.generated > MAX_GENERATED {
            return Err(Error::too_large(format!(
                "$densify would add more than {MAX_GENERATED} documents: use a larger step or narrower bounds"
            )));
        }

        let point = self.partitions[position].next.take().unwrap_or_default();
        self.partitions[position].next = self.spec.after(&point)?;
        if self.compare_next(position, Some(&point)).is_le() {
            return Err(Error::bad_request(format!("the step of $densify is too small to change {}", quoted(point))));
        }

        let fields = &self.partitions[position].fields;
        self.row.hold(fields.len())?;
        self.spec.into.apply(fields, Some(&point), self.memory.consumer().name()).map(Row::Document)
    }
}
