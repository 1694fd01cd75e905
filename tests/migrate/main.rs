//! `jettra-shell migrate` from one JettraDB node to another. `live/` has the tests that need MongoDB.
#![allow(clippy::unwrap_used, clippy::expect_used)]

#[path = "../common/mod.rs"]
mod common;

mod check;
mod connections;
mod definitions;
mod harness;
mod interruptions;
mod safety;
mod transfer;
