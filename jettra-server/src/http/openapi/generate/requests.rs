//! The schemas of request bodies that no struct in `request_bodies` describes, because other code parses them.

#![expect(dead_code, reason = "only the schemas of these types are used")]

use schemars::{JsonSchema, Schema, SchemaGenerator};

use super::schemas::Filter;
use crate::http::request_bodies::NewGrant;
use crate::reference::configuration::{SETTINGS, all_settings};

/// A new index. Give either `keys` or `field`.
#[derive(JsonSchema)]
#[serde(rename_all = "camelCase")]
pub struct CreateIndexRequest {
    /// The database. `db` is an alias.
    database: String,
    /// The collection. `col` is an alias.
    collection: String,
    /// The paths, each with 1 (ascending) or -1 (descending), or with `text`, `2dsphere`, `2d`, `hashed` or `vector`.
    /// A path that ends in `$**` makes a wildcard index.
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
    /// Vector: the length of the vectors.
    #[schemars(range(min = 1, max = 8_192))]
    num_dimensions: Option<u32>,
    /// Vector: `cosine`, `dotProduct` or `euclidean`.
    similarity: Option<String>,
    /// Vector: the fields as in `createSearchIndexes`, in place of `numDimensions` and `similarity`.
    fields: Option<Vec<serde_json::Map<String, serde_json::Value>>>,
}

/// The direction or the type of an index key.
#[derive(JsonSchema)]
#[serde(untagged)]
#[schemars(inline)]
enum IndexKeyType {
    Direction(i8),
    Type(String),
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
    /// Any number of roles, instead of `role` and `allowed_dbs`.
    roles: Option<Vec<NewGrant>>,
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
    /// Replaces all roles, instead of `role` and `allowed_dbs`.
    roles: Option<Vec<NewGrant>>,
    /// Roles to add.
    grant: Option<Vec<NewGrant>>,
    /// Roles to remove.
    revoke: Option<Vec<NewGrant>>,
    /// Keeps the user's tokens, logged-in connections and running requests valid. The change must remove no permission.
    keep_connections: Option<bool>,
    /// Keeps the current password and its logins valid in addition to `password`.
    retain_old_password: Option<bool>,
    /// Like `retain_old_password`, but the old password expires after this many milliseconds.
    retain_for_ms: Option<u64>,
    /// Ends the retained password and its logins.
    discard_old_password: Option<bool>,
}

/// The replicated settings, with the descriptions of the configuration reference.
pub struct ClusterSettings;

impl JsonSchema for ClusterSettings {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "ClusterSettings".into()
    }

    fn json_schema(generator: &mut SchemaGenerator) -> Schema {
        let link = regex::Regex::new(r"\[([^\]]*)\]\([^)]*\)").unwrap();
        let values = all_settings();
        let mut properties = serde_json::Map::new();
        for &(name, description) in SETTINGS {
            let mut schema =
                if values[name].is_string() { String::json_schema(generator) } else { u64::json_schema(generator) };
            schema.insert("description".to_owned(), format!("{}.", link.replace_all(description, "$1")).into());
            properties.insert(name.to_owned(), schema.to_value());
        }
        schemars::json_schema!({
            "description": "The replicated settings. A response omits unset optional ones; a request has those to change.",
            "type": "object",
            "properties": properties,
            "required": []
        })
    }
}
