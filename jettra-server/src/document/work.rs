//! What the rules for one command may take, since all else waits meanwhile. Each replica must refuse the same commands: so it is
//! counted, not timed, and what counts depends on the feature level.

use super::steps::StepBudget;
use crate::error::{Error, Result};
use crate::feature;

/// Bytes that rules go through, by what each of them costs: some seconds at worst.
const MOST: u64 = 1 << 40;
/// Bytes that they may hold in memory instead.
const HELD: u64 = 256 << 20;
/// Characters of a document that an error tells: it may be kept, for a repeat.
const TOLD: usize = 1_000;

/// What is left of it.
#[derive(Debug)]
pub struct Work {
    left: u64,
    level: u64,
    /// The steps of the whole command, which its indexes share.
    pub steps: StepBudget,
}

impl Work {
    /// All that a cluster of this feature level allows.
    pub fn at_level(level: u64) -> Work {
        Work::within(level, StepBudget::at_level(level))
    }

    /// The work of rules within a command that has these `steps`.
    pub fn within(level: u64, steps: StepBudget) -> Work {
        Work { left: MOST, level, steps }
    }

    /// The same of the highest level.
    pub fn bounded() -> Work {
        Work::at_level(feature::LEVEL)
    }

    /// Whether what came with `level` counts.
    pub fn has(&self, level: u64) -> bool {
        self.level >= level
    }

    /// So many bytes are gone through, each at this cost.
    ///
    /// # Errors
    /// `too_large`.
    pub fn take(&mut self, bytes: usize, cost: u64) -> Result<()> {
        if self.has(feature::RULES_HOLD) {
            self.left = self.left.checked_sub((bytes as u64).saturating_mul(cost)).ok_or_else(|| {
                Error::too_large(
                    "the rules would go through too much for what is written at once: write fewer documents together, or make the rules simpler",
                )
            })?;
        }
        Ok(())
    }

    /// The same, of what was not counted before [`feature::FAN_OUT`].
    ///
    /// # Errors
    /// `too_large`.
    pub fn take_too(&mut self, bytes: usize, cost: u64) -> Result<()> {
        if self.has(feature::FAN_OUT) { self.take(bytes, cost) } else { Ok(()) }
    }

    /// So many bytes are held until the command is done.
    ///
    /// # Errors
    /// `too_large`.
    pub fn hold(&mut self, bytes: usize) -> Result<()> {
        self.take_too(bytes, MOST / HELD)
    }

    /// As much of a text as an error tells.
    pub fn told<'a>(&self, text: &'a str) -> &'a str {
        let end = text.char_indices().nth(TOLD).filter(|_| self.has(feature::FAN_OUT));
        end.map_or(text, |(end, _)| &text[..end])
    }
}
