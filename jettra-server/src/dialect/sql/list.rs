//! The list of a `SELECT`: its columns, and what they are called.

use sqlparser::ast::{Expr, ObjectNamePart, SelectItem, SelectItemQualifiedWildcardKind, WildcardAdditionalOptions};

use super::binder::{Binder, Known};
use crate::dialect::scalar::Scalar;
use crate::dialect::select::{Column, Output};
use crate::document::names::shown;
use crate::error::Result;

/// Parts of an expression that is still a good name for its column.
const NAMED_AS_WRITTEN: usize = 100;

impl Binder<'_> {
    /// The list, whose columns can be named from then on.
    pub fn list(&mut self, items: &[SelectItem]) -> Result<Output> {
        if let ([SelectItem::Wildcard(options)], 1) = (items, self.sources.len()) {
            self.plain_star(options)?;
            return Ok(Output::Document);
        }
        let mut columns = Vec::new();
        for item in items {
            let column = match item {
                SelectItem::Wildcard(options) => {
                    self.plain_star(options)?;
                    if self.sources.len() == 1 {
                        columns.push(Column::Members);
                        continue;
                    }
                    let all = self.sources.iter().enumerate();
                    columns.extend(all.map(|(place, source)| Column::Named(source.name.clone(), Scalar::Whole(place))));
                    continue;
                }
                SelectItem::QualifiedWildcard(kind, options) => {
                    self.plain_star(options)?;
                    let place = self.starred(kind)?;
                    match self.sources.get(place) {
                        Some(source) if self.sources.len() > 1 => {
                            columns.push(Column::Named(source.name.clone(), Scalar::Whole(place)))
                        }
                        _ => columns.push(Column::Members),
                    }
                    continue;
                }
                SelectItem::UnnamedExpr(expression) => self.unnamed(expression)?,
                SelectItem::ExprWithAlias { expr, alias } => {
                    let scalar = self.scalar(expr)?;
                    self.at(alias);
                    Known { name: alias.value.clone(), is_renamed: true, scalar }
                }
                SelectItem::ExprWithAliases { .. } => return Err(self.unsupported("a list of names after AS", "")),
            };
            columns.push(Column::Named(column.name.clone(), column.scalar.clone()));
            self.columns.push(column);
        }
        self.check_length("columns", columns.len())?;
        let mut names: Vec<&str> = Vec::with_capacity(columns.len());
        for column in &columns {
            let name = if let Column::Named(name, _) = column { name } else { "*" };
            if names.contains(&name) {
                return Err(
                    self.error(format!("two columns are called {}: give one another name with AS", shown(name)))
                );
            }
            names.push(name);
        }
        Ok(Output::Columns(columns))
    }

    /// Notes a `*`, which has nothing behind it.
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
        if self.sources.is_empty() {
            return Err(self.error("SELECT * requires a collection: SELECT * FROM c"));
        }
        self.has_star = true;
        self.refuse(&[(!is_plain, "* with a list of its own", "name the columns")])
    }

    /// The collection of `a.*`.
    fn starred(&mut self, kind: &SelectItemQualifiedWildcardKind) -> Result<usize> {
        let SelectItemQualifiedWildcardKind::ObjectName(name) = kind else {
            return Err(self.unsupported("* after an expression", "name the columns"));
        };
        let place = match &name.0[..] {
            [ObjectNamePart::Identifier(name)] => self.place_of(name),
            _ => None,
        };
        place.ok_or_else(|| {
            self.error(format!("{name}.*: no collection has that name here; of an object, name the object"))
        })
    }

    /// A column without `AS` has the last name of its path, or is called as it is written.
    fn unnamed(&mut self, expression: &Expr) -> Result<Known> {
        let before = self.seen;
        let scalar = self.scalar(expression)?;
        let name = match &scalar {
            Scalar::Field { path, .. } => path.names().last().unwrap_or_default().to_owned(),
            _ if self.seen - before <= NAMED_AS_WRITTEN => expression.to_string(),
            _ => return Err(self.error("this column is too long for a name: give it one with AS")),
        };
        Ok(Known { name, is_renamed: false, scalar })
    }
}
