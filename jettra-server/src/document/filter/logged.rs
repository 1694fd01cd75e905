//! The form in which a command carries a filter from [`feature::EXTENDED_MODIFY`] on, with its collation and `$expr`.

use std::cell::OnceCell;

use serde::{Deserialize, Serialize};

use super::{Filter, MeteredFilter, Test};
use crate::document::expression::Expression;
use crate::document::parse_limits::ParseLimits;
use crate::document::steps::StepBudget;
use crate::document::{Collation, Environment, ValueModel, json};
use crate::error::Result;
use crate::feature;

/// A filter in the log.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct LoggedFilter {
    /// The filter as compact JSON.
    pub json: String,
    /// Its collation and time.
    #[serde(default, skip_serializing_if = "Environment::is_default")]
    pub environment: Environment,
}

impl LoggedFilter {
    /// Parses the filter inside `apply`.
    ///
    /// # Errors
    /// As [`MeteredFilter::parse`].
    pub fn parse(&self, level: u64, model: ValueModel, budget: &StepBudget) -> Result<MeteredFilter> {
        MeteredFilter::parse(self.json.as_bytes(), &self.environment, level, model, budget)
    }
}

impl Filter {
    /// The conjuncts that `apply` can evaluate at a feature level, and whether those are all of them. The result
    /// matches every document that this filter matches.
    pub fn logged(&self, level: u64) -> (LoggedFilter, bool) {
        debug_assert!(level >= feature::EXTENDED_MODIFY);

        let collation = self.test.collation();
        let now_ms = self.test.expressions().into_iter().find_map(Expression::now_ms);
        let environment = Environment { now_ms, ..Environment::of(&collation) };

        let is_repeatable = |expression: &Expression| {
            *expression.collation() == collation
                && expression.now_ms().is_none_or(|own| Some(own) == now_ms)
                && !json::names(expression.json()).any(|name| name == "$rand")
        };
        let encode = |test: &Test| {
            if !test.is_metered() || !test.suits(&collation) || !test.expressions().into_iter().all(is_repeatable) {
                return None;
            }
            // The parser knows the operators and limits of the level. It must also restore every operand.
            let json = test.to_json();
            let parsed = Filter::parse_beside(&json, &environment.place(level, self.model)).ok()?;
            let is_same = parsed.test.is_metered() && parsed.to_json() == json;
            String::from_utf8(json).ok().filter(|_| is_same)
        };

        if let Some(json) = encode(&self.test) {
            return (LoggedFilter { json, environment }, true);
        }

        let conjuncts = self.conjuncts().into_iter().take(ParseLimits::STATEMENT.conditions);
        let kept = conjuncts.filter(|test| encode(test).is_some()).cloned().collect();
        let json = encode(&Test::All(kept)).unwrap_or_else(|| "{}".to_owned());
        (LoggedFilter { json, environment }, false)
    }
}

impl Test {
    /// The first collation other than the simple one that an operand or an expression has.
    fn collation(&self) -> Collation {
        let found = OnceCell::new();
        let record = |collation: &Collation| !collation.is_simple() && found.set(collation.clone()).is_ok();

        if !self.expressions().into_iter().any(|expression| record(expression.collation())) {
            self.has(&|condition| condition.operands().iter().any(|operand| record(&operand.collation)));
        }
        found.into_inner().unwrap_or_default()
    }

    /// The expressions outside `$elemMatch`.
    fn expressions(&self) -> Vec<&Expression> {
        match self {
            Test::All(tests) | Test::Any(tests) => tests.iter().flat_map(Test::expressions).collect(),
            Test::Not(test) => test.expressions(),
            Test::Expression(expression) => vec![expression],
            Test::At(..) | Test::Schema(_) | Test::Search(_) => Vec::new(),
        }
    }
}
