//! Running operations, slow queries and index usage. Each node keeps its own in memory, and any node reports all of them.
//!
//! - `subject`: the query of an operation, and its description without values
//! - `slow_log`, `contention_log`, `index_usage`: the records that operations leave
//! - `tracker`: the operations of this node
//! - `node`: this node's part of a report, and the calls that fetch the other parts
//! - `reports`: the merged reports and the kill, with access control

pub(super) mod contention_log;
mod index_usage;
pub mod node;
pub mod reports;
mod slow_log;
pub(super) mod subject;
#[cfg(test)]
mod tests;
pub(super) mod tracker;
