//! `UNION`, `INTERSECT` and `EXCEPT`.

use sqlparser::ast::{self, SetExpr, SetQuantifier};

use super::builder::{Bound, Builder};
use crate::dialect::data_type::DataType;
use crate::dialect::select::{Combination, Query, SetOperator};
use crate::dialect::sql::names::Shape;
use crate::document::ValueModel;
use crate::error::Result;
use crate::query::logical::RowKey;

impl Builder<'_, '_> {
    pub(super) fn operand(&mut self, body: &SetExpr) -> Result<Bound> {
        let (bound, parameters) = self.nested(|builder| builder.body(body))?;
        parameters.into_iter().for_each(|number| self.context.names.add_parameter(number));
        Ok(bound)
    }

    /// The tree of a chain of operations is as deep as the chain is long, so it is taken apart in a loop.
    pub(super) fn compound(&mut self, mut body: &SetExpr) -> Result<Bound> {
        let mut operations = Vec::new();
        while let SetExpr::SetOperation { left, op, set_quantifier, right } = body {
            let operator = match op {
                ast::SetOperator::Union => SetOperator::Union,
                ast::SetOperator::Intersect => SetOperator::Intersect,
                ast::SetOperator::Except | ast::SetOperator::Minus => SetOperator::Except,
            };
            operations.push((operator, *set_quantifier, right));
            body = left;
        }

        let Bound { query, mut shape } = self.operand(body)?;
        let mut others = Vec::new();
        for (operator, quantifier, right) in operations.into_iter().rev() {
            let right = self.operand(right)?;
            others.push(self.combination(&mut shape, operator, quantifier, right)?);
        }
        Ok(Bound { query: Query::Compound(Box::new(query), others), shape })
    }

    /// Adds an operand to a result of this `shape`. Columns correspond by position, and keep their first names.
    pub(super) fn combination(
        &self,
        shape: &mut Shape,
        operator: SetOperator,
        quantifier: SetQuantifier,
        mut right: Bound,
    ) -> Result<Combination> {
        let is_distinct = match quantifier {
            SetQuantifier::None | SetQuantifier::Distinct => true,
            SetQuantifier::All => false,
            SetQuantifier::ByName | SetQuantifier::AllByName | SetQuantifier::DistinctByName => {
                return Err(self.input.unsupported("BY NAME", "list the columns in the same order"));
            }
        };
        self.check_columns(shape, &right.shape, operator.name())?;

        let model = self.input.model();
        let mut conversions = Vec::new();
        for (column, other) in shape.columns.iter_mut().zip(&mut right.shape.columns) {
            let either = union_type(&column.data_type, &other.data_type, model);
            conversions.push(either.equality_key());
            column.data_type = match operator {
                SetOperator::Union => either,
                // The rows are those of the left side.
                _ if other.data_type.is_temporal() => column.data_type.clone(),
                _ => column.data_type.clone().lenient(),
            };
            other.key.clone_from(&column.key);
        }

        if shape.is_open() {
            shape.collections.extend(right.shape.collections);
            shape.collections.sort();
            shape.collections.dedup();
            return Ok(Combination { operator, is_distinct, query: right.query, key: RowKey::default() });
        }
        right.apply_keys();
        Ok(Combination { operator, is_distinct, query: right.query, key: RowKey::new(conversions) })
    }

    fn check_columns(&self, left: &Shape, right: &Shape, operator: &str) -> Result<()> {
        if left.is_open() || right.is_open() {
            let names = |shape: &Shape| shape.columns.iter().map(|column| column.name.clone()).collect::<Vec<_>>();
            if left.is_open() != right.is_open() || names(left) != names(right) {
                let message =
                    format!("with *, both sides of {operator} need * and the same column names: name the columns");
                return Err(self.input.error(message));
            }
        } else if left.columns.len() != right.columns.len() {
            let message =
                format!("the sides of {operator} have {} and {} columns", left.columns.len(), right.columns.len());
            return Err(self.input.error(message));
        }
        Ok(())
    }
}

/// The type of a column that has the values of two others.
pub(super) fn union_type(one: &DataType, other: &DataType, model: ValueModel) -> DataType {
    let either = one.clone().or(other.clone(), model);
    if one.is_temporal() && other.is_temporal() { either } else { either.lenient() }
}
