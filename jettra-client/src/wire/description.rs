//! The description of a collection or a view.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use super::{IndexDetails, ValueModel};

/// The fields, indexes, validator and size of a collection or a view.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct CollectionDescription {
    /// The name.
    pub name: String,
    /// `collection` or `view`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The value model of the database.
    pub model: ValueModel,
    /// The size of a collection. A view has none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub size: Option<StoredSize>,
    /// The number of documents in the sample.
    pub sampled: u64,
    /// Whether the sample contains every document.
    pub complete: bool,
    /// The fields in the sample, in the order of their first occurrence. Nested fields follow their parent.
    pub fields: Vec<FieldDescription>,
    /// Whether fields were omitted because there are too many, or because their paths are too long.
    pub fields_truncated: bool,
    /// The secondary indexes.
    pub indexes: Vec<IndexDetails>,
    /// The validator, if there is one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemars", schemars(with = "Option<serde_json::Map<String, serde_json::Value>>"))]
    pub validator: Option<Box<RawValue>>,
    /// The other options, if there are any, under MongoDB's names: for example `capped`, or `viewOn` and `pipeline`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[cfg_attr(feature = "schemars", schemars(with = "Option<serde_json::Map<String, serde_json::Value>>"))]
    pub options: Option<Box<RawValue>>,
}

/// The size of a collection.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct StoredSize {
    /// The exact number of documents.
    pub documents: u64,
    /// The size of the documents as JSON, before compression.
    pub data_bytes: u64,
    /// The size of the keys of the secondary indexes.
    pub index_bytes: u64,
    /// The size of the previous versions and tombstones.
    pub history_bytes: u64,
}

/// A field that occurs in a sample of documents.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub struct FieldDescription {
    /// The path as a filter writes it, such as `lines.sku`. It passes through arrays without a position.
    pub path: String,
    /// The field's own name, which may contain a dot.
    pub name: String,
    /// The number of enclosing fields: 0 at the top level.
    pub depth: u32,
    /// The number of sampled documents that have the field.
    pub count: u64,
    /// The types of its values, most frequent first.
    pub types: Vec<TypeFrequency>,
    /// The types of the elements of its arrays, most frequent first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub element_types: Vec<TypeFrequency>,
}

/// How often a field has a type.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[non_exhaustive]
pub struct TypeFrequency {
    /// The name that the `$type` filter accepts, such as `string`, `number` (`json` model) or `objectId` (`bson` model).
    #[serde(rename = "type")]
    pub name: String,
    /// The number of sampled documents with such a value. A document with an array can count for several types.
    pub count: u64,
}
