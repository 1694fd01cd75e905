//! Consensus: openraft's glue. Nothing of openraft is named outside this module.
//!
//! - `log`: the log on disk, over the crate `raft-log`, and what entries are made of
//! - `types`, `log_storage`: what openraft is told about our cluster, and its traits over the log
//! - `store`, `machine`: the state on disk and openraft's state machine over it
//! - `snapshot`, `wire`, `network`: what travels between nodes, and at which `pace`
//! - `append_stream`, `appends`: the leader's and the follower's end of a replication stream; `batch_limit`: request sizes
//! - `snapshot_sender`, `followers`: sending a snapshot; the replication state of each follower
//! - `candidates`: tie-breaking between candidates
//! - [`incoming`]: the called side of it
//! - [`fetch`]: a whole state from another member
//! - `fuzzed`: what reads bytes from outside, for `fuzz/`
//! - [`offline`]: log and state of a data directory without a node
//! - `commits`: how many there were, and how long they took
//! - `consensus`: what the rest of the node sees
//! - `contact`: why this node was elected
//! - `succession`: what follows when a leader's process has ended; `lease`: the duration of the read lease

mod append_stream;
mod appends;
mod batch_limit;
mod candidates;
mod commits;
mod consensus;
mod contact;
pub mod fetch;
mod followers;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzed;
pub mod incoming;
mod lease;
mod log;
mod log_storage;
mod machine;
mod network;
pub mod offline;
mod pace;
mod snapshot;
mod snapshot_sender;
mod store;
mod succession;
#[cfg(test)]
mod suite;
mod types;
mod wire;

pub use consensus::{Committed, Consensus, NotLeader, Picture, Replication, Settings, log_alarm_bytes};
pub use contact::Cause;
pub use log::{LogStore, Member, Position, Survey, mark_is_whole, mark_path};
pub use openraft::ServerState;
pub use store::{
    StateStore, engine_in as state_engine, in_use as state_in_use, mark_damaged, point_to as point_state_to,
    snapshot_index_in, unmark_damaged,
};
pub use succession::refuses;
pub use wire::Envelope;
