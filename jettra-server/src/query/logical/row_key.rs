//! The key by which `DISTINCT` and set operations compare rows.

use std::sync::Arc;

use crate::document::expression::sql::Conversion;
use crate::document::value::compose::ArrayWriter;
use crate::document::{Collation, Value};

/// The conversion of each column, by its position. By default, rows are compared as they are.
#[derive(Debug, Clone, Default)]
pub struct RowKey(Option<Arc<[Option<Conversion>]>>);

impl RowKey {
    pub(crate) fn new(conversions: Vec<Option<Conversion>>) -> RowKey {
        RowKey(conversions.iter().any(Option::is_some).then(|| conversions.into()))
    }

    pub(crate) fn conversion(&self, position: usize) -> Option<Conversion> {
        *self.0.as_ref()?.get(position)?
    }

    pub(in crate::query) fn of(&self, row: Value<'_>, collation: &Collation) -> Vec<u8> {
        let Some(conversions) = &self.0 else { return collation.key(row) };

        let mut converted = Vec::with_capacity(row.len());
        let mut array = ArrayWriter::new(&mut converted);
        for ((_, value), conversion) in row.members().zip(conversions.iter()) {
            match conversion {
                Some(conversion) => array.push(conversion.apply(value).as_deref().unwrap_or(b"null")),
                None => array.push(&value),
            }
        }
        array.end();
        collation.key(row.model().value(&converted))
    }
}
