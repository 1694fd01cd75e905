//! A regular expression whose matches are charged against a step budget.

use super::regex_cost::RegexCost;
use super::steps::StepBudget;
use crate::document::pattern::Pattern;
use crate::error::Result;

#[derive(Debug)]
pub(in crate::document) struct MeteredPattern {
    pattern: Pattern,
    cost: RegexCost,
}

impl MeteredPattern {
    pub fn new(pattern: Pattern) -> Self {
        MeteredPattern { cost: pattern.cost(), pattern }
    }

    pub fn source(&self) -> &str {
        &self.pattern.text
    }

    /// Charges for one match against a text.
    pub fn charge(&self, text: &str, budget: &StepBudget) -> Result<()> {
        budget.charge(self.cost.steps(text.len()))
    }

    pub fn finds(&self, text: &str, budget: &StepBudget) -> Result<bool> {
        self.charge(text, budget)?;
        self.pattern.finds(text)
    }
}
