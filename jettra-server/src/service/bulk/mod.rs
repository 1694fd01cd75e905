//! Writes of many documents.
//!
//! - [`bulk_write`]: the inserts, updates and deletes of one request; `bulk_insert`: one step of its inserts
//! - `bulk_load`: the documents of an import or a restore
//! - [`import`], [`export`]: JSON, NDJSON and CSV files

mod bulk_insert;
pub(super) mod bulk_load;
pub mod bulk_write;
pub mod export;
pub mod import;
