//! The client as an application gets it: without the features that the workspace's other crates enable, and with ring.
//! `tests/outside/run` runs these tests against real nodes.

#[path = "../../../common/mod.rs"]
mod common;

mod cancellation;
mod lock_options;
mod locks;
mod reads;
mod service;
mod setup;
mod sharing;
mod support;
mod traces;
mod transactions;
mod values;
mod writes;
