//! A `SELECT` whose names are resolved.
//!
//! - `subquery`: replaces subqueries by their results
//! - `window`: the calls with `OVER`
//! - `lower`: turns the statement into a plan of the query engine; `nearest`: with a vector index
//! - `redact`: the statement without its values

mod lower;
mod nearest;
mod redact;
mod subquery;
mod window;

use std::borrow::Cow;

pub(super) use subquery::{Subqueries, Subquery};
pub(super) use window::{Analytic, Window, WindowCall, WindowDefinition, WindowKeys};

use super::ambiguity::Ambiguity;
use super::scalar::{Scalar, Test, superset};
use crate::document::path::Path;
use crate::document::{CollectionName, Filter, ValueModel};
use crate::error::Result;
use crate::query::advice::Advice;
use crate::query::exec::Executor;
use crate::query::logical;
pub(super) use crate::query::logical::Summary;

pub(super) type Output = logical::Output<Scalar>;
pub(super) type Column = logical::Column<Scalar>;

/// A `SELECT`, ready to be run.
#[derive(Debug, Clone)]
pub struct Select {
    /// Empty without `FROM`. The first is that of `FROM`, the others are joined to it. Their places in a row are their places here.
    pub(super) sources: Vec<Source>,
    /// `WHERE`
    pub(super) condition: Option<Scalar>,
    /// `GROUP BY`, or aggregates without it. What comes after it sees the values of a group in the place of documents.
    pub(super) groups: Option<Groups>,
    /// `HAVING`
    pub(super) having: Option<Scalar>,
    pub(super) windows: Vec<Window>,
    /// `QUALIFY`
    pub(super) qualify: Option<Scalar>,
    pub(super) output: Output,
    pub(super) is_distinct: bool,
    pub(super) order: Vec<Order>,
    pub(super) offset: usize,
    pub(super) limit: Option<usize>,
    pub(super) ambiguities: Vec<Ambiguity>,
    pub(super) subqueries: Subqueries,
    pub(super) model: ValueModel,
}

/// A collection that is read.
#[derive(Debug, Clone)]
pub(super) struct Source {
    pub collection: CollectionName,
    /// What all its documents pass that can be in the result.
    pub filter: Filter,
    /// How it is joined; `None` for the first one.
    pub join: Option<Join>,
}

/// The `ON` clause of a join; the fields are those of [`logical::Join`].
#[derive(Debug, Clone)]
pub(super) struct Join {
    pub keeps_all: bool,
    pub field: Path,
    pub value: Scalar,
    pub is_value_id: bool,
    pub condition: Scalar,
}

/// `GROUP BY` and the aggregates. The row of a group has the aggregates first, then the keys.
#[derive(Debug, Clone)]
pub(super) struct Groups {
    pub keys: Vec<Scalar>,
    pub aggregates: Vec<Aggregate>,
}

#[derive(Debug, Clone, PartialEq)]
pub(super) struct Aggregate {
    pub summary: Summary,
    pub of: Scalar,
    pub is_distinct: bool,
    /// A computed truth value, as in `SUM(a > 1)`, counts as a number. A stored one does not.
    pub counts_truth: bool,
    /// The name of an ungrouped column; empty for a call.
    pub column: String,
}

impl Aggregate {
    /// An ungrouped column, which must have one value in each group.
    pub fn single(of: Scalar, name: &str) -> Aggregate {
        Aggregate { summary: Summary::Single, of, is_distinct: false, counts_truth: false, column: name.to_owned() }
    }
}

/// One term of `ORDER BY`.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Order {
    pub by: Scalar,
    pub is_descending: bool,
    pub has_nulls_first: bool,
}

impl Select {
    /// The collection after `FROM`; empty without one.
    pub fn collection(&self) -> &str {
        self.sources.first().map_or("", |source| source.collection.as_str())
    }

    /// The names of the columns; `None` if they depend on the documents.
    pub fn columns(&self) -> Option<Vec<String>> {
        let Output::Columns(columns) = &self.output else { return None };
        columns
            .iter()
            .map(|column| if let Column::Named(name, _) = column { Some(name.clone()) } else { None })
            .collect()
    }

    /// The indexes that would serve the scan and the joins.
    pub fn advice(&self) -> Vec<Advice> {
        let for_join = |source: &Source| Advice::for_join(source.collection.as_str(), &source.join.as_ref()?.field);
        self.scan().iter().filter_map(Advice::for_scan).chain(self.sources.iter().filter_map(for_join)).collect()
    }

    /// The statement with the results of its subqueries in their place.
    fn resolved(&self, executor: &Executor) -> Result<Cow<'_, Select>> {
        if self.subqueries.is_empty() {
            return Ok(Cow::Borrowed(self));
        }
        let mut select = self.clone();
        std::mem::take(&mut select.subqueries).resolve(select.scalars(), executor, self.model)?;
        select.derive_filters();
        Ok(Cow::Owned(select))
    }

    /// All expressions of the statement.
    fn scalars(&mut self) -> Vec<&mut Scalar> {
        let mut all: Vec<&mut Scalar> = self.condition.iter_mut().chain(&mut self.having).collect();
        all.extend(self.windows.iter_mut().flat_map(Window::scalars).chain(&mut self.qualify));
        all.extend(self.order.iter_mut().map(|part| &mut part.by));
        for join in self.sources.iter_mut().filter_map(|source| source.join.as_mut()) {
            all.extend([&mut join.value, &mut join.condition]);
        }
        if let Some(Groups { keys, aggregates }) = &mut self.groups {
            all.extend(keys.iter_mut().chain(aggregates.iter_mut().map(|aggregate| &mut aggregate.of)));
        }
        if let Output::Columns(columns) = &mut self.output {
            all.extend(
                columns
                    .iter_mut()
                    .filter_map(|column| if let Column::Named(_, scalar) = column { Some(scalar) } else { None }),
            );
        }
        all
    }

    /// Derives the filter of each collection from `ON` and `WHERE`.
    pub(super) fn derive_filters(&mut self) {
        for (place, Source { filter, join, .. }) in self.sources.iter_mut().enumerate() {
            // A left join keeps rows without a partner, so `WHERE` applies only after it.
            let condition = self.condition.as_ref().filter(|_| join.as_ref().is_none_or(|join| !join.keeps_all));
            let on = join.as_ref().map(|join| &join.condition);
            *filter = superset(
                &Scalar::Test(Test::And, on.into_iter().chain(condition).cloned().collect()),
                place,
                self.model,
            );
        }
    }
}
