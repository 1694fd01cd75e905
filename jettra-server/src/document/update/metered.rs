//! Updates that `apply` evaluates against a step budget.

use super::{Form, Update, UpdateTime};
use crate::document::Filter;
use crate::document::steps::{Shape, StepBudget};
use crate::error::Result;

impl Update {
    /// Like [`Update::apply_matched`] inside `apply`.
    ///
    /// # Errors
    /// Also `too_large` if the budget is exceeded.
    pub fn apply_within(
        &self,
        document: &[u8],
        filter: &Filter,
        time: UpdateTime,
        budget: &StepBudget,
    ) -> Result<Vec<u8>> {
        if let Form::Pipeline(pipeline) = &self.form {
            let new = pipeline.run(document, Some(budget))?;
            budget.charge(self.steps(Shape::of(&new)))?;
            return self.replaced(document, &new);
        }

        let steps = self.steps(Shape::of(document));
        budget.charge(if self.compares_values() { self.collation.scale(steps) } else { steps })?;
        self.apply_matched(document, filter, time)
    }

    /// Like [`Update::upserted`] inside `apply`. Only a pipeline is charged beyond its parsing.
    ///
    /// # Errors
    /// Also `too_large` if the budget is exceeded.
    pub fn upserted_within(&self, filter: &Filter, time: UpdateTime, budget: &StepBudget) -> Result<Vec<u8>> {
        if self.is_pipeline() {
            self.apply_within(&self.seed(filter, time)?, filter, time, budget)
        } else {
            self.upserted(filter, time)
        }
    }
}
