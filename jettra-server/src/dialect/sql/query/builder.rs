//! The state of binding one query or write, and the queries inside it.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::AtomicUsize;

use sqlparser::ast::{self, Expr, TableAliasColumnDef};

use crate::dialect::data_type::DataType;
use crate::dialect::select::{Block, Column, Derived, Output, Query, Subqueries};
use crate::dialect::sql::clause::Clause;
use crate::dialect::sql::compile;
use crate::dialect::sql::context::Context;
use crate::dialect::sql::input::Input;
use crate::dialect::sql::lower::{Collected, Mode};
use crate::dialect::sql::names::{Scope, Shape};
use crate::dialect::sql::resolve::{NamedWindows, Walker};
use crate::dialect::sql::syntax::Grammar;
use crate::dialect::sql::term::{Term, Typed};
use crate::document::names::quote_truncated;
use crate::document::path::Path;
use crate::error::Result;
use crate::query::exec::with_stack;
use crate::query::logical::unused_name;

pub(in crate::dialect::sql) struct Builder<'b, 'a> {
    pub(super) input: &'a Input<'a>,
    pub(super) context: &'b mut Context<'a>,
    pub(super) collected: Collected,
    pub(super) windows: NamedWindows,
    /// Whether `*` stands for the fields of a document in a join too, instead of one column with the document.
    pub(super) flattens_stars: bool,
    /// Whether the expressions are those of an `UPDATE` or a `DELETE`.
    is_modification: bool,
}

/// A query and the fields of its rows.
pub(in crate::dialect::sql) struct Bound {
    pub(super) query: Query,
    pub(super) shape: Shape,
}

/// A `SELECT` without its order and limit. Its later clauses still read documents instead of groups.
pub(super) struct PartialSelect {
    pub block: Block,
    pub shape: Shape,
    /// The positions in the list that have the `*` of a collection.
    pub stars: Vec<usize>,
    /// The keys of `GROUP BY`.
    pub keys: Vec<Typed>,
}

impl Bound {
    /// Makes the query write each column under its key.
    pub(super) fn apply_keys(&mut self) {
        debug_assert!(!self.shape.is_open());
        self.query.for_each_block(&mut |block| {
            let Output::Columns(columns) = &mut block.output else { return };
            for (column, known) in columns.iter_mut().zip(&self.shape.columns) {
                if let Column::Named(name, _) = column {
                    name.clone_from(&known.key);
                }
            }
        });
    }
}

impl<'b, 'a> Builder<'b, 'a> {
    pub fn new(context: &'b mut Context<'a>) -> Self {
        Builder {
            input: context.input,
            context,
            collected: Collected::default(),
            windows: NamedWindows::new(),
            flattens_stars: false,
            is_modification: false,
        }
    }

    /// The builder of an `UPDATE` or a `DELETE`.
    pub fn for_modification(context: &'b mut Context<'a>) -> Self {
        Builder { is_modification: true, ..Builder::new(context) }
    }

    pub fn context(&mut self) -> &mut Context<'a> {
        self.context
    }

    pub(super) fn scope(&self) -> &Scope {
        self.context.names.scope()
    }

    /// The first pass, for expressions of a clause.
    pub fn walker(&mut self, clause: Clause) -> Walker<'_, 'a> {
        Walker::new(self.context, &self.windows, subquery, clause)
    }

    /// Runs the other passes.
    pub fn finish(&mut self, term: Term) -> Result<Typed> {
        let mode = Mode { may_be_replicated: self.is_modification };
        compile::finish(term, mode, self.context, &mut self.collected)
    }

    pub fn expression(&mut self, expression: &Expr, clause: Clause) -> Result<Typed> {
        let term = self.walker(clause).expression(expression)?;
        self.finish(term)
    }

    /// The subqueries in the expressions so far.
    pub fn take_subqueries(&mut self) -> Subqueries {
        std::mem::take(&mut self.collected.subqueries)
    }

    /// Gives a block the facts that were collected from its expressions.
    pub(super) fn close(&mut self, mut block: Block) -> Query {
        block.subqueries = self.take_subqueries();
        self.context.names.close(&mut block);
        Query::Block(Box::new(block))
    }

    /// Binds a part that sees only the sources at these places.
    pub(super) fn with_visible<T>(
        &mut self,
        places: Range<usize>,
        part: impl FnOnce(&mut Self) -> Result<T>,
    ) -> Result<T> {
        let before = self.context.names.replace_visible(places);
        let result = part(self);
        self.context.names.replace_visible(before);
        result
    }

    /// Binds a query in a scope of its own. Also returns its parameters.
    pub(super) fn nested(
        &mut self,
        bind: impl FnOnce(&mut Builder<'_, 'a>) -> Result<Bound>,
    ) -> Result<(Bound, Vec<usize>)> {
        self.context.add_queries(0, 1)?;
        self.context.names.enter_query();
        let mut inner = Builder { flattens_stars: self.flattens_stars, ..Builder::new(self.context) };
        let bound = with_stack(|| bind(&mut inner));

        let parameters = self.context.names.leave_query();
        Ok((bound?, parameters))
    }

    /// Binds a query in a scope of its own, as a table that another query reads.
    pub(super) fn derive(
        &mut self,
        bind: impl FnOnce(&mut Builder<'_, 'a>) -> Result<Bound>,
    ) -> Result<(Arc<Derived>, Shape)> {
        let (mut bound, parameters) = self.nested(bind)?;
        self.assign_keys(&mut bound);
        Ok((Arc::new(Derived { query: bound.query, parameters, uses: AtomicUsize::new(0) }), bound.shape))
    }

    /// Gives each column a key that is a path of one name, and that is `_id` only for an id. Repeating it changes nothing.
    pub(super) fn assign_keys(&self, bound: &mut Bound) {
        if bound.shape.is_open() {
            return;
        }

        let columns = &mut bound.shape.columns;
        let id = columns.iter().position(|column| column.data_type == DataType::Id);
        for position in 0..columns.len() {
            let name = &columns[position].name;
            // A default name can contain a value, and keys appear in the redacted statement.
            let is_word = !name.starts_with(char::is_numeric) && name.chars().all(|c| c.is_alphanumeric() || c == '_');
            let is_usable = is_word && Path::parse(name, self.input.model()).is_ok_and(|path| !path.is_id());
            let key = match id == Some(position) {
                true => "_id".to_owned(),
                false if is_usable => name.clone(),
                false => format!("column{}", position + 1),
            };
            columns[position].key =
                unused_name(&key, |key| columns[..position].iter().any(|earlier| earlier.key == key));
        }
        bound.apply_keys();
    }

    /// Applies the list in `AS t (a, b)`.
    pub(super) fn rename_columns(&self, shape: &mut Shape, names: &[TableAliasColumnDef]) -> Result<()> {
        self.input.reject(&[
            (
                shape.is_open() && !names.is_empty(),
                "a column list after a collection name",
                "documents have no order of columns",
            ),
            (names.iter().any(|column| column.data_type.is_some()), "a type in a column list", "use CAST"),
        ])?;
        if names.len() > shape.columns.len() {
            return Err(self.input.error(format!(
                "the list has {} names for {} columns",
                names.len(),
                shape.columns.len()
            )));
        }

        for (column, new) in shape.columns.iter_mut().zip(names) {
            column.name.clone_from(&new.name.value);
        }
        let is_repeated = |new: &&TableAliasColumnDef| {
            shape.columns.iter().filter(|column| column.name == new.name.value).count() > 1
        };
        match names.iter().find(is_repeated) {
            Some(new) => Err(self.input.error(format!("two columns are called {}", quote_truncated(&new.name.value)))),
            None => Ok(()),
        }
    }
}

/// Binds a subquery in an expression.
fn subquery(context: &mut Context<'_>, query: &ast::Query, is_exists: bool) -> Result<(Arc<Derived>, Shape)> {
    Builder::new(context).derive(|builder| {
        let mut bound = builder.query(query, Grammar::Sql, None)?;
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
