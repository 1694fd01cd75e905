//! The select list of SQL.

use bytes::Bytes;

use crate::document::compose::ObjectWriter;
use crate::document::expression::Expression;
use crate::document::json::Fields;
use crate::error::{Error, Result};
use crate::query::memory::MAX_REQUIRED_BYTES;

/// The result for one row. `E` is the front end's expression type until the statement is planned.
#[derive(Debug, Clone)]
pub enum Output<E = Expression> {
    /// `*` of one collection: the unchanged document.
    Document,
    Columns(Vec<Column<E>>),
}

#[derive(Debug, Clone)]
pub enum Column<E = Expression> {
    /// A field, which is `null` if the value is NULL.
    Named(String, E),
    /// The fields of the row's first document, except those with the name of a column.
    Members,
}

impl<E> Output<E> {
    /// Converts the expressions.
    pub fn map(&self, lower: impl Fn(&E) -> Expression) -> Output {
        let Output::Columns(columns) = self else { return Output::Document };
        let columns = columns.iter().map(|column| match column {
            Column::Named(name, value) => Column::Named(name.clone(), lower(value)),
            Column::Members => Column::Members,
        });
        Output::Columns(columns.collect())
    }
}

impl Output {
    /// The row as a document.
    ///
    /// # Errors
    /// `bad_request` if an expression fails; `too_large`.
    pub fn write(&self, row: &[Bytes]) -> Result<Bytes> {
        let Output::Columns(columns) = self else { return Ok(row.first().cloned().unwrap_or_default()) };
        let is_column =
            |key: &str| columns.iter().any(|column| matches!(column, Column::Named(name, _) if name == key));
        let mut out = Vec::new();
        let mut object = ObjectWriter::new(&mut out);
        for column in columns {
            let Column::Named(name, value) = column else {
                let fields = row.first().and_then(|document| Fields::of_object(document).ok());
                for field in fields.into_iter().flatten().map_while(Result::ok).filter(|field| !is_column(&field.key()))
                {
                    object.raw_key(field.raw_key()).extend_from_slice(field.value);
                }
                continue;
            };
            let out = object.key(name);
            out.extend_from_slice(value.evaluate_row(row)?.as_deref().unwrap_or(b"null"));
            if out.len() > MAX_REQUIRED_BYTES {
                let limit = MAX_REQUIRED_BYTES >> 20;
                return Err(Error::too_large(format!("a row takes more than {limit} MiB: name fewer columns")));
            }
        }
        object.end();
        Ok(out.into())
    }
}
