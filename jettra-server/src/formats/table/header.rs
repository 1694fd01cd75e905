//! Parses column names, and arranges the columns as the nested fields of a document.

use std::collections::{HashMap, HashSet};

use jettra_client::spreadsheet;

use super::columns::Type;
use super::records::{Record, STRAY_QUOTE};
use super::{MAX_COLUMNS, MAX_HEADER_BYTES, ORDER_COLUMN};
use crate::document::ValueModel;
use crate::document::json::{MAX_DEPTH, push_string};
use crate::document::names::quote_truncated;
use crate::error::{Error, Result};
use crate::formats::encoding::NOT_TEXT;
use crate::formats::options::ImportOptions;

/// The maximum number of fields, nested ones included, that a header may create.
const MAX_FIELDS: usize = 10 * MAX_COLUMNS;

/// The column names of a file, and their declared types.
#[derive(Default)]
pub(super) struct Names {
    pub names: Vec<String>,
    pub types: Vec<Option<Type>>,
    /// Whether the header declares the types.
    pub is_typed: bool,
    /// The position of [`ORDER_COLUMN`].
    pub order: Option<usize>,
}

impl Names {
    pub fn parse(header: &Record, options: &ImportOptions, model: ValueModel) -> Result<Names> {
        if header.has_stray_quote {
            return Err(Error::bad_request(format!("line {}: {STRAY_QUOTE}", header.line)));
        }
        if !header.is_text {
            return Err(Error::bad_request(format!("line {}: {NOT_TEXT}", header.line)));
        }
        if header.text_bytes() > MAX_HEADER_BYTES {
            return Err(Error::too_large(format!("the header has more than {} MiB", MAX_HEADER_BYTES >> 20)));
        }
        let mut parsed = Names { is_typed: options.typed.unwrap_or_else(|| is_typed(header)), ..Names::default() };
        let is_for_mongoimport =
            options.typed.is_none() && header.cells().all(|cell| split_mongoimport(cell).is_some());
        for (index, cell) in header.cells().enumerate() {
            let (name, declared) = match split_typed(cell) {
                _ if is_for_mongoimport => parse_mongoimport(cell, model)?,
                _ if !parsed.is_typed => (cell.trim(), None),
                Some((name, declared)) => (name, Some(declared)),
                None if cell == ORDER_COLUMN && parsed.order.replace(index).is_none() => (cell, Some(Type::String)),
                None => {
                    let message =
                        format!("typed: the column {} has no type, such as :string or :number", quote_truncated(cell));
                    return Err(Error::bad_request(message));
                }
            };
            parsed.names.push(if options.raw { name } else { spreadsheet::unescape(name) }.to_owned());
            parsed.types.push(declared);
        }
        Ok(parsed)
    }

    /// The names of a file without a header.
    pub fn numbered(width: usize) -> Names {
        let names = (1..=width).map(|number| format!("column{number}")).collect();
        Names { names, types: vec![None; width], ..Names::default() }
    }

    /// Applies the parameter `types`.
    pub fn declare(&mut self, types: &[(String, Type)]) -> Result<()> {
        let positions: HashMap<&str, usize> = self.names.iter().map(String::as_str).zip(0..).collect();
        for (name, declared) in types {
            let missing = || Error::bad_request(format!("types: there is no column {}", quote_truncated(name)));
            self.types[*positions.get(name.as_str()).ok_or_else(missing)?] = Some(*declared);
        }
        Ok(())
    }

    pub fn position(&self, name: &str) -> Option<usize> {
        self.names.iter().position(|other| other == name)
    }
}

fn split_typed(cell: &str) -> Option<(&str, Type)> {
    let (name, declared) = cell.rsplit_once(':')?;
    Some((
        name,
        Type::parse(declared, ValueModel::Json)
            .filter(|_| matches!(declared, "string" | "number" | "boolean" | "json"))?,
    ))
}

/// Splits a name for `mongoimport --columnsHaveTypes`, such as `age.int32()`, into the field and the type.
fn split_mongoimport(cell: &str) -> Option<(&str, &str)> {
    const TYPES: &str = "auto binary boolean date date_go date_ms date_oracle decimal double int32 int64 string";
    let (call, _) = cell.trim().strip_suffix(')')?.split_once('(')?;
    call.rsplit_once('.').filter(|(_, kind)| TYPES.split(' ').any(|known| known == *kind))
}

fn parse_mongoimport(cell: &str, model: ValueModel) -> Result<(&str, Option<Type>)> {
    let (name, kind) = split_mongoimport(cell).unwrap_or((cell, "auto"));
    let kind = match kind {
        "auto" => "any",
        "int32" => "number",
        "int64" => "long",
        "boolean" | "decimal" | "double" | "string" => kind,
        _ => {
            let remedy = "load the file with mongoimport, or write .auto() and set the type with types=";
            return Err(Error::bad_request(format!(
                "the type of the column {} is not supported: {remedy}",
                quote_truncated(cell)
            )));
        }
    };
    Ok((name, Type::parse(kind, model)))
}

/// Whether every name of the header ends with a type, as in a typed export.
pub(super) fn is_typed(header: &Record) -> bool {
    header.cell(0) != ORDER_COLUMN && header.cells().all(|cell| cell == ORDER_COLUMN || split_typed(cell).is_some())
}

/// Whether the dots in a column name separate nested fields. In `No.`, `incl. VAT` and `v1.2` they are punctuation.
pub(super) fn is_path(name: &str) -> bool {
    let is_field = |part: &str| !part.is_empty() && part.trim() == part;
    name.split('.').all(is_field)
        && !name.as_bytes().windows(3).any(|three| matches!(three, [b'0'..=b'9', b'.', b'0'..=b'9']))
}

/// Splits a name before its first array index, as in `tags.0` of mongoexport or `tags[0]` of Compass.
fn split_at_index(name: &str) -> Option<(&str, &str)> {
    let is_index = |at: &usize| match name.as_bytes()[at - 1..] {
        [_, b'[', b'0'..=b'9', ..] => true,
        [before, b'.', b'0'..=b'9', ..] => !before.is_ascii_digit(),
        _ => false,
    };
    (1..name.len()).find(is_index).map(|at| name.split_at(at))
}

/// The path of the array, if the name refers to the first element of one.
pub(super) fn array_of(name: &str) -> Option<&str> {
    let (array, rest) = split_at_index(name)?;
    let rest = rest.strip_prefix("[0]").or_else(|| rest.strip_prefix(".0"))?;
    (is_path(array) && (rest.is_empty() || rest.starts_with(['.', '[']))).then_some(array)
}

/// Splits `grid[0][1]` into `grid`, `0` and `1`.
fn without_brackets(mut part: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    while let Some((rest, index)) = part.strip_suffix(']').and_then(|part| part.rsplit_once('['))
        && index.parse::<usize>().is_ok()
        && parts.len() <= MAX_DEPTH
    {
        parts.push(index);
        part = rest;
    }
    parts.push(part);
    parts.reverse();
    parts
}

/// A field of the imported documents. It may hold a cell in one row and nested fields in another.
#[derive(Default)]
pub(super) struct Field {
    /// The name as JSON, with its colon.
    pub key: Vec<u8>,
    pub column: Option<usize>,
    /// Positions in the list of fields.
    pub children: Vec<usize>,
    /// Whether the children are the elements of an array, in order.
    pub is_array: bool,
}

/// Arranges the columns as a tree whose root is the first field. Of several unnamed columns, only the first is included.
pub(super) fn fields(header: &Names, nest: Option<bool>, detects_arrays: bool) -> Result<Vec<Field>> {
    let detects_arrays = detects_arrays && !header.is_typed && nest != Some(false);
    let arrays: HashSet<&str> =
        header.names.iter().filter(|_| detects_arrays).filter_map(|name| array_of(name)).collect();
    let mut fields = vec![Field::default()];
    let mut known: HashMap<(usize, &str), usize> = HashMap::new();
    for (column, name) in header.names.iter().enumerate().filter(|(column, _)| header.order != Some(*column)) {
        let is_element = split_at_index(name).is_some_and(|(array, _)| arrays.contains(array));
        let is_nested = is_element || nest.unwrap_or_else(|| !header.is_typed && is_path(name));
        let mut parent = 0;
        let parts = name.split(|c: char| is_nested && c == '.');
        for (depth, part) in
            parts.flat_map(|part| if is_element { without_brackets(part) } else { vec![part] }).enumerate()
        {
            if depth == MAX_DEPTH {
                let message = format!("the column {} is nested deeper than {MAX_DEPTH} levels", quote_truncated(name));
                return Err(Error::bad_request(message));
            }
            if fields.len() > MAX_FIELDS {
                return Err(Error::too_large(format!("the header names more than {MAX_FIELDS} nested fields")));
            }
            parent = *known.entry((parent, part)).or_insert_with(|| {
                let (position, mut key) = (fields.len(), Vec::new());
                push_string(&mut key, part);
                key.push(b':');
                fields[parent].children.push(position);
                fields.push(Field { key, ..Field::default() });
                position
            });
        }
        if *fields[parent].column.get_or_insert(column) != column && (header.is_typed || !name.is_empty()) {
            return Err(Error::bad_request(format!(
                "the column {} appears twice: rename one, or use header= if the column names are in another line",
                quote_truncated(name)
            )));
        }
    }
    for (position, field) in fields.iter_mut().enumerate().skip(1).filter(|_| detects_arrays) {
        let element = |index: usize| known.get(&(position, index.to_string().as_str())).copied();
        if let Some(elements) = (0..field.children.len()).map(element).collect() {
            (field.children, field.is_array) = (elements, true);
        }
    }
    Ok(fields)
}

/// Warns if numbered columns form an array, because an object with the names `0`, `1`, … has the same columns.
pub(super) fn array_warning(header: &Names, fields: &[Field]) -> Option<String> {
    let mut field = fields.iter().find(|field| field.is_array && !field.children.is_empty())?;
    while let Some(first) = field.children.first() {
        field = &fields[*first];
    }

    Some(format!(
        "numbered columns such as {} were read as an array; arrays=false reads the numbers as field names, and \
         arrays=true omits this warning",
        quote_truncated(&header.names[field.column?])
    ))
}
