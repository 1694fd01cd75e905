//! Tools that work on the data directory of a stopped node: repair, salvage, quorum recovery and restore.

mod data_dir;
pub mod recover;
pub mod repair;
pub mod salvage;
