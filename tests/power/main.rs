//! Checks that acknowledged writes survive a power cut.
//!
//! Killing a process does not test this, because its unsynced writes survive in the page cache. These tests run nodes on a
//! file system that records every write and sync. From the recording they build crash states: the disk contents that a
//! power cut after any operation could leave. Clients note the position in the recording at which each acknowledgement
//! arrived, so the tests know which writes each crash state must contain.
//!
//! A failure lists the operations before the cut, and the directory in which the crash state is saved. To investigate,
//! start a node on that directory or pass it to `jettra-server repair --data-dir`.
//! `docs/internals/fault-tests.md` has the commands.
//!
//! # Layout
//!
//! - `tree`: an in-memory file tree and its operations
//! - `mount`: a FUSE file system that records the operations of a real process
//! - `model`: the crash model, which defines what a power cut may lose
//! - `layer`: tests of the three modules above
//! - `told`: the writing clients and their acknowledgements
//! - `cuts`: enumeration of the crash states of a recording
//! - `open`: recovery of a node's data directory within the test process
//! - `alone`: one node
//! - `compaction`: one node with tiny tables, also under I/O errors
//! - `trio`: three nodes that lose power simultaneously
//! - `images`: three nodes on real file systems whose block devices are copied under load
//! - `planted`: injected bugs, which show that the tests can fail
#![allow(clippy::unwrap_used, clippy::expect_used)]

#[path = "../common/mod.rs"]
mod common;
#[path = "../common/peer.rs"]
#[allow(dead_code)]
mod peer;
#[path = "../workload/seed.rs"]
#[allow(dead_code)]
mod seed;

mod alone;
mod compaction;
mod cuts;
mod images;
mod layer;
mod model;
mod mount;
mod open;
#[cfg(feature = "planted-bugs")]
mod planted;
mod told;
mod tree;
mod trio;
