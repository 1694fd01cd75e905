//! The query engine, which every entry point shares. It is synchronous and reads one revision.
//!
//! From the lowest layer to the highest:
//! - [`memory`]: the node's memory pool, and spilling
//! - [`source`]: the documents and indexes of a collection, and how a transaction records the results of scans
//! - `cursor`: the token with which HTTP requests the next page
//! - [`logical`]: the plan that a find, a pipeline or a `SELECT` becomes
//! - `optimize`: rewrite rules, and access paths
//! - [`advice`]: the indexes that would serve a query
//! - [`exec`]: resumable operators
//! - [`views`]: stored pipelines that are read like collections
//! - `explain`: a report on the scans of a query; `outline`: on the operators of its plan
//! - `view`: the replicated state as a source

pub mod advice;
mod cursor;
pub mod exec;
mod explain;
pub mod logical;
pub mod memory;
#[cfg(test)]
mod model;
mod optimize;
mod outline;
pub mod source;
#[cfg(test)]
mod tests;
mod view;
pub mod views;

pub use cursor::Cursor;
pub use exec::scan::{count, count_vectors, find};
pub use explain::{Preparation, explain, explain_plan, explain_select};
pub use memory::Budget;
pub use optimize::Search;
pub use source::MemoryCollection;
pub use view::{Database, Pinned};
