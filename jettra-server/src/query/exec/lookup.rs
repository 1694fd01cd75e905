//! `$lookup`: adds an array of matching foreign documents to each document.

use std::collections::HashMap;
use std::iter::Peekable;
use std::sync::Arc;

use bytes::Bytes;
use jettra_client::wire::ErrorCode;

use super::context::{Executor, StartPlan};
use super::facet::write_array;
use super::join_table::JoinTable;
use super::row::{Row, Rows};
use crate::document::filter::{Condition, Operand, Test, sorted};
use crate::document::path::Path;
use crate::document::path::set::PathSet;
use crate::document::value::order_key;
use crate::document::{Filter, Sort};
use crate::error::Result;
use crate::query::logical::bind::{self, Variable};
use crate::query::logical::{Dependencies, Input, Lookup, Operator, Plan, Scan, Stage, bound_pipeline};
use crate::query::memory::{Reservation, RowMemory};

/// The memory for results whose keys may recur.
const MAX_CACHED_BYTES: usize = 8 << 20;
/// The memory of a candidate in a filter and in the plan of its scan, beyond its id.
const CANDIDATE_BYTES: usize = 192;

pub(super) fn run(mut foreign: Foreign, input: Rows) -> Rows {
    Box::new(input.map(move |row| Ok(Row::Document(foreign.join(row?.document(), usize::MAX)?.document))))
}

fn is_random(Lookup { operands, pipeline }: &Lookup, executor: &Executor) -> bool {
    let stages = operands.template.as_ref().map_or(&b"[]"[..], |template| &template.json);
    let dependencies = Dependencies::of(operands.from.as_deref().unwrap_or_default(), pipeline.model.value(stages));
    dependencies.is_random || dependencies.collections.iter().any(|name| executor.collections.is_random(name))
}

/// A document with an array of some or all of its matches.
pub(super) struct Joined {
    pub document: Bytes,
    /// `None` if the array ends with the last match.
    pub remainder: Option<Remainder>,
}

/// The matches of a document that have not been read.
pub(super) struct Remainder {
    rows: Peekable<Rows>,
    /// The key in the cache, until the first match is read.
    cache_key: Option<Vec<u8>>,
    /// The memory of the plan.
    memory: Reservation,
}

/// The foreign side of a `$lookup`.
pub(super) struct Foreign {
    lookup: Arc<Lookup>,
    row: RowMemory,
    executor: Executor,
    start: StartPlan,
    /// Whether each document needs its own draw, so that no result may be cached.
    is_random: bool,
    cache: HashMap<Vec<u8>, Vec<u8>>,
    cache_memory: Reservation,
    searches: usize,
    /// Document ids by join key.
    table: Option<JoinTable>,
}

impl Foreign {
    pub fn new(lookup: Arc<Lookup>, executor: Executor, start: StartPlan, cache_memory: Reservation) -> Foreign {
        let is_random = is_random(&lookup, &executor);
        let row = RowMemory::new(&executor.budget);
        Foreign {
            lookup,
            row,
            executor,
            start,
            is_random,
            cache: HashMap::new(),
            cache_memory,
            searches: 0,
            table: None,
        }
    }

    /// Joins a document with its first matches, up to the one that reaches `max_bytes`.
    pub fn join(&mut self, document: &[u8], max_bytes: usize) -> Result<Joined> {
        let lookup = &*self.lookup.clone();
        let (operands, model, mut memory) = (&lookup.operands, lookup.pipeline.model, self.cache_memory.sibling());
        let local = operands.on.as_ref().map(|on| on.local_values(model.value(document))).unwrap_or_default();
        let mut key = Vec::new();
        local.iter().for_each(|value| order_key::push(&mut key, Some(value.bytes()), false, model));
        key.push(0);
        let mut values = Vec::new();
        for (name, expression) in &operands.variables {
            let value = expression.evaluate(document)?;
            memory.grow(value.as_deref().map_or(0, <[u8]>::len))?;
            // The pipeline can show how a variable is written, so 1 and 1.0 differ. JSON contains neither separator.
            key.push(u8::from(value.is_some()));
            key.extend_from_slice(value.as_deref().unwrap_or_default());
            values.push((&**name, value));
        }
        if let Some(matches) = self.cache.get(&key) {
            return Ok(Joined { document: self.attach(document, matches)?, remainder: None });
        }
        // A single search costs no more than building the table.
        self.searches += 1;
        if self.searches == 2 {
            self.table = match self.build_table(lookup) {
                // Without a table, each search scans the collection.
                Err(error) if error.code() == ErrorCode::StorageFull => None,
                table => table?,
            };
        }
        let variables: Vec<_> = values.iter().map(|(name, value)| (*name, value.as_deref())).collect();
        let filter = self.filter(lookup, local, &variables, &mut memory)?;
        let mut pipeline = match &operands.template {
            Some(template) if !variables.is_empty() => {
                // The bound text and its parsed form each contain the values.
                let bytes = 2 * bind::estimate_bytes(&template.json, &variables);
                memory.grow(bytes.min(memory.budget().max_required_bytes() / 4))?;
                bound_pipeline(template, &variables, &template.at.after_binding())?
            }
            _ => lookup.pipeline.clone(),
        };
        let input = match &operands.from {
            Some(from) => Input::Scan(Scan::new(from, filter)),
            None => {
                debug_assert!(pipeline.has_own_documents());
                let label = pipeline.stages[0].label.clone();
                pipeline.stages.insert(1, Stage { label, operator: Operator::Match(Arc::new(filter)) });
                Input::Documents([].into())
            }
        };

        let rows = (self.start)(Plan { input, pipeline }, &self.executor)?.peekable();
        self.join_more(document, Remainder { rows, cache_key: (!self.is_random).then_some(key), memory }, max_bytes)
    }

    /// Like [`Foreign::join`], for the next matches.
    pub fn join_more(&mut self, document: &[u8], mut remainder: Remainder, max_bytes: usize) -> Result<Joined> {
        let mut memory = remainder.memory.sibling();
        let mut matches = Vec::new();
        let mut bytes = 0;
        let batch = std::iter::from_fn(|| {
            let row = remainder.rows.next_if(|_| bytes < max_bytes)?;
            Some(row.inspect(|row| bytes += row.document().len()))
        });
        write_array(batch, &mut matches, &mut memory)?;
        let document = self.attach(document, &matches)?;

        let cache_key = remainder.cache_key.take();
        if remainder.rows.peek().is_some() {
            return Ok(Joined { document, remainder: Some(remainder) });
        }
        if let Some(key) = cache_key {
            let bytes = matches.capacity() + key.capacity() + 64;
            if self.cache_memory.bytes() + bytes <= MAX_CACHED_BYTES && self.cache_memory.try_grow(bytes)? {
                self.cache.insert(key, matches);
            }
        }
        Ok(Joined { document, remainder: None })
    }

    fn attach(&self, document: &[u8], matches: &[u8]) -> Result<Bytes> {
        self.row.hold(document.len() + matches.len())?;
        self.lookup.operands.into.apply(document, Some(matches), self.cache_memory.consumer().name())
    }

    /// A table on the join key, unless an index serves the join or there is no such key.
    fn build_table(&self, Lookup { operands, pipeline }: &Lookup) -> Result<Option<JoinTable>> {
        let Some(from) = operands.from.as_deref().filter(|_| !pipeline.is_report()) else { return Ok(None) };
        let model = pipeline.model;
        let is_indexed = |path: &Path| {
            let probe =
                Filter::new(Test::At(path.clone(), Condition::Equal(Operand::new(model.value(b"\"a\"")))), model);
            self.executor.access(from, &probe, &Sort::by_id(model)).map(|access| access.is_narrowed)
        };
        let is_useful = match (&operands.on, operands.equality.as_ref().and_then(|equality| equality.foreign.as_path()))
        {
            (Some(on), _) => !on.foreign.is_id() && !is_indexed(&on.foreign)?,
            (None, Some(path)) => {
                // An index does not find the array that a path collects from several elements.
                let is_stored_value = path.names().len() == 1 || self.executor.collections.is_scalar(from, &path);
                !is_stored_value || !is_indexed(&path)?
            }
            (None, None) => false,
        };
        // The table of one draw would hide the rows of the next.
        if !is_useful || self.executor.collections.is_random(from) {
            return Ok(None);
        }

        let mut reads = PathSet::Nothing;
        operands.on.iter().for_each(|on| reads.add_path(&on.foreign));
        operands.equality.iter().for_each(|equality| reads.add_expression(&equality.foreign));
        let documents = self.executor.scan(&Scan { reads, ..Scan::new(from, Filter::all(model)) })?;
        let collation = self.executor.collation();
        JoinTable::build(documents, model, collation, self.cache_memory.sibling(), |document, add| {
            // A view may have no ids, and a filter finds a missing one as null.
            let id = document.member("_id").unwrap_or(model.value(b"null"));
            let Some(on) = &operands.on else {
                return operands
                    .equality
                    .iter()
                    .try_for_each(|equality| add(equality.foreign.evaluate(&document)?.as_deref(), &id));
            };
            let values = on.foreign.values(document);
            if values.is_empty() || (model.is_bson() && on.foreign.has_gap(document)) {
                add(Some(b"null"), &id)?;
            }
            values
                .into_iter()
                .flat_map(|value| value.elements().chain([value]))
                .try_for_each(|key| add(Some(&key), &id))
        })
        .map(Some)
    }

    /// The filter that selects the foreign documents before the pipeline runs.
    fn filter(
        &self,
        lookup: &Lookup,
        local: Vec<Operand>,
        variables: &[Variable<'_>],
        memory: &mut Reservation,
    ) -> Result<Filter> {
        let model = lookup.pipeline.model;
        let mut candidates = |keys: &mut dyn Iterator<Item = Option<&[u8]>>| {
            let Some(table) = &self.table else { return Ok(Filter::all(model)) };
            let mut ids = Vec::new();
            for id in keys.flat_map(|key| table.candidates(key)) {
                let id = id?;
                if !memory.try_grow(id.len() + CANDIDATE_BYTES)? {
                    return Ok(Filter::all(model));
                }
                ids.push(Operand::binary(model.value(&id)));
            }
            Ok(Filter::new(Test::At(Path::parse("_id", model)?, Condition::In(sorted(ids).into())), model))
        };
        match (&lookup.operands.on, &lookup.operands.equality) {
            (Some(on), _) => {
                let candidates = candidates(&mut local.iter().map(|value| Some(value.bytes())))?;
                Ok(candidates.and(on.filter(local, model)))
            }
            (None, Some(equality)) => candidates(&mut std::iter::once(equality.local_value(variables)?.as_deref())),
            (None, None) => Ok(Filter::all(model)),
        }
    }
}
