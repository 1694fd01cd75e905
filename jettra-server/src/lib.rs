//! A JettraDB node: a replicated JSON document database.
//!
//! To run a node inside another program, start at [`Node`]. [`config`] and [`node`] are the lower-level
//! interface, and [`client`] is the crate `jettra-client`. The other public modules serve the project's tests.
//!
//! # Layout
//!
//! From the lowest layer to the highest. A module imports only modules listed before it.
//!
//! - `limits`, `error`, [`planted`], `probes`: limits, the public error type, injected bugs, code probes
//! - [`feature`], `replay`: the feature levels that serve clients; the gates for the log entries of lower levels
//! - `sys`: the environment (clock, network, disk, randomness), signals, the job scheduler and task supervision
//! - `storage`: ordered keys and values, atomic batches, checkpoints
//! - [`config`]: settings from the file, the environment and flags
//! - `document`: names, JSON, filters, updates, index keys and validation rules
//! - `state`: the deterministic state machine
//! - `query`, `dialect`, `transaction`: query planning and execution; SQL, JQL and mongosh text; transactions
//! - `formats`, `legacy`, `backup`: import and export formats; JettraDBVM's files; backup files
//! - `tls`, [`peers`], `raft`: certificates; node-to-node transport; consensus and its log
//! - `cluster`, `auth`: membership, routing to the leader, status and periodic tasks; users and tokens
//! - `service`: database operations and access control, independent of the protocol
//! - `net`: client connections and their limits
//! - `mongo`, `http`: each parses the requests of one protocol, calls the service and renders responses
//! - `offline`: tools for the data directory of a stopped node
//! - [`node`]: opens storage, joins or creates a cluster, serves, and shuts down
//! - `cli`: the command line ([`program`])
//! - `fuzzing`: entry points for the fuzzers
//!
//! The modules that run in the simulator reach the machine only through their environment. `clippy.toml` lists the calls
//! that they must avoid.

#![warn(clippy::print_stdout, clippy::print_stderr)]

#[cfg_attr(not(test), warn(clippy::disallowed_methods))]
mod auth;
mod backup;
mod cli;
#[cfg_attr(not(test), warn(clippy::disallowed_methods))]
mod cluster;
pub mod config;
mod dialect;
mod document;
mod error;
pub mod feature;
mod formats;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
#[cfg_attr(not(test), warn(clippy::disallowed_methods))]
mod http;
mod legacy;
mod limits;
mod mongo;
#[cfg_attr(not(test), warn(clippy::disallowed_methods))]
mod net;
#[cfg_attr(not(test), warn(clippy::disallowed_methods))]
pub mod node;
mod offline;
#[cfg_attr(not(test), warn(clippy::disallowed_methods))]
pub mod peers;
pub mod planted;
#[doc(hidden)]
pub mod probes;
mod query;
#[cfg_attr(not(test), warn(clippy::disallowed_methods))]
mod raft;
#[cfg(test)]
mod reference;
mod replay;
#[cfg_attr(not(test), warn(clippy::disallowed_methods))]
mod service;
#[cfg_attr(not(test), warn(clippy::disallowed_methods))]
mod state;
mod storage;
mod sys;
#[cfg(test)]
mod testing;
mod tls;
#[cfg_attr(not(test), warn(clippy::disallowed_methods))]
mod transaction;

pub use jettra_client as client;
/// The version of the `metrics` crate to whose recorder a node reports.
pub use metrics;

pub use self::cli::run as program;
pub use self::node::{Node, NodeBuilder, NodeError};
#[cfg(debug_assertions)]
#[doc(hidden)]
pub use self::state::set_apply_hook;
pub use self::sys::checksummed as sealed;

/// The interfaces through which a node uses its machine. They serve the project's simulator and are not part of the stable
/// API.
#[doc(hidden)]
pub mod environment {
    pub use crate::raft::backend::*;
    pub use crate::sys::environment::*;
}

/// Opens a data directory without a node, for tests that inspect it after a power loss.
pub mod on_disk {
    pub use crate::cluster::identity;
    pub use crate::document::{CollectionName, DatabaseName, DocumentId};
    pub use crate::raft::{LogStore, StateStore, Survey, offline};
    pub use crate::state::State;
    pub use crate::storage::Options as StorageOptions;
}
