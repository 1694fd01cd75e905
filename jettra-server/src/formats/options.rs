//! The settings of an import that override detection.

use encoding_rs::Encoding;

use super::Format;
use super::table::{Decimal, Type};
use crate::document::ValueModel;
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};

/// The parameters that apply only to CSV, except for `key=none`.
const CSV_ONLY: [&str; 12] =
    ["types", "delimiter", "decimal", "header", "key", "nest", "arrays", "null", "trim", "typed", "raw", "detect"];
/// Every cell is compared with each value of `null`.
const MAX_NULLS: usize = 32;

/// The position of the column names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Header {
    /// The first row that begins in this line or later.
    Line(u64),
    /// The file has no header.
    Absent,
}

/// The source of the `_id` of a row.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Key {
    Column(String),
    Generated,
}

/// How to read a file. Settings that are `None` are detected.
#[derive(Debug, Clone)]
pub struct ImportOptions {
    pub(super) format: Format,
    /// Whether the features are the documents, if the file is a `FeatureCollection`.
    pub(super) is_geojson: bool,
    /// The dotted path of the array that contains the documents.
    pub(super) records: Option<String>,
    pub(super) encoding: Option<&'static Encoding>,
    pub(super) delimiter: Option<u8>,
    pub(super) decimal: Option<Decimal>,
    pub(super) header: Option<Header>,
    pub(super) key: Option<Key>,
    pub(super) types: Vec<(String, Type)>,
    /// Whether dots in column names create nested fields.
    pub(super) nest: Option<bool>,
    /// Whether columns that are numbered from zero form an array.
    pub(super) arrays: Option<bool>,
    /// The cells that stand for a missing value.
    pub(super) nulls: Vec<String>,
    /// Whether spaces around cells are removed.
    pub(super) trim: Option<bool>,
    /// Whether the header declares the column types.
    pub(super) typed: Option<bool>,
    /// Whether escaped formulas keep their apostrophe.
    pub(super) raw: bool,
}

impl ImportOptions {
    /// Parses the parameters of a request.
    ///
    /// # Errors
    /// `bad_request`, naming the parameter and its valid values.
    pub fn parse<'p>(parameter: impl Fn(&str) -> Option<&'p str>, model: ValueModel) -> Result<Self> {
        let format = parameter("format").unwrap_or("json");
        let is_geojson = format.eq_ignore_ascii_case("geojson");
        let format = if is_geojson { Format::Json } else { Format::parse(format)? };

        let given = |name: &str| parameter(name).filter(|value| !value.is_empty());
        let needs_csv = |name: &str| given(name).is_some_and(|value| name != "key" || value != "none");
        if let Some(name) = CSV_ONLY.iter().find(|name| format != Format::Csv && needs_csv(name)) {
            return Err(Error::bad_request(format!("{name}: this parameter applies only to format=csv")));
        }
        if format == Format::Csv && given("records").is_some() {
            return Err(Error::bad_request("records: this parameter does not apply to format=csv"));
        }

        let flag = |name: &'static str| parsed(name, given(name), "true or false", |value| value.parse().ok());
        if flag("detect")? == Some(false) {
            return Err(Error::bad_request(
                "detect=false no longer exists: remove it, and set what must not be detected with delimiter=, decimal=, \
                 header= or types=",
            ));
        }
        if flag("arrays")? == Some(true) && flag("nest")? == Some(false) {
            return Err(Error::bad_request("arrays=true contradicts nest=false: remove one of them"));
        }

        Ok(ImportOptions {
            format,
            is_geojson,
            records: given("records").map(str::to_owned),
            encoding: parsed("encoding", given("encoding"), "an encoding such as utf-8 or windows-1252", |label| {
                Encoding::for_label_no_replacement(label.as_bytes())
            })?,
            delimiter: parsed(
                "delimiter",
                given("delimiter"),
                "comma, semicolon, tab, pipe, space or one punctuation character",
                delimiter,
            )?,
            decimal: parsed("decimal", given("decimal"), "point or comma", |value| match value {
                "point" | "." => Some(Decimal::Point),
                "comma" | "," => Some(Decimal::Comma),
                _ => None,
            })?,
            header: parsed("header", given("header"), "a line number or none", |value| match value {
                "none" | "false" | "0" => Some(Header::Absent),
                "true" => Some(Header::Line(1)),
                line => line.parse().ok().map(Header::Line),
            })?,
            key: given("key").map(|name| if name == "none" { Key::Generated } else { Key::Column(name.to_owned()) }),
            types: types(given("types").unwrap_or_default(), model)?,
            nest: flag("nest")?,
            arrays: flag("arrays")?,
            nulls: nulls(given("null").unwrap_or_default())?,
            trim: flag("trim")?,
            typed: flag("typed")?,
            raw: flag("raw")?.unwrap_or(false),
        })
    }
}

fn parsed<T>(name: &str, value: Option<&str>, expected: &str, parse: impl Fn(&str) -> Option<T>) -> Result<Option<T>> {
    let invalid = |value: &str| Error::bad_request(format!("{name}: {} is not {expected}", quote_truncated(value)));
    value.map(|value| parse(value).ok_or_else(|| invalid(value))).transpose()
}

/// Parses `NA,.`.
fn nulls(text: &str) -> Result<Vec<String>> {
    let cells: Vec<String> =
        text.split(',').map(|cell| cell.trim_ascii().to_owned()).filter(|cell| !cell.is_empty()).collect();
    if cells.len() > MAX_NULLS {
        return Err(Error::bad_request(format!("null: the list has {} values; the limit is {MAX_NULLS}", cells.len())));
    }
    Ok(cells)
}

fn delimiter(value: &str) -> Option<u8> {
    match value.as_bytes() {
        b"comma" => Some(b','),
        b"semicolon" => Some(b';'),
        b"tab" | b"\\t" | b"\t" => Some(b'\t'),
        b"pipe" => Some(b'|'),
        b"space" | b" " => Some(b' '),
        [byte] if byte.is_ascii_punctuation() && *byte != b'"' => Some(*byte),
        _ => None,
    }
}

/// Parses `age:number,zip:string`. A comma that does not follow a type is part of a column name.
fn types(text: &str, model: ValueModel) -> Result<Vec<(String, Type)>> {
    let (mut types, mut pending) = (Vec::new(), String::new());
    let invalid = |name: &str| {
        let date = if model.is_bson() { "date, " } else { "" };
        Error::bad_request(format!(
            "types: {} is not one of string, number, boolean, json, {date}dmy, mdy, ymd, objectId, long, double, decimal, any",
            quote_truncated(name)
        ))
    };
    for part in text.split(',').filter(|part| !part.trim().is_empty()) {
        pending.push_str(part);
        let Some((name, declared)) = part.rsplit_once(':') else {
            pending.push(',');
            continue;
        };
        let name = &pending[..pending.len() - part.len() + name.len()];
        types.push((
            name.trim().to_owned(),
            Type::parse(declared.trim(), model).ok_or_else(|| invalid(declared.trim()))?,
        ));
        pending.clear();
    }
    if pending.is_empty() { Ok(types) } else { Err(invalid("")) }
}
