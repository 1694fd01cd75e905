//! The audit log.

use serde::{Deserialize, Serialize};

/// A page of the audit log.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct AuditPage {
    /// The entries, ordered by id.
    pub entries: Vec<AuditEntry>,
    /// The value of `after` for the next page; absent on the last one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next: Option<String>,
}

/// A change, or one or more identical denials, logins or exports.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct AuditEntry {
    /// The same on every node. Ids sort in commit order.
    pub id: String,
    /// `change`, `denial`, `login` or `export`. Later versions may add kinds.
    pub kind: String,
    /// The time of the first event, in milliseconds since 1970.
    pub time: u64,
    /// The user, or the name in a failed login. It is empty without valid credentials, and `*` in a summary.
    pub user: String,
    /// The client's IP address.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub address: Option<String>,
    /// The node that received the request.
    pub node: String,
    /// The operation, such as `create_index` or `login`.
    pub action: String,
    /// The object of the operation; `*` in a summary.
    pub target: String,
    /// `ok`, an error code, or `started` if the result was not known.
    pub outcome: String,
    /// The number of events that the entry stands for.
    pub count: u64,
    /// The time of the last event, if there are several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub last_time: Option<u64>,
    /// `http` or `mongodb`; absent for a change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub protocol: Option<String>,
    /// The error message of a denied request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The properties of the target that have changed.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub changes: Vec<AuditChange>,
}

/// A changed property. A long value is an excerpt, and a password is `(hidden)`.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct AuditChange {
    /// The property, such as `roles` or the name of a setting.
    pub field: String,
    /// The old value as text; absent if there was none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub from: Option<String>,
    /// The new value as text; absent if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub to: Option<String>,
}
