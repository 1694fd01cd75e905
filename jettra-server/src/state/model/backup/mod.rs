//! The records of backups and restores.
//!
//! - `redo`: the effects of a revision, for the continuous backup
//! - `chain`: the identity of a history, for the detection of forks
//! - `staging`: the target of a restore

pub(super) mod chain;
pub(super) mod redo;
pub(super) mod staging;
