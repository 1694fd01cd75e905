//! Request parameters, and the descriptions of those that several operations share.

use serde_json::{Value, json};

/// A query, path or header parameter. The route table says whether it is required.
#[derive(Clone)]
pub struct Parameter {
    pub name: &'static str,
    pub is_header: bool,
    schema: Value,
    description: &'static str,
    example: Value,
}

pub fn text(name: &'static str, example: &str, description: &'static str) -> Parameter {
    Parameter { name, is_header: false, schema: json!({"type": "string"}), description, example: example.into() }
}

pub fn integer(name: &'static str, example: u64, description: &'static str) -> Parameter {
    let schema = json!({"type": "integer", "format": "int64", "minimum": 0});
    Parameter { name, is_header: false, schema, description, example: example.into() }
}

pub fn flag(name: &'static str, example: bool, description: &'static str) -> Parameter {
    Parameter { name, is_header: false, schema: json!({"type": "boolean"}), description, example: example.into() }
}

/// One of `values`; the first is the example.
pub fn choice(name: &'static str, values: &[&str], description: &'static str) -> Parameter {
    Parameter { schema: json!({"type": "string", "enum": values}), ..text(name, values[0], description) }
}

impl Parameter {
    pub fn in_header(self) -> Self {
        Parameter { is_header: true, ..self }
    }

    /// Also accepts one word.
    pub fn or_word(self, word: &str) -> Self {
        Parameter { schema: json!({"anyOf": [self.schema, {"type": "string", "enum": [word]}]}), ..self }
    }

    pub fn pattern(mut self, pattern: &str) -> Self {
        self.schema["pattern"] = pattern.into();
        self
    }

    pub fn minimum(mut self, minimum: u64) -> Self {
        self.schema["minimum"] = minimum.into();
        self
    }

    pub fn max_length(mut self, characters: usize) -> Self {
        self.schema["minLength"] = 1.into();
        self.schema["maxLength"] = characters.into();
        self
    }

    pub fn to_json(&self, location: &str, is_required: bool) -> Value {
        json!({
            "name": self.name,
            "in": location,
            "required": is_required,
            "description": self.description,
            "schema": self.schema,
            "example": self.example,
        })
    }
}

pub const POSITION: &str = r"^[0-9]+(\.[0-9]+)?$";
pub const BACKUP_FILE: &str = "shop_20260101120000.zip";
pub const TRANSACTION: &str = "019b7a3c-5e00-7c41-8a52-6f1d2e3b4c5d";
pub const VERSION: &str = "1767225600000_812";

/// The name of a database or a collection.
pub fn name(parameter: &'static str, example: &str, description: &'static str) -> Parameter {
    text(parameter, example, description).max_length(crate::document::names::MAX_NAME)
}

/// The query and path parameters that mean the same in several operations.
pub fn shared() -> Vec<Parameter> {
    vec![
        name("db", "shop", "The database."),
        name("col", "users", "The collection.").max_length(crate::document::names::MAX_BSON_NAME_BYTES),
        text("id", "ada", "The `_id` of the document. In a `bson` database it is Extended JSON, such as `5` or `{\"$oid\":\"…\"}`; a string \
             needs quotes only if it would be JSON without them.").max_length(crate::document::names::MAX_BSON_ID),
        text("tx", TRANSACTION, "Run the request in the transaction with this id."),
        text("txID", TRANSACTION, "The transaction id."),
        text("retry", TRANSACTION, "The id of a transaction that has just failed with a conflict.")
            .pattern("^[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$"),
        text("filter", r#"{"city":"London"}"#, "A filter of the query language, as JSON. By default all documents match."),
        text("sort", "born:desc,name", "The order: `born:desc,name` or `{\"born\":-1,\"name\":1}`. By default `_id`."),
        text("fields", "name,city", "The fields to return: `name,address.city`, or `{\"notes\":0}` to omit some."),
        integer("limit", 20, "The maximum number of documents; 0 means all. The default is 100."),
        integer("offset", 0, "The number of results to skip."),
        text("after", "ada", "The `X-Jettra-Next` header of the previous page or, in `_id` order, an `_id`."),
        text("collation", r#"{"locale":"en","strength":2}"#, "The order and equality of strings, as JSON. By default that of the collection."),
        integer("batch_rows", 100, "Return at most this many rows, and `X-Jettra-Cursor` if more follow.").minimum(1),
        text("cursor", "1-4611686018427387904-1", "The `X-Jettra-Cursor` header of the previous batch.")
            .pattern("^[0-9]+-[0-9]+-[0-9]+$"),
        text("hint", "city", "The name of the index to use."),
        flag("explain", false, "Return the plan and the cost instead of the documents."),
        text(
            "at",
            "newest",
            "Read at this revision. `newest` retains a snapshot for later pages, which pass its `X-Jettra-Rev` here.",
        )
        .pattern("^([0-9]+|newest)$"),
        text("file", BACKUP_FILE, "The file name of the backup."),
        flag("here", false, "Consider only the backups on this node."),
        flag("dry_run", true, "Report what would happen and change nothing."),
        choice(
            "consistency",
            &["linearizable", "lease", "local"],
            "`linearizable` (default) sees every acknowledged write. `lease` does too, but relies on clock rates to save \
             a round trip. `local` reads this node's state, which may be stale.",
        ),
        integer("min_index", 0, "Wait until this node has applied this log index, such as an `X-Jettra-Index`."),
        integer("max_lag", 1000, "Fail a `local` read if this node is more than this many log entries behind."),
        text(
            "timeout",
            "2s",
            "The time limit, such as `500ms`, `2s` or `10` (seconds), up to 600 s. The default is `RequestTimeoutMs`; \
             queries and membership changes get longer.",
        )
        .pattern(r"^[0-9]+(\.[0-9]+)?(ms|s)?$"),
        flag("forward", true, "If `false`, fail with `not_leader` instead of forwarding the request to the leader."),
    ]
}
