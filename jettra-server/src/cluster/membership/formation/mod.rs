//! How nodes with empty data directories agree on one cluster.
//!
//! - `survey`: the `formation` call, with which a node learns the phase of its peers
//! - `founders`: `BootstrapExpect`, which needs the promise of every founder
//! - `candidates`: `Bootstrap`, which chooses one of the nodes that reach each other
//! - `first_entries`: the first log entries of a new cluster

pub mod candidates;
pub mod first_entries;
pub mod founders;
pub mod survey;
