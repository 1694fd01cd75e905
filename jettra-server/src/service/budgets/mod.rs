//! The resources that the requests of a node share.
//!
//! - [`parsing`], [`response_budget`]: memory
//! - `query_pool`, `inline`: the threads that run queries
//! - [`quotas`]: the part that one user may take

pub(super) mod inline;
pub mod parsing;
pub(super) mod query_pool;
pub mod quotas;
pub mod response_budget;
