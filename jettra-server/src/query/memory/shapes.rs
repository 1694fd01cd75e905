//! The memory of parsed geometry, which can be twenty times that of its text.

use super::budget::Budget;
use super::row::RowMemory;
use crate::document::{Filter, geo};
use crate::error::Result;

/// Covers the regions of a filter, and the shapes of the document that it is testing. As with rows, a shortage makes
/// the query wait.
pub struct ShapeMemory {
    region_bytes: usize,
    /// Its second copy covers the validation and the comparison of the shapes.
    held: RowMemory,
}

impl ShapeMemory {
    /// Covers the regions. `None` if the filter parses no geometry.
    pub fn of(filter: &Filter, budget: &Budget) -> Result<Option<ShapeMemory>> {
        let region_bytes = filter.test.region_memory();
        if region_bytes == 0 && !filter.has_near() {
            return Ok(None);
        }

        let held = RowMemory::new(budget);
        held.hold(region_bytes)?;
        Ok(Some(ShapeMemory { region_bytes, held }))
    }

    /// Covers the shapes of a document in place of those of the previous one.
    pub fn cover(&self, document: &[u8]) -> Result<()> {
        self.held.hold(self.region_bytes + geo::parsed_bytes(document))
    }
}
