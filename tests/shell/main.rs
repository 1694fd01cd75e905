//! Tests of the `jettra-shell` program. `cluster`, `queries`, `routes` and `statements` use real nodes; the others use in-memory nodes.
#![allow(clippy::unwrap_used, clippy::expect_used)]

#[path = "../common/mod.rs"]
mod common;
#[path = "../common/recorded.rs"]
mod recorded;

mod backup_schedule;
mod bench;
mod cluster;
mod demo;
mod encrypted_backups;
mod files;
mod migrate;
mod queries;
mod query_requests;
mod reference;
mod replay;
mod routes;
mod script;
mod statements;
mod terminal;
mod type_loss;
mod typed;
