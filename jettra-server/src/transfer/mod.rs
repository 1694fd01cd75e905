//! Documents as others write them: JSON, one document a line, tables; in and out, piece by piece, however long they are.
//!
//! - [`documents`]: documents out of a stream of text
//! - [`table`]: rows as documents, and documents as rows
//! - [`extended`]: what other programs write for values that JSON does not have
//! - [`compressed`]: gzip and zstd around a stream

pub mod compressed;
pub mod documents;
pub mod extended;
pub mod table;

use crate::document::names::shown;
use crate::error::{Error, Result};

/// How documents are written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Format {
    /// An array; coming in also one document after the other.
    Json,
    /// One document a line.
    Lines,
    /// A table with a line of names (RFC 4180).
    Csv,
}

impl Format {
    /// Reads `format=`.
    ///
    /// # Errors
    /// `bad_request`.
    pub fn parse(text: &str) -> Result<Format> {
        match text.to_ascii_lowercase().as_str() {
            "json" => Ok(Format::Json),
            "ndjson" | "jsonl" => Ok(Format::Lines),
            "csv" => Ok(Format::Csv),
            _ => Err(Error::bad_request(format!("format: {} is none of json, ndjson, csv", shown(text)))),
        }
    }

    /// The ending of such a file's name, and its media type.
    pub fn names(self) -> (&'static str, &'static str) {
        match self {
            Format::Json => ("json", "application/json"),
            Format::Lines => ("ndjson", "application/x-ndjson"),
            Format::Csv => ("csv", "text/csv; charset=utf-8"),
        }
    }
}
