//! What keeps the state small and whole, beside what the log asks for.
//!
//! In comes how much may be done at once; out goes what was found or deleted, or a [`Halt`](super::Halt) where the disk no
//! longer holds what was written. No read and no command can tell how far any of it is.
//!
//! - `reclaim`: deletes what nothing needs any more; `history`: applies the retention rule to previous versions
//! - `digests`: whether all replicas hold the same; `scrub`: whether the disk still holds what was written
//! - `verify`: whether everything can be read and adds up; `begin`: a state that goes on as another cluster's. Both are for
//!   a state that no node uses
//! - `backlog`, `replay`: the redo records of the continuous backup, on a node and during a restore

mod backlog;
mod begin;
mod digests;
mod history;
mod reclaim;
mod replay;
mod scrub;
mod verify;

pub use backlog::Backlog;
pub use digests::{Difference, compare};
pub use history::HistorySweep;
pub use scrub::{SCRUB_STEP, Scrubbed};
