//! Faults and hazards in a node's operating environment.
//!
//! - `users`: other local users cannot read the node's files
//! - `output`: the node keeps serving if its log output is blocked or closed
//! - `full_disk`: the node reports a full disk and still allows deletes
//! - `open_files`: the open-file limit is reached when the log needs a new segment
//! - `lost_disk`: a bootstrap node that has lost its data must not create a second cluster
//! - `clock`: one wrong clock does not expire anything early
//! - `corrected_clocks`: all clocks were wrong, and cluster time stays ahead

mod clock;
mod corrected_clocks;
mod full_disk;
mod lost_disk;
mod open_files;
mod output;
mod users;
