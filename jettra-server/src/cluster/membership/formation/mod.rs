//! How nodes with empty data directories agree on one cluster.
//!
//! - `survey`: the `formation` call, with which a node learns the phase of its peers
//! - `founders`: the promises by which the nodes with `Bootstrap` or `BootstrapExpect` agree
//! - `first_entries`: the first log entries of a new cluster

pub mod first_entries;
pub mod founders;
pub mod survey;
