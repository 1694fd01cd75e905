//! From one `SELECT` to a plan.

use std::sync::Arc;

use super::conjuncts;
use super::fields::FieldFinder;
use super::joins::Joiner;
use super::layout::{Slot, Stream};
use super::planner::Planner;
use super::stars;
use super::subquery::Resolver;
use super::terms::Groups;
use super::tree::{Block, Column, EXPANSION, Output, Subqueries};
use crate::dialect::scalar::Scalar;
use crate::document::path::field_set::FieldSet;
use crate::document::sort::{self, SortPart};
use crate::error::Result;
use crate::query::logical::{Extension, Foreign, Group, Join, JoinKind, JoinMode, Operator, OrderKey, Plan, SortKey};

impl Planner<'_> {
    pub fn block(&mut self, mut block: Block) -> Result<Plan> {
        let has_written_order = block.has_written_order();
        let subqueries = std::mem::take(&mut block.subqueries);
        self.resolve(&mut block, &subqueries)?;

        let fields = block.fields();
        let mut joiner = Joiner {
            planner: self,
            block: &block,
            subqueries: &subqueries,
            fields,
            has_written_order,
            is_ordered: false,
        };
        let mut stream = joiner.items(&block.from, block.condition.as_ref())?;
        if joiner.is_ordered {
            block.order.clear();
        }

        stars::name_fields(&mut block, &self.executor)?;
        let mut width = block.width_before_windows();
        if let Some(groups) = block.groups.take() {
            self.group(&mut stream, groups)?;
        }
        stream.filter("HAVING", block.having.take().into_iter().collect(), self)?;

        for window in &mut block.windows {
            window.scalars().into_iter().try_for_each(|scalar| stream.layout.assign(scalar, self))?;
            stream.push("OVER", Operator::Window(Arc::new(window.lower(self.model))));
            stream.layout.slots.extend((width..width + window.calls.len()).map(Slot::Place));
            width += window.calls.len();
        }
        stream.filter("QUALIFY", block.qualify.take().into_iter().collect(), self)?;

        if let Some(array) = block.expansion.take() {
            self.expand(&mut stream, array)?;
        }
        self.output(stream, block)
    }

    /// Runs the uncorrelated subqueries, and checks the doubtful names against the documents.
    fn resolve(&mut self, block: &mut Block, subqueries: &Subqueries) -> Result<()> {
        let finder = FieldFinder::new(self.base, None, self.model);
        block.unqualified.iter().try_for_each(|field| field.check(&finder))?;

        if !subqueries.is_empty() {
            let mut resolver = Resolver::new(subqueries);
            for scalar in block.early_scalars() {
                resolver.substitute(scalar, self)?;
            }
            for scalar in block.late_scalars() {
                resolver.substitute(scalar, self)?;
            }
        }
        Ok(())
    }

    /// Each grouping set reads the input again.
    fn group(&mut self, stream: &mut Stream<'_>, mut groups: Groups) -> Result<()> {
        groups.scalars().try_for_each(|scalar| stream.layout.assign(scalar, self))?;
        stream.flush();

        let model = self.model;
        let add_grouping = |plan: &mut Plan, set: &[usize]| {
            let key = |n: usize| {
                if set.contains(&n) { groups.keys[n].lower(model) } else { Scalar::Literal(None).lower(model) }
            };
            // Only a grouping without keys has a row for an empty input.
            let key_count = if set.is_empty() { 0 } else { groups.keys.len() };
            let accumulators = groups.aggregates.iter().map(|aggregate| aggregate.in_set(set).lower(model)).collect();
            plan.push(
                "GROUP BY",
                Operator::Group(Arc::new(Group::sql((0..key_count).map(key).collect(), accumulators))),
            );
            (key_count..groups.keys.len())
                .for_each(|_| plan.push("GROUP BY", Operator::Extend(Arc::new(Extension::Null))));
        };

        let all_keys: Vec<usize> = (0..groups.keys.len()).collect();
        let (first, others) = groups.sets.split_first().unwrap_or((&all_keys, &[]));
        let inputs: Vec<Plan> = others.iter().map(|_| stream.plan.clone()).collect();
        add_grouping(&mut stream.plan, first);
        for (mut plan, set) in inputs.into_iter().zip(others) {
            add_grouping(&mut plan, set);
            stream.push("GROUPING SETS", Operator::Union(Arc::new(plan)));
        }

        stream.layout.slots = (0..groups.aggregates.len() + groups.keys.len()).map(Slot::Place).collect();
        Ok(())
    }

    fn expand(&mut self, stream: &mut Stream<'_>, array: Scalar) -> Result<()> {
        let foreign = Foreign::Elements(Box::new(stream.layout.lower(array, self)?));
        let join = Join {
            foreign,
            kind: JoinKind::Inner,
            keys: Vec::new(),
            searches: Vec::new(),
            extensions: Vec::new(),
            condition: conjuncts::all(Vec::new()).lower(self.model),
            input_width: stream.layout.slots.len(),
            foreign_width: 1,
            mode: JoinMode::Streaming,
        };
        stream.push("UNNEST", Operator::Join(Arc::new(join)));
        stream.layout.slots.push(Slot::Place(EXPANSION));
        Ok(())
    }

    /// The stages from the columns to `LIMIT`.
    fn output(&mut self, mut stream: Stream<'_>, mut block: Block) -> Result<Plan> {
        if matches!(block.output, Output::Document) && stream.layout.slots.first() != Some(&Slot::Place(0)) {
            block.output = Output::Columns(vec![Column::Members(Scalar::Whole(0))]);
        }
        for scalar in block.output.values_mut().chain(block.order.iter_mut().map(|term| &mut term.by)) {
            stream.layout.assign(scalar, self)?;
        }

        let keys: Arc<[OrderKey]> = block.order.iter().map(|term| term.lower(self.model)).collect();
        stream.push("SELECT", Operator::Output(Arc::new(block.output.map(|value| value.lower(self.model))), keys));
        if block.is_distinct {
            stream.push("SELECT DISTINCT", Operator::Distinct(block.row_key.clone()));
        }
        if !block.order.is_empty() {
            stream.push("ORDER BY", Operator::Sort { key: SortKey::Appended, limit: None });
        }
        if block.offset > 0 {
            stream.push("OFFSET", Operator::Skip(block.offset));
        }
        if let Some(limit) = block.limit {
            stream.push("LIMIT", Operator::Limit(limit));
        }
        Ok(stream.plan)
    }
}

impl Block {
    /// `ORDER BY` as paths of the first collection, if an index could give that order.
    pub(super) fn index_order(&self) -> Option<Vec<SortPart>> {
        let mut parts: Vec<SortPart> = Vec::new();
        for term in &self.order {
            let Scalar::Field { place: 0, path } = &term.by else { return None };
            // In an index, NULL is the least value.
            if term.has_nulls_first == term.is_descending {
                return None;
            }
            if !parts.iter().any(|part| part.path == *path) {
                parts.push(SortPart { path: path.clone(), is_descending: term.is_descending });
            }
        }
        (self.groups.is_none() && self.windows.is_empty() && parts.len() <= sort::MAX_SORT_PATHS).then_some(parts)
    }

    /// The fields that it reads from each source.
    fn fields(&mut self) -> Vec<FieldSet> {
        let initial = if matches!(self.output, Output::Document) { FieldSet::ALL } else { FieldSet::EMPTY };
        let mut fields = vec![initial; self.sources.len()];
        let mut add = |part: &mut Scalar| match part {
            Scalar::Field { place, path } if *place < fields.len() => fields[*place].add_path(path),
            Scalar::Whole(place) if *place < fields.len() => fields[*place] = FieldSet::ALL,
            _ => {}
        };

        self.early_scalars().into_iter().for_each(|scalar| scalar.rewrite(&mut add));
        if self.groups.is_none() {
            self.late_scalars().into_iter().for_each(|scalar| scalar.rewrite(&mut add));
        }
        fields
    }
}
