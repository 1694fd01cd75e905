//! Keeps definitions out of the log for which members of the last release could have other verdicts.
//!
//! `local/library_changes.rs` describes the whole scheme.

use crate::error::{Cause, Error, Result};
use crate::feature;
use crate::state::{Op, State};

/// Rejects a command that stores such a definition.
pub(super) fn check(state: &State, op: &Op) -> Result<()> {
    if !state.halts_at_library_changes() {
        return Ok(());
    }
    let Some(change) = state.library_change_in(op) else { return Ok(()) };

    let message = format!(
        "a validator or rule with {change} needs feature level {}, because the previous release evaluates it differently: \
         when all members run the new release, raise the level with cluster upgrade",
        feature::LIBRARY_UPDATES
    );
    Err(Error::conflict(message).because(Cause::FeatureLevel, state.feature_level()))
}
