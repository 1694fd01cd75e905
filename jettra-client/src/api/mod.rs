//! The API methods, one file per area. Each builds a request, sends it and parses the response.
//!
//! The documentation of `JettraClient` lists its methods in the order of these modules. The first module of a group has the
//! group's title on its `impl` block.

// Batches and conditional writes
mod batch;
mod documents;

// Plans and large results
mod command;
mod explain;
mod parse;
mod rows;

// Change streams
mod watch;

// Databases and collections
mod collection_options;
mod databases;
mod describe;
mod indexes;
mod rules;

// History and undo
mod history;
mod undo;
mod versions;

// Backups and imports
mod transfer;

// Users and logins
mod audit;
mod auth;
mod users;

// Membership and leadership
mod membership;

// Autopilot
mod autopilot;

// Cluster health
mod cluster;
mod health;
mod report;

// Operations and statistics
mod activity;

// Settings and upgrades
mod log_level;
mod settings;

// The handles, and helpers
mod aggregate;
#[cfg(feature = "bson")]
mod bson_collection;
mod bulk;
mod bulk_write;
mod collection;
mod cursor;
mod database;
mod find;
mod find_and_modify;
mod steps;
mod streams;
mod upload;
mod upsert;
mod vector_search;

pub use audit::AuditQuery;
pub use batch::BatchOperation;
pub(crate) use batch::batch_request;
#[cfg(feature = "bson")]
pub use bson_collection::BsonCollection;
pub use bulk_write::BulkOperation;
pub(crate) use cluster::found;
pub use collection::Collection;
pub use command::{CommandOutput, ResultColumn};
pub use database::Database;
pub(crate) use documents::DOC;
pub(crate) use find::query;
pub use find::{Find, Found};
pub use find_and_modify::FindAndModifyOptions;
pub use rows::{RowStream, StatementOutput};
pub use steps::Steps;
pub use transfer::Download;
pub use upsert::Upserted;
pub use vector_search::{Scored, VectorCounts, VectorIndexStatus};
#[cfg(feature = "bson")]
pub use watch::{BsonChange, BsonWatch};
pub use watch::{Change, Changes, TypedChange, Watch};
