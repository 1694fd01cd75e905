//! What a row is shown as.

use std::collections::HashSet;

use bytes::Bytes;

use super::order::Keyed;
use crate::dialect::scalar::Scalar;
use crate::document::json::{Fields, push_string};
use crate::document::{Value, ValueModel};
use crate::error::{Error, Result};
use crate::query::Budget;
use crate::query::budget::MEMORY;

/// What a row is shown as.
#[derive(Debug, Clone)]
pub(in crate::dialect) enum Output {
    /// `*` of one collection: the document as it is.
    Document,
    /// An object with these columns.
    Columns(Vec<Column>),
}

#[derive(Debug, Clone)]
pub(in crate::dialect) enum Column {
    /// A member with this name; `null` where the value is NULL.
    Named(String, Scalar),
    /// The members of the row's first document, but for those that have the name of a column.
    Members,
}

impl Output {
    /// The row as a JSON object.
    pub fn write(&self, row: &[Bytes], model: ValueModel) -> Result<Bytes> {
        let columns = match self {
            Output::Document => return Ok(row.first().cloned().unwrap_or_default()),
            Output::Columns(columns) => columns,
        };
        let mut out = vec![b'{'];
        let comma = |out: &mut Vec<u8>| {
            if out.len() > 1 {
                out.push(b',');
            }
        };
        for column in columns {
            match column {
                Column::Named(name, scalar) => {
                    comma(&mut out);
                    push_string(&mut out, name);
                    out.push(b':');
                    out.extend_from_slice(scalar.value(row, model)?.as_deref().unwrap_or(b"null"));
                    if out.len() > MEMORY {
                        let most = MEMORY >> 20;
                        return Err(Error::too_large(format!("a row takes more than {most} MiB: name fewer columns")));
                    }
                }
                Column::Members => {
                    let document = row.first().map(|document| &**document).unwrap_or_default();
                    let is_column = |key: &str| {
                        columns.iter().any(|column| matches!(column, Column::Named(name, _) if name == key))
                    };
                    // A stored document was checked before: a field that cannot be read does not exist.
                    for field in Fields::of_object(document).into_iter().flatten().map_while(|field| field.ok()) {
                        if !is_column(&field.key()) {
                            comma(&mut out);
                            out.push(b'"');
                            out.extend_from_slice(field.raw_key().as_bytes());
                            out.extend_from_slice(b"\":");
                            out.extend_from_slice(field.value);
                        }
                    }
                }
            }
        }
        out.push(b'}');
        Ok(out.into())
    }
}

/// Values that were there before, by a hash of their sortable bytes: `1` and `1.0` are one.
pub(super) struct Seen<'a> {
    hashes: HashSet<[u8; 32]>,
    clause: &'static str,
    budget: &'a Budget<'a>,
}

impl<'a> Seen<'a> {
    pub fn new(clause: &'static str, budget: &'a Budget<'a>) -> Self {
        Seen { hashes: HashSet::new(), clause, budget }
    }

    /// Whether a value was not there before; from now on it was.
    pub fn is_new(&mut self, value: Value<'_>) -> Result<bool> {
        let is_new = self.hashes.insert(*blake3::hash(&value.order_key()).as_bytes());
        if is_new {
            self.budget.take(2 * size_of::<[u8; 32]>(), || self.clause.to_owned())?;
        }
        Ok(is_new)
    }
}

/// The rows, of equal ones the first.
pub(super) fn distinct<'a>(
    rows: impl Iterator<Item = Result<(Vec<u8>, Bytes)>> + 'a,
    budget: &'a Budget<'a>,
    model: ValueModel,
) -> Keyed<'a> {
    let mut seen = Seen::new("SELECT DISTINCT", budget);
    Box::new(rows.filter_map(move |row| {
        let new = |row: (Vec<u8>, Bytes)| Ok(seen.is_new(model.value(&row.1))?.then_some(row));
        row.and_then(new).transpose()
    }))
}
