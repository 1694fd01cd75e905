//! Finds the foreign rows that may match an input row.
//!
//! A join uses an index until its lookups have cost as much as a hash table would, and then builds the table. That takes
//! about twice the work of the better choice at most, and needs no estimate of the input.

use std::collections::HashSet;
use std::hash::BuildHasher;
use std::sync::Arc;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;

use super::elements;
use crate::document::expression::Expression;
use crate::document::expression::sql::compare::typed_text;
use crate::document::{Filter, Sort};
use crate::error::{Error, Result};
use crate::query::exec::context::{Executor, StartPlan};
use crate::query::exec::row::{Row, Rows};
use crate::query::exec::subquery;
use crate::query::logical::{Foreign, ForeignCollection, Join, JoinKey, JoinKind, JoinMode, JoinState, Plan, Scan};
use crate::query::memory::{Reservation, Sorter, Table};
use crate::query::source::Items;

/// A join makes at least this many cheap index lookups. In a transaction, which records each, it makes no more.
pub(super) const MIN_LOOKUPS: u64 = 1_000;
/// The cost of starting a lookup, in documents that are added to a table.
const LOOKUP_COST: u64 = 10;

/// The hash of the keys of a row. The condition is evaluated for each candidate, so a collision cannot change a result.
pub(super) type Hash = [u8; 8];

/// Whether an index finds the documents for these keys.
pub fn is_indexed(collection: &ForeignCollection, keys: &[JoinKey], executor: &Executor) -> Result<bool> {
    if keys.iter().all(|key| key.field.is_none()) {
        return Ok(false);
    }
    if keys.iter().flat_map(|key| &key.field).any(|field| field.is_id()) && executor.collation().is_simple() {
        return Ok(true);
    }

    // An index that finds a string under the collation finds every value.
    let model = collection.filter.model();
    let probe = keys
        .iter()
        .rfold(collection.filter.clone(), |filter, key| key.probe([model.value(JoinKey::EXAMPLE)]).and(filter));
    Ok(executor.access(collection.name.as_str(), &probe, &Sort::by_id(model))?.is_narrowed)
}

/// The foreign side of a join. A candidate is one column, or several packed ones. In a full join its number precedes it.
pub(super) struct Candidates {
    pub join: Arc<Join<Plan>>,
    pub executor: Executor,
    pub memory: Reservation,
    pub is_indexed: bool,
    start: StartPlan,
    pub state: Arc<JoinState>,
    /// The buffer for the keys of a row.
    key: Vec<u8>,
}

impl Candidates {
    pub fn new(join: Arc<Join<Plan>>, executor: Executor, start: StartPlan, memory: Reservation) -> Result<Candidates> {
        let state = if let JoinMode::Repeated(state) = &join.mode { state.clone() } else { Arc::default() };
        let is_indexed = match (state.is_indexed.get(), &join.foreign) {
            (Some(known), _) => *known,
            (None, Foreign::Collection(collection)) if join.kind != JoinKind::Full => {
                is_indexed(collection, &join.keys, &executor)?
            }
            (None, _) => false,
        };
        state.is_indexed.get_or_init(|| is_indexed);
        Ok(Candidates { join, executor, memory, is_indexed, start, state, key: Vec::new() })
    }

    pub fn of(&mut self, row: &[Bytes]) -> Result<Items<Bytes>> {
        match &self.join.foreign {
            Foreign::Elements(array) => return elements::of(array, row, &self.executor.budget),
            Foreign::Lateral(invocation) => {
                let arguments = subquery::arguments(invocation, row)?;
                let rows = subquery::invoke(invocation, arguments, &self.executor, self.start)?;
                return Ok(Box::new(rows.map(|row| row.map(Row::into_document))));
            }
            Foreign::Collection(_) | Foreign::Plan(_) => {}
        }

        let Some(hash) = self.hash(row, |key| &key.local)? else { return Ok(Box::new(std::iter::empty())) };
        if self.state.table.get().is_none() && (!self.is_indexed || self.has_paid_for_table()) {
            self.build_table(None, None)?;
        }
        match self.state.table.get() {
            Some(Some(table)) => Ok(table.get(hash)),
            _ => self.look_up(self.probe(row)?),
        }
    }

    /// Every foreign row of a full join.
    pub fn all(&mut self) -> Result<Items<Bytes>> {
        // A second scan of a view may return other rows.
        if let Some(Some(table)) = self.state.range_table.get().cloned() {
            return Ok(Box::new((0..table.row_count()).map(move |number| Ok(table.row(number)))));
        }
        if self.state.table.get().is_none() {
            self.build_table(None, None)?;
        }
        let table = self.state.table.get().and_then(Option::as_ref);
        Ok(table.ok_or_else(|| Error::internal("a full join has no table"))?.get(Table::LIST))
    }

    /// `None` if a key is NULL, which equals nothing.
    pub fn hash(&mut self, row: &[Bytes], side: fn(&JoinKey) -> &Expression) -> Result<Option<Hash>> {
        self.key.clear();
        for key in &self.join.keys {
            let model = key.local.model();
            let Some(value) = side(key).evaluate_row(row)? else { return Ok(None) };
            let typed = if key.converts_text { typed_text(model.value(&value)) } else { None };
            self.executor.collation().push_key(&mut self.key, Some(typed.as_deref().unwrap_or(&value)), false, model);
        }

        // The bit keeps it apart from `Table::LIST`.
        Ok(Some((self.state.hasher.hash_one(&self.key) | (1 << 63)).to_be_bytes()))
    }

    /// Whether the lookups so far have cost as much as a table would.
    pub fn has_paid_for_table(&self) -> bool {
        let Foreign::Collection(collection) = &self.join.foreign else { return true };
        let lookups = self.state.lookups.load(Relaxed);
        let cost = lookups * LOOKUP_COST + self.state.examined.load(Relaxed);
        let is_frequent = lookups >= MIN_LOOKUPS;
        if !is_frequent && cost < 2 * MIN_LOOKUPS * LOOKUP_COST {
            return false;
        }

        // The scan for a table would make a transaction conflict with every write to the collection.
        let name = collection.name.as_str();
        match self.executor.collections.for_estimates(name) {
            Some(source) if !self.executor.collections.is_observed(name) => cost >= source.estimated_count(),
            _ => is_frequent,
        }
    }

    /// The filter for the keys of a row.
    fn probe(&self, row: &[Bytes]) -> Result<Filter> {
        let mut probe = Filter::all(self.join.condition.model());
        for key in &self.join.keys {
            let value = key.local.evaluate_row(row)?;
            probe = probe.and(key.probe(value.as_deref().map(|json| key.local.model().value(json))));
        }
        Ok(probe)
    }

    pub fn look_up(&self, probe: Filter) -> Result<Items<Bytes>> {
        // Other operators read documents between two candidates, so each call is measured by itself.
        let state = self.state.clone();
        let budget = self.executor.budget.clone();
        let before = budget.documents_examined();
        let mut rows = self.rows(Some(probe))?;
        state.lookups.fetch_add(1, Relaxed);
        state.examined.fetch_add(budget.documents_examined() - before, Relaxed);

        let join = self.join.clone();
        Ok(Box::new(std::iter::from_fn(move || {
            let before = budget.documents_examined();
            let next = rows.find_map(|row| row.and_then(|row| accepted(&join, row)).transpose());
            state.examined.fetch_add(budget.documents_examined() - before, Relaxed);
            Some(next?.map(Row::into_document))
        })))
    }

    pub fn rows(&self, probe: Option<Filter>) -> Result<Rows> {
        match &self.join.foreign {
            Foreign::Collection(collection) => {
                let name = collection.name.as_str();
                let probe = probe.unwrap_or_else(|| Filter::all(collection.filter.model()));
                let mut scan = Scan::new(name, probe.and(collection.filter.clone()));
                if let Some(order) = &collection.order {
                    scan.sort = order.clone();
                    scan.goal = Some(1);
                }
                if self.executor.collections.is_observed(name) {
                    scan.reads = collection.fields.clone().into();
                }
                Ok(Box::new(self.executor.scan(&scan)?.map(|found| Ok(Row::Document(found?.body)))))
            }
            Foreign::Plan(plan) => (self.start)(Plan::clone(plan), &self.executor),
            Foreign::Lateral(_) | Foreign::Elements(_) => Err(Error::internal("a lateral join has no table")),
        }
    }

    /// Reads the foreign rows into the table. `probe` and `wanted` restrict them to the keys that will be asked for.
    pub fn build_table(&mut self, probe: Option<Filter>, wanted: Option<&HashSet<Hash>>) -> Result<()> {
        let is_full = self.join.kind == JoinKind::Full;
        let mut records = Sorter::new(self.memory.sibling(), None);
        let mut payload = Vec::new();

        for (number, row) in (0_u64..).zip(self.rows(probe)?) {
            let Some(row) = accepted(&self.join, row?)? else { continue };
            let hash = self.hash(row.columns(), |key| &key.foreign)?;
            let hash = hash.filter(|hash| wanted.is_none_or(|wanted| wanted.contains(hash)));

            for key in hash.into_iter().chain(is_full.then_some(Table::LIST)) {
                self.encode(number, &row, &mut payload);
                if !self.is_indexed {
                    records.push(&key, &payload)?;
                } else if !records.try_push(&key, &payload)? {
                    // An index is faster than a table on disk.
                    self.state.table.get_or_init(|| None);
                    return Ok(());
                }
            }
        }

        let table = Table::new(records)?;
        self.state.table.get_or_init(|| Some(table));
        Ok(())
    }

    pub fn encode(&self, number: u64, row: &Row, payload: &mut Vec<u8>) {
        payload.clear();
        if self.join.kind == JoinKind::Full {
            payload.extend(number.to_be_bytes());
        }

        match &self.join.foreign {
            Foreign::Collection(collection) => {
                payload
                    .extend_from_slice(collection.fields.extract(row.document()).as_deref().unwrap_or(row.document()));
            }
            _ if self.join.foreign_width == 1 => payload.extend_from_slice(row.document()),
            _ => row.pack(payload),
        }
    }
}

/// The foreign row, if it passes the condition of its collection.
pub(super) fn accepted(join: &Join<Plan>, row: Row) -> Result<Option<Row>> {
    let Foreign::Collection(collection) = &join.foreign else { return Ok(Some(row)) };
    Ok(collection.condition.holds_for_row(row.columns())?.then_some(row))
}
