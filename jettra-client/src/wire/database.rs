//! Databases and their value models.

use serde::{Deserialize, Serialize};

/// The result of dropping a database.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct DropReport {
    /// Names the users whose roles also apply to a new database of the same name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub warning: Option<String>,
}

/// The types, order and arithmetic of a database's values.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum ValueModel {
    /// JSON values, string ids and exact decimal arithmetic.
    #[default]
    Json,
    /// MongoDB's types, order, ids and arithmetic. Documents are Extended JSON.
    Bson,
    /// A model that this version of the client does not know.
    #[serde(other)]
    #[cfg_attr(feature = "schemars", schemars(skip))]
    Unknown,
}

impl ValueModel {
    /// The name of the model on the wire.
    pub fn as_str(self) -> &'static str {
        match self {
            ValueModel::Json => "json",
            ValueModel::Bson => "bson",
            ValueModel::Unknown => "unknown",
        }
    }

    fn is_json(&self) -> bool {
        *self == ValueModel::Json
    }
}

/// A database.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "DatabaseInfo"))]
#[non_exhaustive]
pub struct DatabaseDetails {
    /// The database's name.
    pub name: String,
    /// The engine name given at creation: `JettraBasicStore` or `JettraEngineStore`. It has no effect.
    pub engine: String,
    /// The value model. It is omitted if it is `json`.
    #[serde(default, skip_serializing_if = "ValueModel::is_json")]
    pub model: ValueModel,
}
