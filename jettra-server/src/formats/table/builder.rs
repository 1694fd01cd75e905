//! Writes a row as a JSON document.

use super::columns::Column;
use super::header::Field;
use super::records::Record;
use crate::document::json::push_string;
use crate::document::names::quote_truncated;
use crate::error::Error;
use crate::formats::entry::{Limits, UNBUDGETED_BYTES};

/// The options that apply to every cell before its type does.
pub(super) struct CellReader {
    pub trims: bool,
    /// The cells that count as empty.
    pub nulls: Vec<String>,
}

impl CellReader {
    pub fn read<'r>(&self, row: &'r Record, index: usize) -> &'r str {
        let cell = if self.trims { trimmed(row.cell(index)) } else { row.cell(index) };
        if self.nulls.iter().any(|null| null == cell.trim_ascii()) { "" } else { cell }
    }
}

fn trimmed(cell: &str) -> &str {
    // The parser does not recognize quotes after a space.
    let trimmed = cell.trim_ascii();
    let unquoted = trimmed.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
    unquoted.filter(|inner| cell.starts_with(' ') && !inner.contains('"')).unwrap_or(trimmed)
}

pub(super) enum RowError {
    /// The row is rejected.
    Invalid(String),
    /// The import cannot continue.
    Fatal(Error),
}

/// Writes one row as JSON.
pub(super) struct DocumentBuilder<'a> {
    pub fields: &'a [Field],
    pub columns: &'a mut [Column],
    pub row: &'a Record,
    pub cells: &'a CellReader,
    pub limits: Limits<'a>,
    pub out: Vec<u8>,
}

impl DocumentBuilder<'_> {
    /// In a `bson` database the id has the type of its column.
    pub fn write_id(&mut self, column: usize) -> Result<(), RowError> {
        let id = self.cells.read(self.row, column);
        if !id.is_empty() {
            self.make_room(id)?;
            self.out.extend_from_slice(b"\"_id\":");
            if self.columns[column].model.is_bson() {
                // The cell is converted again for its own field, which counts a mismatch.
                let column = &mut self.columns[column];
                let mismatches = column.mismatches.take();
                let pushed = column.push(id, self.row.line, &mut self.out);
                column.mismatches = mismatches;
                return pushed.map_err(RowError::Invalid);
            }
            push_string(&mut self.out, self.columns[column].text(id));
        }
        Ok(())
    }

    /// Appends the fields that have a value to the open object.
    pub fn write_members(&mut self, members: &[usize]) -> Result<(), RowError> {
        let fields = self.fields;
        for field in members.iter().map(|member| &fields[*member]) {
            let start = self.out.len();
            if self.out[start - 1] != b'{' {
                self.out.push(b',');
            }
            self.out.extend_from_slice(&field.key);
            if !self.write_value(field)? {
                self.out.truncate(start);
            }
        }
        Ok(())
    }

    /// Appends the value of a field, if it has one.
    fn write_value(&mut self, field: &Field) -> Result<bool, RowError> {
        let has_children = match &field.children[..] {
            [] => false,
            elements if field.is_array => self.write_array(elements)?,
            members => self.write_object(members)?,
        };
        let cell = field.column.map_or("", |index| self.cells.read(self.row, index));
        let Some(index) = field.column.filter(|_| !cell.is_empty()) else { return Ok(has_children) };
        if has_children {
            let (name, cell) = (quote_truncated(&self.columns[index].name), quote_truncated(cell));
            return Err(RowError::Invalid(format!("{name}: the field has both the value {cell} and nested fields")));
        }
        self.make_room(cell)?;
        self.columns[index].push(cell, self.row.line, &mut self.out).map_err(RowError::Invalid)?;
        Ok(true)
    }

    /// Appends an array up to its last value, if it has one. An earlier empty cell is null, so that positions are kept.
    fn write_array(&mut self, elements: &[usize]) -> Result<bool, RowError> {
        let (fields, start) = (self.fields, self.out.len());
        let mut end = start;
        for element in elements {
            self.out.push(if self.out.len() == start { b'[' } else { b',' });
            if self.write_value(&fields[*element])? {
                end = self.out.len();
            } else {
                self.out.extend_from_slice(b"null");
            }
        }
        self.out.truncate(end);
        if end > start {
            self.out.push(b']');
        }
        Ok(end > start)
    }

    /// Appends an object, unless none of its fields has a value.
    fn write_object(&mut self, members: &[usize]) -> Result<bool, RowError> {
        let start = self.out.len();
        self.out.push(b'{');
        self.write_members(members)?;
        let has_members = self.out.len() > start + 1;
        if has_members {
            self.out.push(b'}')
        } else {
            self.out.truncate(start)
        }
        Ok(has_members)
    }

    /// Checks the size of the document before a cell is added. A control character grows to six bytes in JSON.
    fn make_room(&self, cell: &str) -> Result<(), RowError> {
        let max = self.limits.max_document_bytes;
        let mut bytes = self.out.len() + 6 * cell.len();
        if bytes > max.min(UNBUDGETED_BYTES) {
            let escapes = cell.bytes().filter(|byte| *byte < b' ' && !matches!(byte, 8..=10 | 12 | 13)).count();
            bytes = self.out.len() + cell.len() + 5 * escapes;
        }
        if bytes > max {
            return Err(RowError::Invalid(format!("the document would have more than {max} bytes")));
        }
        self.limits.charge(bytes).map_err(RowError::Fatal)
    }
}
