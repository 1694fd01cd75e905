//! Maintenance outside the log: garbage collection and integrity checks.
//!
//! Background work runs in bounded steps, and no command's outcome depends on its progress. Corruption is reported as a
//! [`Halt`](super::Halt).
//!
//! - `reclaim`: deletes garbage; `history`: applies the retention rule to previous versions
//! - `drop_files`: deletes the whole files of dropped collections and indexes
//! - `digests`: compares replicas; `scrub`: checks a running store against its digests
//! - `verify`: checks an offline store; `begin`: prepares an offline store for a new cluster
//! - `inspect`: compares the memory with the store, for the simulator
//! - `backlog`, `replay`: the redo records of the continuous backup, on a node and during a restore
//! - `vectors`: keeps the vector cache ready

mod backlog;
mod begin;
mod digests;
mod drop_files;
mod history;
mod inspect;
mod reclaim;
mod replay;
mod scrub;
mod vectors;
mod verify;

pub use backlog::Backlog;
pub use digests::{Difference, Quarantines, compare};
pub use history::{Erasure, HistorySweep, StoreCleanup};
pub use replay::Replay;
pub use scrub::{SCRUB_STEP, Scrub, Scrubbed};
pub use vectors::VectorWarmer;
