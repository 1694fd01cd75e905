//! The request bodies. Handlers parse them into private types; `tests/system/api/openapi.rs` sends each one to a node.

#![expect(dead_code, reason = "only the schemas of these types are used")]

use schemars::JsonSchema;
use serde_json::Value;

use super::schemas::{Document, Either, Filter, JsonObject};

/// A query. `db` and `col` may be given here or as query parameters.
#[derive(JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct QueryRequest {
    /// The database.
    db: Option<String>,
    /// The collection.
    col: Option<String>,
    /// The documents to return. By default all documents match.
    filter: Option<Filter>,
    /// The order: `"born:desc,name"` or `{"born":-1,"name":1}`. By default `_id`.
    sort: Option<Either<String, JsonObject>>,
    /// The fields to return: `"name,address.city"`, or `{"notes":0}` to omit some.
    fields: Option<Either<String, JsonObject>>,
    /// The maximum number of documents; 0 means all. The default is 100.
    limit: Option<u64>,
    /// The number of documents to skip.
    offset: Option<u64>,
    /// The `X-Jettra-Next` header of the previous page.
    after: Option<String>,
    /// The name of the index to use.
    hint: Option<String>,
    /// The order and equality of strings, such as `{"locale":"en","strength":2}`. By default that of the collection.
    collation: Option<JsonObject>,
    /// Return the plan and the cost instead of the documents.
    explain: Option<bool>,
}

/// A statement.
#[derive(JsonSchema)]
pub struct CommandRequest {
    /// One SQL, JQL or mongosh statement.
    command: String,
    /// The values of `?`, or of `$1`, `$2` and so on.
    params: Option<Vec<Value>>,
}

/// A previous version of a document.
#[derive(JsonSchema)]
pub struct RestoreVersionRequest {
    /// The database.
    db: String,
    /// The collection.
    col: String,
    /// The `_id` of the document.
    id: String,
    /// A version from `GET /api/versions`.
    version: String,
}

/// Writes that are applied atomically.
#[derive(JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct BatchRequest {
    /// The operations, in the order in which they are applied.
    #[schemars(length(min = 1, max = crate::limits::BULK_DOCUMENTS))]
    operations: Vec<BatchOperation>,
}

/// One operation of a batch. It may have `if_rev` or `if_absent`, but not both.
#[derive(JsonSchema)]
#[serde(deny_unknown_fields)]
struct BatchOperation {
    /// The kind of operation.
    op: BatchOperationKind,
    /// The database.
    db: String,
    /// The collection.
    col: String,
    /// The `_id` of the document; required except for `save`.
    id: Option<String>,
    /// The document for `save` and `replace`, or the merge patch for `patch`.
    doc: Option<Document>,
    /// Fail the batch unless the document has this revision.
    if_rev: Option<u64>,
    /// Fail the batch if the document exists.
    if_absent: Option<bool>,
}

/// What an operation of a batch does.
#[derive(JsonSchema)]
#[serde(rename_all = "lowercase")]
enum BatchOperationKind {
    /// Stores `doc` under `id`, its own `_id` or a generated one.
    Save,
    /// Stores `doc` under `id`.
    Replace,
    /// Applies `doc` as a merge patch.
    Patch,
    /// Deletes the document.
    Delete,
    /// Writes nothing, and only tests `if_rev` or `if_absent`.
    Check,
}

/// A new database.
#[derive(JsonSchema)]
pub struct CreateDatabaseRequest {
    /// 1 to 120 letters, digits, `_`, `.`, `-` and inner spaces, not starting with a dot.
    name: String,
    /// `JettraBasicStore` or `JettraEngineStore`. Stored for JettraDBVM clients; it has no effect.
    engine: Option<String>,
    /// The value model, which cannot be changed later. The default is `json`.
    model: Option<jettra_client::wire::ValueModel>,
}

/// The old and the new name of a database.
#[derive(JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RenameDatabaseRequest {
    /// The current name.
    old_name: String,
    /// The new name.
    new_name: String,
}

/// A new collection.
#[derive(JsonSchema)]
pub struct CreateCollectionRequest {
    /// The database.
    database: String,
    /// The name of the collection, with the same rules as for a database.
    collection: String,
}

/// The old and the new name of a collection.
#[derive(JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct RenameCollectionRequest {
    /// The database.
    database: String,
    /// The current name.
    old_name: String,
    /// The new name.
    new_name: String,
    /// Whether a collection that has the new name is dropped in the same step.
    drop_target: Option<bool>,
}

/// A new index. Give either `keys` or `field`.
#[derive(JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CreateIndexRequest {
    /// The database. `db` is an alias.
    database: String,
    /// The collection. `col` is an alias.
    collection: String,
    /// The paths, each with 1 (ascending) or -1 (descending), or with `text`, `2dsphere`, `2d` or `hashed`. A path that
    /// ends in `$**` makes a wildcard index.
    keys: Option<Vec<(String, IndexKeyType)>>,
    /// The paths as text, such as `city,born:desc`.
    field: Option<String>,
    /// The name of the index. The default is derived from the paths.
    name: Option<String>,
    /// Reject two documents with equal keys.
    unique: Option<bool>,
    /// Skip documents that have none of the paths.
    sparse: Option<bool>,
    /// Index only the documents that match. `$expr` and `$regex` are not allowed.
    filter: Option<Filter>,
    /// Delete a document this many seconds after the date in the only key.
    #[schemars(range(max = 1_u64 << 40))]
    expire_after_seconds: Option<u64>,
    /// Stored for JettraDBVM clients; it has no effect.
    sequential: Option<bool>,
    /// Maintain the index, but do not use it for queries.
    hidden: Option<bool>,
    /// Text: the weight of each path. The default is 1.
    weights: Option<std::collections::BTreeMap<String, u32>>,
    /// Text: the language of documents that name none. The default is `english`.
    #[serde(rename = "default_language")]
    default_language: Option<String>,
    /// Text: the field that names a document's language. The default is `language`.
    #[serde(rename = "language_override")]
    language_override: Option<String>,
    /// `2d`: the least coordinate. The default is -180.
    min: Option<f64>,
    /// `2d`: the greatest coordinate. The default is 180.
    max: Option<f64>,
    /// Wildcard: the paths to include (1) or to exclude (0).
    wildcard_projection: Option<std::collections::BTreeMap<String, u8>>,
}

/// The direction or the type of an index key.
#[derive(JsonSchema)]
#[serde(untagged)]
#[schemars(inline)]
enum IndexKeyType {
    Direction(i8),
    Type(String),
}

/// What to restore from a backup.
#[derive(JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RestoreRequest {
    /// The file name of the backup.
    file: String,
    /// The database to replace, or the one that receives `col`.
    db: String,
    /// The database's name in the backup, if it differs from `db`.
    from: Option<String>,
    /// Restore only this collection.
    col: Option<String>,
    /// The new name of `col`.
    r#as: Option<String>,
    /// Restore the state at this revision or RFC 3339 time. This needs a backup of all databases.
    at: Option<Either<u64, String>>,
    /// If `false`, omit TTL indexes, so that expired documents are kept.
    ttl: Option<bool>,
}

/// A user's credentials.
#[derive(JsonSchema)]
pub struct LoginRequest {
    /// The user name.
    username: String,
    /// The password.
    password: String,
}

/// The scope of a logout.
#[derive(JsonSchema)]
pub struct LogoutRequest {
    /// Revoke all tokens of the user.
    everywhere: Option<bool>,
}

/// A new password.
#[derive(JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct ChangePasswordRequest {
    /// The user; by default the caller. Only an administrator may name another user.
    username: Option<String>,
    /// The current password. Required for the caller's own password, except when setting the first one.
    old_password: Option<String>,
    /// The new password, 8 to 1024 bytes.
    new_password: String,
}

/// What a user may do. Each role includes the ones before it.
#[derive(JsonSchema)]
#[serde(rename_all = "lowercase")]
enum UserRole {
    /// Reads documents.
    Reader,
    /// Also writes documents.
    WriteReader,
    /// Also manages collections, indexes and rules.
    Owner,
    /// Also manages databases, users, backups and the cluster, and may access every database.
    Admin,
}

/// A new user.
#[derive(JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateUserRequest {
    /// The user name. It must not contain a colon or start with `_`.
    #[schemars(length(min = 1, max = 128))]
    username: String,
    /// The password, 8 to 1024 bytes.
    password: String,
    /// The role. The default is `reader`.
    role: Option<UserRole>,
    /// The databases that the user may access; `*` means all. The default is none.
    allowed_dbs: Option<Vec<String>>,
}

/// Changes to a user. Absent fields stay as they are.
#[derive(JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct UpdateUserRequest {
    /// The password, 8 to 1024 bytes. Callers change their own with `POST /api/change-password`.
    password: Option<String>,
    /// The role.
    role: Option<UserRole>,
    /// The databases that the user may access; `*` means all.
    allowed_dbs: Option<Vec<String>>,
}

/// A node to add to the cluster.
#[derive(JsonSchema)]
pub struct RegisterRequest {
    /// The node's URL.
    url: String,
    /// A note about the node, up to 1000 bytes.
    description: Option<String>,
    /// If `false`, the node joins as a read replica.
    voter: Option<bool>,
}

/// A member of the cluster.
#[derive(JsonSchema)]
pub struct MemberRequest {
    /// The member's `NodeID`, URL or `host:port`. `id` and `url` are aliases.
    node: String,
    /// Deregister or stop the member even if the cluster loses its majority.
    force: Option<bool>,
}

/// The target of an upgrade.
#[derive(JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct UpgradeRequest {
    /// The new feature level. The default is the highest that all members support.
    feature_level: Option<u64>,
}

/// The replicated settings. A response has all of them, except unset backup settings; a request has those to change.
#[derive(JsonSchema)]
#[serde(rename_all = "camelCase")]
#[schemars(extend("required" = []))]
pub struct ClusterSettings {
    /// The maximum size of a document in bytes.
    max_document_bytes: u64,
    /// The maximum number of previous versions per document.
    max_versions: u64,
    /// The maximum total size of a document's previous versions in bytes.
    max_version_bytes: u64,
    /// How long a deleted document can be restored, in milliseconds.
    tombstone_ms: u64,
    /// The number of revisions that the change feed retains.
    max_change_revisions: u64,
    /// The length of the recovery window in milliseconds.
    recovery_window_ms: u64,
    /// The size limit of the recovery window in bytes.
    recovery_window_bytes: u64,
    /// How long the result of a request with an `Idempotency-Key` is retained, in milliseconds.
    request_ms: u64,
    /// The maximum number of retained request results.
    max_requests: u64,
    /// The maximum total size of retained request results in bytes.
    max_request_bytes: u64,
    /// How long an unused `Jettra-Session` is retained, in milliseconds.
    session_ms: u64,
    /// The maximum number of sessions.
    max_sessions: u64,
    /// The maximum number of unacknowledged writes per session.
    max_session_outcomes: u64,
    /// The maximum number of databases.
    max_databases: u64,
    /// The maximum number of collections in all databases.
    max_collections: u64,
    /// The maximum number of entries in the cluster event log.
    max_events: u64,
    /// The maximum size of the cluster event log in bytes.
    max_event_bytes: u64,
    /// How long a cluster event is retained, in milliseconds.
    event_ms: u64,
    /// The interval between comparisons of the members' data, in milliseconds.
    digest_check_ms: u64,
    /// The interval between scheduled backups in milliseconds; 0 disables them.
    backup_every_ms: u64,
    /// The number of scheduled backups to keep.
    backup_keep: u64,
    /// The bucket that gets a copy of scheduled backups, such as `s3://bucket/folder`.
    backup_to: String,
    /// The age public key with which users are encrypted in backups. Without it, backups contain no users.
    backup_users: String,
}
