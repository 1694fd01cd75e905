//! A query: its `WITH`, its body of `SELECT`s or `VALUES` with set operations, and its order and limit.

use std::sync::Arc;

use sqlparser::ast::{self, Expr, SetExpr, SetQuantifier, TableAlias, Values};

use super::builder::{Bound, Builder, PartialSelect};
use crate::dialect::checks::Checks;
use crate::dialect::scalar::Scalar;
use crate::dialect::select::{Block, Column, Output, Query, Select, SetOperator, Source};
use crate::dialect::sql::clause::Clause;
use crate::dialect::sql::input::Unsupported;
use crate::dialect::sql::names::{Named, Shape, TableColumn};
use crate::dialect::sql::syntax::Grammar;
use crate::error::Result;

/// The clauses that no query may have.
pub(in crate::dialect::sql) fn unsupported_clauses(query: &ast::Query) -> [Unsupported<'static>; 6] {
    // Every field is named, so that a clause of a newer parser cannot be ignored unnoticed.
    let ast::Query {
        with: _,
        body: _,
        order_by: _,
        limit_clause: _,
        fetch,
        locks,
        for_clause,
        settings,
        format_clause,
        pipe_operators,
    } = query;
    [
        (fetch.is_some(), "FETCH", "use LIMIT"),
        (!locks.is_empty(), "FOR UPDATE", "a transaction validates its reads at commit"),
        (for_clause.is_some(), "FOR", ""),
        (settings.is_some(), "SETTINGS", ""),
        (format_clause.is_some(), "FORMAT", ""),
        (!pipe_operators.is_empty(), "|>", ""),
    ]
}

impl Builder<'_, '_> {
    /// The query of an `INSERT`, in a scope of its own.
    pub fn source_query(&mut self, query: &ast::Query) -> Result<Select> {
        let bind = |builder: &mut Self| builder.nested(|builder| builder.table_query(query, None));
        let (bound, _) = self.with_visible(0..0, bind)?;
        Ok(self.statement(bound))
    }

    /// A query that runs by itself.
    pub fn statement(&self, Bound { query, shape }: Bound) -> Select {
        if shape.is_open() {
            self.context.names.record_open_result();
        }
        Select {
            query: Arc::new(query),
            text: None,
            checks: Checks::default(),
            model: self.input.model(),
            types: shape.types(),
        }
    }

    /// A query whose rows serve as documents.
    pub(super) fn table_query(&mut self, query: &ast::Query, recursive: Option<&TableAlias>) -> Result<Bound> {
        self.flattens_stars = true;
        self.query(query, Grammar::Sql, recursive)
    }

    /// `recursive` is the name by which the query may refer to itself.
    pub fn query(&mut self, query: &ast::Query, way: Grammar, recursive: Option<&TableAlias>) -> Result<Bound> {
        let ast::Query { with, body, order_by, limit_clause, .. } = query;
        let is_write =
            matches!(**body, SetExpr::Insert(_) | SetExpr::Update(_) | SetExpr::Delete(_) | SetExpr::Merge(_));
        self.input.reject(&[
            (with.is_some() && is_write, "WITH", "a write can have it only inside its SELECT or subquery"),
            (way == Grammar::Find && !matches!(**body, SetExpr::Select(_)), "a set operation in FIND", "use SELECT"),
        ])?;
        self.input.reject(&unsupported_clauses(query))?;

        let known_tables = self.context.names.common_tables().len();
        if let Some(with) = with {
            self.with(with)?;
        }

        let bound = match (&**body, recursive) {
            (SetExpr::Select(clauses), _) => {
                let select = self.clauses(clauses, way)?;
                self.finish_select(select, order_by.as_ref(), limit_clause.as_ref())
            }
            _ if order_by.is_some() || limit_clause.is_some() => {
                let select = self.select_all(body)?;
                self.finish_select(select, order_by.as_ref(), limit_clause.as_ref())
            }
            (SetExpr::SetOperation { left, op: ast::SetOperator::Union, set_quantifier, right }, Some(alias)) => {
                self.recursive_union(alias, left, *set_quantifier, right)
            }
            _ => self.body(body),
        };
        self.context.names.common_tables().truncate(known_tables);
        bound
    }

    /// `SELECT * FROM (body)`, which an order and a limit can follow.
    fn select_all(&mut self, body: &SetExpr) -> Result<PartialSelect> {
        let (table, shape) = self.derive(|builder| builder.body(body))?;
        let source = Source::Derived(table.clone(), self.context.names.arguments(&table.parameters));
        self.context.names.scope_mut().sources.push(Named {
            name: "the result".to_owned(),
            source: source.clone(),
            shape: Arc::new(shape),
        });

        let star = ast::SelectItem::Wildcard(ast::WildcardAdditionalOptions::default());
        let list = self.list(&[star], Clause::List)?;
        let block = Block { output: list.output, ..Block::new(vec![source], self.input.model()) };
        Ok(PartialSelect { block, shape: list.shape, stars: list.stars, keys: Vec::new() })
    }

    pub(super) fn body(&mut self, body: &SetExpr) -> Result<Bound> {
        match body {
            SetExpr::Select(clauses) => {
                let select = self.clauses(clauses, Grammar::Sql)?;
                self.finish_select(select, None, None)
            }
            SetExpr::Query(query) => self.query(query, Grammar::Sql, None),
            SetExpr::SetOperation { .. } => self.compound(body),
            SetExpr::Values(values) => self.rows(values),
            SetExpr::Table(_) => Err(self.input.unsupported("TABLE", "use SELECT * FROM c")),
            SetExpr::Insert(_) | SetExpr::Update(_) | SetExpr::Delete(_) | SetExpr::Merge(_) => {
                Err(self.input.unsupported("a statement inside another one", ""))
            }
        }
    }

    /// `VALUES`, as the `UNION ALL` of its rows.
    fn rows(&mut self, Values { explicit_row: _, value_keyword: _, rows }: &Values) -> Result<Bound> {
        let Some((first, later)) = rows.split_first() else {
            return Err(self.input.error("VALUES takes at least one row"));
        };
        let Bound { query, mut shape } = self.values_row(&first.content)?;

        let mut others = Vec::new();
        for row in later {
            if row.content.len() != first.content.len() {
                return Err(self.input.error(format!(
                    "rows of VALUES have {} and {} values",
                    first.content.len(),
                    row.content.len()
                )));
            }
            let row = self.values_row(&row.content)?;
            others.push(self.combination(&mut shape, SetOperator::Union, SetQuantifier::All, row)?);
        }

        let query = Query::Compound(Box::new(query), others);
        let is_constant = query.blocks().iter().all(|block| !block.output.values().any(Scalar::reads_row));
        self.context.add_queries(if is_constant { 1 } else { rows.len() }, 0)?;
        Ok(Bound { query, shape })
    }

    fn values_row(&mut self, values: &[Expr]) -> Result<Bound> {
        self.input.check_length("columns", values.len())?;
        let mut shape = Shape::default();
        let mut columns = Vec::new();
        for (number, value) in (1..).zip(values) {
            let name = format!("column{number}");
            let value = self.expression(value, Clause::Where)?;
            shape.columns.push(TableColumn::new(&name, value.data_type));
            columns.push(Column::Named(name, self.input.fold(value.scalar)?));
        }

        let block = Block { output: Output::Columns(columns), ..Block::new(Vec::new(), self.input.model()) };
        Ok(Bound { query: self.close(block), shape })
    }
}
