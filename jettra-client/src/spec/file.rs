//! The options of imports and exports.

use crate::error::{Error, Result};
use crate::request::Request;

/// Query parameters.
#[derive(Debug, Clone, Default)]
struct Parameters(Vec<(String, String)>);

impl Parameters {
    fn push(&mut self, name: &str, value: impl ToString) {
        self.0.push((name.to_owned(), value.to_string()));
    }

    /// Replaces an earlier value.
    fn set(&mut self, name: &str, value: impl ToString) {
        self.0.retain(|(earlier, _)| earlier != name);
        self.push(name, value);
    }

    fn apply(&self, request: Request, compression: Option<Compression>) -> Request {
        let request = self.0.iter().fold(request, |request, (name, value)| request.param(name, value));
        Request { encoding: compression.map(|compression| compression.name().to_owned()), ..request }
    }
}

/// What an import does with a document whose `_id` exists.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum ImportMode {
    /// Replaces the existing document.
    #[default]
    Upsert,
    /// Rejects the new document.
    Insert,
    /// Applies the new document as a merge patch.
    Merge,
}

/// The type of a CSV column.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum ColumnType {
    /// Text.
    String,
    /// A number; all digits are kept.
    Number,
    /// `true` or `false`.
    Boolean,
    /// A JSON value.
    Json,
    /// A date with the day first, stored as ISO 8601 text.
    DayFirstDate,
    /// A date with the month first, stored as ISO 8601 text.
    MonthFirstDate,
    /// A number or boolean if the cell is one, otherwise text.
    Any,
    /// An ISO 8601 date, stored as a BSON date. It needs a `bson` database.
    Date,
    /// An ObjectId, as 24 hexadecimal digits or `ObjectId(…)`. A `json` database stores the digits.
    ObjectId,
    /// A number, stored as an int64 in a `bson` database.
    Long,
    /// A number, stored as a double in a `bson` database.
    Double,
    /// A number, stored as a decimal in a `bson` database.
    Decimal,
    /// A date such as `2024/01/31`.
    YearFirstDate,
}

/// The compression of an export.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Compression {
    /// gzip (RFC 1952).
    Gzip,
    /// Zstandard (RFC 8878).
    Zstd,
}

impl Compression {
    /// The content coding in HTTP.
    fn name(self) -> &'static str {
        match self {
            Compression::Gzip => "gzip",
            Compression::Zstd => "zstd",
        }
    }

    fn parse(name: &str) -> Option<Self> {
        [Compression::Gzip, Compression::Zstd].into_iter().find(|compression| compression.name() == name)
    }
}

/// The layout of a CSV file. The node detects everything that is not set.
#[derive(Debug, Clone, Default)]
#[must_use]
pub struct CsvOptions {
    parameters: Parameters,
    /// Entries of the form `column:type`.
    types: Vec<String>,
}

impl CsvOptions {
    /// Leaves the whole layout to detection.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets the character between cells: a tab, a space or ASCII punctuation.
    pub fn delimiter(self, delimiter: char) -> Self {
        self.set("delimiter", delimiter)
    }

    /// Sets whether the decimal separator is a comma (`1.234,5`) or a point (`1,234.5`).
    pub fn decimal_comma(self, is_comma: bool) -> Self {
        self.set("decimal", if is_comma { "comma" } else { "point" })
    }

    /// Sets the line of the header, counted from 1.
    pub fn header_line(self, line: u64) -> Self {
        self.set("header", line)
    }

    /// Declares that the file has no header. The columns are named `column1`, `column2` and so on.
    pub fn without_header(self) -> Self {
        self.set("header", "none")
    }

    /// Sets the column that provides the `_id`.
    pub fn key_column(self, name: &str) -> Self {
        self.set("key", name)
    }

    /// Gives every row a generated `_id`.
    pub fn generate_ids(self) -> Self {
        self.set("key", "none")
    }

    /// Sets the type of a column.
    pub fn column(mut self, name: &str, column_type: ColumnType) -> Self {
        let column_type = match column_type {
            ColumnType::String => "string",
            ColumnType::Number => "number",
            ColumnType::Boolean => "boolean",
            ColumnType::Json => "json",
            ColumnType::DayFirstDate => "dmy",
            ColumnType::MonthFirstDate => "mdy",
            ColumnType::Any => "any",
            ColumnType::Date => "date",
            ColumnType::ObjectId => "objectId",
            ColumnType::Long => "long",
            ColumnType::Double => "double",
            ColumnType::Decimal => "decimal",
            ColumnType::YearFirstDate => "ymd",
        };
        self.types.push(format!("{name}:{column_type}"));
        self
    }

    /// Sets whether dots in column names create nested fields.
    pub fn nest(self, nest: bool) -> Self {
        self.set("nest", nest)
    }

    /// Sets whether columns such as `tags.0` and `tags.1` form an array. By default they do, with a warning.
    pub fn arrays(self, arrays: bool) -> Self {
        self.set("arrays", arrays)
    }

    /// Sets whether spaces around cells are removed.
    pub fn trim(self, trim: bool) -> Self {
        self.set("trim", trim)
    }

    /// Sets the cells that stand for a missing value, separated by commas: `NA,.`. Like an empty cell, they omit their field.
    pub fn null(self, cells: &str) -> Self {
        self.set("null", cells)
    }

    /// Sets whether the header declares the column types, as in [`ExportOptions::typed_csv`].
    pub fn typed_header(self, is_typed: bool) -> Self {
        self.set("typed", is_typed)
    }

    /// Keeps the apostrophe in front of a cell that was escaped as a formula.
    pub fn raw(self) -> Self {
        self.set("raw", true)
    }

    fn set(mut self, name: &'static str, value: impl ToString) -> Self {
        self.parameters.set(name, value);
        self
    }
}

/// The options of [`Collection::import`](crate::Collection::import). The node recognizes gzip and zstd files.
///
/// ```
/// use jettra_client::{ColumnType, CsvOptions, ImportMode, ImportOptions};
///
/// let layout = CsvOptions::new().key_column("sku").column("zip", ColumnType::String);
/// let options = ImportOptions::csv(layout).mode(ImportMode::Merge).skip_errors();
/// ```
#[derive(Debug, Clone)]
#[must_use]
pub struct ImportOptions {
    parameters: Parameters,
    compression: Option<Compression>,
}

impl ImportOptions {
    /// Imports a JSON array of documents.
    pub fn json() -> Self {
        Self { parameters: Parameters::default(), compression: None }.set("format", "json")
    }

    /// Imports one JSON document per line.
    pub fn ndjson() -> Self {
        Self::json().set("format", "ndjson")
    }

    /// Imports each feature of a GeoJSON `FeatureCollection`. Any other GeoJSON object becomes one document.
    pub fn geojson() -> Self {
        Self::json().set("format", "geojson")
    }

    /// Imports one document per row of a CSV file.
    pub fn csv(layout: CsvOptions) -> Self {
        let options = Self { parameters: layout.parameters, compression: None }.set("format", "csv");
        if layout.types.is_empty() { options } else { options.set("types", &layout.types.join(",")) }
    }

    /// Takes the parameters of `POST /api/import` as text, such as `format`, `mode`, `on_error` and `types`. The node
    /// checks them. `encoding` may be given twice: as `gzip` or `zstd`, and as a character encoding.
    pub fn from_parameters(parameters: &[(&str, &str)]) -> Self {
        let mut options = Self { parameters: Parameters::default(), compression: None };
        for &(name, value) in parameters {
            match (name, Compression::parse(value)) {
                ("encoding", Some(compression)) => options.compression = Some(compression),
                _ => options.parameters.push(name, value),
            }
        }
        options
    }

    /// Imports the elements of the array at a dotted path, such as `data.items`, instead of the JSON object around it.
    pub fn records(self, path: &str) -> Self {
        self.set("records", path)
    }

    /// Generates the `_id` of a document that has none, instead of taking it from the field `id`.
    pub fn generate_ids(self) -> Self {
        self.set("key", "none")
    }

    /// Sets what happens to a document whose `_id` exists.
    pub fn mode(self, mode: ImportMode) -> Self {
        let mode = match mode {
            ImportMode::Upsert => "upsert",
            ImportMode::Insert => "insert",
            ImportMode::Merge => "merge",
        };
        self.set("mode", mode)
    }

    /// Skips and reports invalid documents instead of stopping at the first one.
    pub fn skip_errors(self) -> Self {
        self.set("on_error", "skip")
    }

    /// Reports what the import would do, without writing.
    pub fn dry_run(self) -> Self {
        self.set("dry_run", "true")
    }

    /// Sets the character encoding, such as `windows-1252`, instead of detecting it.
    pub fn encoding(self, label: &str) -> Self {
        self.set("encoding", label)
    }

    fn set(mut self, name: &'static str, value: &str) -> Self {
        self.parameters.set(name, value);
        self
    }

    pub(crate) fn apply(&self, request: Request) -> Request {
        self.parameters.apply(request, self.compression)
    }
}

/// The options of [`Collection::export`](crate::Collection::export).
///
/// ```
/// use jettra_client::{Compression, ExportOptions};
///
/// let options = ExportOptions::ndjson().filter(r#"{"city":"London"}"#).compression(Compression::Zstd);
/// ```
#[derive(Debug, Clone)]
#[must_use]
pub struct ExportOptions {
    parameters: Parameters,
    compression: Option<Compression>,
}

impl ExportOptions {
    /// Exports a JSON array of documents.
    pub fn json() -> Self {
        Self { parameters: Parameters::default(), compression: None }.set("format", "json")
    }

    /// Exports one JSON document per line.
    pub fn ndjson() -> Self {
        Self::json().set("format", "ndjson")
    }

    /// Exports CSV for a spreadsheet.
    pub fn csv() -> Self {
        Self::json().set("format", "csv")
    }

    /// Exports CSV whose header declares the column types, so that an import restores the same documents.
    pub fn typed_csv() -> Self {
        Self::csv().set("typed", true)
    }

    /// Takes the parameters of `GET /api/export` as text, such as `format`, `filter` and `sort`. The node checks them.
    /// `encoding` selects the compression.
    ///
    /// # Errors
    /// [`Error::InvalidInput`] if `encoding` is neither `gzip` nor `zstd`.
    pub fn from_parameters(parameters: &[(&str, &str)]) -> Result<Self> {
        let mut options = Self { parameters: Parameters::default(), compression: None };
        for &(name, value) in parameters {
            match (name, Compression::parse(value)) {
                ("encoding", Some(compression)) => options.compression = Some(compression),
                ("encoding", None) => {
                    return Err(Error::invalid(format!("encoding: expected gzip or zstd, got {value:?}")));
                }
                _ => options.parameters.push(name, value),
            }
        }
        Ok(options)
    }

    /// Exports only the documents that match `filter`.
    pub fn filter(self, filter: impl ToString) -> Self {
        self.set("filter", filter)
    }

    /// Sets the order, as for [`Find::sort`](crate::Find::sort).
    pub fn sort(self, order: impl ToString) -> Self {
        self.set("sort", order)
    }

    /// Selects the fields, as for [`Find::fields`](crate::Find::fields).
    pub fn fields(self, fields: impl ToString) -> Self {
        self.set("fields", fields)
    }

    /// Does not escape CSV cells that a spreadsheet would run as formulas.
    pub fn raw(self) -> Self {
        self.set("raw", true)
    }

    /// Compresses the file. The download returns the compressed bytes.
    pub fn compression(self, compression: Compression) -> Self {
        Self { compression: Some(compression), ..self }
    }

    fn set(mut self, name: &'static str, value: impl ToString) -> Self {
        self.parameters.set(name, value);
        self
    }

    pub(crate) fn apply(&self, request: Request) -> Request {
        self.parameters.apply(request, self.compression)
    }
}
