//! Deterministic simulation of the real cluster code. `docs/internals/simulation.md` is the guide.
//!
//! # Layout
//!
//! - `knobs`: the environment variables
//! - `disk`, `network`: the simulated devices
//! - `world`: machines and their processes
//! - `runner`: executes one run, and notices panics and stuck runs
//! - `operator`: forms a cluster and changes it
//! - `workload`, `transport`: the clients and checkers of the fault tests, and their simulated connections
//! - `clients`, `safety`: the workloads, and the checks of their history
//! - `liveness`: the checks of progress, readiness and the doctor
//! - `upkeep`: the checks of background work, alarms and bookkeeping
//! - `faults`: the kinds of fault, a seed's plan, and its injection
//! - `campaign`: random runs and their reports; `planted`: the injected bugs that they must find
//! - `scenarios`: scripted runs
#![allow(clippy::unwrap_used, clippy::expect_used)]

#[path = "../workload/mod.rs"]
#[allow(dead_code, reason = "shared with the fault tests")]
mod workload;

mod campaign;
mod clients;
mod disk;
mod faults;
mod knobs;
mod liveness;
mod network;
mod operator;
#[cfg(feature = "planted-bugs")]
mod planted;
mod runner;
mod safety;
mod scenarios;
mod transport;
mod upkeep;
mod world;

/// The server's allocator, which is also faster than the system's.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;
