//! The API methods, one file per area. Each builds a request, sends it and parses the response.

mod activity;
mod aggregate;
mod audit;
mod auth;
mod autopilot;
mod batch;
#[cfg(feature = "bson")]
mod bson_collection;
mod bulk;
mod bulk_write;
mod cluster;
mod collection;
mod collection_options;
mod command;
mod cursor;
mod database;
mod databases;
mod describe;
mod documents;
mod explain;
mod find;
mod find_and_modify;
mod health;
mod history;
mod indexes;
mod log_level;
mod membership;
mod parse;
mod report;
mod rows;
mod rules;
mod settings;
mod steps;
mod streams;
mod transfer;
mod typed;
mod undo;
mod upload;
mod upsert;
mod users;
mod vector_search;
mod versions;
mod watch;

pub use audit::AuditQuery;
pub use batch::BatchOperation;
pub(crate) use batch::batch_request;
#[cfg(feature = "bson")]
pub use bson_collection::BsonCollection;
pub use bulk_write::BulkOperation;
pub use collection::Collection;
pub use command::{CommandOutput, ResultColumn};
pub use database::Database;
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
