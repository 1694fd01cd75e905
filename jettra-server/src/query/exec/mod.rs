//! Runs plans.
//!
//! Each operator is an iterator that owns its input, its operands and its snapshot. A query can therefore stop after any
//! row and continue on another thread. Operators that need their whole input read it when they start.
//!
//! - `context`: the collections that a query reads; `row`: the data between operators
//! - `build`: from a plan to operators
//! - `scan`, `documents`, `sort`, `group`, `auto_buckets`, `distinct`, `unwind`, `facet`: the operators of those names
//! - `join`, `lookup`: the two forms of a join; `join_table`, `lookup_unwind`: parts of `$lookup`
//! - `subquery`, `set_operation`, `computed`: the nested plans of SQL
//! - `graph`: `$graphLookup`; `redact`: `$redact`; `densify`: `$densify`
//! - `window`: window functions
//! - `suspended`: a query between two batches of a cursor

mod auto_buckets;
mod build;
mod computed;
mod context;
mod densify;
mod distinct;
mod documents;
mod facet;
mod graph;
mod group;
mod join;
mod join_table;
#[cfg(test)]
mod large_row_tests;
mod lookup;
mod lookup_unwind;
#[cfg(test)]
mod model;
mod redact;
mod row;
pub(super) mod scan;
mod seek;
#[cfg(test)]
mod series_tests;
mod set_operation;
mod sort;
mod subquery;
mod suspended;
#[cfg(test)]
mod tests;
mod unwind;
mod window;

pub(super) use build::prepare;
pub(super) use build::results;
#[cfg(test)]
pub(super) use build::run_as_written;
pub use build::{run, run_on_documents, with_stack};
pub use context::{Access, Collections, Executor, Sources};
pub use join::{is_indexed, is_search_indexed};
pub use subquery::only_value;
pub use suspended::Resumable;
