//! Sort keys.

use bytes::Bytes;

use crate::document::expression::{Evaluated, Expression};
use crate::document::path::Path;
use crate::document::{Collation, Sort, ValueModel, sort};
use crate::error::Result;

/// What a sort stage orders by.
#[derive(Debug, Clone)]
pub enum SortKey {
    /// The values at some paths, and then `_id`.
    Paths(Sort),
    /// The whole value of the row.
    Value,
    /// The key that [`Operator::Output`](super::Operator::Output) appended.
    Appended,
    /// Random numbers. With a seed, every plan must select the same rows; without one, each run draws its own.
    Random { seed: Option<u64> },
}

/// One term of SQL's `ORDER BY`. A missing field and null are both NULL.
#[derive(Debug, Clone)]
pub struct OrderKey {
    pub by: OrderBy,
    pub is_descending: bool,
    pub has_nulls_first: bool,
    pub collation: Collation,
}

#[derive(Debug, Clone)]
pub enum OrderBy {
    /// A path of the document in this column. As in an index, an array counts by its least or greatest element.
    Field(usize, Path),
    Expression(Expression),
}

impl OrderKey {
    /// A byte that puts a missing field before null, as a `json` index does. `None` if no index could serve the term.
    pub(in crate::query) fn presence(&self, document: &[u8], model: ValueModel) -> Option<u8> {
        let OrderBy::Field(0, path) = &self.by else { return None };
        let is_present = path.any(model.value(document), &mut |_| true);
        (self.has_nulls_first != self.is_descending).then_some(u8::from(is_present != self.is_descending))
    }

    /// The value by which a row sorts.
    pub(in crate::query) fn value<'a>(&'a self, row: &'a [Bytes], model: ValueModel) -> Result<Evaluated<'a>> {
        Ok(match &self.by {
            OrderBy::Field(column, path) => row
                .get(*column)
                .and_then(|document| sort::extreme(path, model.value(document), self.is_descending, &self.collation))
                .map(Into::into),
            OrderBy::Expression(expression) => expression.evaluate_row(row)?,
        })
    }

    /// Appends the key for a row, and returns whether its value is NULL.
    pub(in crate::query) fn push(&self, key: &mut Vec<u8>, row: &[Bytes], model: ValueModel) -> Result<bool> {
        let value = self.value(row, model)?;
        let value = value.as_deref().filter(|value| !model.value(value).is_null());
        key.push(u8::from(value.is_none() != self.has_nulls_first));
        self.collation.push_key(key, value, self.is_descending, model);
        Ok(value.is_none())
    }
}
