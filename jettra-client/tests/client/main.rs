//! Tests of the client against in-memory nodes.
#![allow(clippy::unwrap_used)]

mod collections;
mod documentation;
mod failover;
mod later_server;
mod operations;
mod outcomes;
mod queries;
