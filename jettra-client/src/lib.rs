//! The async Rust client of JettraDB, a replicated JSON document database.
//!
//! A [`JettraClient`] gives you a [`Database`], which gives you a [`Collection`] of your own type:
//!
//! ```
//! use futures_util::TryStreamExt;
//! use jettra_client::JettraClient;
//! use serde::{Deserialize, Serialize};
//! use serde_json::json;
//!
//! #[derive(Serialize, Deserialize)]
//! struct User {
//!     _id: String,
//!     city: String,
//! }
//!
//! # #[tokio::main(flavor = "current_thread")]
//! # async fn main() -> jettra_client::Result<()> {
//! let client = JettraClient::builder().url("http://localhost:8080").build()?;
//! # let node = jettra_client::testing::FakeNode::start().unwrap();
//! # let client = node.client();
//! let users = client.database("shop").collection::<User>("users");
//! users.save(&User { _id: "ada".into(), city: "London".into() }).await?;
//!
//! let mut londoners = users.find(json!({"city": "London"})).sort("_id").into_stream();
//! while let Some(user) = londoners.try_next().await? {
//!     println!("{} lives in {}", user._id, user.city);
//! }
//! # Ok(())
//! # }
//! ```
//!
//! # Where to look
//!
//! Work with data through these handles, and administer the cluster through the client. Older methods with the same
//! purpose, such as [`JettraClient::save_document`], remain supported, and each names the method to prefer.
//!
//! | Task | Start at |
//! |---|---|
//! | Connect, authenticate, set timeouts | [`JettraClient::builder`] |
//! | Write, read and query documents | [`Collection::save`], [`Collection::get`], [`Collection::find`] |
//! | Change and return one document | [`Collection::find_one_and_update`] |
//! | Run SQL or mongosh text | [`Database::command`]; for a large result, [`JettraClient::stream_command`] |
//! | Apply known writes atomically | [`JettraClient::write_batch`] |
//! | Read and then write atomically | [`JettraClient::transaction`] |
//! | Send independent writes together | [`Collection::bulk_write`] |
//! | Use MongoDB's types | `Database::bson_collection` (feature `bson`) |
//! | Follow changes | [`Collection::watch`] |
//! | Create an index | [`Collection::ensure_index`] |
//! | Find the nearest vectors | [`Collection::vector_search`] |
//! | Import and export files | [`Collection::import`], [`Collection::export`] |
//! | Manage users | [`JettraClient::add_user`], [`JettraClient::update_user`] |
//! | Back up and restore | [`JettraClient::backup`], [`JettraClient::restore_with_report`] |
//! | Inspect the cluster | [`JettraClient::get_cluster`], [`JettraClient::get_health_report`] |
//! | Handle failures | [`Error`], [`ErrorCode`] |
//!
//! # Guarantees
//!
//! - **A write is applied at most once.** Document writes carry a sequence number, so a retry on any node returns the
//!   first result.
//! - **An unknown outcome is reported.** If a write fails after it may have reached a node, [`Error::outcome_unknown`]
//!   returns true.
//! - **Documents are preserved.** A [`Document`] has the stored field order and the exact digits of each number.
//! - **Failover is automatic.** The client sends writes to the leader, skips unreachable nodes and discovers the other
//!   members of the cluster.
//! - **Requests stay in the cluster at the configured URLs.** An advertised address is checked before it gets a request or
//!   credentials, so a tunnel or a mapped port needs no setting.
//!
//! # Features
//!
//! | Feature | Default | Provides |
//! |---|---|---|
//! | `http` | yes | The client. Without it, the crate has only the types in [`wire`] and [`import`]. |
//! | `tls` | with `http` | Certificate settings for `https` |
//! | `bson` | no | `BsonCollection`, for structs with `ObjectId`, `DateTime` and `Decimal128` fields |
//! | `schemars` | no | `JsonSchema` for the wire types |
//! | `test-util` | no | `testing::FakeNode`, an in-memory node for your tests |

// Layout: `api/` has the calls, one file per area, and `spec/` and `options` their arguments. A call builds a `request`,
// which `exchange` runs until its deadline: `targets` picks a node, `transport` makes one HTTP attempt, `retry` decides
// what follows a failure, and `session` numbers the writes. `events` parses Server-Sent Events. `syntax`, `nearest`,
// `spreadsheet` and `tls_failure` are shared with the server and the shell. `discovery` learns the other members, and
// `connector` opens connections to them only after an `address_check`.

#![deny(missing_docs)]
#![cfg_attr(test, allow(clippy::unwrap_used))]

pub mod import;
pub mod spreadsheet;
pub mod wire;

mod nearest;
#[doc(hidden)]
pub mod syntax;

#[doc(hidden)]
pub use nearest::{edit_distance, nearest};

#[cfg(feature = "http")]
mod address_check;
#[cfg(feature = "http")]
mod api;
#[cfg(feature = "http")]
mod bare_id;
#[cfg(feature = "http")]
mod builder;
#[cfg(feature = "http")]
mod client;
#[cfg(feature = "http")]
mod codec;
#[cfg(feature = "http")]
mod connector;
#[cfg(feature = "http")]
mod discovery;
#[cfg(feature = "http")]
mod document;
#[cfg(feature = "http")]
mod error;
#[cfg(feature = "http")]
mod events;
#[cfg(feature = "http")]
mod exchange;
#[cfg(all(feature = "bson", feature = "http"))]
pub mod extended;
#[cfg(feature = "http")]
mod identities;
#[cfg(feature = "http")]
mod options;
#[cfg(feature = "http")]
mod request;
#[cfg(feature = "http")]
mod retry;
#[cfg(feature = "http")]
mod session;
#[cfg(feature = "http")]
mod settings;
#[cfg(feature = "http")]
mod spec;
#[cfg(feature = "http")]
mod targets;
#[cfg(feature = "test-util")]
pub mod testing;
#[cfg(feature = "tls")]
pub mod tls;
#[cfg(feature = "tls")]
#[doc(hidden)]
pub mod tls_failure;
#[cfg(feature = "http")]
mod transport;

#[cfg(feature = "http")]
pub use api::{
    AuditQuery, BatchOperation, BulkOperation, Change, Collection, CommandOutput, Database, Download, Find,
    FindAndModifyOptions, Found, RowStream, Scored, StatementOutput, Transaction, VectorCounts, VectorIndexStatus,
    Watch,
};
#[cfg(all(feature = "bson", feature = "http"))]
pub use api::{BsonChange, BsonCollection, BsonWatch};
#[cfg(feature = "bson")]
pub use bson;
#[cfg(feature = "http")]
pub use builder::JettraClientBuilder;
#[cfg(feature = "http")]
pub use client::JettraClient;
#[cfg(feature = "http")]
pub use document::{Document, DocumentBody};
#[cfg(feature = "http")]
pub use error::{Error, Result};
#[cfg(feature = "http")]
pub use identities::Identities;
#[cfg(feature = "http")]
pub use options::{
    Archive, Consistency, EventOptions, IndexOptions, MembershipOptions, QueryOptions, ReadOptions, Restore,
    WatchOptions, WriteOptions,
};
#[cfg(feature = "http")]
pub use spec::{
    ColumnType, Compression, CsvOptions, ExportOptions, ImportMode, ImportOptions, IndexSpec, NewUser, Similarity,
    UserRole, UserUpdate, VectorSearch,
};
#[cfg(feature = "tls")]
pub use tls::{Tls, TlsError};
#[cfg(feature = "http")]
pub use wire::{ErrorCode, ValueModel};
