//! The memory that a command may stage, from [`crate::replay::ENTRY_MEMORY`] on.

use serde::{Deserialize, Serialize};

/// Members differ in their memory and their load, so the limit is part of the command, and all of them decide alike.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Allowance {
    /// [`crate::limits::ENTRY_MEMORY`], which every member has at all times. A command that needs more fails with
    /// [`crate::error::Cause::NeedsMemory`], and is proposed again with a reservation.
    #[default]
    Ordinary,
    /// The same, but after its first write the command fails for good, and its proposer takes a smaller step.
    Splittable,
    /// Every member has reserved `bytes`. With `is_final`, one of them has little more to give.
    Reserved { bytes: u64, is_final: bool },
}
