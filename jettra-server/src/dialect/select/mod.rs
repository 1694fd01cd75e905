//! `SELECT`, ready to be run over collections.
//!
//! Rows go through it one by one: the documents of the first collection, `join`ed with those of others, those that
//! `WHERE` keeps, put into `group`s, those that `HAVING` keeps, shown as `output` says, put in `order`. Only groups, an
//! order that no index gives, `DISTINCT` and the second side of a join take memory, and that from the budget.

mod group;
mod join;
mod order;
mod output;
mod subquery;

use std::borrow::Cow;

use bytes::Bytes;

pub(super) use group::{Aggregate, Groups, Summary};
pub(super) use join::Join;
pub(super) use order::Order;
pub(super) use output::{Column, Output};
pub(super) use subquery::{Subqueries, Subquery};

use super::ambiguity::Ambiguity;
use super::scalar::{Scalar, Test, superset};
use crate::document::ValueModel;
use crate::document::filter::Filter;
use crate::document::json::push_string;
use crate::document::names::CollectionName;
use crate::document::sort::Sort;
use crate::error::Result;
use crate::query::collections::Documents;
use crate::query::{Budget, Collections};

/// The documents, or worked out values, that make one row, by their places.
type Row = Vec<Bytes>;
type Rows<'a> = Box<dyn Iterator<Item = Result<Row>> + 'a>;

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

impl Select {
    /// The statement with the results of its subqueries in their place, which [`Select::rows`] requires.
    ///
    /// # Errors
    /// As [`Select::rows`].
    pub fn resolved<'a>(&self, collections: &'a dyn Collections, budget: &'a Budget<'a>) -> Result<Cow<'_, Select>> {
        if self.subqueries.is_empty() {
            return Ok(Cow::Borrowed(self));
        }
        let mut select = self.clone();
        std::mem::take(&mut select.subqueries).resolve(select.scalars(), collections, budget, self.model)?;
        select.derive_filters();
        Ok(Cow::Owned(select))
    }

    /// All expressions of the statement.
    fn scalars(&mut self) -> Vec<&mut Scalar> {
        let mut all: Vec<&mut Scalar> = self.condition.iter_mut().chain(&mut self.having).collect();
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

    /// The rows, as JSON objects. What has to wait for the last document is done before this returns.
    ///
    /// # Errors
    /// Those of [`Collections::find`], `bad_request` for what cannot be worked out, and `too_large`, naming the clause.
    pub fn rows<'a>(&'a self, collections: &'a dyn Collections, budget: &'a Budget<'a>) -> Result<Documents<'a>> {
        self.check_names(collections, budget)?;
        let (mut rows, is_in_order) = self.documents(collections, budget)?;
        for source in &self.sources {
            if let Some(join) = &source.join {
                rows = join.rows(rows, source, collections, budget)?;
            }
        }
        if self.sources.len() > 1 {
            rows = kept(rows, self.condition.as_ref(), self.model);
        }
        if let Some(groups) = &self.groups {
            rows = groups.rows(rows, budget, self.model)?;
        }
        rows = kept(rows, self.having.as_ref(), self.model);

        let order: &[Order] = if is_in_order { &[] } else { &self.order };
        let shown = rows.map(move |row| {
            let row = row?;
            Ok((order::key(order, &row, self.model)?, self.output.write(&row, self.model)?))
        });
        let shown: order::Keyed<'a> =
            if self.is_distinct { output::distinct(shown, budget, self.model) } else { Box::new(shown) };
        if order.is_empty() {
            return Ok(window(shown.map(|row| row.map(|(_, row)| row)), self.offset, self.limit));
        }
        Ok(window(
            order::sorted(shown, self.most(), budget, "ORDER BY without a usable index")?.map(Ok),
            self.offset,
            self.limit,
        ))
    }

    /// Checks the ambiguous words of the statement against the documents of its collection.
    fn check_names<'a>(&self, collections: &'a dyn Collections, budget: &'a Budget<'a>) -> Result<()> {
        let Some(source) = self.sources.first() else { return Ok(()) };
        let (name, all) = (source.collection.as_str(), Filter::all(self.model));
        let exists = |filter: &Filter, sample: Option<usize>| -> Result<bool> {
            let (scanned, limit) = sample.map_or((filter, 1), |sample| (&all, sample));
            for document in collections.find_first(name, scanned, &Sort::by_id(self.model), limit, budget)? {
                if filter.matches(&document?)? {
                    return Ok(true);
                }
            }
            Ok(false)
        };
        self.ambiguities.iter().try_for_each(|word| word.check(name, &source.filter, &exists))
    }

    /// What it reads first: the collection, a filter that may let more pass than `WHERE`, and the order that it takes
    /// from an index where one gives it.
    pub fn first(&self) -> Option<(&CollectionName, &Filter, Sort)> {
        let first = self.sources.first()?;
        let order = if self.groups.is_none() { order::as_sort(&self.order, self.model) } else { None };
        Some((&first.collection, &first.filter, order.unwrap_or_else(|| Sort::by_id(self.model))))
    }

    /// How the other collections are read, as a JSON array: the field that finds their documents, and whether an index has it
    /// (`index`) or all are read once (`scan`).
    ///
    /// # Errors
    /// Those of [`Collections::access`].
    pub fn joins(&self, collections: &dyn Collections) -> Result<Option<Vec<u8>>> {
        let mut out = Vec::new();
        for source in &self.sources {
            let Some(join) = &source.join else { continue };
            let access = if join.is_indexed(source, collections)? { "index" } else { "scan" };
            out.extend_from_slice(if out.is_empty() { b"[{\"collection\":" } else { b",{\"collection\":" });
            push_string(&mut out, source.collection.as_str());
            out.extend_from_slice(b",\"field\":");
            push_string(&mut out, join.field.text());
            out.extend_from_slice(format!(",\"access\":\"{access}\"}}").as_bytes());
        }
        Ok((!out.is_empty()).then(|| {
            out.push(b']');
            out
        }))
    }

    /// How many of those are passed over and wanted, where that is known before they are read.
    pub fn window(&self) -> (usize, Option<usize>) {
        let is_in_order = self.order.is_empty() || order::as_sort(&self.order, self.model).is_some();
        let is_plain = self.sources.len() == 1 && self.groups.is_none() && !self.is_distinct && is_in_order;
        if is_plain { (self.offset, self.limit) } else { (0, None) }
    }

    /// The rows of the first collection, and whether they are in the order that is asked for. Where there is no other
    /// collection, `WHERE` has been looked at.
    fn documents<'a>(&'a self, collections: &'a dyn Collections, budget: &'a Budget<'a>) -> Result<(Rows<'a>, bool)> {
        let Some((collection, filter, sort)) = self.first() else {
            return Ok((kept(Box::new(std::iter::once(Ok(Row::new()))), self.condition.as_ref(), self.model), true));
        };
        let name = collection.as_str();
        let is_ordered = !sort.parts.is_empty() && collections.access(name, filter, &sort)?.is_ordered;
        let sort = if is_ordered { sort } else { Sort::by_id(self.model) };
        let documents = collections.find(name, filter, &sort, budget)?;
        let mut rows: Rows<'a> = Box::new(documents.map(|document| Ok(vec![document?])));
        let is_alone = self.sources.len() == 1;
        if is_alone {
            rows = kept(rows, self.condition.as_ref(), self.model);
        }
        if sort.parts.len() > 1 {
            let most = if is_alone && !self.is_distinct { self.most() } else { None };
            rows = order::with_equal_nulls(rows, sort, most, budget);
        }
        Ok((rows, is_ordered || self.order.is_empty()))
    }

    /// How many rows are wanted, with those that are skipped.
    fn most(&self) -> Option<usize> {
        self.limit.map(|limit| limit.saturating_add(self.offset))
    }
}

/// The rows for which `condition` is true.
fn kept<'a>(rows: Rows<'a>, condition: Option<&'a Scalar>, model: ValueModel) -> Rows<'a> {
    let Some(condition) = condition else { return rows };
    Box::new(rows.filter_map(move |row| {
        let keep = |row: Row| Ok(condition.is_true(&row, model)?.then_some(row));
        row.and_then(keep).transpose()
    }))
}

/// The rows from `offset` on, `limit` of them at most. An error is never skipped.
fn window<'a>(
    mut rows: impl Iterator<Item = Result<Bytes>> + 'a,
    offset: usize,
    limit: Option<usize>,
) -> Documents<'a> {
    let (mut skipped, mut left) = (0, limit.unwrap_or(usize::MAX));
    Box::new(std::iter::from_fn(move || {
        while left > 0 {
            match rows.next()? {
                Ok(_) if skipped < offset => skipped += 1,
                row => {
                    left -= 1;
                    return Some(row);
                }
            }
        }
        None
    }))
}
