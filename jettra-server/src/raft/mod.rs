//! Raft consensus: the log, the state machine and the network that openraft runs on. No other module names openraft.
//!
//! The rest of the node uses [`Consensus`]. The leader appends a proposed command to its log and replicates it. Once a
//! majority has it on disk, every node applies it to [`crate::state`]. A linearizable read obtains the commit index from a
//! leader that a majority has confirmed, and waits for the entries up to that index that can change its result.
//!
//! # Invariants
//!
//! - A vote or an entry is acknowledged only after its fsync. A failed write of the log stops the node.
//! - The state on disk never runs ahead of the log on disk, except for a received state, which `state/ARRIVED` marks.
//! - The log is never purged past the last checkpoint.
//! - A new state is complete, verified and durable before `state/CURRENT` names it.
//! - The state can be replaced, but the log and the vote cannot: a node that loses them needs a new Raft id.
//! - A node does not vote while a lease that it granted may hold, even after a restart, unless that leader transfers
//!   leadership or campaigns again.
//! - A log never has entries of two leaders of one term, even after other nodes were rolled back.
//!
//! The algorithm is that of Ongaro's dissertation, *Consensus: Bridging Theory and Practice* (2014), with pre-vote, read
//! indexes and leadership transfer. A membership change adds or removes one voter in one entry. Releases up to 0.4 use joint
//! consensus instead, and any leader can finish such a change. `openraft::docs` describes the library's variant and its
//! storage contract, which `suite` tests.
//!
//! # Layout
//!
//! - `consensus`: the interface for the rest of the node
//! - `log`, `log_storage`, `types`: the log on disk, and openraft's traits and types for it
//! - [`backend`]: opens the files of the log and the storage engine
//! - `state_dir`, `store`: the state's directory, and the current state in it
//! - `machine`: openraft's state machine over that state; `prefetch`: its parallel reads; `position`: its log id
//! - `network`, [`incoming`]: outgoing and incoming calls; `wire`, `messages`: their encoding
//! - `append_stream`, `appends`: the two ends of a replication stream; `batch_limit`, `followers`: its size and progress
//! - `apply_backlog`: back-pressure from a follower that applies slowly; `deferred`: the memory limit of unapplied entries
//! - `unapplied`: the committed entries that a read may skip
//! - `snapshot`, `transfers`: the format and the accounting of snapshots
//! - `snapshot_producer`, `snapshot_sender`, `snapshot_receiver`: the stages of their transfer
//! - `retention`: how much of the log is kept
//! - [`fetch`]: replaces a corrupt or lost state; `trace`: finds the entry on which the process dies
//! - `leaderships`, `history`, `lineage`: the id of each term, the comparison of logs by these ids, and its use
//! - `voting`: a voter's side of elections; `cold_start`: the first election after all nodes have started
//! - `contact`, `candidates`, `succession`, `lease`: leader contact, tie-breaking, fast failover and read leases
//! - [`offline`]: the log and the state of a stopped node; `fuzzed`: the parsers that `fuzz/` tests

mod append_stream;
mod appends;
mod apply_backlog;
pub mod backend;
mod batch_limit;
mod candidates;
mod cold_start;
mod consensus;
mod contact;
mod deferred;
pub mod fetch;
mod followers;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzed;
mod history;
pub mod incoming;
mod leaderships;
mod lease;
mod lineage;
mod log;
mod log_storage;
mod machine;
mod messages;
mod network;
pub mod offline;
mod position;
mod prefetch;
#[cfg(test)]
mod released_forms;
mod retention;
mod snapshot;
mod snapshot_producer;
mod snapshot_receiver;
mod snapshot_sender;
mod state_dir;
mod store;
mod succession;
#[cfg(test)]
mod suite;
mod trace;
mod transfers;
mod types;
mod unapplied;
mod voting;
mod wire;

pub use backend::{Backend, SystemBackend};
pub use consensus::{Committed, Consensus, LeaderView, NotLeader, RaftStatus, Replication, Settings};
pub use contact::Cause;
pub use history::History;
pub use log::{ClosedChunk, LogStore, Member, Position, Survey, mark_is_whole, mark_path};
pub use openraft::ServerState;
pub use retention::LogGrowth;
pub use state_dir::{
    engine_in as state_engine, in_use as state_in_use, mark_damaged, point_to as point_state_to, snapshot_index_in,
    unmark_damaged,
};
pub use store::StateStore;
pub use succession::refuses;
pub use trace::{Suspect, Trace, trace_path};
pub use unapplied::Verdict;
pub use wire::Envelope;
