//! The select list: its columns and their names.

use std::collections::HashSet;

use sqlparser::ast::{
    Expr, Ident, ObjectNamePart, SelectItem, SelectItemQualifiedWildcardKind, UnaryOperator, WildcardAdditionalOptions,
};

use super::builder::Builder;
use crate::dialect::checks::{Finding, Role};
use crate::dialect::data_type::DataType;
use crate::dialect::scalar::Scalar;
use crate::dialect::select::{Column, Output};
use crate::dialect::sql::clause::Clause;
use crate::dialect::sql::names::{Named, NamedColumn, Shape, TableColumn};
use crate::dialect::sql::term::Typed;
use crate::document::names::quote_truncated;
use crate::error::Result;
use crate::query::logical::unused_name;

/// An expression with more parts is not used as the name of its column.
const MAX_PARTS_IN_NAME: usize = 100;

/// The list of a `SELECT` or of `RETURNING`.
pub(in crate::dialect::sql) struct List {
    pub output: Output,
    pub shape: Shape,
    /// The positions that have the `*` of a collection.
    pub stars: Vec<usize>,
}

/// The items of a list so far.
#[derive(Default)]
struct Items {
    columns: Vec<Column>,
    /// One for each column.
    types: Vec<DataType>,
    stars: Vec<usize>,
}

impl Builder<'_, '_> {
    /// Binds the list. Later clauses can name its columns.
    pub fn list(&mut self, written: &[SelectItem], clause: Clause) -> Result<List> {
        let mut items = Items::default();
        for item in written {
            match item {
                SelectItem::Wildcard(options) => {
                    self.plain_star(options)?;
                    self.expand_all(&mut items)?;
                }
                SelectItem::QualifiedWildcard(kind, options) => {
                    self.plain_star(options)?;
                    let place = self.starred(kind)?;
                    self.expand(place, &[], &mut items)?;
                }
                SelectItem::UnnamedExpr(expression) => {
                    self.context.names.record_if_text(expression, &Role::Label);
                    let column = self.unnamed(expression, items.columns.len() + 1, clause)?;
                    self.add_column(column, &mut items)?;
                }
                SelectItem::ExprWithAlias { expr, alias } => {
                    let value = self.expression(expr, clause)?;
                    self.check_alias(alias);
                    self.add_column(NamedColumn { name: alias.value.clone(), is_renamed: true, value }, &mut items)?;
                }
                SelectItem::ExprWithAliases { .. } => {
                    return Err(self.input.unsupported("a list of names after AS", ""));
                }
            }
            self.input.check_length("columns", items.columns.len())?;
        }

        number_duplicates(&mut items.columns);
        let shape = self.shape_of(&items);
        let is_document = matches!((&items.columns[..], &self.scope().sources[..]), ([Column::Members(_)], [_]));
        let output = if is_document { Output::Document } else { Output::Columns(items.columns) };
        Ok(List { output, shape, stars: items.stars })
    }

    /// Reports an alias without `AS` that is an operator or a part of a constant in other databases.
    fn check_alias(&mut self, alias: &Ident) {
        self.input.move_to_name(alias);
        let instead = match (alias.quote_style, &*alias.value.to_ascii_uppercase()) {
            (None, "ISNULL") => "write IS NULL, or put AS before it",
            (None, "NOTNULL") => "write IS NOT NULL, or put AS before it",
            (Some('\''), _) => "join text with ||, or put AS before it",
            _ => return,
        };
        if !self.input.follows_as(alias) {
            let text = format!("{} is read as a column alias: {instead}", quote_truncated(&alias.value));
            self.context.names.report(Finding::new(&alias.value, text));
        }
    }

    fn add_column(&mut self, column: NamedColumn, items: &mut Items) -> Result<()> {
        items.columns.push(Column::Named(column.name.clone(), column.value.scalar.clone()));
        items.types.push(column.value.data_type.clone());
        self.context.names.add_column(column);
        self.input.check_length("columns", items.columns.len())
    }

    /// `*`. A column of `USING` comes first and once, unless the result has a column for each document.
    fn expand_all(&mut self, items: &mut Items) -> Result<()> {
        let is_flat = self.flattens_stars || self.scope().sources.iter().all(|source| !source.shape.is_open());
        let merged = if is_flat { self.scope().merged.clone() } else { Vec::new() };
        for column in &merged {
            self.add_column(
                NamedColumn { name: column.name.clone(), is_renamed: false, value: column.value.clone() },
                items,
            )?;
        }

        for place in 0..self.scope().sources.len() {
            let omitted: Vec<&str> =
                merged.iter().filter(|column| column.places.contains(&place)).map(|column| &*column.name).collect();
            self.expand(place, &omitted, items)?;
        }
        Ok(())
    }

    /// The columns of one source.
    fn expand(&mut self, place: usize, omitted: &[&str], items: &mut Items) -> Result<()> {
        let Named { name, shape, .. } = self.scope().sources[place].clone();
        // A chain of tables can repeat a long list with each `*`.
        let bytes = shape.columns.iter().map(|column| 8 * (size_of::<Scalar>() + column.name.len()));
        self.context.counters.add_copy(bytes.sum())?;

        if !shape.is_open() {
            for column in shape.columns.iter().filter(|column| !omitted.contains(&&*column.name)) {
                let scalar = Scalar::Field { place, path: self.input.path_below(&column.key, &[])? };
                let value = Typed { scalar, data_type: column.data_type.clone() };
                self.add_column(NamedColumn { name: column.name.clone(), is_renamed: false, value }, items)?;
            }
            return Ok(());
        }

        let document = Scalar::Whole(place);
        if items.columns.iter().any(|column| matches!(column, Column::Members(known) if *known == document)) {
            return Err(self.input.error(format!("the list has the * of {} twice", quote_truncated(&name))));
        }
        self.context.names.add_star();
        items.stars.push(items.columns.len());

        let is_flat = self.flattens_stars || self.scope().sources.len() == 1;
        items.columns.push(if is_flat { Column::Members(document) } else { Column::Named(name, document) });
        items.types.push(DataType::Unknown);
        Ok(())
    }

    fn shape_of(&self, items: &Items) -> Shape {
        let mut shape = Shape::default();
        let mut inherited = Vec::new();
        for (column, data_type) in items.columns.iter().zip(&items.types) {
            match column {
                Column::Named(name, _) => shape.columns.push(TableColumn::new(name, data_type.clone())),
                Column::Members(Scalar::Whole(place)) => inherited.push(&self.scope().sources[*place].shape),
                Column::Members(_) | Column::Joined(..) => {}
            }
        }

        for source in inherited {
            shape.columns.extend_from_slice(&source.columns);
            shape.collections.extend_from_slice(&source.collections);
        }
        shape.collections.sort();
        shape.collections.dedup();
        shape
    }

    /// Checks a `*`, which has nothing behind it.
    fn plain_star(&self, options: &WildcardAdditionalOptions) -> Result<()> {
        let WildcardAdditionalOptions {
            wildcard_token: _,
            opt_ilike,
            opt_exclude,
            opt_except,
            opt_replace,
            opt_rename,
            opt_alias,
        } = options;
        let is_plain = opt_ilike.is_none()
            && opt_exclude.is_none()
            && opt_except.is_none()
            && opt_replace.is_none()
            && opt_rename.is_none()
            && opt_alias.is_none();
        if self.scope().sources.is_empty() {
            return Err(self.input.error("SELECT * requires a collection: SELECT * FROM c"));
        }
        self.input.reject(&[(!is_plain, "* with a list of its own", "name the columns")])
    }

    /// The collection of `a.*`.
    fn starred(&self, kind: &SelectItemQualifiedWildcardKind) -> Result<usize> {
        let SelectItemQualifiedWildcardKind::ObjectName(name) = kind else {
            return Err(self.input.unsupported("* after an expression", "name the columns"));
        };
        let place = match &name.0[..] {
            [ObjectNamePart::Identifier(name)] => self.scope().place_of(name),
            _ => None,
        };
        place.ok_or_else(|| {
            self.input.error(format!("{name}.*: no collection has that name here; of an object, name the object"))
        })
    }

    /// Builds a column without `AS`. It is named after the last component of its path, or else after the expression's text.
    fn unnamed(&mut self, expression: &Expr, number: usize, clause: Clause) -> Result<NamedColumn> {
        let before = self.context.counters.expressions();
        let value = self.expression(expression, clause)?;
        let parts = self.context.counters.expressions() - before;

        let mut inner = expression;
        while let Expr::Nested(expr) | Expr::UnaryOp { op: UnaryOperator::Plus, expr } = inner {
            inner = expr;
        }
        let last = match inner {
            Expr::Identifier(name) => Some(name),
            Expr::CompoundIdentifier(names) => names.last(),
            _ => None,
        };

        let name = match last {
            Some(name) if self.scope().has_column(name) => name.value.clone(),
            Some(name) => name.value.rsplit('.').next().unwrap_or_default().to_owned(),
            None if parts <= MAX_PARTS_IN_NAME => expression.to_string(),
            None => format!("column{number}"),
        };
        Ok(NamedColumn { name, is_renamed: false, value })
    }
}

/// Renames each column that has the name of an earlier one. The others keep theirs.
fn number_duplicates(columns: &mut [Column]) {
    let mut taken = HashSet::new();
    let names =
        columns.iter_mut().filter_map(|column| if let Column::Named(name, _) = column { Some(name) } else { None });
    let duplicates: Vec<&mut String> = names.filter(|name| !taken.insert(name.to_string())).collect();

    for name in duplicates {
        *name = unused_name(name, |name| taken.contains(name));
        taken.insert(name.clone());
    }
}
