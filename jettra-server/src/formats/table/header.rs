//! Parses column names, and arranges the columns as the nested fields of a document.

use std::collections::HashMap;

use jettra_client::spreadsheet;

use super::columns::Type;
use super::records::Record;
use super::{MAX_COLUMNS, MAX_HEADER_BYTES, ORDER_COLUMN};
use crate::document::ValueModel;
use crate::document::json::{MAX_DEPTH, push_string};
use crate::document::names::shown;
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
    pub fn parse(header: &Record, options: &ImportOptions) -> Result<Names> {
        if !header.is_text {
            return Err(Error::bad_request(format!("line {}: {NOT_TEXT}", header.line)));
        }
        if header.text_bytes() > MAX_HEADER_BYTES {
            return Err(Error::too_large(format!("the header has more than {} MiB", MAX_HEADER_BYTES >> 20)));
        }
        let mut parsed = Names { is_typed: options.typed.unwrap_or_else(|| is_typed(header)), ..Names::default() };
        for (index, cell) in header.cells().enumerate() {
            let (name, declared) = match split_typed(cell) {
                _ if !parsed.is_typed => (cell.trim(), None),
                Some((name, declared)) => (name, Some(declared)),
                None if cell == ORDER_COLUMN && parsed.order.replace(index).is_none() => (cell, Some(Type::String)),
                None => {
                    let message = format!("typed: the column {} has no type, such as :string or :number", shown(cell));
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
            let missing = || Error::bad_request(format!("types: there is no column {}", shown(name)));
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

/// A field of the imported documents. It may hold a cell in one row and nested fields in another.
#[derive(Default)]
pub(super) struct Field {
    /// The name as JSON, with its colon.
    pub key: Vec<u8>,
    pub column: Option<usize>,
    /// Positions in the list of fields.
    pub children: Vec<usize>,
}

/// Arranges the columns as a tree whose root is the first field. Of several unnamed columns, only the first is included.
pub(super) fn fields(header: &Names, nest: Option<bool>) -> Result<Vec<Field>> {
    let mut fields = vec![Field::default()];
    let mut known: HashMap<(usize, &str), usize> = HashMap::new();
    for (column, name) in header.names.iter().enumerate().filter(|(column, _)| header.order != Some(*column)) {
        let is_nested = nest.unwrap_or_else(|| !header.is_typed && is_path(name));
        let mut parent = 0;
        for (depth, part) in name.split(|c: char| is_nested && c == '.').enumerate() {
            if depth == MAX_DEPTH {
                let message = format!("the column {} is nested deeper than {MAX_DEPTH} levels", shown(name));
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
                shown(name)
            )));
        }
    }
    Ok(fields)
}
