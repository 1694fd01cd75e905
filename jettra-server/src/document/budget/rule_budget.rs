//! The work limit for checking the rules of one command, during which all other writes wait. Every replica must reject the
//! same commands, so work is counted instead of timed, and the feature level determines what is counted.

use super::steps::StepBudget;
use crate::error::{Error, Result};
use crate::feature;
use crate::replay;

/// The budget of one command, in bytes processed times their cost. It amounts to a few seconds at worst.
const MAX_RULE_WORK: u64 = 1 << 40;
/// The bytes of retained memory that use up the entire budget.
const MAX_RETAINED_BYTES: u64 = 256 << 20;
/// The maximum number of characters that an error quotes from a document. The error may be stored for idempotent retries.
const MAX_QUOTED_CHARS: usize = 1_000;

/// The remaining budget for the rules of one command.
#[derive(Debug)]
pub struct RuleBudget {
    left: u64,
    level: u64,
    /// The steps of the whole command, which its indexes share.
    pub steps: StepBudget,
}

impl RuleBudget {
    /// The full budget at a feature level.
    pub fn at_level(level: u64) -> RuleBudget {
        RuleBudget::within(level, StepBudget::at_level(level))
    }

    /// The work of rules within a command that has these `steps`.
    pub fn within(level: u64, steps: StepBudget) -> RuleBudget {
        RuleBudget { left: MAX_RULE_WORK, level, steps }
    }

    /// The full budget at the highest feature level.
    pub fn bounded() -> RuleBudget {
        RuleBudget::at_level(feature::LEVEL)
    }

    /// Whether the change with this constant of [`feature`] or [`replay`] applies.
    pub fn has(&self, gate: impl Into<replay::Gate>) -> bool {
        gate.into().is_on(self.level)
    }

    /// Charges `cost` for each of `bytes`, and fails with `too_large` if the budget is exceeded.
    pub fn take(&mut self, bytes: usize, cost: u64) -> Result<()> {
        if self.has(replay::RULES_HOLD) {
            self.left = self.left.checked_sub((bytes as u64).saturating_mul(cost)).ok_or_else(|| {
                Error::too_large(
                    "the rules would go through too much for what is written at once: write fewer documents together, or make the rules simpler",
                )
            })?;
        }
        Ok(())
    }

    /// Like [`RuleBudget::take`] for work that is counted only from [`replay::FAN_OUT`] on.
    pub fn charge_fan_out(&mut self, bytes: usize, cost: u64) -> Result<()> {
        if self.has(replay::FAN_OUT) { self.take(bytes, cost) } else { Ok(()) }
    }

    /// Charges for `bytes` of memory that are retained until the command ends.
    pub fn hold(&mut self, bytes: usize) -> Result<()> {
        self.charge_fan_out(bytes, MAX_RULE_WORK / MAX_RETAINED_BYTES)
    }

    /// Truncates document text for an error message, from [`replay::FAN_OUT`] on.
    pub fn truncate_for_error<'a>(&self, text: &'a str) -> &'a str {
        let end = text.char_indices().nth(MAX_QUOTED_CHARS).filter(|_| self.has(replay::FAN_OUT));
        end.map_or(text, |(end, _)| &text[..end])
    }
}
