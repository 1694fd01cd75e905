//! Decides whether an entry that is not applied yet can change the result of a read.
//!
//! - `command`: the documents that a command may change, whatever the state
//! - `read_set`: the documents that a read uses, and the rules that need the catalog
//!
//! Both overestimate. A needless conflict only delays a read, but a missed one breaks linearizability.

mod command;
mod read_set;

pub use command::Footprint;
pub use read_set::ReadFootprint;
