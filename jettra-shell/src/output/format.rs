//! The output formats.

use clap::ValueEnum;

/// How results are printed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum Format {
    /// Tables and sentences, for people.
    #[default]
    Table,
    /// One JSON value a command, for programs.
    Json,
    /// One JSON value a line: a document, a row, an entry of a list.
    Ndjson,
    /// Comma-separated values under a header: of documents their fields, and what is nested as JSON.
    Csv,
    /// As `csv`, but formulas and control characters are not escaped.
    CsvRaw,
}
