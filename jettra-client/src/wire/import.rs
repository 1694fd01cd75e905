//! The short report of an import. [`crate::import`] has the full one.

use serde::{Deserialize, Serialize};

/// The outcome of an import.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema))]
pub struct Imported {
    /// `imported`, or `checked` for a dry run.
    pub status: String,
    /// The number of documents written.
    pub count: u64,
    /// The number of documents skipped.
    #[serde(default)]
    pub failed: u64,
    /// The errors of the first skipped documents.
    #[serde(default)]
    pub errors: Vec<ImportError>,
    /// In a dry run, the number of documents that already exist.
    #[serde(default)]
    pub existing: u64,
}

/// A document that could not be imported.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[cfg_attr(feature = "schemars", derive(schemars::JsonSchema), schemars(rename = "RejectedDocument"))]
pub struct ImportError {
    /// The line on which the document starts.
    pub line: u64,
    /// What is wrong.
    pub message: String,
    /// The start of the document's text.
    #[serde(default)]
    pub text: String,
}
