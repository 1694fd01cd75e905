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
    #[value(skip)]
    Value,
}

/// The column names of a table.
pub type Header = &'static [&'static str];

impl Format {
    /// Selects `csv` for the CSV formats, whose column names scripts depend on, and `table` otherwise.
    pub fn header(self, table: Header, csv: Header) -> Header {
        if self.is_csv() { csv } else { table }
    }

    pub fn is_csv(self) -> bool {
        matches!(self, Format::Csv | Format::CsvRaw)
    }
}

/// How query results are arranged for a person.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Layout {
    /// A table for SQL and for flat documents, and otherwise indented documents.
    Automatic,
    /// A table, even if values must be truncated.
    Table,
    /// Indented documents, with complete values.
    Expanded,
}

/// A value of `--format` and of the `format` command.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum FormatName {
    /// Human-readable tables and messages.
    Table,
    /// One JSON value per command.
    Json,
    /// One JSON value per line: a document, row or list entry.
    Ndjson,
    /// Comma-separated values with a header row; nested values are written as JSON.
    Csv,
    /// Like `csv`, but formulas and control characters are not escaped.
    CsvRaw,
    /// Bare values without names or quotes, one row per line.
    Value,
    /// The interactive default: tables that fit the terminal, and nested documents indented.
    Pretty,
    /// Like `pretty`, but every row is an indented document with complete values.
    Expanded,
}

impl FormatName {
    /// The format of messages and listings.
    pub fn format(self) -> Format {
        match self {
            FormatName::Table | FormatName::Pretty | FormatName::Expanded => Format::Table,
            FormatName::Json => Format::Json,
            FormatName::Ndjson => Format::Ndjson,
            FormatName::Csv => Format::Csv,
            FormatName::CsvRaw => Format::CsvRaw,
            FormatName::Value => Format::Value,
        }
    }

    /// The layout that this name requests even in a script.
    pub fn layout(self) -> Option<Layout> {
        match self {
            FormatName::Pretty => Some(Layout::Automatic),
            FormatName::Expanded => Some(Layout::Expanded),
            _ => None,
        }
    }
}
