//! `GROUP BY`, and the expressions that read its groups.

use sqlparser::ast::Expr;

use super::binder::Binder;
use crate::dialect::scalar::Scalar;
use crate::dialect::select::{Aggregate, Block, Column, EXPANSION, Groups, Output};
use crate::error::Result;

/// The grouping sets of one `SELECT`. Each reads the input again.
const MAX_GROUPING_SETS: usize = 32;

impl Binder<'_> {
    /// The keys and the grouping sets, which combine each set of one term with each of the others.
    pub fn group_by(&mut self, terms: &[Expr]) -> Result<Groups> {
        self.check_length("fields in GROUP BY", terms.len())?;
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
        Ok(Groups { keys, aggregates: Vec::new(), sets })
    }

    fn grouping_sets(&mut self, term: &Expr, keys: &mut Vec<Scalar>) -> Result<Vec<Vec<usize>>> {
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

    fn key_positions(&mut self, list: &[Expr], keys: &mut Vec<Scalar>) -> Result<Vec<usize>> {
        let mut positions = Vec::new();
        for expression in list {
            let key = self.column_or(expression)?;
            positions.push(keys.iter().position(|known| *known == key).unwrap_or_else(|| {
                keys.push(key);
                keys.len() - 1
            }));
            self.check_length("fields in GROUP BY", keys.len())?;
        }
        Ok(positions)
    }

    fn check_set_count(&self, count: usize) -> Result<()> {
        if count > MAX_GROUPING_SETS {
            return Err(self.error(format!("GROUP BY has more than {MAX_GROUPING_SETS} grouping sets")));
        }
        Ok(())
    }

    /// If there are groups, makes the later clauses read their values.
    pub fn group(&mut self, block: &mut Block) -> Result<()> {
        if block.groups.is_none() && self.aggregates.is_empty() {
            return Ok(());
        }

        // In standard SQL such an aggregate would group the enclosing query.
        let is_outer = |Aggregate { of, .. }: &Aggregate| {
            of.has(&|part| matches!(part, Scalar::Outer { .. }))
                && !of.has(&|part| matches!(part, Scalar::Field { .. }))
        };
        self.refuse(&[(
            self.aggregates.iter().any(is_outer),
            "an aggregate of only the enclosing query's fields",
            "compute it in WITH",
        )])?;

        let mut groups = block.groups.take().unwrap_or_default();
        groups.aggregates = std::mem::take(&mut self.aggregates);
        self.read_stars(&mut block.output, &mut groups)?;

        // The keys follow the aggregates in a row, so all aggregates must be known first.
        block.late_scalars().into_iter().for_each(|scalar| read_ungrouped(scalar, &mut groups));
        block.late_scalars().into_iter().for_each(|scalar| read_keys(scalar, &groups));
        block.groups = Some(groups);
        Ok(())
    }

    /// A group has one document of each collection whose `_id` is a key.
    fn read_stars(&self, output: &mut Output, groups: &mut Groups) -> Result<()> {
        if matches!(output, Output::Document) {
            *output = Output::Columns(vec![Column::Members(Scalar::Whole(0))]);
        }

        for (_, document) in output.values_mut().enumerate().filter(|(position, _)| self.stars.contains(position)) {
            let is_its_id = |key: &Scalar| matches!(key, Scalar::Field { place, path } if path.is_id() && *document == Scalar::Whole(*place));
            if !groups.keys.iter().any(is_its_id) {
                return Err(
                    self.error("* is not allowed with GROUP BY or aggregates: name the columns, or group by _id")
                );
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

fn read_keys(scalar: &mut Scalar, groups: &Groups) {
    match groups.keys.iter().position(|key| key == scalar && key.reads_row()) {
        Some(key) => *scalar = Scalar::Whole(groups.aggregates.len() + key),
        None => scalar.operands_mut().iter_mut().for_each(|operand| read_keys(operand, groups)),
    }
}
