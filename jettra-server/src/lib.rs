//! A JettraDB node: a replicated JSON document database.
//!
//! # Layout
//!
//! Bottom up; a module knows only those above it in this list. Public are the program itself, [`config`] and [`node`] for
//! embedding a node, and what the tests name, so that the compiler finds whatever else nobody uses:
//!
//! - `limits`: the bounds and times that a user notices, or that another one depends on
//! - `error`: the public error, a code from a closed table with a message that says what to do next
//! - [`feature`]: what the nodes of a cluster have agreed to write
//! - `descriptors`: how many files, and so connections, there may be at once
//! - `clock`, `random`, `files`, [`sealed`]: where time and randomness enter; small files that survive a crash,
//!   and that say when they are damaged
//! - [`planted`]: bugs on purpose, for tests of the tests, in builds that never ship
//! - `lasting`: work that others rely on, and what becomes of them where it dies
//! - `courtesy`: how long work gives way to clients who write
//! - `remedy`: why a node cannot go on, and what a person is told to do about it
//! - `private`: what a node keeps is closed to other users of the machine
//! - `document`: a document as bytes: names, JSON, patches, and which fields are shown
//! - `storage`: bytes: ordered keys, atomic batches, scans, durable points
//! - `state`: documents: the deterministic state machine; command in, outcome out
//! - `query`: which index serves a query, and running it, over one revision
//! - `dialect`: SQL, JQL and Mongo shell text as statements
//! - [`peers`]: calls between nodes, and how each proves who it is
//! - `raft`: consensus: openraft's glue, the log on disk, snapshots
//! - `tls`: the certificate that this node shows, and whom it believes
//! - `machine`: figures of the machine the node runs on
//! - `cluster`: who belongs, and how a request reaches the leader
//! - `auth`: who asks, and what they may do
//! - `api`: HTTP, one file an area, thin
//! - [`config`]: what a node is told at its start, from file, environment and flags
//! - `output`, `telemetry`, `seldom`, `recent`, `signals`: standard output and error; log lines, and those that strangers cause; counts of a minute; what asks the program to stop
//! - [`node`]: opens storage, joins or begins a cluster, serves, stops
//! - `data_dir`, `repair`, `recover`: data directories that no node runs on: what is damaged, and how a cluster
//!   that has lost its majority goes on
//! - `old_data`: data of the product that this one replaces, recognised
//! - `cli`, `demo`: the command line; a cluster on one machine to try things out
//! - `fuzzing`: all that reads bytes from outside, for `fuzz/`
//! - [`program`]: the program from its arguments to its exit code

#![warn(clippy::print_stdout, clippy::print_stderr)]

mod api;
mod auth;
mod backup;
mod cli;
mod clock;
mod cluster;
pub mod config;
mod courtesy;
mod data_dir;
mod demo;
mod descriptors;
mod dialect;
mod document;
mod error;
pub mod feature;
mod files;
#[cfg(any(test, feature = "fuzzing"))]
pub mod fuzzing;
mod lasting;
mod limits;
mod machine;
pub mod node;
mod old_data;
mod output;
pub mod peers;
pub mod planted;
mod private;
pub mod program;
mod query;
mod raft;
mod random;
mod recent;
mod recover;
mod remedy;
mod repair;
pub mod sealed;
mod seldom;
mod signals;
mod state;
mod storage;
mod telemetry;
#[cfg(test)]
mod testing;
mod tls;
mod transaction;
mod transfer;

/// What lies in a data directory, opened without a node: for tests that look at what a power cut has left.
pub mod on_disk {
    pub use crate::cluster::identity;
    pub use crate::document::{CollectionName, DatabaseName, DocumentId};
    pub use crate::raft::{LogStore, StateStore, Survey, offline};
    pub use crate::state::State;
    pub use crate::storage::Options as StorageOptions;
}
