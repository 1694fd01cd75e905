//! Queries: find, explain, count and aggregate.
//!
//! - `spec`: a query as the client wrote it, and parsed
//! - `view`: the read path, which opens one revision of a database and runs a function on it
//! - `rows`: how results reach the protocol
//! - `operations`: the queries themselves

mod operations;
pub(super) mod rows;
pub(super) mod spec;
pub(super) mod view;

pub use self::operations::{aggregate, count, explain, find};
pub use self::rows::{JsonArray, QueryResult};
pub use self::spec::{CountSpec, FindSpec};
pub use super::snapshots::NEWEST;
