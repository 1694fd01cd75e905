//! A query as a statement.

use std::fmt::Debug;
use std::sync::Arc;

use super::conjuncts::{self, Equality};
use super::fields::FieldFinder;
use super::planner::Planner;
use super::tree::{Block, Item, Member, Query, Source};
use crate::dialect::checks::{Checks, Proofs};
use crate::dialect::data_type::{DataType, ResultColumn, result_columns};
use crate::dialect::scalar::superset::superset;
use crate::document::{Sort, ValueModel};
use crate::error::Result;
use crate::planted::inject;
use crate::query::Preparation;
use crate::query::advice::Advice;
use crate::query::exec::Executor;
use crate::query::logical::{Plan, Scan};

/// The text of a statement with names that only the documents can decide.
pub(in crate::dialect) trait Rebind: Debug + Send + Sync {
    fn bind(&self, finder: &FieldFinder<'_>) -> Result<Select>;

    fn proofs(&self) -> Option<&Proofs>;
}

/// A query, ready to be planned.
#[derive(Debug, Clone)]
pub struct Select {
    /// With `text`, some of its names are bound provisionally. It then serves only to describe the statement.
    pub(in crate::dialect) query: Arc<Query>,
    pub(in crate::dialect) text: Option<Arc<dyn Rebind>>,
    pub(in crate::dialect) checks: Checks,
    pub(in crate::dialect) model: ValueModel,
    /// The types of its named columns.
    pub(in crate::dialect) types: Vec<DataType>,
}

impl Select {
    /// The plan of the statement, for one run. It depends on the data: names are decided, and uncorrelated subqueries
    /// run now.
    ///
    /// # Errors
    /// Those of the subqueries; `bad_request` if a name is ambiguous or the documents contradict the statement.
    pub fn plan(&self, executor: &Executor) -> Result<Plan> {
        Ok(self.prepare(executor)?.0)
    }

    /// Like [`Select::plan`], with the facts for `EXPLAIN`.
    pub fn prepare(&self, executor: &Executor) -> Result<(Plan, Preparation)> {
        let finder = FieldFinder::new(executor, self.text.as_ref().and_then(|text| text.proofs()), self.model);
        let rebound = self.text.as_ref().map(|text| text.bind(&finder)).transpose()?;
        let Select { query, checks, .. } = rebound.as_ref().unwrap_or(self);
        checks.verify(executor)?;

        let mut planner = Planner::new(executor, self.model);
        let plan = planner.statement(query)?;
        let is_composite = self.is_composite();
        Ok((plan, Preparation { is_composite, fields: finder.choices.into_inner(), subqueries: planner.finished }))
    }

    /// Whether it has a join, a subquery or a set operation.
    fn is_composite(&self) -> bool {
        self.block()
            .is_none_or(|block| !block.subqueries.is_empty() || !matches!(block.sources[..], [] | [Source::Stored(_)]))
    }

    /// The first collection after `FROM`; empty without one.
    pub fn collection(&self) -> &str {
        self.query.collection().map_or("", |name| name.as_str())
    }

    /// The collections and views that it reads at any depth, with repetitions. They are the same after a second binding,
    /// which decides only fields.
    pub fn sources(&self) -> Vec<String> {
        let mut names = Vec::new();
        let mut pending = self.query.blocks();
        while let Some(block) = pending.pop() {
            for source in &block.sources {
                match source {
                    Source::Stored(name) => names.push(name.as_str().to_owned()),
                    Source::Derived(table, _) => pending.extend(table.query.blocks()),
                    Source::Elements(_) | Source::WorkingTable(_) => {}
                }
            }
            inject!(ReadPastSubquery => continue);
            pending.extend(block.subqueries.0.iter().flat_map(|subquery| subquery.table.query.blocks()));
        }
        names
    }

    /// `None` if the columns depend on the documents.
    pub fn columns(&self) -> Option<Vec<ResultColumn>> {
        Some(result_columns(self.query.blocks().into_iter().next()?.output.names()?, &self.types))
    }

    /// The statement after the word `SELECT`, with `?` in place of each value.
    pub fn redacted(&self) -> String {
        self.query.redacted(&mut Vec::new())
    }

    /// The scan of the first collection that would satisfy `ORDER BY`. Its filter may match more than `WHERE`.
    pub fn scan(&self) -> Option<Scan> {
        let block = self.decided_block()?;
        let Source::Stored(collection) = block.sources.first()? else { return None };
        let filter = superset(&conjuncts::all(block.condition.iter().cloned().collect()), 0, self.model);
        let sort = Sort::new(block.index_order().unwrap_or_default(), self.model);
        Some(Scan { sort, ..Scan::new(collection.as_str(), filter) })
    }

    /// The indexes that would serve the scan and the joins.
    pub fn advice(&self) -> Vec<Advice> {
        let Some(block) = self.decided_block() else { return Vec::new() };
        let for_join = |item: &Item| {
            let Member::Source(place) = item.member else { return None };
            let Source::Stored(collection) = &block.sources[place] else { return None };
            let equality = item.on.iter().chain(&block.condition).find_map(|on| Equality::with_earlier(on, place))?;
            Advice::for_join(collection.as_str(), equality.field()?)
        };
        self.scan().iter().filter_map(Advice::for_scan).chain(block.from.iter().filter_map(for_join)).collect()
    }

    /// For each vector index on the path that the query is ordered by, the reason that applies if it is not used.
    pub fn vector_obstacles(&self, collection: &str, executor: &Executor) -> Vec<(String, &'static str)> {
        self.block().map(|block| block.vector_obstacles(collection, executor)).unwrap_or_default()
    }

    fn block(&self) -> Option<&Block> {
        if let Query::Block(block) = &*self.query { Some(block) } else { None }
    }

    /// The only `SELECT`, unless its fields may belong to other sources than it says.
    fn decided_block(&self) -> Option<&Block> {
        self.block().filter(|block| self.text.is_none() || block.sources.len() == 1)
    }
}
