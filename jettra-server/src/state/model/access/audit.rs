//! The records of the audit log. Each kind has its own collection and limits, so that no kind displaces another.

use serde::{Deserialize, Serialize};

use crate::state::model::system;
use crate::storage::keys::CollectionId;

/// The oldest entries of a kind are evicted beyond this count.
pub const MAX_ENTRIES: u64 = 100_000;
/// The oldest entries of a kind are evicted beyond this size.
pub const MAX_BYTES: u64 = 64 << 20;

/// The class of an audit entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum AuditKind {
    Change,
    /// A rejected request or a failed login.
    Denial,
    Login,
    /// An export or a backup.
    Export,
}

impl AuditKind {
    pub const ALL: [AuditKind; 4] = [Self::Change, Self::Denial, Self::Login, Self::Export];

    pub fn as_str(self) -> &'static str {
        match self {
            Self::Change => "change",
            Self::Denial => "denial",
            Self::Login => "login",
            Self::Export => "export",
        }
    }

    pub(in crate::state) fn collection(self) -> CollectionId {
        match self {
            Self::Change => system::AUDIT,
            Self::Denial => system::AUDIT_DENIALS,
            Self::Login => system::AUDIT_LOGINS,
            Self::Export => system::AUDIT_EXPORTS,
        }
    }
}

/// An audit entry before `apply` adds its time.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Audit {
    pub user: String,
    /// The client's address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The node that received the request.
    pub node: String,
    /// The operation, such as `create_index`.
    pub action: String,
    /// The object of the operation.
    pub target: String,
    /// [`Audit::OK`], [`Audit::STARTED`], or the error code of the response.
    pub outcome: String,
}

impl Audit {
    /// The outcome of a success.
    pub const OK: &str = "ok";
    /// The outcome of an action whose result is not known.
    pub const STARTED: &str = "started";
}

/// One or more identical events that changed nothing, such as logins. It is stored as it is.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct AuditEvent {
    pub kind: AuditKind,
    /// Cluster time at the first event, in milliseconds since 1970.
    pub time: u64,
    /// Cluster time at the last event, if there are several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_time: Option<u64>,
    pub count: u64,
    #[serde(flatten)]
    pub entry: Audit,
    pub protocol: String,
    /// The error message of a denial.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
}

/// A property that a command has changed. Values are text, so that no definition can make an entry unreadable.
#[derive(Debug, PartialEq, Eq, Serialize)]
pub struct FieldChange {
    pub field: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
}

/// A document of `_audit`.
#[derive(Debug, Serialize)]
pub struct AuditDoc<'a> {
    /// The revision and the position within it, so ids sort chronologically.
    #[serde(rename = "_id")]
    pub id: &'a str,
    /// Cluster time, in milliseconds since 1970.
    pub time: u64,
    #[serde(flatten)]
    pub what: &'a Audit,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<FieldChange>,
}
