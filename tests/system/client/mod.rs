//! The Rust client against real nodes.

mod bson_types;
mod calls;
mod cluster_identity;
mod duplicates;
mod examples;
mod queries;
mod row_streams;
mod search;
mod shapes;
mod sql_checks;
mod typed;
mod vector_search;
mod writes;
