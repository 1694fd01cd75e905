//! Subqueries in `IN` and `EXISTS`. They have their own scope and may not refer to the enclosing statement.

use sqlparser::ast::{Query, SetExpr};

use super::binder::{Binder, Clause};
use super::syntax::Way;
use crate::dialect::scalar::{Scalar, Test};
use crate::dialect::select::{Column, Output, Select, Subquery};
use crate::dialect::text::Place;
use crate::error::{Error, Result};

/// Subqueries in one statement, at any depth.
const MAX_SUBQUERIES: usize = 16;

impl Binder<'_> {
    /// `operand IN (query)`, or `EXISTS (query)` without an operand.
    pub fn subquery(&mut self, query: &Query, operand: Option<Scalar>) -> Result<Scalar> {
        self.see_query(query);
        if matches!(self.clause, Clause::Constant | Clause::Set | Clause::Returning) {
            return Err(self.error("a subquery is not supported in VALUES, SET, LIMIT or RETURNING"));
        }
        self.subquery_count += 1;
        if self.subquery_count > MAX_SUBQUERIES {
            return Err(self.error(format!("the statement has more than {MAX_SUBQUERIES} subqueries")));
        }
        let (select, unqualified) = self.nested(|binder| binder.select(query, Way::Sql))?;
        let columns = if let Output::Columns(columns) = &select.output { &columns[..] } else { &[] };
        let returns_ids = match columns {
            [Column::Named(_, column)] => column.is_id() || is_grouped_id(column, &select),
            _ if operand.is_some() => return Err(self.error("the subquery of IN must have exactly one column")),
            _ => false,
        };
        let outer = self.sources.iter().chain(&self.outer).map(|source| source.collection.clone()).collect();
        self.subqueries.0.push(Subquery { select, is_exists: operand.is_none(), returns_ids, unqualified, outer });
        Ok(Scalar::Test(Test::Subquery(self.subqueries.0.len() - 1), operand.into_iter().collect()))
    }

    /// The error for a subquery anywhere else.
    pub fn misplaced_subquery(&mut self, query: &Query) -> Error {
        self.see_query(query);
        self.error("subqueries are supported only in IN and EXISTS; use JOIN")
    }

    fn see_query(&mut self, query: &Query) {
        if let SetExpr::Select(select) = &*query.body {
            self.see(Place::of(select.select_token.0.span.start));
        }
    }
}

/// Whether a column is a key of `GROUP BY` that is `_id`.
fn is_grouped_id(column: &Scalar, select: &Select) -> bool {
    let (Scalar::Whole(place), Some(groups)) = (column, &select.groups) else { return false };
    place.checked_sub(groups.aggregates.len()).and_then(|key| groups.keys.get(key)).is_some_and(Scalar::is_id)
}
