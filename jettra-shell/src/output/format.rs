//! The output formats.

use clap::ValueEnum;

/// How results are printed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, ValueEnum)]
pub enum Format {
    /// Human-readable tables and messages.
    #[default]
    Table,
    /// One JSON value per command.
    Json,
    /// One JSON value per line: a document, row or list entry.
    Ndjson,
    /// Comma-separated values with a header row; nested values are written as JSON.
    Csv,
    /// Like `csv`, but formulas and control characters are not escaped.
    CsvRaw,
}

/// The column names of a table.
pub type Header = &'static [&'static str];

impl Format {
    /// Selects `csv` for the CSV formats, whose column names scripts depend on, and `table` otherwise.
    pub fn header(self, table: Header, csv: Header) -> Header {
        if matches!(self, Format::Csv | Format::CsvRaw) { csv } else { table }
    }
}
