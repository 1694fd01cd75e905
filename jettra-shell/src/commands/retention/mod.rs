//! The size, retention and erasure of history.

pub mod erase_documents;
pub mod purge_history;
pub mod set_retention;
pub mod show_cleanup;
pub mod show_resume_point;
pub mod show_storage;
