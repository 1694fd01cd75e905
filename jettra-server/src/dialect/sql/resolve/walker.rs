//! The state of resolving one expression.

use std::collections::HashMap;
use std::sync::Arc;

use sqlparser::ast::{self, Expr, OrderByExpr, OrderByOptions, OrderBySort};

use crate::dialect::scalar::{Function, Scalar, Test};
use crate::dialect::select::{Derived, EXPANSION};
use crate::dialect::sql::clause::Clause;
use crate::dialect::sql::compile;
use crate::dialect::sql::context::Context;
use crate::dialect::sql::input::Input;
use crate::dialect::sql::lower::{Collected, Mode};
use crate::dialect::sql::names::Shape;
use crate::dialect::sql::term::{Kind, Term, Typed};
use crate::document::expression::sql::{Direction, similarity_of};
use crate::error::Result;
use crate::query::logical::Frame;

/// Binds a subquery. The flag says that only the existence of its rows matters.
type BindSubquery = fn(&mut Context<'_>, &ast::Query, bool) -> Result<(Arc<Derived>, Shape)>;

/// The `WINDOW` clause, by lowercase name.
pub(in crate::dialect::sql) type NamedWindows = HashMap<String, WindowDefinition>;

/// The operand of `OVER`.
#[derive(Clone, Default)]
pub(in crate::dialect::sql) struct WindowDefinition {
    pub(super) partition: Vec<Term>,
    pub(super) order: Vec<(Term, Direction)>,
    pub(super) frame: Option<Frame>,
}

pub(in crate::dialect::sql) struct Walker<'w, 'a> {
    pub(super) input: &'a Input<'a>,
    pub(super) context: &'w mut Context<'a>,
    pub(super) windows: &'w NamedWindows,
    pub(super) bind_subquery: BindSubquery,
    pub(super) clause: Clause,
    /// The number of open expressions in this clause.
    pub(super) depth: usize,
    /// The number of names without quotes so far.
    pub(super) unquoted_names: usize,
}

impl<'w, 'a> Walker<'w, 'a> {
    pub fn new(
        context: &'w mut Context<'a>,
        windows: &'w NamedWindows,
        bind_subquery: BindSubquery,
        clause: Clause,
    ) -> Self {
        Walker { input: context.input, context, windows, bind_subquery, clause, depth: 0, unquoted_names: 0 }
    }

    /// Resolves a part of the expression under the rules of another clause.
    pub(super) fn in_clause<T>(&mut self, clause: Clause, part: impl FnOnce(&mut Self) -> Result<T>) -> Result<T> {
        let outer = std::mem::replace(&mut self.clause, clause);
        let result = part(self);
        self.clause = outer;
        result
    }

    pub(super) fn operation(&self, kind: Kind, operands: Vec<Term>) -> Term {
        Term::operation(kind, operands, self.input.place())
    }

    pub(super) fn test(&self, test: Test, operands: Vec<Term>) -> Term {
        self.operation(Kind::Test(test), operands)
    }

    pub(super) fn negated_if(&self, is_negated: bool, test: Term) -> Term {
        if is_negated { self.test(Test::Not, vec![test]) } else { test }
    }

    pub(super) fn literal(&self, literal: Scalar) -> Term {
        Term::value(Typed::constant(literal, self.input.model()), self.input.place())
    }

    pub(super) fn expressions<'e>(&mut self, expressions: impl IntoIterator<Item = &'e Expr>) -> Result<Vec<Term>> {
        expressions.into_iter().map(|expression| self.expression(expression)).collect()
    }

    /// The value of an expression that may not read a row.
    pub fn constant(&mut self, expression: &Expr) -> Result<Scalar> {
        let term = self.in_clause(Clause::Constant, |walker| walker.expression(expression))?;
        let mode = Mode { may_be_replicated: false };
        let value = compile::finish(term, mode, self.context, &mut Collected::default())?;
        self.input.fold(value.scalar)
    }

    /// Like [`Self::constant`]; `None` if the value is not an integer.
    pub fn constant_integer(&mut self, expression: &Expr) -> Result<Option<i64>> {
        Ok(self.constant(expression)?.constant(self.input.model()).and_then(|value| value.integer()))
    }

    /// The column at a position that counts from 1.
    pub fn numbered_column(&mut self, number: &str) -> Result<Term> {
        // The number of columns of `*` is unknown.
        let position = number.parse::<usize>().ok().and_then(|number| number.checked_sub(1));
        let position = position.filter(|_| !self.context.names.has_star());
        let column = position.map_or(Ok(None), |position| self.column(position))?;
        column.ok_or_else(|| self.input.error(format!("there is no column {number}")))
    }

    /// A column in place of its name or its number.
    pub(super) fn column(&mut self, position: usize) -> Result<Option<Term>> {
        let Some(column) = self.context.names.columns().get(position) else { return Ok(None) };
        let value = column.value.clone();

        let is_expanded = value.scalar.has(&|part| matches!(part, Scalar::Field { place: EXPANSION, .. }));
        if is_expanded && self.clause != Clause::OrderBy {
            let message = "only ORDER BY can refer to a column with UNNEST or GENERATE_SERIES: move the call to FROM";
            return Err(self.input.error(message));
        }
        if value.scalar.has(&|part| matches!(part, Scalar::Window { .. })) {
            self.check_window_allowed()?;
        }

        self.context.counters.add_copy(value.scalar.size())?;
        Ok(Some(Term::value(value, self.input.place())))
    }

    /// An item of `ORDER BY`, whose expression `resolve` reads.
    pub fn order_item(
        &mut self,
        item: &OrderByExpr,
        resolve: fn(&mut Self, &Expr) -> Result<Term>,
    ) -> Result<(Term, Direction)> {
        let OrderByExpr { expr, options: OrderByOptions { sort, nulls_first }, with_fill } = item;
        self.input.reject(&[
            (with_fill.is_some(), "WITH FILL", ""),
            (matches!(sort, Some(OrderBySort::Using(_))), "USING", "use ASC or DESC"),
        ])?;
        let key = resolve(self, expr)?;

        // A document without a vector must not be the nearest one.
        let is_distance = match &key.kind {
            Kind::Value(column) => column.similarity().is_some(),
            Kind::Call(Function::Named(function)) => similarity_of(function.name).is_some(),
            _ => false,
        };
        let is_descending = matches!(sort, Some(OrderBySort::Desc));
        Ok((key, Direction { is_descending, has_nulls_first: nulls_first.unwrap_or(!is_descending && !is_distance) }))
    }
}
