//! The operands of `$setWindowFields` and of SQL's `OVER`.
//!
//! - `frame`: the rows that a function reads
//! - `parse`: the syntax of `$setWindowFields`; `functions`: the table of its functions

mod frame;
mod functions;
mod parse;

pub use frame::{Frame, FrameBound};
#[cfg(test)]
pub(crate) use functions::reference;

use super::accumulator::Accumulator;
use super::order::{OrderBy, OrderKey};
use crate::document::expression::Expression;
use crate::document::number::numeric::Numeric;
use crate::document::path::Path;
use crate::document::path::field_set::FieldSet;
use crate::document::projection::reshape::Shape;
use crate::document::sort::SortPart;
use crate::document::{Collate, Collation, Sort};

/// Sorts rows by partition and order, and adds values to each that are computed from its partition.
#[derive(Debug, Clone)]
pub struct Window {
    /// Null and a missing value are equal. Without keys, all rows form one partition.
    pub partition: Vec<Expression>,
    pub order: WindowOrder,
    /// The requirements of the functions and frames on the only `sortBy` field.
    pub key_types: Vec<KeyType>,
    pub outputs: Vec<WindowOutput>,
    /// Stores the results in the document. Without it, they are appended to the row as columns.
    pub into: Option<Shape>,
    /// The fields of the first column that this stage or a later one reads.
    pub needed: FieldSet,
    /// Whether the input is in order already.
    pub is_sorted: bool,
}

/// The order within a partition. Rows with equal keys are *peers*.
#[derive(Debug, Clone)]
pub enum WindowOrder {
    /// `sortBy`. Peers are ordered like the ties of `$sort`. Without paths, they keep the order of the input.
    Paths(Sort),
    /// `ORDER BY`. Peers keep the order of the input.
    Keys(Vec<OrderKey>),
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KeyType {
    Number,
    Date,
    NumberOrDate,
}

#[derive(Debug, Clone)]
pub struct WindowOutput {
    pub function: WindowFunction,
    /// Ranks, shifts, fills and the moving average ignore it.
    pub frame: Frame,
}

#[derive(Debug, Clone)]
pub enum WindowFunction {
    RowNumber,
    Rank,
    DenseRank,
    PercentRank,
    CumeDist,
    /// The number of the row's bucket, of this many.
    Ntile(u64),
    /// The value `by` rows later. Outside the partition, it is `default` for the current row, or null.
    Shift {
        value: Expression,
        by: i64,
        default: Option<Expression>,
    },
    /// The value for this row of the frame, counted from 1.
    Nth(Expression, u64),
    Last(Expression),
    Aggregate(Accumulator),
    /// `pair` yields an array of two numbers.
    Covariance {
        pair: Expression,
        is_sample: bool,
    },
    /// With the milliseconds of the unit, if the sort key is a date.
    Derivative(Expression, Option<i64>),
    /// With the milliseconds of the unit, if the sort key is a date.
    Integral(Expression, Option<i64>),
    /// With the weight of the current row.
    ExpMovingAvg(Expression, Numeric),
    Locf(Expression),
    LinearFill(Expression),
}

impl Window {
    /// The window of `OVER`, which appends one column for each output.
    pub fn sql(partition: Vec<Expression>, order: Vec<OrderKey>, outputs: Vec<WindowOutput>) -> Window {
        let order = WindowOrder::Keys(order);
        Window { partition, order, key_types: Vec::new(), outputs, into: None, needed: FieldSet::ALL, is_sorted: false }
    }

    /// Adds the top-level fields that it reads.
    pub(super) fn add_inputs(&self, fields: &mut FieldSet) {
        self.partition.iter().for_each(|key| key.add_inputs(fields));

        match &self.order {
            WindowOrder::Paths(sort) => {
                sort.parts.iter().for_each(|part| fields.add_path(&part.path));
                fields.add("_id");
            }
            WindowOrder::Keys(keys) => {
                for key in keys {
                    match &key.by {
                        OrderBy::Field(0, path) => fields.add_path(path),
                        OrderBy::Field(..) => {}
                        OrderBy::Expression(expression) => expression.add_inputs(fields),
                    }
                }
            }
        }

        for WindowOutput { function, .. } in &self.outputs {
            function.argument().into_iter().for_each(|argument| argument.add_inputs(fields));
            match function {
                WindowFunction::Aggregate(accumulator) => accumulator.add_inputs(fields),
                WindowFunction::Shift { default: Some(default), .. } => default.add_inputs(fields),
                _ => {}
            }
        }
    }

    /// Whether the operator has to sort its input.
    pub fn sorts(&self) -> bool {
        let has_order = match &self.order {
            WindowOrder::Paths(sort) => !sort.parts.is_empty(),
            WindowOrder::Keys(keys) => !keys.is_empty(),
        };
        !self.is_sorted && (has_order || !self.partition.is_empty())
    }

    /// Whether the first sort key is descending.
    pub fn is_descending(&self) -> bool {
        match &self.order {
            WindowOrder::Paths(sort) => sort.parts.first().is_some_and(|part| part.is_descending),
            WindowOrder::Keys(keys) => keys.first().is_some_and(|key| key.is_descending),
        }
    }

    /// Whether a function or a frame computes with the sort key.
    pub fn has_distances(&self) -> bool {
        let mut bounds = self.outputs.iter().flat_map(|output| [output.frame.start, output.frame.end]);
        !self.key_types.is_empty() || bounds.any(|bound| matches!(bound, FrameBound::Range(_) | FrameBound::Time(..)))
    }

    /// Whether the sort key may be a date string, whose order as text need not be chronological.
    pub fn sorts_by_instant(&self) -> bool {
        matches!(&self.order, WindowOrder::Paths(sort) if sort.model().is_json())
            && self.key_types.iter().any(|key_type| *key_type != KeyType::Number)
    }

    /// Whether a filter on this path keeps or removes whole partitions, given that it treats equal values alike.
    pub fn is_partitioned_by(&self, path: &Path) -> bool {
        let is_preserved = |into: &Shape| path.names().take(1).all(|name| into.preserves(name));
        self.into.as_ref().is_some_and(is_preserved)
            && self.partition.iter().any(|key| key.as_path().as_ref() == Some(path))
    }

    /// The `$sort` that gives the order of the operator, if there is one.
    pub fn as_sort(&self) -> Option<Sort> {
        let WindowOrder::Paths(sort) = &self.order else { return None };
        let path = match &self.partition[..] {
            _ if sort.parts.is_empty() || self.sorts_by_instant() => return None,
            [] => return Some(sort.clone()),
            // In a `json` database, a sort separates missing fields from nulls.
            [key] if sort.model().is_bson() => key.as_path()?,
            _ => return None,
        };

        let others = sort.parts.iter().filter(|part| part.path != path).cloned();
        let first = SortPart { path: path.clone(), is_descending: false };
        let mut combined = Sort::new(std::iter::once(first).chain(others).collect(), sort.model());
        combined.collate(&sort.collation);
        Some(combined)
    }
}

impl WindowFunction {
    /// The expression that is evaluated for each row. An accumulator evaluates its own.
    pub fn argument(&self) -> Option<&Expression> {
        match self {
            Self::Shift { value, .. }
            | Self::Nth(value, _)
            | Self::Last(value)
            | Self::Covariance { pair: value, .. }
            | Self::Derivative(value, _)
            | Self::Integral(value, _)
            | Self::ExpMovingAvg(value, _)
            | Self::Locf(value)
            | Self::LinearFill(value) => Some(value),
            _ => None,
        }
    }
}

impl Collate for Window {
    fn collate(&mut self, collation: &Collation) {
        self.partition.collate(collation);
        match &mut self.order {
            WindowOrder::Paths(sort) => sort.collate(collation),
            WindowOrder::Keys(keys) => keys.collate(collation),
        }
        self.outputs.iter_mut().for_each(|output| output.function.collate(collation));
    }
}

impl Collate for WindowFunction {
    fn collate(&mut self, collation: &Collation) {
        match self {
            Self::Aggregate(accumulator) => accumulator.collate(collation),
            Self::Shift { value, default, .. } => {
                value.collate(collation);
                default.iter_mut().for_each(|default| default.collate(collation));
            }
            Self::Nth(value, _)
            | Self::Last(value)
            | Self::Covariance { pair: value, .. }
            | Self::Derivative(value, _)
            | Self::Integral(value, _)
            | Self::ExpMovingAvg(value, _)
            | Self::Locf(value)
            | Self::LinearFill(value) => value.collate(collation),
            Self::RowNumber | Self::Rank | Self::DenseRank | Self::PercentRank | Self::CumeDist | Self::Ntile(_) => {}
        }
    }
}
