//! Running operations, slow queries and index usage.

pub mod kill;
mod listing;
pub mod show_contention;
pub mod show_index_usage;
pub mod show_jobs;
pub mod show_locks;
pub mod show_operations;
pub mod show_slow_queries;
pub mod show_writers;
