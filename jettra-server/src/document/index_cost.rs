//! The cost of updating an index inside `apply`. Changing it needs a new feature level.

use super::index::IndexDefinition;
use super::steps::{Shape, StepBudget, VALUE_STEPS, charge_path};
use crate::error::Result;

impl IndexDefinition {
    /// Charges for computing the keys and the expiry time of a document that has this shape.
    ///
    /// # Errors
    /// `too_large`.
    pub(crate) fn charge(&self, budget: &StepBudget, document: &[u8], shape: Shape) -> Result<()> {
        for _ in 0..if self.expire_after.is_some() { 2 } else { 1 } {
            if let Some(filter) = &self.filter {
                filter.charge(budget, document, shape)?;
            }
            self.keys.iter().try_for_each(|part| {
                charge_path(budget, &part.path, (self.model.value(document), shape), VALUE_STEPS)
            })?;
        }
        Ok(())
    }
}
