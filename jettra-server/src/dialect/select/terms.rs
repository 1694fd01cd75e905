//! The terms of `GROUP BY` and `ORDER BY`, and aggregates.

use std::borrow::Cow;

use crate::dialect::scalar::{Function, Scalar};
use crate::document::expression::sql::Direction;
use crate::document::{Collation, ValueModel};
use crate::error::Error;
use crate::query::logical::{Accumulator, OrderBy, OrderKey, Summary};

/// `GROUP BY` and the aggregates. The row of a group has the aggregates first, then the keys.
#[derive(Debug, Clone, Default)]
pub(in crate::dialect) struct Groups {
    pub keys: Vec<Scalar>,
    pub aggregates: Vec<Aggregate>,
    /// For `ROLLUP` and the like, the positions of the keys in each grouping set. The other keys are NULL.
    pub sets: Vec<Vec<usize>>,
}

#[derive(Debug, Clone, PartialEq)]
pub(in crate::dialect) struct Aggregate {
    pub summary: Summary,
    pub of: Scalar,
    pub is_distinct: bool,
    /// A computed truth value, as in `SUM(a > 1)`, counts as a number. A stored one does not.
    pub counts_truth: bool,
    /// The error if it skips text that spells a number.
    pub text_error: Option<Error>,
    /// The name of an ungrouped column; empty for a call.
    pub column: String,
}

/// One term of `ORDER BY`.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::dialect) struct Order {
    pub by: Scalar,
    pub is_descending: bool,
    pub has_nulls_first: bool,
}

impl Groups {
    pub fn scalars(&mut self) -> impl Iterator<Item = &mut Scalar> {
        self.keys.iter_mut().chain(self.aggregates.iter_mut().map(|aggregate| &mut aggregate.of))
    }

    /// The key that a column of a group's row has.
    pub fn key_at(&self, column: usize) -> Option<&Scalar> {
        self.keys.get(column.checked_sub(self.aggregates.len())?)
    }
}

impl Aggregate {
    /// An ungrouped column, which must have one value in each group.
    pub fn single(of: Scalar, name: &str) -> Aggregate {
        Aggregate {
            summary: Summary::Single,
            of,
            is_distinct: false,
            counts_truth: false,
            text_error: None,
            column: name.to_owned(),
        }
    }

    pub fn least(of: Scalar) -> Aggregate {
        Aggregate { summary: Summary::Least, ..Aggregate::single(of, "") }
    }

    pub(super) fn lower(&self, model: ValueModel) -> Accumulator {
        Accumulator::sql(self.summary, self.of.lower(model), self.is_distinct, self.counts_truth)
            .named(&self.column)
            .rejecting_numeric_text(self.text_error.clone())
    }

    /// The aggregate for a grouping set, which has the keys at these positions.
    pub(super) fn in_set(&self, set: &[usize]) -> Cow<'_, Aggregate> {
        let Scalar::Call(Function::Grouping(keys), _) = &self.of else { return Cow::Borrowed(self) };
        let omitted = keys.iter().fold(0_u32, |bits, key| bits << 1 | u32::from(!set.contains(key)));
        Cow::Owned(Aggregate::least(Scalar::literal(omitted.to_string().into_bytes())))
    }
}

impl Order {
    pub fn new(by: Scalar, Direction { is_descending, has_nulls_first }: Direction) -> Order {
        Order { by, is_descending, has_nulls_first }
    }

    pub(super) fn lower(&self, model: ValueModel) -> OrderKey {
        let by = match &self.by {
            Scalar::Field { place, path } => OrderBy::Field(*place, path.clone()),
            scalar => OrderBy::Expression(scalar.lower(model)),
        };
        OrderKey {
            by,
            is_descending: self.is_descending,
            has_nulls_first: self.has_nulls_first,
            collation: Collation::default(),
        }
    }
}
