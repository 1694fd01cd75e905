//! The calls, one file per area. Each builds a request, makes it, and reads the answer.

mod activity;
mod aggregate;
mod auth;
mod batch;
mod bulk;
mod bulk_write;
mod cluster;
mod collection;
mod command;
mod database;
mod databases;
mod documents;
mod find;
mod find_and_modify;
mod health;
mod indexes;
mod membership;
mod rules;
mod settings;
mod streams;
mod transaction;
mod transfer;
mod typed;
mod users;
mod versions;
mod watch;

pub use batch::BatchOperation;
pub use bulk_write::BulkOperation;
pub use collection::Collection;
pub use command::CommandOutput;
pub use database::Database;
pub use find::{Find, Found};
pub use find_and_modify::FindAndModifyOptions;
pub use transaction::Transaction;
pub use transfer::Download;
pub use watch::{Change, Watch};
