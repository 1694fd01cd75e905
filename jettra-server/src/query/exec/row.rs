//! The data that passes between operators.

use bytes::Bytes;

use crate::document::path::field_set::FieldSet;
use crate::error::Result;
use crate::query::memory::{pack, unpack};
use crate::query::source::Items;

pub(super) type Rows = Items<Row>;

pub(super) enum Row {
    Document(Bytes),
    /// The documents of a join, or the values of an SQL group. An empty column is NULL.
    Columns(Vec<Bytes>),
}

impl Row {
    pub fn columns(&self) -> &[Bytes] {
        match self {
            Row::Document(document) => std::slice::from_ref(document),
            Row::Columns(columns) => columns,
        }
    }

    /// The first column.
    pub fn document(&self) -> &[u8] {
        self.columns().first().map_or(&[], |document| document)
    }

    pub fn into_document(self) -> Bytes {
        match self {
            Row::Document(document) => document,
            Row::Columns(columns) => columns.into_iter().next().unwrap_or_default(),
        }
    }

    /// Reduces a document to these fields.
    pub fn narrowed(self, fields: &FieldSet) -> Row {
        match &self {
            Row::Document(document) => fields.extract(document).map_or(self, |part| Row::Document(part.into())),
            Row::Columns(_) => self,
        }
    }

    pub fn into_columns(self) -> Vec<Bytes> {
        match self {
            Row::Document(document) => vec![document],
            Row::Columns(columns) => columns,
        }
    }

    /// Appends the row to the payload of a record.
    pub fn pack(&self, payload: &mut Vec<u8>) {
        self.columns().iter().for_each(|column| pack(payload, column));
    }

    pub fn unpack(payload: &Bytes) -> Row {
        Row::Columns(unpack(payload).map(|column| payload.slice_ref(column)).collect())
    }
}

/// Rows from a function that returns the next one.
pub(super) fn from_fn(mut next: impl FnMut() -> Result<Option<Row>> + Send + 'static) -> Rows {
    Box::new(std::iter::from_fn(move || next().transpose()))
}

/// The rows that `keep` accepts.
pub(super) fn filter(input: Rows, mut keep: impl FnMut(&Row) -> Result<bool> + Send + 'static) -> Rows {
    Box::new(input.filter_map(move |row| row.and_then(|row| Ok(keep(&row)?.then_some(row))).transpose()))
}

/// The rows of an operator, or its failure to start as the only item.
pub(super) fn or_error(rows: Result<Rows>) -> Rows {
    rows.unwrap_or_else(|error| Box::new(std::iter::once(Err(error))))
}
