//! Tests of the `jettra-shell` program. Those that use `common` have real nodes; the others have in-memory nodes.
#![allow(clippy::unwrap_used, clippy::expect_used)]

#[path = "../common/mod.rs"]
mod common;
#[path = "../common/recorded.rs"]
mod recorded;

mod audit;
mod backup_schedule;
mod bench;
mod cluster;
mod completion;
mod demo;
mod discovery;
mod dropped_roles;
mod encrypted_backups;
mod examples;
mod files;
mod key_files;
mod migrate;
mod operations;
mod passwords;
mod person;
mod presentation;
mod private_keys;
mod program;
mod proxy;
mod queries;
mod query_requests;
mod reference;
mod replay;
mod report;
mod routes;
mod script;
mod scripting;
mod sql_names;
mod sql_reports;
mod statements;
mod streaming;
mod terminal;
mod type_loss;
mod typed;
