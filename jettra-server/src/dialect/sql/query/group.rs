//! `GROUP BY`, and the expressions that read its groups.

use sqlparser::ast::Expr;

use super::builder::{Builder, PartialSelect};
use crate::dialect::scalar::{Conversion, Function, Scalar, Test};
use crate::dialect::select::{Aggregate, Column, EXPANSION, Groups, Output};
use crate::dialect::sql::lower::coerce;
use crate::dialect::sql::term::Typed;
use crate::error::Result;

/// The grouping sets of one `SELECT`. Each reads the input again.
const MAX_GROUPING_SETS: usize = 32;

impl Builder<'_, '_> {
    /// The keys and the grouping sets, which combine each set of one term with each of the others.
    pub(super) fn group_by(&mut self, terms: &[Expr]) -> Result<(Groups, Vec<Typed>)> {
        self.input.check_length("fields in GROUP BY", terms.len())?;
        let mut keys = Vec::new();
        let mut sets = vec![Vec::new()];
        for term in terms {
            let own = self.grouping_sets(term, &mut keys)?;
            self.check_set_count(sets.len() * own.len())?;
            sets = sets.iter().flat_map(|set| own.iter().map(move |more| [&set[..], more].concat())).collect();
        }

        if sets.len() == 1 {
            sets.clear();
        }
        let scalars = keys.iter().map(|key| key.scalar.clone()).collect();
        Ok((Groups { keys: scalars, aggregates: Vec::new(), sets }, keys))
    }

    fn grouping_sets(&mut self, term: &Expr, keys: &mut Vec<Typed>) -> Result<Vec<Vec<usize>>> {
        let lists = match term {
            Expr::Rollup(lists) | Expr::Cube(lists) | Expr::GroupingSets(lists) => lists,
            Expr::Tuple(list) => return Ok(vec![self.key_positions(list, keys)?]),
            key => return Ok(vec![self.key_positions(std::slice::from_ref(key), keys)?]),
        };
        self.check_set_count(lists.len())?;
        let lists = lists.iter().map(|list| self.key_positions(list, keys)).collect::<Result<Vec<_>>>()?;

        Ok(match term {
            Expr::Rollup(_) => (0..=lists.len()).rev().map(|length| lists[..length].concat()).collect(),
            Expr::Cube(_) => {
                let count = 2_usize.saturating_pow(lists.len() as u32);
                self.check_set_count(count)?;
                let subset = |bits: usize| {
                    (0..lists.len()).filter(|n| (bits >> n) & 1 == 1).flat_map(|n| lists[n].clone()).collect()
                };
                (0..count).rev().map(subset).collect()
            }
            _ => lists,
        })
    }

    fn key_positions(&mut self, list: &[Expr], keys: &mut Vec<Typed>) -> Result<Vec<usize>> {
        let mut positions = Vec::new();
        for expression in list {
            let key = self.group_key(expression)?;
            positions.push(keys.iter().position(|known| known.scalar == key.scalar).unwrap_or_else(|| {
                keys.push(key);
                keys.len() - 1
            }));
            self.input.check_length("fields in GROUP BY", keys.len())?;
        }
        Ok(positions)
    }

    fn check_set_count(&self, count: usize) -> Result<()> {
        if count > MAX_GROUPING_SETS {
            return Err(self.input.error(format!("GROUP BY has more than {MAX_GROUPING_SETS} grouping sets")));
        }
        Ok(())
    }

    /// If there are groups, makes the later clauses read their values.
    pub(super) fn group(&mut self, select: &mut PartialSelect) -> Result<()> {
        let block = &mut select.block;
        let aggregates = std::mem::take(&mut self.collected.aggregates);
        if block.groups.is_none() && aggregates.is_empty() {
            return Ok(());
        }

        // In standard SQL such an aggregate would group the enclosing query.
        let is_outer = |Aggregate { of, .. }: &Aggregate| {
            of.has(&|part| matches!(part, Scalar::Outer { .. }))
                && !of.has(&|part| matches!(part, Scalar::Field { .. }))
        };
        self.input.reject(&[(
            aggregates.iter().any(is_outer),
            "an aggregate of only the enclosing query's fields",
            "compute it in WITH",
        )])?;

        let mut groups = block.groups.take().unwrap_or_default();
        groups.aggregates = aggregates;
        self.resolve_grouping_calls(&mut groups)?;
        self.read_stars(&mut block.output, &select.stars, &mut groups)?;
        block.late_scalars().into_iter().for_each(|scalar| read_ungrouped(scalar, &mut groups));

        // The keys follow the aggregates in a row, so all aggregates must be known first.
        let conversions: Vec<_> =
            select.keys.iter().map(|key| coerce::equality_conversion(key, self.input.model())).collect();
        let values = key_values(&conversions, &mut groups);
        block.late_scalars().into_iter().for_each(|scalar| read_keys(scalar, &groups.keys, &values));

        groups.keys =
            groups.keys.into_iter().zip(conversions).map(|(key, conversion)| key.converted(conversion)).collect();
        block.groups = Some(groups);
        Ok(())
    }

    /// Replaces the arguments of each `GROUPING` by their positions among the keys.
    fn resolve_grouping_calls(&self, groups: &mut Groups) -> Result<()> {
        for aggregate in &mut groups.aggregates {
            let Scalar::Call(Function::Grouping(positions), arguments) = &mut aggregate.of else { continue };
            for argument in arguments.drain(..) {
                let position = groups.keys.iter().position(|key| *key == argument);
                positions.push(position.ok_or_else(|| self.input.error("GROUPING takes only keys of GROUP BY"))?);
            }
        }
        Ok(())
    }

    /// A group has one document of each collection whose `_id` is a key.
    fn read_stars(&self, output: &mut Output, stars: &[usize], groups: &mut Groups) -> Result<()> {
        if matches!(output, Output::Document) {
            *output = Output::Columns(vec![Column::Members(Scalar::Whole(0))]);
        }

        for (_, document) in output.values_mut().enumerate().filter(|(position, _)| stars.contains(position)) {
            let is_its_id = |key: &Scalar| matches!(key, Scalar::Field { place, path } if path.is_id() && *document == Scalar::Whole(*place));
            if !groups.keys.iter().any(is_its_id) {
                return Err(self
                    .input
                    .error("* is not allowed with GROUP BY or aggregates: name the columns, or group by _id"));
            }
            groups.aggregates.push(Aggregate::single(document.clone(), "*"));
            *document = Scalar::Whole(groups.aggregates.len() - 1);
        }
        Ok(())
    }
}

/// Replaces each field outside the keys by an aggregate that requires one value in each group.
fn read_ungrouped(scalar: &mut Scalar, groups: &mut Groups) {
    if groups.keys.contains(scalar) {
        return;
    }

    if let Scalar::Field { place, path } = &*scalar
        && *place != EXPANSION
    {
        let single = Aggregate::single(scalar.clone(), path.text());
        *scalar = Scalar::Whole(groups.aggregates.iter().position(|known| *known == single).unwrap_or_else(|| {
            groups.aggregates.push(single);
            groups.aggregates.len() - 1
        }));
    }
    scalar.operands_mut().iter_mut().for_each(|operand| read_ungrouped(operand, groups));
}

/// The value of each key in a group's row. A converted key prints as one of the values that the group's rows have.
fn key_values(conversions: &[Option<Conversion>], groups: &mut Groups) -> Vec<Scalar> {
    let first_key = groups.aggregates.len() + conversions.iter().flatten().count();

    let mut values = Vec::new();
    for (position, conversion) in conversions.iter().enumerate() {
        let column = Scalar::Whole(first_key + position);
        if conversion.is_none() {
            values.push(column);
            continue;
        }

        let written = Scalar::Whole(groups.aggregates.len());
        groups.aggregates.push(Aggregate::least(groups.keys[position].clone()));
        // The key is NULL in a grouping set that omits it.
        let is_null = Scalar::Test(Test::IsNull, vec![column]);
        values.push(Scalar::Call(Function::Case, vec![is_null, Scalar::Literal(None), written]));
    }

    debug_assert_eq!(groups.aggregates.len(), first_key);
    values
}

fn read_keys(scalar: &mut Scalar, keys: &[Scalar], values: &[Scalar]) {
    match keys.iter().position(|key| key == scalar && key.reads_row()) {
        Some(position) => *scalar = values[position].clone(),
        None => scalar.operands_mut().iter_mut().for_each(|operand| read_keys(operand, keys, values)),
    }
}
