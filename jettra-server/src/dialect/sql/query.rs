//! A query: its `WITH`, its body of `SELECT`s or `VALUES` with set operations, and its order and limit.

use std::sync::Arc;

use sqlparser::ast::{self, Expr, SetExpr, SetQuantifier, TableAlias, Values};

use super::binder::Binder;
use super::nesting::Bound;
use super::scope::{Named, Shape, TableColumn};
use super::syntax::Way;
use crate::dialect::scalar::Scalar;
use crate::dialect::select::{Block, Column, Combination, Output, Query, Select, SetOperator, Source};
use crate::error::Result;

/// The clauses that no query may have, as [`Binder::refuse`] takes them.
pub(super) fn unsupported_clauses(query: &ast::Query) -> [(bool, &'static str, &'static str); 6] {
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

impl Binder<'_> {
    /// The query of an `INSERT`, in a scope of its own.
    pub fn source_query(&mut self, query: &ast::Query) -> Result<Select> {
        let (bound, _) = self.seeing(0..0, |binder| binder.nested(|binder| binder.table_query(query, None)))?;
        Ok(Select { query: Arc::new(bound.query), text: None, model: self.model })
    }

    /// A query whose rows serve as documents.
    pub fn table_query(&mut self, query: &ast::Query, recursive: Option<&TableAlias>) -> Result<Bound> {
        self.flattens_stars = true;
        self.query(query, Way::Sql, recursive)
    }

    /// `recursive` is the name by which the query may refer to itself.
    pub fn query(&mut self, query: &ast::Query, way: Way, recursive: Option<&TableAlias>) -> Result<Bound> {
        let ast::Query { with, body, order_by, limit_clause, .. } = query;
        let is_write =
            matches!(**body, SetExpr::Insert(_) | SetExpr::Update(_) | SetExpr::Delete(_) | SetExpr::Merge(_));
        self.refuse(&[
            (with.is_some() && is_write, "WITH", "a write can have it only inside its SELECT or subquery"),
            (way == Way::Find && !matches!(**body, SetExpr::Select(_)), "a set operation in FIND", "use SELECT"),
        ])?;
        self.refuse(&unsupported_clauses(query))?;

        let known_tables = self.shared.tables.len();
        if let Some(with) = with {
            self.with(with)?;
        }

        let bound = match (&**body, recursive) {
            (SetExpr::Select(clauses), _) => {
                let block = self.clauses(clauses, way)?;
                self.finish_select(block, order_by.as_ref(), limit_clause.as_ref())
            }
            _ if order_by.is_some() || limit_clause.is_some() => {
                let block = self.select_all(body)?;
                self.finish_select(block, order_by.as_ref(), limit_clause.as_ref())
            }
            (SetExpr::SetOperation { left, op: ast::SetOperator::Union, set_quantifier, right }, Some(alias)) => {
                self.recursive_union(alias, left, *set_quantifier, right)
            }
            _ => self.body(body),
        };
        self.shared.tables.truncate(known_tables);
        bound
    }

    /// `SELECT * FROM (body)`, which an order and a limit can follow.
    fn select_all(&mut self, body: &SetExpr) -> Result<Block> {
        let (table, shape) = self.derive(|binder| binder.body(body))?;
        let source = Source::Derived(table.clone(), self.arguments(&table.parameters));
        self.scope.sources.push(Named {
            name: "the result".to_owned(),
            source: source.clone(),
            shape: Arc::new(shape),
        });

        let star = ast::SelectItem::Wildcard(ast::WildcardAdditionalOptions::default());
        Ok(Block { output: self.list(&[star])?, ..Block::new(vec![source], self.model) })
    }

    fn body(&mut self, body: &SetExpr) -> Result<Bound> {
        match body {
            SetExpr::Select(clauses) => {
                let block = self.clauses(clauses, Way::Sql)?;
                self.finish_select(block, None, None)
            }
            SetExpr::Query(query) => self.query(query, Way::Sql, None),
            SetExpr::SetOperation { .. } => self.compound(body),
            SetExpr::Values(values) => self.rows(values),
            SetExpr::Table(_) => Err(self.unsupported("TABLE", "use SELECT * FROM c")),
            SetExpr::Insert(_) | SetExpr::Update(_) | SetExpr::Delete(_) | SetExpr::Merge(_) => {
                Err(self.unsupported("a statement inside another one", ""))
            }
        }
    }

    /// An operand of a set operation.
    pub fn operand(&mut self, body: &SetExpr) -> Result<Bound> {
        let (bound, parameters) = self.nested(|binder| binder.body(body))?;
        self.free.extend(parameters);
        Ok(bound)
    }

    /// The tree of a chain of operations is as deep as the chain is long, so it is taken apart in a loop.
    fn compound(&mut self, mut body: &SetExpr) -> Result<Bound> {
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
    pub fn combination(
        &mut self,
        shape: &mut Shape,
        operator: SetOperator,
        quantifier: SetQuantifier,
        mut right: Bound,
    ) -> Result<Combination> {
        let is_distinct = match quantifier {
            SetQuantifier::None | SetQuantifier::Distinct => true,
            SetQuantifier::All => false,
            SetQuantifier::ByName | SetQuantifier::AllByName | SetQuantifier::DistinctByName => {
                return Err(self.unsupported("BY NAME", "list the columns in the same order"));
            }
        };

        let name = operator.name();
        let widths = [shape.columns.len(), right.shape.columns.len()];
        if shape.is_open() || right.shape.is_open() {
            let has_same_names = shape.columns.iter().map(|column| &column.name).eq(right
                .shape
                .columns
                .iter()
                .map(|column| &column.name));
            if shape.is_open() != right.shape.is_open() || !has_same_names {
                return Err(self.error(format!(
                    "with *, both sides of {name} need * and the same column names: name the columns"
                )));
            }
            shape.collections.extend(right.shape.collections);
            shape.collections.sort();
            shape.collections.dedup();
        } else if widths[0] != widths[1] {
            return Err(self.error(format!("the sides of {name} have {} and {} columns", widths[0], widths[1])));
        } else {
            for (column, other) in shape.columns.iter_mut().zip(&mut right.shape.columns) {
                column.is_id &= other.is_id;
                column.is_temporal &= other.is_temporal;
                other.key.clone_from(&column.key);
            }
            right.apply_keys();
        }
        Ok(Combination { operator, is_distinct, query: right.query })
    }

    /// `VALUES`, as the `UNION ALL` of its rows.
    fn rows(&mut self, Values { explicit_row: _, value_keyword: _, rows }: &Values) -> Result<Bound> {
        let Some((first, later)) = rows.split_first() else { return Err(self.error("VALUES takes at least one row")) };
        let Bound { query, mut shape } = self.values_row(&first.content)?;

        let mut others = Vec::new();
        for row in later {
            if row.content.len() != first.content.len() {
                return Err(self.error(format!(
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
        self.count_queries(if is_constant { 1 } else { rows.len() }, 0)?;
        Ok(Bound { query, shape })
    }

    fn values_row(&mut self, values: &[Expr]) -> Result<Bound> {
        self.check_length("columns", values.len())?;
        let mut shape = Shape::default();
        let mut columns = Vec::new();
        for (number, value) in (1..).zip(values) {
            let name = format!("column{number}");
            let value = self.scalar(value)?;
            shape.columns.push(TableColumn::new(&name, self.is_temporal(&value)));
            columns.push(Column::Named(name, self.placed(value.folded(self.model, self.shared.constants))?));
        }

        let block = Block { output: Output::Columns(columns), ..Block::new(Vec::new(), self.model) };
        Ok(Bound { query: self.close(block), shape })
    }
}
