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
//! Work with data through these handles, and administer the cluster through the client. The client also has the methods
//! of the Java driver, such as [`JettraClient::save_document`].
//!
//! | Task | Start at |
//! |---|---|
//! | Connect, authenticate, set timeouts | [`JettraClient::builder`] |
//! | Create a document | [`Collection::insert_one`] |
//! | Create or replace a document | [`Collection::save`] |
//! | Change fields | [`Collection::update_one`], or [`Collection::upsert_one`] to create a missing document |
//! | Read one document | [`Collection::get`] |
//! | Query | [`Collection::find`] |
//! | Store dates and ids | [`values`] |
//! | Change and return one document | [`Collection::find_one_and_update`] |
//! | Run SQL or mongosh text | [`Database::command`]; for a large result, [`JettraClient::stream_command`] |
//! | Apply known writes atomically | [`JettraClient::write_batch`] |
//! | Read and then write atomically | [`JettraClient::run_transaction`] |
//! | Send independent writes together | [`Collection::bulk_write`] |
//! | Use MongoDB's types | `Database::bson_collection` (feature `bson`) |
//! | Follow changes | [`Collection::changes`]; to resume, store a [`Position`] |
//! | Take a lock, or elect a leader | [`Database::lock`] |
//! | Create an index | [`Collection::ensure_index`] |
//! | Find the nearest vectors | [`Collection::vector_search`] |
//! | Import and export files | [`Collection::import`], [`Collection::export`] |
//! | Manage users | [`JettraClient::add_user`], [`JettraClient::update_user`] |
//! | Back up and restore | [`JettraClient::backup`], [`JettraClient::restore_with_report`] |
//! | Inspect the cluster | [`JettraClient::get_cluster`], [`JettraClient::get_health_report`] |
//! | Handle failures | [`Error`] |
//! | Test your program | `TestDatabase` (feature `test-database`) |
//!
//! # Guarantees
//!
//! - **A write is applied at most once.** Document writes carry a sequence number, so a retry on any node returns the
//!   first result.
//! - **An unknown outcome is reported.** If a write fails after it may have reached a node, [`Error::outcome_unknown`]
//!   returns true.
//! - **Any future can be dropped.** Transactions roll back, locks and cursors are released, and a stream continues where
//!   it was. A write that was already sent may still be applied.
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
//! | `http` | yes | `client` and `tls` |
//! | `client` | with `http` | The client. Without it, the crate has only the types in [`wire`] and [`import`]. |
//! | `tls` | with `http` | `https`, through rustls with aws-lc-rs |
//! | `tls-ring` | no | `https`, through rustls with ring |
//! | `bson` | no | `BsonCollection`, for structs with `ObjectId`, `DateTime` and `Decimal128` fields |
//! | `schemars` | no | `JsonSchema` for the wire types |
//! | `test-database` | no | `TestDatabase`, a database for each test on a real server |
//! | `test-util` | no | `testing::FakeNode`, an in-memory node with a small part of the API |

// Layout: `entry_points` has the first methods to learn, and `java` those of the Java driver. `api/` has the other calls,
// one file per area, and `spec/` and `options` their arguments. `transaction/` and `lock/`
// are protocols of several calls. Their state lies below `client`, in `transaction_handle`, `lock_state` and `lock_waiters`,
// and `inner` has all that the clones of a client share.
//
// A call builds a `request`, which `exchange` runs until its deadline: `pool` limits the
// requests in flight, `targets` picks a node, `transport` makes one HTTP attempt, `retry` decides what follows a failure,
// `session` numbers the writes, and `span` traces the call. `task` has the work that outlasts a canceled future.
// `codec` converts documents, and `events` parses Server-Sent Events. `json`, `syntax`, `nearest`, `period`, `spreadsheet`
// and `tls_failure` are shared with the server and the shell. `discovery` learns the other members, and `connector` opens
// connections to them only after an `address_check`.

#![deny(missing_docs)]

pub mod import;
pub mod spreadsheet;
pub mod wire;

#[doc(hidden)]
pub mod json;
mod nearest;
#[cfg(feature = "client")]
#[doc(hidden)]
pub mod period;
#[doc(hidden)]
pub mod syntax;

#[doc(hidden)]
pub use nearest::{edit_distance, nearest};

// The documentation of `JettraClient` lists its methods in the order of the modules, so these two come first.
#[cfg(feature = "client")]
mod entry_points;
#[cfg(feature = "client")]
mod transaction;

#[cfg(feature = "client")]
mod address_check;
#[cfg(feature = "client")]
mod api;
#[cfg(feature = "client")]
mod bare_id;
#[cfg(feature = "client")]
mod builder;
#[cfg(feature = "client")]
mod client;
#[cfg(feature = "client")]
mod codec;
#[cfg(feature = "client")]
mod connector;
#[cfg(feature = "client")]
mod discovery;
#[cfg(feature = "client")]
mod document;
#[cfg(feature = "client")]
mod error;
#[cfg(feature = "client")]
mod events;
#[cfg(feature = "client")]
mod exchange;
#[cfg(all(feature = "bson", feature = "client"))]
pub mod extended;
#[cfg(feature = "client")]
mod identities;
#[cfg(feature = "client")]
mod inner;
#[cfg(feature = "client")]
mod java;
#[cfg(feature = "client")]
mod lock;
#[cfg(feature = "client")]
mod lock_state;
#[cfg(feature = "client")]
mod lock_waiters;
#[cfg(feature = "client")]
mod lossless;
#[cfg(feature = "client")]
mod options;
#[cfg(feature = "client")]
mod pool;
#[cfg(feature = "client")]
mod request;
#[cfg(feature = "client")]
mod retry;
#[cfg(feature = "client")]
mod session;
#[cfg(feature = "client")]
mod settings;
#[cfg(feature = "client")]
mod span;
#[cfg(feature = "client")]
mod spec;
#[cfg(feature = "__rustls")]
mod system_verifier;
#[cfg(feature = "client")]
mod targets;
#[cfg(feature = "client")]
mod task;
#[cfg(feature = "test-database")]
mod test_database;
#[cfg(feature = "test-util")]
pub mod testing;
#[cfg(feature = "__rustls")]
pub mod tls;
#[cfg(any(feature = "client", feature = "__rustls"))]
#[doc(hidden)]
pub mod tls_failure;
#[cfg(feature = "client")]
mod transaction_handle;
#[cfg(feature = "client")]
mod transport;
#[cfg(feature = "client")]
pub mod values;

#[cfg(feature = "client")]
pub use api::{
    AuditQuery, BatchOperation, BulkOperation, Change, Changes, Collection, CommandOutput, Database, Download, Find,
    FindAndModifyOptions, Found, ResultColumn, RowStream, Scored, StatementOutput, Steps, TypedChange, Upserted,
    VectorCounts, VectorIndexStatus, Watch,
};
#[cfg(all(feature = "bson", feature = "client"))]
pub use api::{BsonChange, BsonCollection, BsonWatch};
#[cfg(feature = "bson")]
pub use bson;
#[cfg(feature = "client")]
pub use builder::JettraClientBuilder;
#[cfg(feature = "client")]
pub use client::JettraClient;
#[cfg(feature = "client")]
pub use document::{Document, DocumentBody};
#[cfg(feature = "client")]
pub use error::{DuplicateKey, Error, Result};
#[cfg(feature = "client")]
pub use identities::Identities;
#[cfg(feature = "client")]
pub use lock::{Lock, LockGuard, LockHolder, LockStatus};
#[cfg(feature = "client")]
pub use options::{
    Archive, Consistency, EventOptions, IndexOptions, MembershipOptions, QueryOptions, ReadOptions, Restore,
    WatchOptions, WriteOptions,
};
#[cfg(feature = "client")]
pub use spec::{
    ColumnType, Compression, CsvOptions, ExportOptions, ImportMode, ImportOptions, IndexSpec, NewUser,
    PasswordChangeOptions, Similarity, UserRole, UserUpdate, VectorSearch,
};
#[cfg(feature = "test-database")]
pub use test_database::TestDatabase;
#[cfg(feature = "__rustls")]
pub use tls::{Tls, TlsError};
#[cfg(feature = "client")]
pub use transaction::Transaction;
#[cfg(feature = "client")]
pub use wire::{ChangeOp, ErrorCode, Position, ValueModel};

// The other types in the signatures of the documented methods.
#[cfg(feature = "client")]
#[doc(no_inline)]
pub use import::ImportReport;
#[cfg(feature = "client")]
#[doc(no_inline)]
pub use wire::{
    AuditPage, AutopilotChange, AutopilotStatus, BackupFile, BackupMade, BackupPolicy, BackupReport,
    BackupScheduleChange, BackupVerification, BatchWritten, BulkSaved, BulkWriteResult, ChangePlan, CleanupStatus,
    ClusterEvent, ClusterHealth, ClusterView, CollectionDescription, CollectionInfo, CollectionPath, CommandAnswer,
    ContentionList, DatabaseDetails, DatabaseInfo, DropReport, Effect, Erased, Explanation, FederatedNode,
    FederatedView, HealthReport, HistoryReport, IndexDetails, IndexReport, IndexUsageList, JobList, LoginAnswer,
    MachineMetrics, NodeReport, OperationList, PlacementChange, PlanReport, Purged, RecoveryWindow, RegisterAnswer,
    RestoreReport, ResumePoint, RetainedPassword, Retention, RoleGrant, RulesChecked, Saved, SlowQueryList,
    StatusAnswer, StopCheck, TailBatch, TransferAnswer, Undo, UpgradeAnswer, UpgradePlan, WhoAmI,
};

// Applications often have types with these names, which `use jettra_client::*` would make ambiguous.
#[cfg(feature = "client")]
#[doc(no_inline)]
pub use wire::{Account as WireAccount, LogLevel as WireLogLevel, Login as WireLogin, UserInfo as WireUserInfo};
