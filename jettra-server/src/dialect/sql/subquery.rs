//! Subqueries in expressions: as values, in `EXISTS`, and in `IN`, `ANY` and `ALL`.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use sqlparser::ast::{self, BinaryOperator, Expr, SetExpr};

use super::binder::{Binder, Clause};
use super::expression::relation;
use super::scope::Shape;
use super::syntax::Way;
use crate::dialect::scalar::{Function, Relation, Scalar, SubqueryForm, Test};
use crate::dialect::select::{Derived, Output, Quantified, Query, Subquery};
use crate::dialect::text::Place;
use crate::error::Result;

/// Subqueries in the expressions of one statement, at any depth.
const MAX_SUBQUERIES: usize = 256;

impl Binder<'_> {
    pub fn exists(&mut self, query: &ast::Query) -> Result<Scalar> {
        let (table, _) = self.subquery_table(query, true)?;
        Ok(self.add_subquery(
            Subquery { table, quantified: None, is_temporal: false },
            SubqueryForm::Exists,
            Vec::new(),
        ))
    }

    pub fn scalar_subquery(&mut self, query: &ast::Query) -> Result<Scalar> {
        let (table, shape) = self.subquery_table(query, false)?;
        let ([column], false) = (&shape.columns[..], shape.is_open()) else {
            return Err(self.error("a subquery that is used as a value must have exactly one column"));
        };

        let subquery = Subquery { table, quantified: None, is_temporal: column.is_temporal };
        Ok(self.add_subquery(subquery, SubqueryForm::Value { is_id: column.is_id }, Vec::new()))
    }

    /// `left operator ANY (query)`, which includes `IN`. `ALL` is true unless the comparison is false for any row.
    pub fn quantified(
        &mut self,
        left: &Expr,
        operator: &BinaryOperator,
        query: &ast::Query,
        is_all: bool,
    ) -> Result<Scalar> {
        let (relation, is_negated) = match relation(operator) {
            Some(Relation::NotEqual) if is_all => (Relation::Equal, false),
            Some(relation) => (relation, is_all),
            None => return Err(self.error(format!("the operator {operator} is not supported with ANY or ALL"))),
        };
        let left = match left {
            Expr::Tuple(values) if relation == Relation::Equal => &values[..],
            one => std::slice::from_ref(one),
        };
        let values = left.iter().map(|value| self.scalar(value)).collect::<Result<Vec<_>>>()?;

        let (table, shape) = self.subquery_table(query, false)?;
        if shape.is_open() || shape.columns.len() != values.len() {
            return Err(
                self.error("the subquery of IN, ANY or ALL must have exactly one column for each value on its left")
            );
        }
        // The planner searches it for matches and for NULL.
        table.uses.store(2, Relaxed);

        let mut any = self.row_comparison(&values, relation, &shape)?;
        if is_negated {
            any.condition = Scalar::Test(Test::Not, vec![any.condition]);
            any.is_membership = false;
        }
        let any =
            self.add_subquery(Subquery { table, quantified: Some(any), is_temporal: false }, SubqueryForm::Any, values);
        Ok(if is_all { Scalar::Test(Test::Not, vec![any]) } else { any })
    }

    fn row_comparison(&mut self, values: &[Scalar], relation: Relation, shape: &Shape) -> Result<Quantified> {
        let mut is_membership = values.len() == 1 && relation == Relation::Equal;
        let mut operands = Vec::new();
        let mut columns = Vec::new();
        let mut comparisons = Vec::new();

        for (value, column) in values.iter().zip(&shape.columns) {
            let number = self.new_parameter();
            let operand =
                if value.reads_row() { Scalar::Outer { number, is_id: value.is_id() } } else { value.clone() };
            let field = Scalar::Field { place: 0, path: self.path_below(&column.key, &[])? };
            operands.push(number);
            columns.push(field.clone());

            let mut sides = [operand, field];
            if self.model.is_json() && (column.is_temporal || self.is_temporal(value)) {
                sides = sides.map(|side| Scalar::Call(Function::Chronological, vec![side]));
                is_membership = false;
            }
            comparisons.push(self.compared(relation, sides)?);
        }
        Ok(Quantified { operands, columns, condition: Scalar::Test(Test::And, comparisons), is_membership })
    }

    fn subquery_table(&mut self, query: &ast::Query, is_exists: bool) -> Result<(Arc<Derived>, Shape)> {
        if let SetExpr::Select(select) = &*query.body {
            self.see(Place::of(select.select_token.0.span.start));
        }
        if matches!(self.clause, Clause::Constant | Clause::Set | Clause::Returning) {
            return Err(self.error("a subquery is not supported in VALUES, SET, LIMIT or RETURNING"));
        }
        self.shared.subqueries += 1;
        if self.shared.subqueries > MAX_SUBQUERIES {
            return Err(self.error(format!("the statement has more than {MAX_SUBQUERIES} subqueries")));
        }

        self.derive(|binder| {
            binder.flattens_stars = false;
            let mut bound = binder.query(query, Way::Sql, None)?;
            // Without its columns, `EXISTS (SELECT * …)` keeps only the fields of its conditions in a hash table.
            if let Query::Block(block) = &mut bound.query
                && is_exists
                && !block.is_distinct
            {
                block.output = Output::Columns(Vec::new());
            }
            Ok(bound)
        })
    }

    fn add_subquery(&mut self, subquery: Subquery, form: SubqueryForm, mut operands: Vec<Scalar>) -> Scalar {
        operands.extend(self.arguments(&subquery.table.parameters));
        self.subqueries.0.push(subquery);
        Scalar::Test(Test::Subquery(self.subqueries.0.len() - 1, form), operands)
    }
}
