//! The inputs of a replicated filter or update other than the document. The proposer puts them in the command.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use serde::{Deserialize, Serialize};

use super::budget::steps::StepBudget;
use super::parsing::context::{ParseContext, ParseTotals};
use super::parsing::limits::ParseLimits;
use super::{Collate, Collation, ValueModel};
use crate::error::Result;

/// Steps to parse one byte of a filter or an update.
pub const PARSE_STEPS: u64 = 64;
/// Steps to compile one byte of a matcher.
const COMPILE_STEPS: u64 = 32;
/// Steps to load a collator.
const COLLATOR_STEPS: u64 = 20_000;

/// The collation, time and random numbers of one statement.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Environment {
    /// The collation as JSON, unless it is the simple one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub collation: Option<String>,
    /// The value of `$$NOW`, in milliseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub now_ms: Option<u64>,
    /// The seed of `$rand`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
}

impl Environment {
    /// The environment of a statement that uses neither `$$NOW` nor `$rand`.
    pub fn of(collation: &Collation) -> Environment {
        let collation = (!collation.is_simple()).then(|| collation.json().to_owned());
        Environment { collation, ..Environment::default() }
    }

    /// Whether it carries nothing.
    pub fn is_default(&self) -> bool {
        *self == Environment::default()
    }

    /// Runs a parser for `bytes` of text with the semantics of a feature level, and collates its result.
    pub(crate) fn parse<T: Collate>(
        &self,
        bytes: usize,
        level: u64,
        model: ValueModel,
        budget: &StepBudget,
        parse: impl FnOnce(&ParseContext) -> Result<T>,
    ) -> Result<T> {
        budget.charge(PARSE_STEPS * bytes as u64)?;

        let at = self.place(level, model);
        let mut parsed = charge_patterns(parse(&at), &at, budget)?;

        self.collate(&mut parsed, bytes, budget)?;
        Ok(parsed)
    }

    /// Gives the collation to a part that was parsed from `bytes` of text, which sorts its lists again.
    pub(crate) fn collate<T: Collate + ?Sized>(&self, part: &mut T, bytes: usize, budget: &StepBudget) -> Result<()> {
        if let Some(collation) = Collation::of_text(self.collation.as_deref())? {
            budget.charge(COLLATOR_STEPS + 4 * PARSE_STEPS * bytes as u64)?;
            part.collate(&collation);
        }
        Ok(())
    }

    /// The top level of a statement. An expression that is parsed below it reads no clock and no entropy.
    pub(super) fn place(&self, level: u64, model: ValueModel) -> ParseContext {
        ParseContext {
            together: Arc::new(ParseTotals::fixed(self.now_ms.unwrap_or(0), self.seed.unwrap_or(0))),
            has_text_ids: model.is_json(),
            limits: &ParseLimits::STATEMENT,
            ..ParseContext::at_level(model, level)
        }
    }
}

/// Charges for the patterns that were compiled in `at`, and passes on the result of that parse.
pub(super) fn charge_patterns<T>(parsed: Result<T>, at: &ParseContext, budget: &StepBudget) -> Result<T> {
    // A pattern costs the greater of parsing it and building its matcher. Parsing counts even if it fails.
    let pattern_steps = at.together.pattern_steps();
    if pattern_steps > 0 {
        budget.charge(pattern_steps)?;
    }
    let parsed = parsed?;

    let matcher_steps = COMPILE_STEPS * at.together.regexes.load(Ordering::Relaxed) as u64;
    budget.charge(matcher_steps.saturating_sub(pattern_steps))?;
    Ok(parsed)
}
