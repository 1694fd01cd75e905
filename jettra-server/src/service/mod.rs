//! Database operations and access control, independent of the protocol.
//!
//! A protocol builds a [`Context`] for each request, calls a function of one of these modules, and renders the typed result.
//!
//! - [`access`]: the roles that operations require; every operation checks them itself
//! - [`execute`]: runs the queries and updates of every entry point; [`queries`] and [`statements`] parse them from text
//! - [`documents`], [`updates`], [`bulk`], [`query`], [`cursors`], [`transactions`]: reads and writes
//! - [`contention`]: the leases that updates and transactions take after a conflict
//! - `models`: the value model in which a request is parsed
//! - [`catalog`], [`indexes`], `rules`, [`violations`]: databases, collections, indexes and validation rules
//! - [`system_views`]: the definitions of views as a collection
//! - [`describe`], [`integrity`]: the fields of a collection, and a scrub of it on request
//! - [`options`], [`tail`], `output`: collection options, following a capped collection, and `$out` and `$merge`
//! - [`import`], [`export`], [`backups`], [`restore`], [`undo`]: bulk data, written through [`bulk`]
//! - `restore_progress`: the restores and undos that are running
//! - `job`: the steps of a write that takes many commands
//! - [`watch`], [`changes`]: the change feed, pushed and polled; `change_selection`: the part that a stream gets
//! - [`users`], [`admin`], [`audit`], [`autopilot`], [`backup_schedule`], [`health`]: administration
//! - [`activity`]: running operations, slow queries and index usage; [`statistics_source`]: statistics for pipelines
//! - [`sessions`]: identifies and selects the sessions of drivers
//! - [`driver_addresses`]: the parts of a connection string for drivers
//! - [`history`]: the size, retention and erasure of history
//! - [`relay`]: operations of a transaction that another node owns
//! - [`budgets`], [`stream`], `snapshots`: the resources that requests share

pub mod access;
pub mod activity;
pub mod admin;
pub mod audit;
pub mod autopilot;
pub mod backup_schedule;
pub mod backups;
pub mod budgets;
pub mod bulk;
pub mod catalog;
mod change_selection;
pub mod changes;
pub mod contention;
mod context;
pub mod cursors;
pub mod database_options;
pub mod describe;
pub mod documents;
pub mod driver_addresses;
pub mod execute;
pub mod export;
pub mod health;
pub mod history;
pub mod import;
mod index_change;
pub mod indexes;
pub mod integrity;
mod job;
pub mod limit_table;
pub mod log_level;
mod match_rule;
pub mod metric_table;
mod models;
pub mod options;
pub mod output;
mod quarantine;
pub mod queries;
pub mod query;
pub mod relay;
pub mod restore;
mod restore_progress;
mod rules;
pub mod search_indexes;
pub mod sessions;
mod shared;
mod snapshots;
mod sql_names;
pub mod statements;
pub mod statistics_source;
pub mod stream;
pub mod system_views;
pub mod tail;
pub mod transactions;
mod ttl_report;
pub mod undo;
pub mod updates;
pub mod users;
pub mod violations;
pub mod watch;

pub use self::context::{Context, Namespace, ReadLevel, ReadOptions};
pub use self::shared::Service;
