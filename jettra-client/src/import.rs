//! The report of an import: what was written, and how the file was read.

use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use crate::wire::ImportError;

/// The outcome of an import. A node of an earlier version leaves the fields that it does not know at their defaults.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
#[cfg_attr(feature = "schemars", schemars(extend("required" = ["status", "count", "inserted", "replaced", "skipped", "detected", "warnings"])))]
#[serde(default)]
#[non_exhaustive]
pub struct ImportReport {
    /// `imported`, or `checked` for a dry run.
    pub status: String,
    /// The documents that were written: `inserted` plus `replaced`.
    pub count: u64,
    /// The documents whose id was new.
    pub inserted: u64,
    /// The documents that replaced another one or were merged into it. The other one may come from the same file.
    pub replaced: u64,
    /// The documents that were rejected and skipped.
    pub skipped: u64,
    /// The same as `skipped`; nodes of every version report it.
    pub failed: u64,
    /// The first 100 rejections.
    pub errors: Vec<ImportError>,
    /// In a dry run, the documents whose id is already in the collection.
    pub existing: u64,
    /// How the file was read.
    pub detected: Option<Detected>,
    /// Anything that may have been read differently than intended, with the parameter that changes it.
    pub warnings: Vec<String>,
    /// In a dry run, the first documents as they would be stored.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub sample: Vec<Box<RawValue>>,
}

/// How a file was read. The fields after `encoding` apply to CSV only.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "DetectedFormat"))]
#[serde(default, rename_all = "camelCase")]
#[non_exhaustive]
#[cfg_attr(feature = "schemars", schemars(extend("required" = ["format", "encoding"])))]
pub struct Detected {
    /// `json`, `ndjson` or `csv`.
    pub format: String,
    /// The character encoding, such as `utf-8` or `windows-1252`.
    pub encoding: String,
    /// The character between cells.
    pub delimiter: Option<char>,
    /// The decimal separator: `point` or `comma`.
    pub decimal: Option<String>,
    /// The line of the header, counted from 1.
    pub header: Option<u64>,
    /// Whether the header declares the column types.
    pub typed: bool,
    /// The column that provides the `_id`.
    pub key: Option<String>,
    /// The columns in file order.
    pub columns: Vec<Column>,
    /// The rows that were ignored because all their cells are empty.
    pub empty_rows: u64,
}

/// A column of a CSV file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "CsvColumn"))]
#[non_exhaustive]
pub struct Column {
    /// The name in the header.
    pub name: String,
    /// The type, as the parameter `types` names it.
    #[serde(rename = "type")]
    pub kind: String,
}
