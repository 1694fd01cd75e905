//! The cost of updating an index inside `apply`. Changing it needs a new feature level.

use super::IndexDefinition;
use super::key::KeyVersion;
use crate::document::budget::combining_marks::charge_combining_marks;
use crate::document::budget::steps::{Shape, StepBudget, VALUE_STEPS, charge_path};
use crate::document::collation::COLLATION_SCANS;
use crate::error::Result;

/// Larger estimates would shorten the steps of a build too much.
const MAX_ESTIMATE: u64 = 1 << 18;

impl IndexDefinition {
    /// The cost of indexing a small document, as if each path led to all of it. `None` if the document must be measured
    /// with [`Self::charge`], which takes longer than computing its keys. `shape` is its [`Shape::bound`].
    pub(crate) fn estimate_steps(&self, shape: Shape) -> Option<u64> {
        if self.filter.is_some()
            || !self.collation().is_simple()
            || self.expire_after.is_some()
            || self.special.is_some()
        {
            return None;
        }
        let encoding = shape.traversal();
        let steps = self.keys.iter().map(|part| shape.walk(&part.path) + encoding).sum();
        (steps <= MAX_ESTIMATE).then_some(steps)
    }

    /// Charges for computing the keys and the expiry time of a document that has this shape.
    pub(crate) fn charge(&self, budget: &StepBudget, document: &[u8], shape: Shape) -> Result<()> {
        for _ in 0..if self.expire_after.is_some() { 2 } else { 1 } {
            for part in self.keys.iter().filter(|_| !self.collation().is_simple()) {
                budget.charge(
                    shape.walk(&part.path) + Shape::at(&part.path, self.model.value(document)).scan() * COLLATION_SCANS,
                )?;
                part.path
                    .values(self.model.value(document))
                    .iter()
                    .try_for_each(|value| charge_combining_marks(value, budget))?;
            }
            if let Some(filter) = &self.filter {
                filter.charge(budget, document, shape)?;
                if !self.collation().is_simple() {
                    charge_combining_marks(document, budget)?;
                    charge_combining_marks(&filter.to_json(), budget)?;
                }
            }
            self.keys.iter().try_for_each(|part| {
                charge_path(budget, &part.path, (self.model.value(document), shape), VALUE_STEPS)
            })?;
        }

        if self.key_version == KeyVersion::PerElement {
            for (array, _) in self.keys.iter().filter_map(|part| part.path.enter(self.model.value(document)).array()) {
                budget.charge(Shape::of(&array).traversal())?;
            }
        }
        self.special.as_ref().map_or(Ok(()), |special| special.charge(budget, self.model.value(document), shape))
    }
}
