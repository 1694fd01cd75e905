//! Filters, pipelines and the query languages.

pub mod aggregate;
mod arguments;
pub mod count;
pub mod explain;
pub mod find;
mod inspect;
mod missing_collection;
pub mod sql;
