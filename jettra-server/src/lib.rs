//! A JettraDB node: a replicated JSON document database.
//!
//! To run a node inside another program, see [`config`] and [`node`]. The other public modules serve the project's tests.
//!
//! # Layout
//!
//! From the lowest layer to the highest. A module imports only modules listed before it.
//!
//! - `limits`, `error`, [`feature`], [`planted`]: limits, the public error type, feature levels, injected bugs
//! - `sys`: clock, files, signals, the job scheduler and task supervision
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

#![warn(clippy::print_stdout, clippy::print_stderr)]

mod auth;
mod backup;
mod cli;
mod cluster;
pub mod config;
mod dialect;
mod document;
mod error;
pub mod feature;
mod formats;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod http;
mod legacy;
mod limits;
mod mongo;
mod net;
pub mod node;
mod offline;
pub mod peers;
pub mod planted;
mod query;
mod raft;
#[cfg(test)]
mod reference;
mod service;
mod state;
mod storage;
mod sys;
#[cfg(test)]
mod testing;
mod tls;
mod transaction;

pub use self::cli::run as program;
pub use self::sys::checksummed as sealed;

/// What lies in a data directory, opened without a node: for tests that look at what a power cut has left.
pub mod on_disk {
    pub use crate::cluster::identity;
    pub use crate::document::{CollectionName, DatabaseName, DocumentId};
    pub use crate::raft::{LogStore, StateStore, Survey, offline};
    pub use crate::state::State;
    pub use crate::storage::Options as StorageOptions;
}
