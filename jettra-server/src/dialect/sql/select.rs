//! `SELECT` and `FIND`: from the syntax tree to what is run. Each clause is served or refused by name.

use sqlparser::ast::{
    Distinct, Expr, GroupByExpr, LimitClause, Offset, OrderBy, OrderByExpr, OrderByKind, OrderByOptions, OrderBySort,
    Query, Select as Clauses, SelectFlavor, SetExpr, SetOperator, Value, ValueWithSpan,
};

use super::binder::{Binder, Clause};
use super::syntax::Way;
use crate::dialect::scalar::Scalar;
use crate::dialect::select::{Column, Groups, Join, Order, Output, Select, Subqueries, Window};
use crate::error::Result;

impl Binder<'_> {
    /// A query that is one `SELECT`.
    pub fn select(&mut self, query: &Query, way: Way) -> Result<Select> {
        let Query {
            with,
            body,
            order_by,
            limit_clause,
            fetch,
            locks,
            for_clause,
            settings,
            format_clause,
            pipe_operators,
        } = query;
        self.refuse(&[
            (with.is_some(), "WITH", "use JOIN"),
            (fetch.is_some(), "FETCH", "use LIMIT"),
            (!locks.is_empty(), "FOR UPDATE", "a transaction validates its reads at commit"),
            (for_clause.is_some(), "FOR", ""),
            (settings.is_some(), "SETTINGS", ""),
            (format_clause.is_some(), "FORMAT", ""),
            (!pipe_operators.is_empty(), "|>", ""),
        ])?;
        let clauses = match &**body {
            SetExpr::Select(clauses) => clauses,
            SetExpr::Query(_) => return Err(self.unsupported("a SELECT in brackets", "remove the brackets")),
            SetExpr::SetOperation { op, .. } => {
                let (name, instead) = match op {
                    SetOperator::Union => ("UNION", "use OR, or two commands"),
                    SetOperator::Except | SetOperator::Minus => ("EXCEPT", "use NOT IN or a LEFT JOIN"),
                    SetOperator::Intersect => ("INTERSECT", "use AND or a JOIN"),
                };
                return Err(self.unsupported(name, instead));
            }
            SetExpr::Values(_) => return Err(self.unsupported("VALUES by itself", "")),
            SetExpr::Table(_) => return Err(self.unsupported("TABLE", "use SELECT * FROM c")),
            SetExpr::Insert(_) | SetExpr::Update(_) | SetExpr::Delete(_) | SetExpr::Merge(_) => {
                return Err(self.unsupported("a statement inside another one", ""));
            }
        };
        let mut select = self.clauses(clauses, way)?;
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
        self.group(&mut select)?;
        select.assign_window_columns();

        self.check_distinct(&select)?;
        (select.offset, select.limit) = self.limits(limit_clause.as_ref())?;
        select.ambiguities = std::mem::take(&mut self.ambiguities);
        select.subqueries = std::mem::take(&mut self.subqueries);
        select.derive_filters();
        Ok(select)
    }

    /// The query of an `INSERT`, in a scope of its own.
    pub fn source_query(&mut self, query: &Query) -> Result<Select> {
        Ok(self.nested(|binder| binder.select(query, Way::Sql))?.0)
    }

    /// The clauses from `SELECT` to `QUALIFY`.
    fn clauses(&mut self, clauses: &Clauses, way: Way) -> Result<Select> {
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
        let constraints = self.from(from, way)?;
        self.define_windows(named_window)?;
        let output = self.within(Clause::List, |binder| binder.list(projection))?;
        let on = constraints.into_iter().enumerate().map(|(n, (keeps_all, on))| self.on(n + 1, keeps_all, on));
        let on = on.collect::<Result<Vec<Join>>>()?;
        let condition = selection.as_ref().map(|condition| self.scalar(condition)).transpose()?;
        self.check_length("fields in GROUP BY", grouped.len())?;
        let keys = self.within(Clause::GroupBy, |binder| {
            grouped.iter().map(|key| binder.column_or(key)).collect::<Result<Vec<_>>>()
        })?;
        self.grouped.clone_from(&keys);
        let having =
            having.as_ref().map(|having| self.within(Clause::Having, |binder| binder.scalar(having))).transpose()?;
        let qualify = qualify
            .as_ref()
            .map(|condition| self.within(Clause::Qualify, |binder| binder.scalar(condition)))
            .transpose()?;
        let groups = (!keys.is_empty() || having.is_some()).then_some(Groups { keys, aggregates: Vec::new() });
        let sources = self.sources(on);
        Ok(Select {
            sources,
            condition,
            groups,
            having,
            windows: Vec::new(),
            qualify,
            output,
            is_distinct,
            order: Vec::new(),
            offset: 0,
            limit: None,
            ambiguities: Vec::new(),
            subqueries: Subqueries::default(),
            model: self.model,
        })
    }

    /// An expression of `GROUP BY` or `ORDER BY`, where a number is the place of a column.
    fn column_or(&mut self, expression: &Expr) -> Result<Scalar> {
        let scalar = match expression {
            Expr::Value(ValueWithSpan { value: Value::Number(place, _), span: _ }) => {
                // Nobody knows how many columns `*` has.
                let column = place.parse::<usize>().ok().and_then(|place| place.checked_sub(1));
                let column = column.filter(|_| !self.has_star);
                let column = column.map_or(Ok(None), |column| self.copy(column))?;
                column.ok_or_else(|| self.error(format!("there is no column {place}")))?
            }
            expression => self.scalar(expression)?,
        };
        if !scalar.reads_row() {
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

    /// Where there are groups, all that comes after them reads their values.
    fn group(&mut self, select: &mut Select) -> Result<()> {
        if select.groups.is_none() && self.aggregates.is_empty() {
            return Ok(());
        }
        if self.has_star {
            return Err(self.error("* is not allowed with GROUP BY or aggregates: name the columns"));
        }
        let mut groups = select.groups.take().unwrap_or(Groups { keys: Vec::new(), aggregates: Vec::new() });
        groups.aggregates = std::mem::take(&mut self.aggregates);
        let columns = if let Output::Columns(columns) = &mut select.output { &mut columns[..] } else { &mut [] };
        let shown = columns
            .iter_mut()
            .filter_map(|column| if let Column::Named(_, scalar) = column { Some(scalar) } else { None });
        let windowed = select.windows.iter_mut().flat_map(Window::scalars).chain(&mut select.qualify);
        for scalar in
            shown.chain(&mut select.having).chain(windowed).chain(select.order.iter_mut().map(|part| &mut part.by))
        {
            self.read_group(scalar, &groups)?;
        }
        select.groups = Some(groups);
        Ok(())
    }

    fn read_group(&self, scalar: &mut Scalar, groups: &Groups) -> Result<()> {
        if let Some(key) = groups.keys.iter().position(|key| key == scalar) {
            *scalar = Scalar::Whole(groups.aggregates.len() + key);
            return Ok(());
        }
        if let Scalar::Field { path, .. } = scalar {
            return Err(self.error(format!(
                "{path} has many values in a group: put it into GROUP BY, or into an aggregate such as MAX({path})"
            )));
        }
        scalar.operands_mut().iter_mut().try_for_each(|part| self.read_group(part, groups))
    }

    /// Equal rows are one, so only what is shown can put them in order.
    fn check_distinct(&self, select: &Select) -> Result<()> {
        let is_shown = |part: &Order| match &select.output {
            Output::Document => true,
            Output::Columns(columns) => columns.iter().any(|column| match column {
                Column::Named(_, scalar) => *scalar == part.by,
                Column::Members => true,
            }),
        };
        if select.is_distinct && !select.order.iter().all(is_shown) {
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
