//! A scan that keeps only its position while its cursor is idle, and seeks again for each batch.

use std::iter::Peekable;
use std::sync::Arc;

use bytes::Bytes;

use super::build::can_expand;
use super::context::Executor;
use crate::document::projection::metadata::Meta;
use crate::error::Result;
use crate::query::Cursor;
use crate::query::logical::{Demand, Input, Operator, Pipeline, Plan, Scan, Stage};
use crate::query::memory::RowMemory;
use crate::query::source::{Found, Items, Source};

pub(super) struct Seek {
    executor: Executor,
    source: Arc<dyn Source>,
    /// The rows that remain.
    scan: Scan,
    projection: Pipeline,
    can_expand: bool,
    /// The scan of the current batch, with the memory of its latest row.
    batch: Option<(Peekable<Items<Found>>, RowMemory)>,
    /// The last document of the current batch.
    last: Option<Found>,
}

impl Seek {
    /// `None` unless the prepared plan returns one row for each document of a stored collection, in an order that has positions.
    pub fn of(plan: &Plan, executor: &Executor, source: impl FnOnce(&str) -> Option<Arc<dyn Source>>) -> Option<Seek> {
        let Input::Scan(scan) = &plan.input else { return None };
        let is_transform =
            |stage: &Stage| matches!(stage.operator, Operator::Shape(_) | Operator::Replace(_) | Operator::Project(..));
        // An expression may be random, and then another run does not return the same rows.
        let is_repeatable = !scan.filter.has_expression();
        let has_positions = is_repeatable && scan.hint.is_none() && scan.bounds.is_none() && !scan.filter.has_search();
        let adds_fields = scan.has_metadata || scan.has_index_keys || plan.pipeline.metadata.has(Meta::IndexKey);
        if !has_positions || adds_fields || !plan.pipeline.stages.iter().all(is_transform) {
            return None;
        }

        Some(Seek {
            source: source(&scan.collection)?,
            executor: executor.clone(),
            // A position needs the sort keys, which the stages may not.
            scan: Scan { demand: Demand::Documents, ..Scan::clone(scan) },
            can_expand: plan.pipeline.stages.iter().any(can_expand),
            projection: plan.pipeline.clone(),
            batch: None,
            last: None,
        })
    }

    /// Leaves out rows that another run of the plan has returned. The next batch pays for that once.
    pub fn skip_rows(&mut self, rows: usize) {
        self.scan.offset += rows;
        self.scan.limit = self.scan.limit.map(|limit| limit - rows);
    }

    /// Whether a row or an error follows. A scan is suspended only if one does.
    pub fn has_next(&mut self) -> bool {
        self.batch.as_mut().is_none_or(|(rows, _)| rows.peek().is_some())
    }

    /// Drops everything but the position.
    pub fn suspend(&mut self) -> Result<()> {
        self.batch = None;
        if let Some(last) = self.last.take() {
            let collated = self.scan.collated(&self.source.collation());
            self.scan.after = Some(Cursor::in_source(&*self.source, &last, &collated.sort)?);
            self.scan.offset = 0;
        }
        Ok(())
    }

    pub fn next_row(&mut self) -> Result<Option<Bytes>> {
        let (rows, memory) = match &mut self.batch {
            Some(batch) => batch,
            None => {
                self.batch.insert((self.executor.scan(&self.scan)?.peekable(), RowMemory::new(&self.executor.budget)))
            }
        };
        let Some(found) = rows.next().transpose()? else { return Ok(None) };

        let transform = || self.projection.transform(found.body.clone());
        let budget = &self.executor.budget;
        let row =
            memory.produce(|| if self.can_expand { budget.expand(transform) } else { transform() }, Bytes::len)?;
        self.scan.limit = self.scan.limit.map(|limit| limit - 1);
        self.last = Some(found);
        Ok(Some(row))
    }
}
