//! The nearest documents of a vector search so far. The order in which they are offered does not matter.

use std::cmp::Ordering;
use std::collections::BinaryHeap;

use crate::document::Collate;
use crate::document::expression::Expression;
use crate::document::vector::{VectorField, VectorQuery};
use crate::error::Result;
use crate::query::exec::scan::reader::{Hit, Reader};
use crate::query::memory::{Consumer, Reservation};
use crate::query::source::Found;
use crate::state::InsertPosition;

/// A document without its body. Neighbors compare in the order of the result.
pub struct Neighbor {
    rank: f64,
    position: Option<InsertPosition>,
    pub id: String,
    /// Infinite for a document without a usable vector.
    pub distance: f64,
}

impl Neighbor {
    /// The heap may have twice the capacity that it needs.
    fn memory(&self) -> usize {
        2 * size_of::<Neighbor>() + self.id.len()
    }
}

impl Ord for Neighbor {
    fn cmp(&self, other: &Self) -> Ordering {
        self.rank.total_cmp(&other.rank).then_with(|| (self.position, &self.id).cmp(&(other.position, &other.id)))
    }
}

impl PartialOrd for Neighbor {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for Neighbor {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for Neighbor {}

pub struct TopVectors<'a> {
    reader: &'a Reader,
    pub query: &'a VectorQuery,
    pub field: &'a VectorField,
    /// That of the query, under the collation of the scan.
    condition: Option<Expression>,
    /// The farthest is on top.
    heap: BinaryHeap<Neighbor>,
    buffer: Vec<f64>,
    memory: Reservation,
}

impl<'a> TopVectors<'a> {
    pub fn new(reader: &'a Reader, query: &'a VectorQuery, field: &'a VectorField) -> Self {
        debug_assert!(field.check(&query.vector).is_ok());
        let mut condition = query.condition.clone();
        if let Some(condition) = &mut condition {
            condition.collate(&reader.scan.sort.collation);
        }

        let memory = reader.budget.reservation(Consumer::Named("the vector search"));
        TopVectors { reader, query, field, condition, heap: BinaryHeap::new(), buffer: Vec::new(), memory }
    }

    pub fn is_full(&self) -> bool {
        self.reader.scan.end().is_some_and(|end| self.heap.len() >= end)
    }

    /// Whether a document at this distance, or beyond it, could still be among the results.
    pub fn admits(&self, distance: f64) -> bool {
        let rank = self.query.ranking.rank(self.field.similarity, distance);
        !self.is_full() || self.heap.peek().is_some_and(|farthest| rank <= farthest.rank)
    }

    /// Considers a document that matches the filter of the scan, if it has a usable vector. Offer each at most once.
    pub fn offer(&mut self, found: Found) -> Result<()> {
        if !self.read(&found) {
            return Ok(());
        }
        let distance = self.field.similarity.distance(&self.buffer, &self.query.vector);
        self.insert(found, distance)
    }

    /// Considers a matching document only if [`Self::offer`] ignores it.
    pub fn offer_skipped(&mut self, found: Found) -> Result<()> {
        if self.read(&found) { Ok(()) } else { self.insert(found, f64::INFINITY) }
    }

    fn read(&mut self, found: &Found) -> bool {
        self.field.read(self.reader.source.model().value(&found.body), &mut self.buffer).is_ok()
    }

    fn insert(&mut self, Found { id, body }: Found, distance: f64) -> Result<()> {
        if !self.admits(distance) {
            return Ok(());
        }
        if let Some(condition) = &self.condition
            && !condition.holds_for_row(&[body])?
        {
            return Ok(());
        }
        let mut hit = Hit { id, ..Hit::default() };
        if !self.reader.locate(&mut hit)? {
            return Ok(());
        }

        let rank = self.query.ranking.rank(self.field.similarity, distance);
        let neighbor = Neighbor { rank, position: hit.position, id: hit.id, distance };
        let was_full = self.is_full();
        self.memory.grow(neighbor.memory())?;
        self.heap.push(neighbor);
        if was_full && let Some(farthest) = self.heap.pop() {
            self.memory.shrink(farthest.memory());
        }
        Ok(())
    }

    /// The results, nearest first. Their memory stays reserved until they are dropped.
    pub fn finish(self) -> impl Iterator<Item = Neighbor> + Send + use<> {
        let mut memory = self.memory;
        self.heap.into_sorted_vec().into_iter().inspect(move |neighbor| memory.shrink(neighbor.id.len()))
    }
}
