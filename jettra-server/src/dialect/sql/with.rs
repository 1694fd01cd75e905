//! `WITH` and `WITH RECURSIVE`. A table is bound once, however often it is used.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use sqlparser::ast::{Cte, Ident, SetExpr, SetQuantifier, TableAlias, With};

use super::binder::Binder;
use super::nesting::Bound;
use super::scope::{CommonTable, Definition, Named, Shape, position_of};
use crate::dialect::scalar::{Function, Scalar};
use crate::dialect::select::{Query, SetOperator, Source};
use crate::error::Result;

impl Binder<'_> {
    pub fn with(&mut self, With { with_token: _, recursive, cte_tables }: &With) -> Result<()> {
        let first = self.shared.tables.len();
        // `MATERIALIZED` changes no result: a table is stored if it is read more than once.
        for Cte { alias, query, from, materialized: _, closing_paren_token: _ } in cte_tables {
            self.at(&alias.name);
            self.refuse(&[(from.is_some() || alias.at.is_some(), "this form of WITH", "")])?;
            if self.shared.tables[first..].iter().any(|table| table.name == alias.name.value) {
                return Err(self.error(format!("WITH defines {} twice", alias.name.value)));
            }

            let position = self.shared.tables.len();
            if *recursive {
                self.define(alias, Shape::default(), Definition::Unavailable);
            }

            // The size of the table counts where it is used.
            let selects = std::mem::take(&mut self.shared.selects);
            let deepest_level = std::mem::take(&mut self.shared.deepest_level);
            let (table, shape) = self.derive(|binder| {
                let mut bound = binder.table_query(query, recursive.then_some(alias))?;
                binder.rename_columns(&mut bound.shape, &alias.columns)?;
                Ok(bound)
            })?;
            let selects = std::mem::replace(&mut self.shared.selects, selects);
            let levels = std::mem::replace(&mut self.shared.deepest_level, deepest_level) - self.level();

            self.shared.tables.truncate(position);
            self.define(alias, shape, Definition::Complete { table, selects, levels });
        }
        Ok(())
    }

    fn define(&mut self, alias: &TableAlias, shape: Shape, definition: Definition) {
        self.shared.tables.push(CommonTable { name: alias.name.value.clone(), shape: Arc::new(shape), definition });
    }

    /// `anchor UNION step`, where the step may read the table that is being defined.
    pub fn recursive_union(
        &mut self,
        alias: &TableAlias,
        anchor: &SetExpr,
        quantifier: SetQuantifier,
        step: &SetExpr,
    ) -> Result<Bound> {
        let mut anchor = self.operand(anchor)?;
        self.rename_columns(&mut anchor.shape, &alias.columns)?;
        self.assign_keys(&mut anchor);
        let Bound { query, mut shape } = anchor;

        let number = self.new_parameter();
        self.define(alias, shape.clone(), Definition::Working(number));
        let mut step = self.operand(step)?;
        if !self.free.remove(&number) {
            let other = self.combination(&mut shape, SetOperator::Union, quantifier, step)?;
            return Ok(Bound { query: Query::Compound(Box::new(query), vec![other]), shape });
        }

        // The step has been bound with the types of the anchor, so a column of ids must remain one.
        if !shape.is_open() {
            for (position, (column, own)) in shape.columns.iter().zip(&mut step.shape.columns).enumerate() {
                if column.is_id && !own.is_id {
                    own.is_id = true;
                    convert_to_id(&mut step.query, position);
                }
            }
        }
        let step = self.combination(&mut shape, SetOperator::Union, quantifier, step)?;
        Ok(Bound { query: Query::Recursive(number, Box::new(query), Box::new(step)), shape })
    }

    /// A use of the innermost table of this name, which hides a collection.
    pub fn common_table(&mut self, name: &Ident) -> Result<Option<Named>> {
        let tables = &self.shared.tables;
        let Some(distance) = position_of(tables.iter().rev().map(|table| &*table.name), name) else { return Ok(None) };
        let position = tables.len() - 1 - distance;
        let CommonTable { shape, definition, .. } = tables[position].clone();
        self.at(name);

        let source = match definition {
            Definition::Complete { table, selects, levels } => {
                self.count_queries(selects, levels)?;
                table.uses.fetch_add(1, Relaxed);
                let arguments = self.arguments(&table.parameters);
                Source::Derived(table, arguments)
            }
            Definition::Working(number) => {
                self.shared.tables[position].definition = Definition::Unavailable;
                self.free.insert(number);
                Source::WorkingTable(number)
            }
            Definition::Unavailable => {
                return Err(self.error(format!(
                    "{} may refer to itself only once, after its last UNION, and without ORDER BY or LIMIT",
                    name.value
                )));
            }
        };
        Ok(Some(Named { name: name.value.clone(), source, shape }))
    }
}

fn convert_to_id(query: &mut Query, column: usize) {
    query.for_each_block(&mut |block| {
        if let Some(value) = block.output.values_mut().nth(column) {
            *value = Scalar::Call(Function::AsId, vec![value.clone()]);
        }
    });
}
