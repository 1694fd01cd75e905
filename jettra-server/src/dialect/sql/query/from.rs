//! `FROM`: the sources of a `SELECT`.

use std::sync::Arc;

use sqlparser::ast::{FunctionArg, ObjectName, ObjectNamePart, Query, TableAlias, TableFactor, TableFunctionArgs};

use super::builder::Builder;
use crate::dialect::data_type::DataType;
use crate::dialect::select::Source;
use crate::dialect::sql::clause::Clause;
use crate::dialect::sql::names::{Named, Shape, TableColumn};
use crate::dialect::sql::resolve::TABLE_FUNCTIONS;
use crate::error::Result;
use crate::query::logical::{ELEMENT, ORDINALITY, unused_name};

/// The sources in one `FROM`.
const MAX_SOURCES: usize = 64;

impl Builder<'_, '_> {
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
                    Some(_) => return Err(self.input.unsupported("SETTINGS", "")),
                    None => self.table(name)?,
                };
                self.input.reject(&[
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
            _ => return Err(self.input.unsupported("this form of FROM", "name a collection, a subquery or UNNEST")),
        };

        if let Some(alias) = alias {
            self.apply_alias(&mut named, alias)?;
        }
        if self.scope().sources.iter().any(|source| source.name == named.name) {
            return Err(self
                .input
                .error(format!("two collections are called {}: give one another name with AS", named.name)));
        }
        if self.scope().sources.len() == MAX_SOURCES {
            return Err(self.input.error(format!("FROM can have at most {MAX_SOURCES} collections and subqueries")));
        }
        self.context.names.scope_mut().sources.push(named);
        Ok(())
    }

    fn apply_alias(
        &mut self,
        named: &mut Named,
        TableAlias { explicit: _, name, columns, at }: &TableAlias,
    ) -> Result<()> {
        self.input.reject(&[(at.is_some(), "AT", "use WITH ORDINALITY")])?;
        self.input.move_to_name(name);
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
        Ok(Named::stored(self.context.names.collection(name)?))
    }

    fn derived_table(&mut self, query: &Query, is_lateral: bool) -> Result<Named> {
        let visible = if is_lateral { self.scope().sources.len() } else { 0 };
        let (table, shape) =
            self.with_visible(0..visible, |builder| builder.derive(|builder| builder.table_query(query, None)))?;
        let arguments = self.context.names.arguments(&table.parameters);

        let name = unused_name("subquery", |name| self.scope().sources.iter().any(|source| source.name == name));
        Ok(Named { name, source: Source::Derived(table, arguments), shape: Arc::new(shape) })
    }

    fn table_function(&mut self, name: &ObjectName, arguments: &[FunctionArg], has_ordinality: bool) -> Result<Named> {
        let upper = name.to_string().to_ascii_uppercase();
        self.input.reject(&[(
            !TABLE_FUNCTIONS.contains(&&*upper),
            "a function in FROM",
            "only UNNEST and GENERATE_SERIES return rows",
        )])?;
        let array = self.walker(Clause::On).array_of(&upper, arguments)?;
        let array = self.finish(array)?;

        let name = upper.to_ascii_lowercase();
        let mut columns =
            vec![TableColumn { name: name.clone(), ..TableColumn::new(ELEMENT, array.data_type.element()) }];
        columns.extend(has_ordinality.then(|| TableColumn::new(ORDINALITY, DataType::Number)));
        let shape = Arc::new(Shape { columns, collections: Vec::new() });
        Ok(Named { name, source: Source::Elements(array.scalar), shape })
    }
}
