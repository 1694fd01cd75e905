//! The clients and the checks that the fault tests and the simulator share.
//!
//! Each of those crates has a module `transport`, which carries the requests over its network.
//!
//! # Layout
//!
//! - `seed`: seeded randomness
//! - `directory`: the nodes that clients know
//! - `history`, `updates`: the recorded requests, responses and change events
//! - `work`: the options and the state that clients share
//! - `clients`, `watchers`: the workloads; `running`: their start and end
//! - `ending`: the final state of each node
//! - `checks`: the verdicts on a history. Their own tests are in `tests/faults/checks/`

pub mod checks;
pub mod clients;
pub mod directory;
pub mod ending;
pub mod history;
mod running;
pub mod seed;
pub mod updates;
mod watchers;
mod work;

pub use self::running::Running;
pub use self::work::{Options, Work};
