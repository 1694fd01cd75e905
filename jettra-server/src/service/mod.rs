//! Database operations and access control, independent of the protocol.
//!
//! A protocol builds a [`Context`] for each request, calls a function of one of these modules, and renders the typed result.
//!
//! - [`frame`]: the checks with which every read and write begins; [`access`]: the roles that operations require
//! - [`execute`]: runs the queries and updates of every entry point; [`queries`] and [`statements`] parse them from text
//! - [`documents`], [`updates`], [`bulk`], [`query`], [`cursors`], [`transactions`]: reads and writes
//! - `models`: the value model in which a request is parsed; `checks`: those of SQL writes that search nothing
//! - [`contention`]: the leases that updates and transactions take after a conflict
//! - [`relay`]: operations of a transaction that another node owns; [`sessions`]: the sessions of drivers
//! - `job`: the steps of a write that takes many commands; [`output`]: `$out` and `$merge`
//! - [`steps`]: an update or a delete whose client requests each step
//! - [`stored_results`]: what a retry needs beyond the outcomes of its commands
//! - [`catalog`], [`describe`]: databases, collections, indexes and rules, and the fields of a collection
//! - [`watch`]: the change feed; [`backups`], [`restore`]: backups, restores and undo
//! - [`admin`], [`activity`]: administration, and running operations
//! - [`budgets`], [`stream`]: the resources that requests share

pub mod access;
pub mod activity;
pub mod admin;
pub mod backups;
pub mod budgets;
pub mod bulk;
pub mod catalog;
mod checks;
pub mod contention;
mod context;
pub mod cursors;
pub mod describe;
pub mod documents;
pub mod execute;
pub mod frame;
mod inspection;
mod job;
mod models;
pub mod output;
pub mod queries;
pub mod query;
pub mod relay;
pub mod restore;
pub mod sessions;
mod shared;
pub mod statements;
pub mod steps;
pub mod stored_results;
pub mod stream;
pub mod transactions;
pub mod updates;
pub mod watch;

pub use self::context::{Context, Namespace, ReadLevel, ReadOptions};
pub use self::shared::Service;
