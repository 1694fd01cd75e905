//! A filter that `apply` evaluates against a step budget.

use std::cell::OnceCell;

use super::cost::Rate;
use super::{Condition, Filter, Test};
use crate::document::budget::combining_marks::charge_combining_marks;
use crate::document::budget::steps::{Shape, StepBudget};
use crate::document::{Collate, Collation, Environment, Value, ValueModel};
use crate::error::{Error, Result};

/// An estimate up to this many steps is charged as it is, because measuring the document costs more than matching it.
const MAX_ESTIMATED_STEPS: u64 = 8_192;
/// The same under a collation, before the estimate is scaled.
const MAX_COLLATED_STEPS: u64 = 1_500;

/// The parsed filter of a command.
#[derive(Debug, Clone)]
pub struct MeteredFilter {
    filter: Filter,
    /// The cost without a collation; `None` if every document is measured.
    rate: Option<Rate>,
    collation: Collation,
}

impl Collate for MeteredFilter {
    fn collate(&mut self, collation: &Collation) {
        self.filter.collate(collation);
        self.collation = collation.clone();
    }
}

impl MeteredFilter {
    /// Parses the parts of a [`LoggedFilter`](super::LoggedFilter).
    ///
    /// # Errors
    /// `bad_request` if `apply` cannot evaluate the filter at this level; `too_large` if the budget is exceeded.
    pub fn parse(
        json: &[u8],
        environment: &Environment,
        level: u64,
        model: ValueModel,
        budget: &StepBudget,
    ) -> Result<MeteredFilter> {
        if environment.collation.is_some() {
            charge_combining_marks(json, budget)?;
        }
        environment.parse(json.len(), level, model, budget, |at| {
            let filter = Filter::parse_in_context(json, at)?;
            if !filter.test.is_metered() {
                return Err(Error::bad_request("the filter has a condition that cannot be replicated"));
            }
            Ok(MeteredFilter { rate: Some(Rate::of(&filter.test)), filter, collation: Collation::default() })
        })
    }

    /// Wraps a result of [`Filter::parse_replicated`], with the costs that it has had since feature level 8.
    pub fn basic(filter: Filter) -> MeteredFilter {
        debug_assert!(!filter.has_expression());
        MeteredFilter { filter, rate: None, collation: Collation::default() }
    }

    /// The filter itself, for the positional operator and for upserts.
    pub fn filter(&self) -> &Filter {
        &self.filter
    }

    /// Whether a document matches.
    ///
    /// # Errors
    /// `too_large` if the budget is exceeded, and the errors of expressions.
    pub fn matches(&self, document: &[u8], budget: &StepBudget) -> Result<bool> {
        self.matches_measuring(document, &OnceCell::new(), budget)
    }

    /// Like [`Self::matches`]. If the charge needs the document's shape, it is taken from `shape` or left there.
    pub(crate) fn matches_measuring(
        &self,
        document: &[u8],
        shape: &OnceCell<Shape>,
        budget: &StepBudget,
    ) -> Result<bool> {
        let max_estimate = if self.collation.is_simple() { MAX_ESTIMATED_STEPS } else { MAX_COLLATED_STEPS };
        if !self.collation.is_simple() {
            charge_combining_marks(document, budget)?;
        }

        match self.rate.map(|rate| rate.steps(Shape::bound(document))) {
            Some(estimate) if estimate <= max_estimate => budget.charge(self.collation.scale(estimate))?,
            _ => self.filter.charge(budget, document, *shape.get_or_init(|| Shape::of(document)))?,
        }
        self.filter.test.holds_within(self.filter.model.value(document), budget)
    }
}

impl Test {
    /// Whether [`MeteredFilter::matches`] charges for all of its work.
    pub(super) fn is_metered(&self) -> bool {
        match self {
            Test::All(tests) | Test::Any(tests) => tests.iter().all(Test::is_metered),
            Test::Not(test) => test.is_metered(),
            Test::At(_, condition) => {
                !condition.has_expression()
                    && !condition.has(&|part| matches!(part, Condition::Regex(_) | Condition::Within(_)))
            }
            Test::Expression(_) => true,
            Test::Schema(_) | Test::Search(_) => false,
        }
    }

    /// Like [`Test::holds`], and charges for expressions.
    fn holds_within(&self, document: Value<'_>, budget: &StepBudget) -> Result<bool> {
        let holds = |test: &Test| test.holds_within(document, budget);

        match self {
            Test::All(tests) => tests.iter().try_fold(true, |all, test| Ok(all && holds(test)?)),
            Test::Any(tests) => tests.iter().try_fold(false, |any, test| Ok(any || holds(test)?)),
            Test::Not(test) => Ok(!holds(test)?),
            Test::Expression(expression) => expression.is_true_within(&document, budget),
            Test::At(..) | Test::Schema(_) | Test::Search(_) => self.holds(document),
        }
    }
}
