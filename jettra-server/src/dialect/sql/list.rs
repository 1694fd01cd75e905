//! The list of a `SELECT`: its columns, and what they are called.

use std::collections::HashSet;

use sqlparser::ast::{
    Expr, ObjectNamePart, SelectItem, SelectItemQualifiedWildcardKind, UnaryOperator, WildcardAdditionalOptions,
};

use super::binder::{Binder, Known};
use super::scope::{Named, Shape, TableColumn};
use crate::dialect::scalar::Scalar;
use crate::dialect::select::{Column, Output};
use crate::document::names::shown;
use crate::error::Result;
use crate::query::logical::unused_name;

/// Parts of an expression that is still a good name for its column.
const NAMED_AS_WRITTEN: usize = 100;

impl Binder<'_> {
    /// The list, whose columns can be named from then on.
    pub fn list(&mut self, items: &[SelectItem]) -> Result<Output> {
        let mut columns = Vec::new();
        for item in items {
            match item {
                SelectItem::Wildcard(options) => {
                    self.plain_star(options)?;
                    self.expand_all(&mut columns)?;
                }
                SelectItem::QualifiedWildcard(kind, options) => {
                    self.plain_star(options)?;
                    let place = self.starred(kind)?;
                    self.expand(place, &[], &mut columns)?;
                }
                SelectItem::UnnamedExpr(expression) => {
                    let column = self.unnamed(expression, columns.len() + 1)?;
                    self.add_column(column, &mut columns)?;
                }
                SelectItem::ExprWithAlias { expr, alias } => {
                    let scalar = self.scalar(expr)?;
                    self.at(alias);
                    self.add_column(Known { name: alias.value.clone(), is_renamed: true, scalar }, &mut columns)?;
                }
                SelectItem::ExprWithAliases { .. } => return Err(self.unsupported("a list of names after AS", "")),
            }
            self.check_length("columns", columns.len())?;
        }

        number_duplicates(&mut columns);
        self.shape = self.shape_of(&columns);
        let is_document = matches!((&columns[..], &self.scope.sources[..]), ([Column::Members(_)], [_]));
        Ok(if is_document { Output::Document } else { Output::Columns(columns) })
    }

    fn add_column(&mut self, column: Known, columns: &mut Vec<Column>) -> Result<()> {
        columns.push(Column::Named(column.name.clone(), column.scalar.clone()));
        self.columns.push(column);
        self.check_length("columns", columns.len())
    }

    /// `*`. A column of `USING` comes first and once, unless the result has a column for each document.
    fn expand_all(&mut self, columns: &mut Vec<Column>) -> Result<()> {
        let is_flat = self.flattens_stars || self.scope.sources.iter().all(|source| !source.shape.is_open());
        let merged = if is_flat { self.scope.merged.clone() } else { Vec::new() };
        for column in &merged {
            self.add_column(
                Known { name: column.name.clone(), is_renamed: false, scalar: column.value.clone() },
                columns,
            )?;
        }

        for place in 0..self.scope.sources.len() {
            let omitted: Vec<&str> =
                merged.iter().filter(|column| column.places.contains(&place)).map(|column| &*column.name).collect();
            self.expand(place, &omitted, columns)?;
        }
        Ok(())
    }

    /// The columns of one source.
    fn expand(&mut self, place: usize, omitted: &[&str], columns: &mut Vec<Column>) -> Result<()> {
        let Named { name, shape, .. } = self.scope.sources[place].clone();
        // A chain of tables can repeat a long list with each `*`.
        self.count_copy(shape.columns.iter().map(|column| 8 * (size_of::<Scalar>() + column.name.len())).sum())?;

        if !shape.is_open() {
            for column in shape.columns.iter().filter(|column| !omitted.contains(&&*column.name)) {
                let scalar = Scalar::Field { place, path: self.path_below(&column.key, &[])? };
                self.add_column(Known { name: column.name.clone(), is_renamed: false, scalar }, columns)?;
            }
            return Ok(());
        }

        let document = Scalar::Whole(place);
        if columns.iter().any(|column| matches!(column, Column::Members(known) if *known == document)) {
            return Err(self.error(format!("the list has the * of {} twice", shown(&name))));
        }
        self.stars.push(columns.len());
        let is_flat = self.flattens_stars || self.scope.sources.len() == 1;
        columns.push(if is_flat { Column::Members(document) } else { Column::Named(name, document) });
        Ok(())
    }

    fn shape_of(&self, columns: &[Column]) -> Shape {
        let mut shape = Shape::default();
        let mut inherited = Vec::new();
        for column in columns {
            match column {
                Column::Named(name, value) => shape.columns.push(TableColumn {
                    is_id: value.is_id(),
                    ..TableColumn::new(name, self.is_temporal_output(value))
                }),
                Column::Members(Scalar::Whole(place)) => inherited.push(&self.scope.sources[*place].shape),
                Column::Members(_) => {}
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
    fn plain_star(&mut self, options: &WildcardAdditionalOptions) -> Result<()> {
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
        if self.scope.sources.is_empty() {
            return Err(self.error("SELECT * requires a collection: SELECT * FROM c"));
        }
        self.refuse(&[(!is_plain, "* with a list of its own", "name the columns")])
    }

    /// The collection of `a.*`.
    fn starred(&mut self, kind: &SelectItemQualifiedWildcardKind) -> Result<usize> {
        let SelectItemQualifiedWildcardKind::ObjectName(name) = kind else {
            return Err(self.unsupported("* after an expression", "name the columns"));
        };
        let place = match &name.0[..] {
            [ObjectNamePart::Identifier(name)] => self.scope.place_of(name),
            _ => None,
        };
        place.ok_or_else(|| {
            self.error(format!("{name}.*: no collection has that name here; of an object, name the object"))
        })
    }

    /// A column without `AS` has the last name of its path, or is called as it is written.
    fn unnamed(&mut self, expression: &Expr, number: usize) -> Result<Known> {
        let before = self.seen;
        let scalar = self.scalar(expression)?;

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
            Some(name) if self.scope.has_column(name) => name.value.clone(),
            Some(name) => name.value.rsplit('.').next().unwrap_or_default().to_owned(),
            None if self.seen - before <= NAMED_AS_WRITTEN => expression.to_string(),
            None => format!("column{number}"),
        };
        Ok(Known { name, is_renamed: false, scalar })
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
