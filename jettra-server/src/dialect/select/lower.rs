//! From a `SELECT` to a plan.

use std::sync::Arc;

use bytes::Bytes;

use super::{Aggregate, Groups, Order, Select};
use crate::dialect::scalar::Scalar;
use crate::document::path::Path;
use crate::document::sort::{self, Sort, SortPart};
use crate::document::{Collation, ValueModel};
use crate::error::Result;
use crate::query::exec::Executor;
use crate::query::logical::{
    Accumulator, Group, Input, Join, Operator, OrderBy, OrderKey, Pipeline, Plan, Scan, SortKey,
};

impl Select {
    /// The plan of the statement. It depends on the data: subqueries run now, and ambiguous words are checked.
    ///
    /// # Errors
    /// Those of the subqueries; `bad_request` if a word was probably meant differently.
    pub fn plan(&self, executor: &Executor) -> Result<Plan> {
        let select = self.resolved(executor)?;
        let Some(mut scan) = select.scan() else {
            let input = Input::Documents([Bytes::new()].into());
            return Ok(select.lower(Plan { input, pipeline: Pipeline::empty(self.model) }, Some(&[])));
        };
        for word in &select.ambiguities {
            word.check(&scan.collection, &scan.filter, executor)?;
        }
        let paths = scan.sort.parts.clone();
        let is_ordered = !paths.is_empty() && executor.access(&scan.collection, &scan.filter, &scan.sort)?.is_ordered;
        if !is_ordered {
            scan.sort = Sort::by_id(self.model);
        }
        if !select.order.is_empty() {
            // Ties have the same order with and without an index.
            scan.sort = scan.sort.like_ties();
        }
        let is_scalar = |path: &Path| executor.collections.is_scalar(&scan.collection, path);
        let is_filtered = select.sources.len() == 1
            && select.condition.as_ref().is_some_and(|condition| condition.is_filter(&is_scalar, self.model));
        select.narrow_to_nearest(&mut scan, is_filtered, executor)?;

        let mut plan = select.lower(Plan::scan(scan), is_ordered.then_some(&paths[..]));
        if is_filtered {
            // The first stage is `WHERE`, which would keep the limit and the counts from the scan.
            plan.pipeline.stages.remove(0);
        }
        Ok(plan)
    }

    /// Appends the stages. `given_order` is the order of the input, if that satisfies `ORDER BY`.
    fn lower(&self, mut plan: Plan, given_order: Option<&[SortPart]>) -> Plan {
        let lower = |scalar: &Scalar| scalar.lower(self.model);
        let filter = |condition: &Option<Scalar>| {
            condition.as_ref().map(|condition| Operator::Where(Arc::new(lower(condition))))
        };
        let mut add =
            |label, operator: Option<Operator>| operator.into_iter().for_each(|operator| plan.push(label, operator));
        let keys: Arc<[OrderKey]> = self.order.iter().map(|term| term.lower(self.model)).collect();

        let mut condition = filter(&self.condition);
        add("WHERE", condition.take_if(|_| self.sources.len() <= 1));
        // With one path, only rows with equal keys could change places.
        let has_null_runs = given_order.is_some_and(|paths| paths.len() > 1);
        add("ORDER BY", has_null_runs.then(|| Operator::SortNullRuns { keys: keys.clone(), limit: None }));
        self.joins().for_each(|join| add("JOIN", Some(Operator::Join(Arc::new(join)))));
        add("WHERE", condition);
        add("GROUP BY", self.groups.as_ref().map(|groups| Operator::Group(Arc::new(self.group(groups)))));
        add("HAVING", filter(&self.having));
        for window in &self.windows {
            add("OVER", Some(Operator::Window(Arc::new(window.lower(self.model)))));
        }
        add("QUALIFY", filter(&self.qualify));
        let keys = if given_order.is_some() { Arc::default() } else { keys };
        add("SELECT", Some(Operator::Output(Arc::new(self.output.map(lower)), keys.clone())));
        add("SELECT DISTINCT", self.is_distinct.then_some(Operator::Distinct));
        add("ORDER BY", (!keys.is_empty()).then_some(Operator::Sort { key: SortKey::Appended, limit: None }));
        add("OFFSET", (self.offset > 0).then_some(Operator::Skip(self.offset)));
        add("LIMIT", self.limit.map(Operator::Limit));
        plan
    }

    /// The scan of the first collection. Its filter may match more documents than `WHERE`.
    pub fn scan(&self) -> Option<Scan> {
        let (first, sort) = (self.sources.first()?, Sort::new(self.index_order().unwrap_or_default(), self.model));
        Some(Scan { sort, ..Scan::new(first.collection.as_str(), first.filter.clone()) })
    }

    /// `ORDER BY` as paths of the first collection, if an index could give that order.
    fn index_order(&self) -> Option<Vec<SortPart>> {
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
        (self.groups.is_none() && self.windows.is_empty() && parts.len() <= sort::MOST).then_some(parts)
    }

    fn joins(&self) -> impl Iterator<Item = Join> {
        self.sources.iter().filter_map(|source| {
            let join = source.join.as_ref()?;
            Some(Join {
                collection: source.collection.clone(),
                filter: source.filter.clone(),
                field: join.field.clone(),
                value: join.value.lower(self.model),
                is_value_id: join.is_value_id,
                condition: join.condition.lower(self.model),
                is_outer: join.keeps_all,
            })
        })
    }

    fn group(&self, Groups { keys, aggregates }: &Groups) -> Group {
        let accumulator = |aggregate: &Aggregate| aggregate.lower(self.model);
        Group::sql(keys.iter().map(|key| key.lower(self.model)).collect(), aggregates.iter().map(accumulator).collect())
    }
}

impl Order {
    pub(super) fn lower(&self, model: ValueModel) -> OrderKey {
        let by = match &self.by {
            Scalar::Field { place, path } => OrderBy::Field(*place, path.clone()),
            scalar => OrderBy::Expression(scalar.lower(model)),
        };
        OrderKey {
            by,
            is_descending: self.is_descending,
            has_nulls_first: self.has_nulls_first,
            collation: Collation::default(),
        }
    }
}

impl Aggregate {
    pub(super) fn lower(&self, model: ValueModel) -> Accumulator {
        Accumulator::sql(self.summary, self.of.lower(model), self.is_distinct, self.counts_truth).named(&self.column)
    }
}
