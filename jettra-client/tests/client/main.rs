//! Tests of the client against in-memory nodes.
#![allow(clippy::unwrap_used)]

mod failover;
mod queries;
