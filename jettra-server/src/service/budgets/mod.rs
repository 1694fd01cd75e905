//! The resources that the requests of a node share. Their memory is charged to [`crate::sys::memory`].
//!
//! - [`upload`], [`outgoing`]: the bodies of requests and responses, which wait on disk for a slow client
//! - [`parsing`], `constants`: parsed requests; [`work`]: the documents and expressions that a request works on
//! - [`permit`], [`quotas`]: a charge, and the part that one user may take
//! - `query_slots`, `query_pool`, `inline`: the queries that may run, and their threads
//! - [`monitor`]: the memory that grows without a charge
//! - [`write_queue`]: the writes that wait before they are decoded

pub(super) mod constants;
pub(super) mod inline;
pub mod monitor;
pub mod outgoing;
pub mod parsing;
pub mod permit;
pub(super) mod query_pool;
pub(super) mod query_slots;
pub mod quotas;
pub mod upload;
pub mod work;
pub mod write_queue;
