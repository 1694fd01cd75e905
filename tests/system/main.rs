//! System tests: real `jettra-server` processes, one module per area.
//!
//! They share one binary so that the helpers are compiled once and tests that wait can overlap.
#![allow(clippy::unwrap_used, clippy::expect_used)]

#[path = "../common/browser.rs"]
mod browser;
#[path = "../common/bucket.rs"]
mod bucket;
#[path = "../faults/network/caller.rs"]
mod caller;
#[path = "../common/mod.rs"]
mod common;
#[path = "../common/peer.rs"]
mod peer;
#[path = "../common/recorded.rs"]
mod recorded;
#[path = "../common/requests.rs"]
mod requests;
#[path = "../common/s3.rs"]
mod s3;
#[path = "../common/table.rs"]
mod table;

mod api;
mod client;
mod cluster;
mod compatibility;
mod conventions;
mod host;
mod layers;
mod manual;
mod mongodb;
mod overload;
mod scripts;
mod security;
mod storage;
mod ui;
