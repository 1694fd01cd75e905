//! Subqueries in expressions: as values, in `EXISTS`, and in `IN`, `ANY` and `ALL`.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use sqlparser::ast::{self, Expr, SetExpr};

use super::walker::Walker;
use crate::dialect::scalar::{Relation, Scalar};
use crate::dialect::select::Derived;
use crate::dialect::sql::clause::Clause;
use crate::dialect::sql::names::Shape;
use crate::dialect::sql::term::{Kind, Subquery, SubqueryUsage, Term, Typed};
use crate::dialect::text::SourcePosition;
use crate::error::Result;

impl Walker<'_, '_> {
    pub(super) fn exists(&mut self, query: &ast::Query) -> Result<Term> {
        let (table, _) = self.subquery_table(query, true)?;
        Ok(self.subquery(table, SubqueryUsage::Exists, Vec::new()))
    }

    pub(super) fn scalar_subquery(&mut self, query: &ast::Query) -> Result<Term> {
        let (table, shape) = self.subquery_table(query, false)?;
        let ([column], false) = (&shape.columns[..], shape.is_open()) else {
            return Err(self.input.error("a subquery that is used as a value must have exactly one column"));
        };
        Ok(self.subquery(table, SubqueryUsage::Value(column.data_type.clone()), Vec::new()))
    }

    /// `left relation ANY (query)`, which includes `IN`. `ALL` is true unless the comparison is false for any row.
    pub(super) fn quantified(
        &mut self,
        left: &Expr,
        relation: Relation,
        query: &ast::Query,
        is_all: bool,
    ) -> Result<Term> {
        let is_not_in = is_all && relation == Relation::NotEqual;
        let relation = if is_not_in { Relation::Equal } else { relation };
        let values = match left {
            Expr::Tuple(values) if relation == Relation::Equal => self.expressions(values)?,
            one => vec![self.expression(one)?],
        };

        let (table, shape) = self.subquery_table(query, false)?;
        if shape.is_open() || shape.columns.len() != values.len() {
            let message = "the subquery of IN, ANY or ALL must have exactly one column for each value on its left";
            return Err(self.input.error(message));
        }
        // The planner searches it for matches and for NULL.
        table.uses.store(2, Relaxed);

        let mut columns = Vec::new();
        for column in shape.columns {
            let scalar = Scalar::Field { place: 0, path: self.input.path_below(&column.key, &[])? };
            columns.push(Typed { scalar, data_type: column.data_type });
        }
        let parameters = values.iter().map(|_| self.context.names.new_parameter()).collect();
        let usage = SubqueryUsage::Any { relation, is_negated: is_all && !is_not_in, columns, parameters };

        let any = self.subquery(table, usage, values);
        Ok(self.negated_if(is_all, any))
    }

    fn subquery_table(&mut self, query: &ast::Query, is_exists: bool) -> Result<(Arc<Derived>, Shape)> {
        if let SetExpr::Select(select) = &*query.body {
            self.input.move_to(SourcePosition::of(select.select_token.0.span.start));
        }
        if matches!(self.clause, Clause::Constant | Clause::Set | Clause::Returning) {
            return Err(self.input.error("a subquery is not supported in VALUES, SET, LIMIT or RETURNING"));
        }

        self.context.counters.add_subquery()?;
        (self.bind_subquery)(self.context, query, is_exists)
    }

    fn subquery(&mut self, table: Arc<Derived>, usage: SubqueryUsage, values: Vec<Term>) -> Term {
        let arguments = self.context.names.arguments(&table.parameters);
        self.operation(Kind::Subquery(Box::new(Subquery { table, arguments, usage })), values)
    }
}
