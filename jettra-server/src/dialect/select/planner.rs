//! The state of planning one statement, and the plans of set operations and derived tables.

use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;

use super::tree::{Block, Combination, Derived, Query, SetOperator};
use crate::dialect::scalar::Scalar;
use crate::document::ValueModel;
use crate::error::Result;
use crate::query::exec::{Executor, with_stack};
use crate::query::logical::{Computed, Input, Operator, Pipeline, Plan, Recursion, SetOperation};

pub(super) struct Planner<'a> {
    /// The executor of the request.
    pub base: &'a Executor,
    /// The same under the collation of the query that is being planned.
    pub executor: Executor,
    pub model: ValueModel,
    /// The subqueries that have run, each with the number of documents that it read.
    pub finished: Vec<(Plan, u64)>,
    /// The number of places in the plan at which a subquery runs for each row.
    pub invocations: usize,
    /// The tables that are planned, so that their subqueries run once.
    tables: Vec<(Arc<Derived>, Plan)>,
}

impl<'a> Planner<'a> {
    pub fn new(base: &'a Executor, model: ValueModel) -> Self {
        Planner { base, executor: base.clone(), model, finished: Vec::new(), invocations: 0, tables: Vec::new() }
    }

    /// Plans a query that runs by itself, under the collation of its first collection.
    pub fn statement(&mut self, query: &Query) -> Result<Plan> {
        let collation = query.collection().map(|name| self.base.default_collation(name.as_str())).unwrap_or_default();
        let enclosing = std::mem::replace(&mut self.executor, self.base.with_collation(collation));
        let plan = self.query(query.clone());
        self.executor = enclosing;
        plan
    }

    pub fn query(&mut self, query: Query) -> Result<Plan> {
        self.executor.budget.step()?;
        with_stack(|| match query {
            Query::Block(block) => self.block(*block),
            Query::Compound(first, others) => self.compound(*first, others),
            Query::Recursive(number, anchor, step) => {
                let Combination { is_distinct, query, key, .. } = *step;
                let recursion =
                    Recursion { number, anchor: self.query(*anchor)?, step: self.query(query)?, is_distinct, key };
                Ok(self.computed(Computed::Recursive(Arc::new(recursion))))
            }
        })
    }

    fn compound(&mut self, first: Query, others: Vec<Combination>) -> Result<Plan> {
        // As a chain of operators, a long `VALUES` would take quadratic time.
        if others.iter().all(Combination::is_concatenation) {
            let queries = std::iter::once(&first).chain(others.iter().map(|other| &other.query));
            if let Some(rows) = queries.map(constant_row).collect::<Option<Result<_>>>() {
                return Ok(self.computed(Computed::Constant(rows?)));
            }
        }

        let mut plan = self.query(first)?;
        let mut others = others.into_iter().peekable();
        while let Some(Combination { operator, is_distinct, query, key }) = others.next() {
            let other = self.query(query)?;
            if operator != SetOperator::Union {
                let operation =
                    SetOperation { other, is_intersection: operator == SetOperator::Intersect, is_distinct, key };
                plan.push(operator.name(), Operator::SetOperation(Arc::new(operation)));
                continue;
            }

            plan.push("UNION", Operator::Union(Arc::new(other)));
            if is_distinct && others.peek().is_none_or(|next| !next.is_distinct) {
                plan.push("DISTINCT", Operator::Distinct(key));
            }
        }
        Ok(plan)
    }

    /// The plan of a derived table. It may omit the rows that fail one of the `conditions`, which read nothing else.
    pub fn table(&mut self, table: &Arc<Derived>, conditions: &[Scalar]) -> Result<Plan> {
        if let Some((_, plan)) = self.tables.iter().find(|(known, _)| Arc::ptr_eq(known, table)) {
            return Ok(plan.clone());
        }

        let mut query = table.query.clone();
        if table.uses.load(Relaxed) <= 1 {
            conditions.iter().for_each(|condition| query.restrict(condition));
        }

        let plan = self.query(query)?;
        Ok(self.remember(table, plan))
    }

    /// Records the plan of a table, and returns the plan for its readers.
    pub fn remember(&mut self, table: &Arc<Derived>, mut plan: Plan) -> Plan {
        if table.uses.load(Relaxed) > 1 && table.parameters.is_empty() {
            plan = self.computed(Computed::Shared(Arc::new(plan), Arc::default()));
        }
        self.tables.push((table.clone(), plan.clone()));
        plan
    }

    pub fn computed(&self, rows: Computed<Plan>) -> Plan {
        Plan { input: Input::Computed(rows, self.executor.collation().clone()), pipeline: Pipeline::empty(self.model) }
    }
}

/// The row of a `SELECT` that consists of literals.
fn constant_row(query: &Query) -> Option<Result<Bytes>> {
    let Query::Block(block) = query else { return None };
    let Block { condition: None, groups: None, qualify: None, expansion: None, offset: 0, limit: None, .. } = **block
    else {
        return None;
    };

    let is_constant =
        block.sources.is_empty() && block.output.values().all(|value| matches!(value, Scalar::Literal(_)));
    is_constant.then(|| block.output.map(|value| value.lower(block.model)).write(&[]))
}
