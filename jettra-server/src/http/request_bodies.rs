//! The JSON request bodies. The OpenAPI description is generated from these types and their comments.
//!
//! A required field is an `Option` if the handler reports its absence with a message of its own.

use jettra_client::wire::PastPoint;
use serde::{Deserialize, Deserializer, de};
use serde_json::Value;
use serde_json::value::RawValue;

#[cfg(test)]
use super::openapi::generate::schemas::{BatchOperationKind, Document, Either, Filter, JsonObject};
use crate::dialect;
use crate::document::ValueModel;

/// The defaults of a database for its new collections.
#[derive(serde::Serialize, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct DatabaseOptions {
    /// Whether they keep insertion order. Without a value, the cluster setting `insertionOrder` decides.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub insertion_order: Option<bool>,
}

/// The documents to erase.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct EraseRequest {
    /// 1 to 1,000 ids, each as the parameter `id` of other routes takes it.
    pub ids: Vec<String>,
}

/// A new log level.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct LogLevelRequest {
    /// A level, or directives such as `info,jettra_server::raft=debug`.
    pub level: String,
}

/// A query. `db` and `col` may be given here or as query parameters.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct QueryRequest {
    /// The database.
    pub db: Option<String>,
    /// The collection.
    pub col: Option<String>,
    /// The documents to return. By default all documents match.
    #[cfg_attr(test, schemars(with = "Option<Filter>"))]
    pub filter: Option<Box<RawValue>>,
    /// The order: `"born:desc,name"` or `{"born":-1,"name":1}`. By default `_id`.
    #[cfg_attr(test, schemars(with = "Option<Either<String, JsonObject>>"))]
    pub sort: Option<Box<RawValue>>,
    /// The fields to return: `"name,address.city"`, or `{"notes":0}` to omit some.
    #[cfg_attr(test, schemars(with = "Option<Either<String, JsonObject>>"))]
    pub fields: Option<Box<RawValue>>,
    /// The maximum number of documents; 0 means all. The default is 100.
    #[cfg_attr(test, schemars(with = "Option<u64>"))]
    pub limit: Option<i64>,
    /// The number of documents to skip.
    pub offset: Option<usize>,
    /// The `X-Jettra-Next` header of the previous page.
    pub after: Option<String>,
    /// The name of the index to use.
    pub hint: Option<String>,
    /// The order and equality of strings, such as `{"locale":"en","strength":2}`. By default that of the collection.
    #[cfg_attr(test, schemars(with = "Option<JsonObject>"))]
    pub collation: Option<Box<RawValue>>,
    /// Return the plan and the cost instead of the documents.
    pub explain: Option<bool>,
}

/// A statement.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct CommandRequest {
    /// One SQL, JQL or mongosh statement.
    #[cfg_attr(test, schemars(with = "String"))]
    pub command: Option<String>,
    /// The values of `?`, or of `$1`, `$2` and so on.
    #[serde(default)]
    #[cfg_attr(test, schemars(with = "Vec<Value>"))]
    pub params: Parameters,
}

/// A value in mongosh text.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct ParseRequest {
    /// One value, such as `{_id: ObjectId("…")}`.
    pub text: String,
    /// Whether the value is a filter or a pipeline, whose dates stay typed even in a `json` database.
    #[serde(default)]
    pub query: bool,
}

/// The `params` of a command. Parsing stops at the limit, before a long list takes memory.
#[derive(Default)]
pub struct Parameters(pub Vec<Box<RawValue>>);

impl<'de> Deserialize<'de> for Parameters {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(Parameters::default())
    }
}

impl<'de> de::Visitor<'de> for Parameters {
    type Value = Parameters;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a sequence")
    }

    fn visit_seq<A: de::SeqAccess<'de>>(mut self, mut values: A) -> Result<Parameters, A::Error> {
        while let Some(value) = values.next_element()? {
            if self.0.len() == dialect::MAX_PARAMETERS {
                let limit = dialect::MAX_PARAMETERS;
                return Err(de::Error::custom(format!(
                    "params has more than {limit} values, which no command can use"
                )));
            }
            self.0.push(value);
        }
        Ok(self)
    }
}

/// A previous version of a document.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RestoreVersionRequest {
    /// The database.
    #[cfg_attr(test, schemars(with = "String"))]
    pub db: Option<String>,
    /// The collection.
    #[cfg_attr(test, schemars(with = "String"))]
    pub col: Option<String>,
    /// The `_id` of the document.
    #[cfg_attr(test, schemars(with = "String"))]
    pub id: Option<String>,
    /// A version from `GET /api/versions`.
    #[cfg_attr(test, schemars(with = "String"))]
    pub version: Option<String>,
}

/// Writes that are applied atomically.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct BatchRequest {
    /// The operations, in the order in which they are applied.
    #[cfg_attr(test, schemars(length(min = 1, max = crate::limits::BULK_DOCUMENTS)))]
    pub operations: Vec<BatchOperation>,
}

/// One operation of a batch. It may have `if_rev` or `if_absent`, but not both.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct BatchOperation {
    /// The kind of operation.
    #[cfg_attr(test, schemars(with = "BatchOperationKind"))]
    pub op: String,
    /// The database.
    pub db: String,
    /// The collection.
    pub col: String,
    /// The `_id` of the document; required except for `save`.
    pub id: Option<String>,
    /// The document for `save` and `replace`, or the merge patch for `patch`.
    #[cfg_attr(test, schemars(with = "Option<Document>"))]
    pub doc: Option<Box<RawValue>>,
    /// Fail the batch unless the document has this revision.
    pub if_rev: Option<u64>,
    /// Fail the batch if the document exists.
    pub if_absent: Option<bool>,
}

/// A new database.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct CreateDatabaseRequest {
    /// 1 to 120 letters, digits, `_`, `.`, `-` and inner spaces, not starting with a dot.
    #[cfg_attr(test, schemars(with = "String"))]
    pub name: Option<String>,
    /// `JettraBasicStore` or `JettraEngineStore`. Stored for JettraDBVM clients; it has no effect.
    pub engine: Option<String>,
    /// The value model, which cannot be changed later. The default is `json`.
    #[cfg_attr(test, schemars(with = "Option<jettra_client::wire::ValueModel>"))]
    pub model: Option<ValueModel>,
}

/// The old and the new name of a database.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct RenameDatabaseRequest {
    /// The current name.
    #[cfg_attr(test, schemars(with = "String"))]
    pub old_name: Option<String>,
    /// The new name.
    #[cfg_attr(test, schemars(with = "String"))]
    pub new_name: Option<String>,
}

/// A new collection.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct CreateCollectionRequest {
    /// The database.
    #[cfg_attr(test, schemars(with = "String"))]
    pub database: Option<String>,
    /// The name of the collection, with the same rules as for a database.
    #[cfg_attr(test, schemars(with = "String"))]
    pub collection: Option<String>,
}

/// The old and the new name of a collection.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct RenameCollectionRequest {
    /// The database.
    #[cfg_attr(test, schemars(with = "String"))]
    pub database: Option<String>,
    /// The current name.
    #[cfg_attr(test, schemars(with = "String"))]
    pub old_name: Option<String>,
    /// The new name.
    #[cfg_attr(test, schemars(with = "String"))]
    pub new_name: Option<String>,
    /// Whether a collection that has the new name is dropped in the same step.
    pub drop_target: Option<bool>,
}

/// What to restore from a backup.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RestoreRequest {
    /// The file name of the backup. Either this or `archive` is required.
    pub file: Option<String>,
    /// `true` for the archive of this cluster's schedule, or `s3://bucket/folder`, or a directory on the node.
    #[cfg_attr(test, schemars(with = "Option<Either<bool, String>>"))]
    pub archive: Option<Value>,
    /// The cluster in `archive`. The default is this one, or else the only one in a named folder.
    pub cluster: Option<String>,
    /// The timeline in `archive`, if that cluster has forked.
    pub timeline: Option<String>,
    /// The private keys of an encrypted backup: the text of key files, or keys separated by commas.
    pub identities: Option<String>,
    /// The database to replace, or the one that receives `col`.
    #[serde(alias = "database")]
    pub db: String,
    /// The database's name in the backup, if it differs from `db`.
    pub from: Option<String>,
    /// Restore only this collection.
    #[serde(alias = "collection")]
    pub col: Option<String>,
    /// The new name of `col`.
    #[serde(rename = "as")]
    pub name: Option<String>,
    /// Restore the state at this revision or time (UTC by default). This needs a full backup or an archive.
    #[cfg_attr(test, schemars(with = "Option<Either<u64, String>>"))]
    pub at: Option<Value>,
    /// If `false`, omit TTL indexes, so that expired documents are kept.
    pub ttl: Option<bool>,
    /// The collections to restore without their documents.
    pub skip: Option<Vec<String>>,
}

/// A collection or database to restore from the recovery window.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct UndoRequest {
    /// The database.
    #[serde(alias = "database")]
    pub db: String,
    /// The collection, by its name at that point. By default the whole database is restored.
    #[serde(alias = "collection")]
    pub col: Option<String>,
    /// A revision, an RFC 3339 time, or an age such as `10m`.
    pub at: PastPoint,
    /// The name of the new collection or database, which must not exist.
    #[serde(rename = "as")]
    pub name: String,
    /// The database that receives the collection. The default is `db`.
    pub into: Option<String>,
    /// If `false`, omit TTL indexes, so that documents that have expired since are kept.
    pub ttl: Option<bool>,
    /// The collections to restore without their documents.
    pub skip: Option<Vec<String>>,
}

/// A user's credentials.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct LoginRequest {
    /// The user name.
    pub username: String,
    /// The password.
    pub password: String,
}

/// The scope of a logout.
#[derive(Default, Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct LogoutRequest {
    /// Revoke all tokens of the user.
    #[serde(default)]
    pub everywhere: bool,
}

/// A new password.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct ChangePasswordRequest {
    /// The user; by default the caller. Only an administrator may name another user.
    pub username: Option<String>,
    /// The current password. Required for the caller's own password, except when setting the first one.
    pub old_password: Option<String>,
    /// The new password, 8 to 1024 bytes. Required, except with `discard_old_password`.
    pub new_password: Option<String>,
    /// Keeps the user's tokens, logged-in connections and running requests valid.
    pub keep_connections: Option<bool>,
}

/// A role on a database.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct NewGrant {
    /// The name of the role.
    #[cfg_attr(test, schemars(with = "crate::auth::BuiltInRole"))]
    pub role: String,
    /// The database. Omit it for a cluster-wide role.
    pub db: Option<String>,
}

/// A node to add to the cluster.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct RegisterRequest {
    /// The node's URL.
    #[cfg_attr(test, schemars(with = "String"))]
    pub url: Option<String>,
    /// A note about the node, up to 1000 bytes.
    pub description: Option<String>,
    /// If `false`, the node joins as a read replica.
    pub voter: Option<bool>,
}

/// A member of the cluster.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields)]
pub struct MemberRequest {
    /// The member's `NodeID`, URL or `host:port`. `id` and `url` are aliases.
    #[serde(alias = "id")]
    #[cfg_attr(test, schemars(with = "String"))]
    pub node: Option<String>,
    #[cfg_attr(test, schemars(skip))]
    pub url: Option<String>,
    /// Stop the member even if the cluster loses its majority. Deregister it even if the remaining voters are not
    /// ready or cannot be elected, but only if they have an active majority.
    #[serde(default)]
    pub force: bool,
}

/// The target of an upgrade.
#[derive(Deserialize)]
#[cfg_attr(test, derive(schemars::JsonSchema))]
#[serde(deny_unknown_fields, rename_all = "camelCase")]
pub struct UpgradeRequest {
    /// The new feature level. The default is the highest that all members support.
    pub feature_level: Option<u64>,
}
