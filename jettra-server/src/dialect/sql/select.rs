//! `SELECT` and `FIND`: from the syntax tree to what is run. Each clause is served or refused by name.

use sqlparser::ast::{
    Distinct, Expr, GroupByExpr, LimitClause, Offset, OrderBy, OrderByExpr, OrderByKind, OrderByOptions, OrderBySort,
    Select as Clauses, SelectFlavor, Value, ValueWithSpan,
};

use super::binder::{Binder, Clause};
use super::nesting::Bound;
use super::syntax::Way;
use crate::dialect::scalar::Scalar;
use crate::dialect::select::{Block, Column, Order, Output, Query};
use crate::error::Result;

impl Binder<'_> {
    /// Adds the clauses after `QUALIFY`.
    pub fn finish_select(
        &mut self,
        mut select: Block,
        order_by: Option<&OrderBy>,
        limit_clause: Option<&LimitClause>,
    ) -> Result<Bound> {
        if let Some(OrderBy { kind, interpolate }) = order_by {
            self.refuse(&[(interpolate.is_some(), "INTERPOLATE", "")])?;
            let OrderByKind::Expressions(parts) = kind else {
                return Err(self.unsupported("ORDER BY ALL", "name the columns"));
            };
            self.check_length("parts of an order", parts.len())?;
            select.order = self.within(Clause::OrderBy, |binder| {
                parts.iter().map(|part| binder.order(part, Self::column_or)).collect()
            })?;
        }

        self.note_window_aliases();
        select.windows = std::mem::take(&mut self.windows);
        select.expansion = self.expansion.take();
        self.group(&mut select)?;
        select.assign_window_places();

        self.check_distinct(&select)?;
        (select.offset, select.limit) = self.limits(limit_clause)?;
        Ok(Bound { query: self.close(select), shape: std::mem::take(&mut self.shape) })
    }

    /// Gives a block the facts that were collected from its expressions.
    pub fn close(&mut self, mut block: Block) -> Query {
        block.unqualified = std::mem::take(&mut self.unqualified);
        block.subqueries = std::mem::take(&mut self.subqueries);
        block.is_correlated = !self.free.is_empty();

        // In a chain of joins whose fields are all qualified, released versions read a double-quoted word as text.
        let words = std::mem::take(&mut self.ambiguities);
        if !words.is_empty() && (block.sources.len() == 1 || !self.guessed.is_empty() || !block.has_written_order()) {
            for collection in self.scope.collections() {
                block.ambiguities.extend(words.iter().map(|word| (collection.clone(), word.clone())));
            }
        }
        Query::Block(Box::new(block))
    }

    /// The clauses from `SELECT` to `QUALIFY`.
    pub fn clauses(&mut self, clauses: &Clauses, way: Way) -> Result<Block> {
        let Clauses {
            select_token: _,
            optimizer_hints,
            distinct,
            select_modifiers,
            top,
            top_before_distinct: _,
            projection,
            exclude,
            into,
            from,
            lateral_views,
            prewhere,
            selection,
            connect_by,
            group_by,
            cluster_by,
            distribute_by,
            sort_by,
            having,
            named_window,
            qualify,
            window_before_qualify: _,
            value_table_mode,
            flavor,
        } = clauses;
        let (grouped, grouping) = match group_by {
            GroupByExpr::All(_) => return Err(self.unsupported("GROUP BY ALL", "name the fields")),
            GroupByExpr::Expressions(keys, modifiers) => (keys, modifiers),
        };
        self.refuse(&[
            (!optimizer_hints.is_empty(), "a hint", "EXPLAIN shows which index is used"),
            (select_modifiers.is_some(), "a modifier of SELECT", ""),
            (top.is_some(), "TOP", "use LIMIT"),
            (exclude.is_some(), "EXCLUDE", "name the columns"),
            (into.is_some(), "INTO", ""),
            (!lateral_views.is_empty(), "LATERAL", ""),
            (prewhere.is_some(), "PREWHERE", "use WHERE"),
            (!connect_by.is_empty(), "CONNECT BY", ""),
            (!grouping.is_empty(), "WITH ROLLUP", ""),
            (!cluster_by.is_empty() || !distribute_by.is_empty() || !sort_by.is_empty(), "this form of ORDER BY", ""),
            (value_table_mode.is_some(), "AS VALUE", ""),
            (*flavor != SelectFlavor::Standard, "FROM before SELECT", ""),
            (way == Way::Find && !grouped.is_empty(), "GROUP BY in FIND", "use SELECT"),
            (way == Way::Find && having.is_some(), "HAVING in FIND", "use SELECT"),
        ])?;
        let is_distinct = match distinct {
            None | Some(Distinct::All) => false,
            Some(Distinct::Distinct) => true,
            Some(Distinct::On(_)) => return Err(self.unsupported("DISTINCT ON", "use GROUP BY")),
        };

        let earlier_selects = self.shared.selects;
        let from = self.from(from, way)?;
        self.define_windows(named_window)?;
        let output = self.within(Clause::List, |binder| binder.list(projection))?;
        let condition = self.optional(Clause::Where, selection.as_ref())?;

        let groups = self.within(Clause::GroupBy, |binder| binder.group_by(grouped))?;
        self.grouped.clone_from(&groups.keys);
        // Each further grouping set repeats the queries that provide its input.
        self.count_queries(1 + groups.sets.len().saturating_sub(1) * (1 + self.shared.selects - earlier_selects), 0)?;
        let groups = (!grouped.is_empty() || having.is_some()).then_some(groups);

        let having = self.optional(Clause::Having, having.as_ref())?;
        let qualify = self.optional(Clause::Qualify, qualify.as_ref())?;
        let sources = self.scope.sources.iter().map(|named| named.source.clone()).collect();
        Ok(Block { from, condition, groups, having, qualify, output, is_distinct, ..Block::new(sources, self.model) })
    }

    fn optional(&mut self, clause: Clause, condition: Option<&Expr>) -> Result<Option<Scalar>> {
        condition.map(|condition| self.within(clause, |binder| binder.scalar(condition))).transpose()
    }

    /// An expression of `GROUP BY` or `ORDER BY`, where a number is the place of a column.
    pub fn column_or(&mut self, expression: &Expr) -> Result<Scalar> {
        let scalar = match expression {
            Expr::Value(ValueWithSpan { value: Value::Number(place, _), span: _ }) => {
                // Nobody knows how many columns `*` has.
                let column = place.parse::<usize>().ok().and_then(|place| place.checked_sub(1));
                let column = column.filter(|_| self.stars.is_empty());
                let column = column.map_or(Ok(None), |column| self.copy(column))?;
                column.ok_or_else(|| self.error(format!("there is no column {place}")))?
            }
            expression => self.scalar(expression)?,
        };
        if !scalar.reads_row() && self.columns.iter().all(|column| column.scalar != scalar) {
            return Err(self.error("cannot order or group by a constant: name a field or a column"));
        }
        if self.clause == Clause::GroupBy && scalar.has(&|part| matches!(part, Scalar::Whole(_))) {
            return Err(self.error("an aggregate is not allowed in GROUP BY"));
        }
        Ok(scalar)
    }

    /// A term of `ORDER BY`, whose expression `bind` resolves.
    pub fn order(&mut self, part: &OrderByExpr, bind: fn(&mut Self, &Expr) -> Result<Scalar>) -> Result<Order> {
        let OrderByExpr { expr, options: OrderByOptions { sort, nulls_first }, with_fill } = part;
        self.refuse(&[
            (with_fill.is_some(), "WITH FILL", ""),
            (matches!(sort, Some(OrderBySort::Using(_))), "USING", "use ASC or DESC"),
        ])?;
        let is_descending = matches!(sort, Some(OrderBySort::Desc));
        let by = bind(self, expr)?;
        // A document without a vector must not be the nearest one.
        let has_nulls_first = nulls_first.unwrap_or(!is_descending && by.similarity().is_none());
        Ok(Order { by, is_descending, has_nulls_first })
    }

    /// Equal rows are one, so only what is shown can put them in order.
    fn check_distinct(&self, select: &Block) -> Result<()> {
        let is_shown = |part: &Order| match &select.output {
            Output::Document => true,
            Output::Columns(columns) => columns.iter().any(|column| match column {
                Column::Named(_, scalar) => *scalar == part.by,
                Column::Members(_) => true,
            }),
        };
        if select.is_distinct && !self.shared.is_provisional && !select.order.iter().all(is_shown) {
            return Err(self.error("SELECT DISTINCT can be ordered only by its columns: add this one to the list"));
        }
        Ok(())
    }

    /// How many rows are skipped, and how many are wanted.
    fn limits(&mut self, clause: Option<&LimitClause>) -> Result<(usize, Option<usize>)> {
        match clause {
            None => Ok((0, None)),
            Some(LimitClause::OffsetCommaLimit { offset, limit }) => {
                Ok((self.count("OFFSET", offset)?, Some(self.count("LIMIT", limit)?)))
            }
            Some(LimitClause::LimitOffset { limit, offset, limit_by }) => {
                self.refuse(&[(!limit_by.is_empty(), "LIMIT BY", "")])?;
                let offset = offset.as_ref().map_or(Ok(0), |Offset { value, rows: _ }| self.count("OFFSET", value))?;
                Ok((offset, limit.as_ref().map(|limit| self.count("LIMIT", limit)).transpose()?))
            }
        }
    }

    /// Binds an expression that may not read a row; `None` if its value is not an integer.
    pub fn constant_integer(&mut self, expression: &Expr) -> Result<Option<i64>> {
        let scalar = self.within(Clause::Constant, |binder| binder.folded_scalar(expression))?;
        Ok(scalar.constant(self.model).and_then(|value| value.integer()))
    }

    fn count(&mut self, clause: &str, expression: &Expr) -> Result<usize> {
        self.constant_integer(expression)?
            .and_then(|count| usize::try_from(count).ok())
            .ok_or_else(|| self.error(format!("{clause} takes a non-negative integer")))
    }
}
