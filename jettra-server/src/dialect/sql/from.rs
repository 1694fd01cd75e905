//! `FROM`: the sources of a `SELECT`.

use std::sync::Arc;

use sqlparser::ast::{FunctionArg, ObjectName, ObjectNamePart, Query, TableAlias, TableFactor, TableFunctionArgs};

use super::binder::{Binder, Clause};
use super::scope::{Named, Shape, TableColumn};
use crate::dialect::scalar::Scalar;
use crate::dialect::select::{EXPANSION, Source};
use crate::error::Result;
use crate::query::logical::{ELEMENT, ORDINALITY, unused_name};

/// The sources in one `FROM`.
const MAX_SOURCES: usize = 64;

/// The functions that return rows.
pub(super) const TABLE_FUNCTIONS: [&str; 2] = ["UNNEST", "GENERATE_SERIES"];

impl Binder<'_> {
    /// Adds a source to the scope.
    pub fn source(&mut self, factor: &TableFactor) -> Result<()> {
        let (mut named, alias) = match factor {
            TableFactor::Table {
                name,
                alias,
                args,
                with_hints,
                version,
                with_ordinality,
                partitions,
                json_path,
                sample,
                index_directives,
                inheritance,
            } => {
                let named = match args {
                    Some(TableFunctionArgs { args, settings: None }) => {
                        self.table_function(name, args, *with_ordinality)?
                    }
                    Some(_) => return Err(self.unsupported("SETTINGS", "")),
                    None => self.table(name)?,
                };
                self.refuse(&[
                    (
                        !with_hints.is_empty() || !index_directives.is_empty(),
                        "a hint",
                        "EXPLAIN shows which index is used",
                    ),
                    (version.is_some(), "a version in FROM", ""),
                    (*with_ordinality && args.is_none(), "WITH ORDINALITY after a collection", "use ROW_NUMBER()"),
                    (!partitions.is_empty(), "PARTITION", ""),
                    (json_path.is_some(), "a path in FROM", ""),
                    (sample.is_some(), "TABLESAMPLE", "AGGREGATE IN c PIPELINE has $sample"),
                    (inheritance.is_some(), "ONLY", ""),
                ])?;
                (named, alias)
            }
            TableFactor::Function { lateral: _, name, args, with_ordinality, alias } => {
                (self.table_function(name, args, *with_ordinality)?, alias)
            }
            TableFactor::Derived { lateral, subquery, alias, sample: None } => {
                (self.derived_table(subquery, *lateral)?, alias)
            }
            _ => return Err(self.unsupported("this form of FROM", "name a collection, a subquery or UNNEST")),
        };

        if let Some(alias) = alias {
            self.apply_alias(&mut named, alias)?;
        }
        if self.scope.sources.iter().any(|source| source.name == named.name) {
            return Err(self.error(format!("two collections are called {}: give one another name with AS", named.name)));
        }
        if self.scope.sources.len() == MAX_SOURCES {
            return Err(self.error(format!("FROM can have at most {MAX_SOURCES} collections and subqueries")));
        }
        self.scope.sources.push(named);
        Ok(())
    }

    fn apply_alias(
        &mut self,
        named: &mut Named,
        TableAlias { explicit: _, name, columns, at }: &TableAlias,
    ) -> Result<()> {
        self.refuse(&[(at.is_some(), "AT", "use WITH ORDINALITY")])?;
        self.at(name);
        named.name.clone_from(&name.value);

        if !columns.is_empty() {
            self.rename_columns(Arc::make_mut(&mut named.shape), columns)?;
        } else if matches!(named.source, Source::Elements(_)) {
            Arc::make_mut(&mut named.shape).columns[0].name.clone_from(&name.value);
        }
        Ok(())
    }

    fn table(&mut self, name: &ObjectName) -> Result<Named> {
        if let [ObjectNamePart::Identifier(name)] = &name.0[..]
            && let Some(named) = self.common_table(name)?
        {
            return Ok(named);
        }
        self.record.references.is_search = true;
        Ok(Named::stored(self.collection(name)?))
    }

    fn derived_table(&mut self, query: &Query, is_lateral: bool) -> Result<Named> {
        let visible = if is_lateral { self.scope.sources.len() } else { 0 };
        let (table, shape) =
            self.seeing(0..visible, |binder| binder.derive(|binder| binder.table_query(query, None)))?;
        let arguments = self.arguments(&table.parameters);

        let name = unused_name("subquery", |name| self.scope.sources.iter().any(|source| source.name == name));
        Ok(Named { name, source: Source::Derived(table, arguments), shape: Arc::new(shape) })
    }

    fn table_function(&mut self, name: &ObjectName, arguments: &[FunctionArg], has_ordinality: bool) -> Result<Named> {
        let upper = name.to_string().to_ascii_uppercase();
        self.refuse(&[(
            !TABLE_FUNCTIONS.contains(&&*upper),
            "a function in FROM",
            "only UNNEST and GENERATE_SERIES return rows",
        )])?;
        let array = self.within(Clause::On, |binder| binder.array_of(&upper, arguments))?;

        let name = upper.to_ascii_lowercase();
        let mut columns =
            vec![TableColumn { name: name.clone(), ..TableColumn::new(ELEMENT, self.is_temporal(&array)) }];
        columns.extend(has_ordinality.then(|| TableColumn::new(ORDINALITY, false)));
        Ok(Named { name, source: Source::Elements(array), shape: Arc::new(Shape { columns, collections: Vec::new() }) })
    }

    /// The array with the rows of one of the [`TABLE_FUNCTIONS`].
    fn array_of(&mut self, name: &str, arguments: &[FunctionArg]) -> Result<Scalar> {
        let mut operands =
            arguments.iter().map(|argument| self.scalar(self.argument(name, argument)?)).collect::<Result<Vec<_>>>()?;
        match name {
            "UNNEST" if operands.len() == 1 => Ok(operands.remove(0)),
            "UNNEST" => Err(self.error("UNNEST takes one array")),
            _ => self.function(name, operands),
        }
    }

    /// One of the [`TABLE_FUNCTIONS`] among the columns. It repeats the row for each element.
    pub fn expanding_call(&mut self, name: &str, arguments: &[FunctionArg]) -> Result<Scalar> {
        let array = self.array_of(name, arguments)?;
        if self.clause != Clause::List || self.expansion.as_ref().is_some_and(|known| *known != array) {
            return Err(
                self.error(format!("{name} returns rows, so it is allowed only in FROM, or once among the columns"))
            );
        }
        self.expansion = Some(array);
        Ok(Scalar::Field { place: EXPANSION, path: self.path_below(ELEMENT, &[])? })
    }
}
