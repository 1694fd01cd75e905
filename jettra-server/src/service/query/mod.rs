//! The parts that all queries share.
//!
//! - `spec`: a query as the client wrote it, and parsed
//! - `sources`: the collections that it reads
//! - `view`: the read path, which opens one revision of a database and runs a function on it
//! - `rows`: how results reach the protocol
//! - `snapshots`: revisions that stay open between pages; [`statistics_source`]: the rows of `$collStats` and `$indexStats`

pub(super) mod rows;
pub(super) mod snapshots;
pub(super) mod sources;
pub(super) mod spec;
mod statistics;
pub mod statistics_source;
pub(super) mod view;

pub use self::rows::QueryResult;
pub use self::snapshots::NEWEST;
pub use self::spec::{CountSpec, FindSpec};
