//! The select list of SQL.

use std::collections::HashSet;
use std::sync::Arc;

use bytes::Bytes;

use super::joined_names::JoinedNames;
use crate::document::expression::Expression;
use crate::document::json::Fields;
use crate::document::value::compose::ObjectWriter;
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
    /// The fields of a document, except those with the name of a column.
    Members(E),
    /// Like `Members`, for one of several documents. Fields of the same name are numbered.
    Joined(E, Arc<JoinedNames>),
}

impl<E> Output<E> {
    /// The names of the columns; `None` if they depend on the documents.
    pub fn names(&self) -> Option<Vec<&str>> {
        let Output::Columns(columns) = self else { return None };
        columns.iter().map(|column| if let Column::Named(name, _) = column { Some(&name[..]) } else { None }).collect()
    }

    pub fn values(&self) -> impl Iterator<Item = &E> {
        let columns = if let Output::Columns(columns) = self { &columns[..] } else { &[] };
        columns.iter().map(|(Column::Named(_, value) | Column::Members(value) | Column::Joined(value, _))| value)
    }

    pub fn values_mut(&mut self) -> impl Iterator<Item = &mut E> {
        let columns = if let Output::Columns(columns) = self { &mut columns[..] } else { &mut [] };
        columns.iter_mut().map(|(Column::Named(_, value) | Column::Members(value) | Column::Joined(value, _))| value)
    }

    /// Converts the expressions.
    pub fn map(&self, lower: impl Fn(&E) -> Expression) -> Output {
        let Output::Columns(columns) = self else { return Output::Document };
        let columns = columns.iter().map(|column| match column {
            Column::Named(name, value) => Column::Named(name.clone(), lower(value)),
            Column::Members(document) => Column::Members(lower(document)),
            Column::Joined(document, names) => Column::Joined(lower(document), names.clone()),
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
        let mut written = HashSet::new();

        let mut out = Vec::new();
        let mut object = ObjectWriter::new(&mut out);
        for (position, column) in columns.iter().enumerate() {
            let document = match column {
                Column::Members(document) | Column::Joined(document, _) => document.evaluate_row(row)?,
                Column::Named(name, value) => {
                    append(object.key(name), value.evaluate_row(row)?.as_deref().unwrap_or(b"null"))?;
                    continue;
                }
            };

            let fields = document.as_deref().and_then(|document| Fields::of_object(document).ok());
            for field in fields.into_iter().flatten().map_while(Result::ok).filter(|field| !is_column(&field.key())) {
                let Column::Joined(_, names) = column else {
                    object.raw_key(field.raw_key()).extend_from_slice(field.value);
                    continue;
                };
                let name = names.name(position, &field.key(), |name| written.contains(name) || is_column(name))?;
                append(object.key(&name), field.value)?;
                written.insert(name);
            }
        }
        object.end();
        Ok(out.into())
    }
}

fn append(out: &mut Vec<u8>, value: &[u8]) -> Result<()> {
    out.extend_from_slice(value);
    if out.len() > MAX_REQUIRED_BYTES {
        let limit = MAX_REQUIRED_BYTES >> 20;
        return Err(Error::too_large(format!("a row takes more than {limit} MiB: name fewer columns")));
    }
    Ok(())
}
