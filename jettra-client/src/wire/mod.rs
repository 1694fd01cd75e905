//! The JSON types of the HTTP API.
//!
//! The server and the client share these types. With the feature `schemars` they implement `JsonSchema`, and their doc
//! comments become the descriptions in the OpenAPI document. Documents have no type here: they stay raw JSON.

mod activity;
mod audit;
mod autopilot;
mod backup;
mod cleanup;
mod cluster;
mod collection;
mod contention;
mod database;
mod description;
mod doctor;
mod effect;
mod error;
mod events;
mod faults;
mod health;
mod history;
mod import;
mod index;
mod jobs;
mod query;
mod report;
mod resume_point;
mod rules;
mod transaction;
mod undo;
mod upgrade;
mod user;
mod watch;

pub use activity::{
    IndexUsage, IndexUsageList, OperationList, QueryShape, RunningOperation, SlowQuery, SlowQueryList, SuggestedIndex,
};
pub use audit::{AuditChange, AuditEntry, AuditPage};
pub use autopilot::{
    AutopilotChange, AutopilotPolicy, AutopilotStatus, AutopilotStep, MemberPlacement, PlacementChange, ZoneStatus,
};
pub use backup::{
    BackupFile, BackupMade, BackupPolicy, BackupReport, BackupSchedule, BackupScheduleChange, BackupStatus,
    BackupVerification, BackupVerified, LastBackup, Restored,
};
pub use cleanup::{CleanupStatus, MemberCleanup, UncleanedPlace};
pub use cluster::{
    ChangePlan, ClusterView, FederatedConfig, FederatedNode, FederatedView, JoinProgress, MachineMetrics, NodeView,
    Quorum, RegisterAnswer, Role, Status, TransferAnswer, UpgradeAnswer, Votes,
};
pub use collection::{CollectionInfo, TailBatch};
pub use contention::{ContendedQuery, ContentionList, WriteUsage};
pub use database::{DatabaseDetails, DropReport, ValueModel};
pub use description::{CollectionDescription, FieldDescription, StoredSize, TypeFrequency};
pub use doctor::{Diagnosis, Finding, HealthReport};
pub use effect::Effect;
pub use error::{ErrorBody, ErrorCode, ErrorDetail};
pub use events::{ClusterEvent, EventKind};
pub use faults::NodeFault;
pub use health::{ClusterHealth, LogLevel, StopCheck};
pub use history::{CollectionUsage, Erased, HistoryReport, Purged, RecoveryWindow, RemainingCopy, Retention};
pub use import::{ImportError, Imported};
pub use index::{IndexDetails, IndexReport, IndexState, IndexView, TtlReport};
pub use jobs::{BackgroundJob, JobList};
pub use query::{BulkWriteResult, Candidate, CommandAnswer, Explanation, PlanReport, RejectedPlan, ScanPlan};
pub use report::NodeReport;
pub use resume_point::ResumePoint;
pub use rules::{RulesChecked, Violation};
pub use transaction::{BatchWritten, Begun};
pub use undo::{PastPoint, RestoreReport, Undo};
pub use upgrade::{FeatureLevel, MemberVersion, UpgradePlan};
pub use user::{Account, RetainedPassword, RoleGrant, UserInfo, WhoAmI};
pub use watch::{ChangeData, ChangeOp, CollectionPath, CompactedData, NoPosition, Position, ProgressData};

use serde::{Deserialize, Serialize};

/// The highest feature level that the server of this release supports.
pub const FEATURE_LEVEL: u64 = 14;

/// A saved document.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "SavedDocument"))]
pub struct Saved {
    /// The `_id` under which the document is stored.
    pub id: String,
    /// The revision (log index) of the write; 0 inside a transaction.
    pub rev: u64,
}

/// The outcome of a request that returns no data, such as `{"status":"deleted"}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "StatusResponse"))]
pub struct StatusAnswer {
    /// The outcome, such as `ok`, `created`, `deleted`, `renamed` or `restored`.
    pub status: String,
    /// The revision (log index) of a commit, or of a write to one document.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rev: Option<u64>,
}

/// Documents that were saved together.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct BulkSaved {
    /// The number of documents in the request.
    pub count: u64,
    /// The `_id` of each document, in the order of the request.
    pub ids: Vec<String>,
}

/// The result of a count.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "CountResponse"))]
pub struct CountAnswer {
    /// The number of matching documents.
    pub count: u64,
}

/// A database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct DatabaseInfo {
    /// The database's name.
    pub name: String,
    /// The engine name given at creation: `JettraBasicStore` or `JettraEngineStore`. It has no effect.
    pub engine: String,
}

/// A new token.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "LoginResponse"))]
pub struct LoginAnswer {
    /// The value for the `Authorization` header, including its `Bearer ` prefix.
    pub token: String,
    /// The user's role.
    pub role: String,
    /// When the token expires if it is not used, in milliseconds since 1970.
    pub expires: u64,
}

/// An active login. The token itself is never listed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct Login {
    /// The id with which the token can be revoked.
    pub id: String,
    /// The user name.
    pub user: String,
    /// The user's role.
    pub role: String,
    /// When the token was issued, in milliseconds since 1970.
    pub issued: u64,
    /// When the token expires if it is not used, in milliseconds since 1970.
    pub expires: u64,
    /// When the token expires even if it is used, in milliseconds since 1970.
    pub ends: u64,
    /// Whether this is the token of the current request.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub current: bool,
}

impl std::fmt::Debug for LoginAnswer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("LoginAnswer").field("role", &self.role).field("expires", &self.expires).finish_non_exhaustive()
    }
}
