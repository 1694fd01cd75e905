//! The size, retention and erasure of history.

pub mod purge_history;
pub mod set_retention;
pub mod show_storage;
