//! Tools that work on the data directory of a stopped node: repair, salvage, quorum recovery and restore.

#![allow(clippy::disallowed_methods, reason = "the tools for a stopped node are not simulated")]

mod data_dir;
mod quarantine;
pub mod recover;
pub mod repair;
pub mod replay;
pub mod salvage;
