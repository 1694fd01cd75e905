//! Single documents and their versions, change streams, import and export.

pub mod batch;
pub mod delete;
pub mod export;
pub mod get;
pub mod history;
pub mod id;
mod id_or_filter;
pub mod import;
mod import_from_url;
mod import_pipe;
pub mod insert;
pub mod patch;
pub mod revert;
pub mod show_version;
pub mod tail;
pub mod update;
pub mod watch;
