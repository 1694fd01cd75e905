//! Filters, pipelines and the query languages.

pub mod aggregate;
mod arguments;
pub mod count;
pub mod explain;
pub mod fields;
pub mod find;
pub mod it;
pub mod missing_collection;
mod question;
pub mod sql;
pub mod steps;
mod strict;
mod warnings;
