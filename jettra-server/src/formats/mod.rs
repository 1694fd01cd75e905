//! Import and export formats: JSON, NDJSON and CSV, streamed in both directions.
//!
//! - `documents`: reads the documents of a file, and reports what it detected
//! - `entry`: the entries that readers yield, and their memory limits
//! - `options`: the settings that override detection
//! - `encoding`: detects the character encoding and converts to UTF-8
//! - `json`: splits JSON and NDJSON into documents; `wrapper`: finds them in an enclosing object
//! - `convert`: adapts those documents to the value model, and locates syntax errors
//! - `table`: CSV
//! - `extended`: MongoDB's Extended JSON; `mongo_json`: its older version, and shell text
//! - `compressed`: gzip and zstd

pub mod compressed;
mod convert;
pub mod documents;
pub mod encoding;
mod entry;
pub mod extended;
pub mod json;
mod mongo_json;
pub mod options;
pub mod table;
#[cfg(test)]
mod tests;
mod wrapper;

use crate::document::names::quote_truncated;
use crate::error::{Error, Result};

/// The file format of an import or an export.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// A JSON array. An import also accepts concatenated documents.
    Json,
    /// One document per line (NDJSON).
    Lines,
    /// CSV with a header row (RFC 4180).
    Csv,
}

impl Format {
    /// Reads `format=`.
    pub fn parse(text: &str) -> Result<Format> {
        match text.to_ascii_lowercase().as_str() {
            "json" => Ok(Format::Json),
            "ndjson" | "jsonl" => Ok(Format::Lines),
            "csv" => Ok(Format::Csv),
            _ => Err(Error::bad_request(format!("format: {} is not one of json, ndjson, csv", quote_truncated(text)))),
        }
    }

    /// The file extension and the media type.
    pub fn names(self) -> (&'static str, &'static str) {
        match self {
            Format::Json => ("json", "application/json"),
            Format::Lines => ("ndjson", "application/x-ndjson"),
            Format::Csv => ("csv", "text/csv; charset=utf-8"),
        }
    }
}
