//! The response bodies that have no wire type, or more fields than their wire type. `tests/system/api/openapi.rs` checks
//! them against a node.

#![expect(dead_code, reason = "only the schemas of these types are used")]

use std::collections::BTreeMap;

use jettra_client::wire;
use schemars::JsonSchema;
use serde_json::{Map, Value};

use super::schemas::{Document, Either, JsonObject};

/// The result of a statement: rows, a summary, a plan, or the document of `findOne` or a `findOneAnd…` method, which is null
/// if none matches. A mongosh helper returns the reply of its command, or one field of it.
#[derive(JsonSchema)]
#[serde(untagged)]
pub enum CommandResponse {
    Rows(Vec<Value>),
    Summary(CommandSummary),
    Plan(Explanation),
    Document(Document),
    NoDocument,
    Size(u64),
    Name(String),
    Flag(bool),
    Columns {
        /// The answer to `columns=`. It is null if the columns depend on the documents.
        columns: Option<Vec<ResultColumn>>,
        /// Only with `columns=true`.
        #[serde(skip_serializing_if = "Option::is_none")]
        rows: Option<Vec<serde_json::Value>>,
    },
}

/// A column of a statement's result.
#[derive(JsonSchema)]
pub struct ResultColumn {
    /// The name of the column's field in each row.
    name: String,
    /// `id`, `number`, `text`, `boolean`, `date`, `interval` or `array`; null if it depends on the documents.
    r#type: Option<String>,
}

/// The cluster as one node sees it.
#[derive(JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ClusterView {
    #[serde(flatten)]
    view: wire::ClusterView,
    /// Only in `GET /api/cluster`.
    #[serde(skip_serializing_if = "Option::is_none")]
    recovery_window: Option<wire::RecoveryWindow>,
    /// The stalled or full disks and the broken links, most severe first. Omitted if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    faults: Vec<wire::NodeFault>,
}

/// The addresses of the cluster.
#[derive(JsonSchema)]
pub struct FederatedConfig {
    #[serde(flatten)]
    config: wire::FederatedConfig,
    /// Only with `drivers=true`.
    #[serde(skip_serializing_if = "Option::is_none")]
    drivers: Option<crate::service::admin::driver_addresses::DriverAddresses>,
}

/// The plan and the cost of an operation, with the alternatives. It is also the result of an `EXPLAIN` statement.
#[derive(JsonSchema)]
pub struct Explanation {
    #[serde(flatten)]
    report: wire::PlanReport,
    /// The operators in the order in which rows pass them, unless one scan does all the work. Each has a `name`, and
    /// may have a `collection` with its `plan`, a `limit`, and `inputs`, which are lists of operators.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    operators: Vec<JsonObject>,
}

/// The result of a statement that returns no rows.
#[derive(JsonSchema)]
pub struct CommandSummary {
    #[serde(flatten)]
    summary: wire::CommandAnswer,
    /// The `_id` of the document that an upsert inserted.
    #[serde(skip_serializing_if = "Option::is_none")]
    upserted: Option<String>,
    /// The effect of a new TTL index on the existing documents.
    #[serde(skip_serializing_if = "Option::is_none")]
    ttl: Option<wire::TtlReport>,
    /// The effect of `bulkWrite`.
    #[serde(skip_serializing_if = "Option::is_none")]
    result: Option<wire::BulkWriteResult>,
    /// With `steps`, the token of the next step. The counts are the totals of all steps so far.
    #[serde(skip_serializing_if = "Option::is_none")]
    next: Option<String>,
}

/// A new transaction.
#[derive(JsonSchema)]
pub struct Transaction {
    #[serde(flatten)]
    start: wire::Begun,
    /// When the transaction expires at the latest, in milliseconds since 1970.
    expires: u64,
}

/// A backup file on a node.
#[derive(JsonSchema)]
pub struct BackupDetails {
    #[serde(flatten)]
    file: wire::BackupFile,
    /// `being written` while the backup is in progress.
    #[serde(skip_serializing_if = "Option::is_none")]
    state: Option<String>,
}

/// The outcome of a restore. A retry with the same idempotency key returns only `status`.
#[derive(JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("required" = ["status"]))]
pub struct RestoreResponse {
    #[serde(flatten)]
    outcome: wire::Restored,
    /// The name under which an uploaded backup was stored.
    file: String,
    /// `left out`: previous versions of documents are not restored.
    versions: String,
    /// The TTL indexes that were omitted or restored without their expiry, as `collection.index`.
    ttl_left_out: Vec<String>,
    /// Present if the result may differ from the restore point, or if users need their access again.
    warning: String,
    /// The users who lost their access when the source database was dropped, and cannot access the result.
    users_without_access: Vec<String>,
}

/// A restore in progress.
#[derive(JsonSchema)]
pub struct RestoreProgress {
    /// The number of documents written so far.
    documents: u64,
}

/// A user.
#[derive(JsonSchema)]
pub struct User {
    /// The same as `username`.
    #[serde(rename = "_id")]
    id: String,
    #[serde(flatten)]
    user: wire::UserInfo,
    /// Present while the user has a retained password.
    #[serde(skip_serializing_if = "Option::is_none")]
    retained_password: Option<wire::RetainedPassword>,
    /// All roles, if `role` and `allowed_dbs` describe only a part of them.
    #[serde(skip_serializing_if = "Option::is_none")]
    roles: Option<Vec<wire::RoleGrant>>,
}

/// The authenticated user.
#[derive(JsonSchema)]
pub struct WhoAmI {
    #[serde(flatten)]
    user: wire::WhoAmI,
    /// Present while the user has a retained password.
    #[serde(skip_serializing_if = "Option::is_none")]
    retained_password: Option<wire::RetainedPassword>,
    /// All roles, if `role` and `allowed_dbs` describe only a part of them.
    #[serde(skip_serializing_if = "Option::is_none")]
    roles: Option<Vec<wire::RoleGrant>>,
    /// The permissions of `roles` by database, such as `read` or `changeSchema`. Those under `*` apply everywhere.
    #[serde(skip_serializing_if = "Option::is_none")]
    permissions: Option<BTreeMap<String, Vec<String>>>,
}

/// The outcome of a membership change.
#[derive(JsonSchema)]
pub struct MembershipResponse {
    /// The outcome, such as `registered`, `promoted` or `stop_sent`. `joining` means that the node is still catching up.
    status: String,
    /// The member that was registered.
    #[serde(skip_serializing_if = "Option::is_none")]
    node: Option<wire::NodeView>,
    /// An explanation of the status `joining`.
    #[serde(skip_serializing_if = "Option::is_none")]
    message: Option<String>,
}

/// The confirmation that a member can stop without the loss of the majority.
#[derive(JsonSchema)]
pub struct SafeToStop {
    /// Always true; otherwise the request fails.
    safe: bool,
    /// The zones after the stop, if any member has one.
    #[serde(skip_serializing_if = "Option::is_none")]
    zones: Option<Vec<wire::ZoneStatus>>,
    #[serde(flatten)]
    plan: wire::ChangePlan,
}

/// The outcome of raising the feature level.
#[derive(JsonSchema)]
pub struct UpgradeResult {
    #[serde(flatten)]
    outcome: wire::UpgradeAnswer,
    /// What each member supports.
    nodes: Vec<wire::MemberVersion>,
}

/// The federated view, with the Raft role of each reachable peer in `raftPeerStates`.
#[derive(JsonSchema)]
#[schemars(transform = with_raft_states)]
pub struct FederatedStatus {
    #[serde(flatten)]
    view: wire::FederatedView,
    /// The Raft role of each other member, or `INACTIVE`, by URL.
    peer_states: BTreeMap<String, Either<wire::Role, wire::Status>>,
}

/// Puts `peer_states` in the place of the flattened view's `raftPeerStates`.
fn with_raft_states(schema: &mut schemars::Schema) {
    let properties = schema.get_mut("properties").and_then(Value::as_object_mut).unwrap();
    properties["raftPeerStates"] = properties.shift_remove("peer_states").unwrap();
    schema.get_mut("required").and_then(Value::as_array_mut).unwrap().retain(|name| name != "peer_states");
}

/// The effective configuration: one member per key of `config.json`, with secrets masked.
#[derive(JsonSchema)]
pub struct NodeConfig {
    /// The built-in limits, by name.
    limits: BTreeMap<String, u64>,
    #[serde(flatten)]
    keys: Map<String, Value>,
}

/// The next documents of a capped collection.
#[derive(JsonSchema)]
pub struct TailResponse {
    /// The documents, in insertion order.
    documents: Vec<Document>,
    /// The value of `after` for the next request, on any node.
    position: String,
}
