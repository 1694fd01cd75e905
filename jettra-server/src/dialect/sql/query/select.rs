//! One `SELECT` or `FIND`. Each clause is bound, or rejected by name.

use sqlparser::ast::{
    Distinct, Expr, GroupByExpr, LimitClause, NamedWindowDefinition, Offset, OrderBy, OrderByKind, Select as Clauses,
    SelectFlavor, Value, ValueWithSpan,
};

use super::builder::{Bound, Builder, PartialSelect};
use crate::dialect::checks::Role;
use crate::dialect::scalar::Scalar;
use crate::dialect::select::{Block, Column, Order, Output};
use crate::dialect::sql::clause::Clause;
use crate::dialect::sql::lower::coerce;
use crate::dialect::sql::names::Shape;
use crate::dialect::sql::resolve::Walker;
use crate::dialect::sql::syntax::Grammar;
use crate::dialect::sql::term::{Term, Typed};
use crate::error::Result;
use crate::query::logical::RowKey;

impl Builder<'_, '_> {
    /// Adds the clauses after `QUALIFY`.
    pub(super) fn finish_select(
        &mut self,
        mut select: PartialSelect,
        order_by: Option<&OrderBy>,
        limit_clause: Option<&LimitClause>,
    ) -> Result<Bound> {
        let order = order_by.map_or(Ok(Vec::new()), |order_by| self.order_by(order_by))?;
        select.block.order = order.iter().map(|(_, order)| order.clone()).collect();
        self.check_distinct(&select.block, order.iter().map(|(value, _)| value))?;

        self.record_window_aliases();
        select.block.windows = std::mem::take(&mut self.collected.windows);
        select.block.expansion = self.collected.expansion.take();
        self.group(&mut select)?;

        let PartialSelect { mut block, shape, .. } = select;
        block.assign_window_places();
        block.row_key = self.row_key(&shape);
        self.limits(limit_clause, &mut block)?;
        Ok(Bound { query: self.close(block), shape })
    }

    /// Each item with its value as it is written.
    fn order_by(&mut self, OrderBy { kind, interpolate }: &OrderBy) -> Result<Vec<(Scalar, Order)>> {
        self.input.reject(&[(interpolate.is_some(), "INTERPOLATE", "")])?;
        let OrderByKind::Expressions(items) = kind else {
            return Err(self.input.unsupported("ORDER BY ALL", "name the columns"));
        };
        self.input.check_length("parts of an order", items.len())?;

        let mut order = Vec::new();
        for item in items {
            let (term, direction) = self.walker(Clause::OrderBy).order_item(item, column_or_expression)?;
            let value = self.key(term)?;
            order.push((value.scalar.clone(), Order::new(coerce::sort_key(value, self.input.model()), direction)));
        }
        Ok(order)
    }

    /// Records the keys of windows that may be meant as columns, which a window cannot see.
    fn record_window_aliases(&mut self) {
        let keys = self.collected.windows.iter().flat_map(|window| window.keys.iter());
        for key in keys {
            if key.field_name().is_some_and(|name| self.context.names.is_alias(name)) {
                self.context.names.record_use(key, Role::InvisibleAlias, self.input.place());
            }
        }
    }

    /// The key by which `DISTINCT` compares rows.
    fn row_key(&self, shape: &Shape) -> RowKey {
        let conversions = shape.columns.iter().map(|column| column.data_type.equality_key());
        if shape.is_open() { RowKey::default() } else { RowKey::new(conversions.collect()) }
    }

    /// The clauses from `SELECT` to `QUALIFY`.
    pub(super) fn clauses(&mut self, clauses: &Clauses, way: Grammar) -> Result<PartialSelect> {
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
            GroupByExpr::All(_) => return Err(self.input.unsupported("GROUP BY ALL", "name the fields")),
            GroupByExpr::Expressions(keys, modifiers) => (keys, modifiers),
        };
        self.input.reject(&[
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
            (way == Grammar::Find && !grouped.is_empty(), "GROUP BY in FIND", "use SELECT"),
            (way == Grammar::Find && having.is_some(), "HAVING in FIND", "use SELECT"),
        ])?;
        let is_distinct = match distinct {
            None | Some(Distinct::All) => false,
            Some(Distinct::Distinct) => true,
            Some(Distinct::On(_)) => return Err(self.input.unsupported("DISTINCT ON", "use GROUP BY")),
        };

        let earlier_selects = self.context.counters.selects();
        let from = self.from(from, way)?;
        self.define_windows(named_window)?;
        let list = self.list(projection, Clause::List)?;
        let condition = self.optional(Clause::Where, selection.as_ref())?;

        let (groups, keys) = self.group_by(grouped)?;
        self.context.names.set_group_keys(groups.keys.clone());
        // Each further grouping set repeats the queries that provide its input.
        let input_selects = 1 + self.context.counters.selects() - earlier_selects;
        self.context.add_queries(1 + groups.sets.len().saturating_sub(1) * input_selects, 0)?;
        let groups = (!grouped.is_empty() || having.is_some()).then_some(groups);

        let having = self.optional(Clause::Having, having.as_ref())?;
        let qualify = self.optional(Clause::Qualify, qualify.as_ref())?;
        let sources = self.scope().sources.iter().map(|named| named.source.clone()).collect();
        let block = Block {
            from,
            condition,
            groups,
            having,
            qualify,
            output: list.output,
            is_distinct,
            ..Block::new(sources, self.input.model())
        };
        Ok(PartialSelect { block, shape: list.shape, stars: list.stars, keys })
    }

    fn optional(&mut self, clause: Clause, condition: Option<&Expr>) -> Result<Option<Scalar>> {
        condition.map(|condition| Ok(self.expression(condition, clause)?.scalar)).transpose()
    }

    fn define_windows(&mut self, definitions: &[NamedWindowDefinition]) -> Result<()> {
        self.input.check_length("named windows", definitions.len())?;

        for NamedWindowDefinition(name, expression) in definitions {
            self.input.move_to_name(name);
            let definition = self.walker(Clause::Window).window_definition(expression)?;
            if self.windows.insert(name.value.to_ascii_lowercase(), definition).is_some() {
                return Err(self.input.error(format!("the window {name} is defined twice")));
            }
        }
        Ok(())
    }

    pub(super) fn group_key(&mut self, expression: &Expr) -> Result<Typed> {
        let term = column_or_expression(&mut self.walker(Clause::GroupBy), expression)?;
        let key = self.key(term)?;
        if key.scalar.has(&|part| matches!(part, Scalar::Whole(_))) {
            return Err(self.input.error("an aggregate is not allowed in GROUP BY"));
        }
        Ok(key)
    }

    /// An item of `GROUP BY` or `ORDER BY`.
    fn key(&mut self, term: Term) -> Result<Typed> {
        let key = self.finish(term)?;
        if !key.scalar.reads_row()
            && self.context.names.columns().iter().all(|column| column.value.scalar != key.scalar)
        {
            return Err(self.input.error("cannot order or group by a constant: name a field or a column"));
        }
        Ok(key)
    }

    /// Equal rows are merged, so only their columns can put them in order.
    fn check_distinct<'s>(&self, block: &Block, mut order: impl Iterator<Item = &'s Scalar>) -> Result<()> {
        let Output::Columns(columns) = &block.output else { return Ok(()) };
        let is_column = |value: &Scalar| {
            columns.iter().any(|column| match column {
                Column::Named(_, scalar) => scalar == value,
                Column::Members(_) | Column::Joined(..) => true,
            })
        };
        if block.is_distinct && !self.context.names.is_provisional() && !order.all(is_column) {
            return Err(self
                .input
                .error("SELECT DISTINCT can be ordered only by its columns: add this one to the list"));
        }
        Ok(())
    }

    fn limits(&mut self, clause: Option<&LimitClause>, block: &mut Block) -> Result<()> {
        let (offset, limit) = match clause {
            None => return Ok(()),
            Some(LimitClause::OffsetCommaLimit { offset, limit }) => (Some(offset), Some(limit)),
            Some(LimitClause::LimitOffset { limit, offset, limit_by }) => {
                self.input.reject(&[(!limit_by.is_empty(), "LIMIT BY", "")])?;
                (offset.as_ref().map(|Offset { value, rows: _ }| value), limit.as_ref())
            }
        };

        block.offset = offset.map_or(Ok(0), |offset| self.count("OFFSET", offset))?;
        block.limit = limit.map(|limit| self.count("LIMIT", limit)).transpose()?;
        Ok(())
    }

    fn count(&mut self, clause: &str, expression: &Expr) -> Result<usize> {
        let count = self.walker(Clause::Constant).constant_integer(expression)?;
        let count = count.and_then(|count| usize::try_from(count).ok());
        count.ok_or_else(|| self.input.error(format!("{clause} takes a non-negative integer")))
    }
}

/// In `GROUP BY` and `ORDER BY`, a number is the position of a column.
fn column_or_expression(walker: &mut Walker<'_, '_>, expression: &Expr) -> Result<Term> {
    match expression {
        Expr::Value(ValueWithSpan { value: Value::Number(position, _), span: _ }) => walker.numbered_column(position),
        expression => walker.expression(expression),
    }
}
