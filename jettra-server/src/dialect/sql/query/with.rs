//! `WITH` and `WITH RECURSIVE`. A table is bound once, however often it is used.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use sqlparser::ast::{Cte, Ident, SetExpr, SetQuantifier, TableAlias, With};

use super::builder::{Bound, Builder};
use super::set_operation::union_type;
use crate::dialect::data_type::DataType;
use crate::dialect::scalar::Conversion;
use crate::dialect::select::{Query, SetOperator, Source};
use crate::dialect::sql::counters::QuerySize;
use crate::dialect::sql::names::{CommonTable, Definition, Named, Shape};
use crate::error::Result;

impl Builder<'_, '_> {
    pub(super) fn with(&mut self, With { with_token: _, recursive, cte_tables }: &With) -> Result<()> {
        let first = self.context.names.common_tables().len();
        // `MATERIALIZED` changes no result: a table is stored if it is read more than once.
        for Cte { alias, query, from, materialized: _, closing_paren_token: _ } in cte_tables {
            self.input.move_to_name(&alias.name);
            self.input.reject(&[(from.is_some() || alias.at.is_some(), "this form of WITH", "")])?;
            if self.context.names.common_tables()[first..].iter().any(|table| table.name == alias.name.value) {
                return Err(self.input.error(format!("WITH defines {} twice", alias.name.value)));
            }

            let position = self.context.names.common_tables().len();
            if *recursive {
                self.define(alias, Shape::default(), Definition::Unavailable);
            }

            // The size of the table counts where it is used.
            let before = self.context.counters.replace_queries(QuerySize::default());
            let (table, shape) = self.derive(|builder| {
                let mut bound = builder.table_query(query, recursive.then_some(alias))?;
                builder.rename_columns(&mut bound.shape, &alias.columns)?;
                Ok(bound)
            })?;
            let size = self.context.counters.replace_queries(before);
            let levels = size.levels - self.context.names.level();

            self.context.names.common_tables().truncate(position);
            self.define(alias, shape, Definition::Complete { table, selects: size.selects, levels });
        }
        Ok(())
    }

    fn define(&mut self, alias: &TableAlias, shape: Shape, definition: Definition) {
        let table = CommonTable { name: alias.name.value.clone(), shape: Arc::new(shape), definition };
        self.context.names.common_tables().push(table);
    }

    /// `anchor UNION step`, where the step may read the table that is being defined.
    pub(super) fn recursive_union(
        &mut self,
        alias: &TableAlias,
        anchor: &SetExpr,
        quantifier: SetQuantifier,
        written_step: &SetExpr,
    ) -> Result<Bound> {
        let mut anchor = self.operand(anchor)?;
        self.rename_columns(&mut anchor.shape, &alias.columns)?;
        self.assign_keys(&mut anchor);
        let Bound { query, mut shape } = anchor;

        let number = self.context.names.new_parameter();
        self.define(alias, shape.clone(), Definition::Working(number));
        let size = self.context.counters.size();
        let mut step = self.operand(written_step)?;
        if !self.context.names.remove_parameter(number) {
            let other = self.combination(&mut shape, SetOperator::Union, quantifier, step)?;
            return Ok(Bound { query: Query::Compound(Box::new(query), vec![other]), shape });
        }

        // The step reads its own rows too, which may need conversions that those of the anchor do not.
        if let Some(widened) = self.widened(&shape, &step.shape) {
            self.context.counters.repeat_from(size)?;
            self.define(alias, widened, Definition::Working(number));
            step = self.operand(written_step)?;
            self.context.names.remove_parameter(number);
        }
        keep_ids(&shape, &mut step);

        let step = self.combination(&mut shape, SetOperator::Union, quantifier, step)?;
        Ok(Bound { query: Query::Recursive(number, Box::new(query), Box::new(step)), shape })
    }

    /// The shape of a working table, if the step gives ids or times to a column that the anchor does not.
    fn widened(&self, anchor: &Shape, step: &Shape) -> Option<Shape> {
        let is_plain = |data_type: &DataType| {
            !data_type.is_temporal()
                && !matches!(data_type, DataType::Id | DataType::IdOrOther | DataType::TemporalOrOther)
        };

        let mut widened = anchor.clone();
        for (column, own) in widened.columns.iter_mut().zip(&step.columns) {
            let either = union_type(&column.data_type, &own.data_type, self.input.model());
            if is_plain(&column.data_type) && !is_plain(&either) {
                column.data_type = either;
            }
        }
        (widened.types() != anchor.types()).then_some(widened)
    }

    /// A use of the innermost table of this name, which hides a collection.
    pub(super) fn common_table(&mut self, name: &Ident) -> Result<Option<Named>> {
        let Some(table) = self.context.names.common_table(name) else { return Ok(None) };
        let CommonTable { shape, definition, .. } = table.clone();
        if matches!(definition, Definition::Working(_)) {
            table.definition = Definition::Unavailable;
        }
        self.input.move_to_name(name);

        let source = match definition {
            Definition::Complete { table, selects, levels } => {
                self.context.add_queries(selects, levels)?;
                table.uses.fetch_add(1, Relaxed);
                let arguments = self.context.names.arguments(&table.parameters);
                Source::Derived(table, arguments)
            }
            Definition::Working(number) => {
                self.context.names.add_parameter(number);
                Source::WorkingTable(number)
            }
            Definition::Unavailable => {
                return Err(self.input.error(format!(
                    "{} may refer to itself only once, after its last UNION, and without ORDER BY or LIMIT",
                    name.value
                )));
            }
        };
        Ok(Some(Named { name: name.value.clone(), source, shape }))
    }
}

/// The step has been bound with the types of the anchor, so a column of ids must remain one.
fn keep_ids(anchor: &Shape, step: &mut Bound) {
    if anchor.is_open() {
        return;
    }

    for (position, (column, own)) in anchor.columns.iter().zip(&mut step.shape.columns).enumerate() {
        if column.data_type == DataType::Id && own.data_type != DataType::Id {
            own.data_type = DataType::Id;
            step.query.for_each_block(&mut |block| {
                if let Some(value) = block.output.values_mut().nth(position) {
                    *value = value.clone().converted(Conversion::Id);
                }
            });
        }
    }
}
