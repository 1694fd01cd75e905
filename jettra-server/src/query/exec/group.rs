//! Grouping, for `$group`, `$bucket` and `GROUP BY`.
//!
//! Groups are collected in a hash table. If that outgrows its memory, the values that the groups have retained and the
//! inputs from all later rows are sorted by group, and the groups are completed one at a time. Either way each
//! accumulator sees its inputs in the same order, and groups are returned in the order of their first rows.

use std::collections::HashMap;
use std::sync::Arc;

use bytes::Bytes;

use super::row::{Row, Rows};
use crate::document::value::compose::{self, ObjectWriter};

use crate::error::Result;
use crate::query::logical::accumulator::State;
use crate::query::logical::{Accumulator, Group, placed};
use crate::query::memory::{Record, Reservation, Sorter, pack, unpack};

/// The memory of a group in the table, beyond its key and its states.
const GROUP_BYTES: usize = 128;

/// From this many fields on, extracting them in one pass costs less than searching for each.
const MIN_EXTRACTED_FIELDS: usize = 5;

/// A scan that reads only an index repeats one short document for all entries of a group.
const MAX_STAND_IN_BYTES: usize = 256;

/// A group that is being computed.
pub(super) struct Partial {
    /// The values of the keys, packed.
    pub values: Box<[u8]>,
    pub states: Box<[State]>,
    /// The memory of the values that the states retain, and that cannot be spilled.
    bytes: usize,
}

impl Partial {
    pub fn new(spec: &Group, values: &[u8]) -> Result<Partial> {
        let id = unpack(values).next().unwrap_or(b"null");
        let mut states = Vec::with_capacity(spec.accumulators.len());
        for accumulator in &spec.accumulators {
            states.push(accumulator.start_group(id)?);
        }

        Ok(Partial { bytes: 0, values: values.into(), states: states.into() })
    }

    /// Counts the next rows while they are the same `document`, and returns the first other item.
    fn count_repeats(&mut self, spec: &Group, document: &[u8], input: &mut Rows) -> Result<Option<Result<Row>>> {
        loop {
            let next = input.next();
            if !matches!(&next, Some(Ok(Row::Document(other))) if std::ptr::eq(&other[..], document)) {
                return Ok(next);
            }
            for (counter, state) in spec.accumulators.iter().zip(&mut self.states) {
                counter.add(state, &[], Some(b"1"))?;
            }
        }
    }

    pub fn finish(self, spec: &Group, at: &str) -> Result<Row> {
        let results = spec.accumulators.iter().zip(self.states);
        let Some(names) = &spec.names else {
            let results = results.map(|(accumulator, state)| {
                let mut out = Vec::new();
                accumulator.write(state, &mut out).map(|()| Bytes::from(out))
            });
            let keys = unpack(&self.values).map(|value| Ok(Bytes::copy_from_slice(value)));
            return results.chain(keys).collect::<Result<_>>().map(Row::Columns);
        };
        let mut out = Vec::with_capacity(64);
        let mut object = ObjectWriter::new(&mut out);
        unpack(&self.values).for_each(|id| object.key("_id").extend_from_slice(id));
        for (name, (accumulator, state)) in names.iter().zip(results) {
            accumulator.write(state, object.key(name))?;
        }
        object.end();
        compose::check_depth(&out).map_err(|error| placed(error, at))?;
        Ok(Row::Document(out.into()))
    }
}

/// The group of a row.
#[derive(Default)]
struct Key {
    /// Equal for equal values, and never a prefix of another key.
    bytes: Vec<u8>,
    values: Vec<u8>,
    previous_values: Vec<u8>,
}

impl Key {
    /// Returns false if the values are those of the previous row, as is common in the order of an index.
    fn evaluate(&mut self, spec: &Group, row: &Row) -> Result<bool> {
        std::mem::swap(&mut self.values, &mut self.previous_values);
        self.values.clear();
        for key in &spec.keys {
            pack(&mut self.values, spec.key_value(key, row.columns())?.as_deref().unwrap_or(b"null"));
        }
        if self.values == self.previous_values {
            return Ok(false);
        }
        self.bytes.clear();
        for (key, value) in spec.keys.iter().zip(unpack(&self.values)) {
            key.collation().push_key(&mut self.bytes, Some(value), false, key.model());
        }
        Ok(true)
    }
}

pub(super) fn run(spec: Arc<Group>, mut input: Rows, mut memory: Reservation) -> Result<Rows> {
    spec.check()?;
    let fields = spec.inputs();
    // A random key counts as reading all fields.
    let only_counts = fields.count().is_some() && spec.accumulators.iter().all(Accumulator::is_counter);
    if fields.count().is_some_and(|count| count >= MIN_EXTRACTED_FIELDS) {
        input = Box::new(input.map(move |row| Ok(row?.narrowed(&fields))));
    }
    let (mut positions, mut groups, mut key) = (HashMap::<Box<[u8]>, usize>::new(), Vec::new(), Key::default());
    let mut previous = None;
    let mut next = input.next();
    while let Some(row) = next.transpose()? {
        let known = if key.evaluate(&spec, &row)? { positions.get(&*key.bytes).copied() } else { previous };
        let mut growth = 0;
        let position = known.unwrap_or(groups.len());
        if known.is_none() {
            growth = key.bytes.len() + key.values.len() + GROUP_BYTES + spec.accumulators.len() * size_of::<State>();
            positions.insert(key.bytes.as_slice().into(), groups.len());
            groups.push(Partial::new(&spec, &key.values)?);
        }
        previous = Some(position);
        // The memory beyond the table's limit is required until the row is complete.
        let mut overflow = None::<Reservation>;
        let mut reserve = |bytes: usize| match bytes == 0 || memory.try_grow(bytes)? {
            true => Ok(()),
            false => overflow.get_or_insert_with(|| memory.sibling()).grow(bytes),
        };
        reserve(growth)?;
        let group = &mut groups[position];
        for (accumulator, state) in spec.accumulators.iter().zip(&mut group.states) {
            let (sort_key, value) = accumulator.input(row.columns())?;
            let bytes = accumulator.add(state, &sort_key, value.as_deref())?;
            group.bytes += if state.can_spill() { 0 } else { bytes };
            reserve(bytes)?;
        }
        // A group that could not be completed after a spill fails with any amount of free memory.
        memory.check_limit(group.bytes)?;
        if overflow.take().is_some() {
            return spill(&spec, positions, groups, input, memory);
        }

        let stand_in = Some(row).filter(|row| only_counts && row.document().len() <= MAX_STAND_IN_BYTES);
        next = match stand_in {
            Some(Row::Document(document)) => group.count_repeats(&spec, &document, &mut input)?,
            _ => input.next(),
        };
    }
    if groups.is_empty() && spec.keys.is_empty() {
        groups.push(Partial::new(&spec, &[])?);
    }
    Ok(Box::new(groups.into_iter().map(move |group| {
        memory.budget().step()?;
        group.finish(&spec, memory.consumer().name())
    })))
}

/// Writes the inputs of accumulators as records that sort by group.
///
/// A payload has the position of a row, the values of its keys, and three fields for each input: the number of the
/// accumulator, a sort key and a value, which is empty if it is missing. An input of a `DISTINCT` aggregate has a record
/// of its own, whose key continues with the value, so that duplicates are adjacent.
struct InputWriter<'a> {
    spec: &'a Group,
    sorter: Sorter,
    payload: Vec<u8>,
}

impl InputWriter<'_> {
    /// A longer payload continues in another record.
    const PAYLOAD_BYTES: usize = 4 << 10;

    fn begin(payload: &mut Vec<u8>, position: usize, values: &[u8]) {
        payload.clear();
        pack(payload, &position.to_be_bytes());
        pack(payload, values);
    }

    fn add(&mut self, group: &[u8], number: usize, sort_key: &[u8], value: &[u8]) -> Result<()> {
        let fields = [&number.to_be_bytes(), sort_key, value];
        if self.spec.accumulators[number].is_distinct {
            let mut payload = Vec::new();
            Self::begin(&mut payload, 0, &[]);
            [fields[0], &[], value].iter().for_each(|field| pack(&mut payload, field));
            return self.sorter.push(&[group, fields[0], sort_key].concat(), &payload);
        }
        if self.payload.len() > Self::PAYLOAD_BYTES {
            self.sorter.push(group, &self.payload)?;
            Self::begin(&mut self.payload, 0, &[]);
        }
        fields.iter().for_each(|field| pack(&mut self.payload, field));
        Ok(())
    }
}

fn spill(
    spec: &Group,
    positions: HashMap<Box<[u8]>, usize>,
    mut groups: Vec<Partial>,
    input: Rows,
    mut memory: Reservation,
) -> Result<Rows> {
    let mut writer = InputWriter { spec, sorter: Sorter::new(memory.sibling(), None), payload: Vec::new() };
    for (key, position) in positions {
        let Partial { values, states, .. } = &mut groups[position];
        InputWriter::begin(&mut writer.payload, position, &std::mem::take(values));
        for (number, (accumulator, state)) in spec.accumulators.iter().zip(states).enumerate() {
            accumulator.drain(state, &mut |sort_key, value| writer.add(&key, number, sort_key, value))?;
        }
        writer.sorter.push(&key, &writer.payload)?;
    }
    // Sums and counts have a fixed size and stay in memory.
    let retained = groups.len() * (size_of::<Partial>() + spec.accumulators.len() * size_of::<State>());
    memory.shrink(memory.bytes().saturating_sub(retained));

    let mut key = Key::default();
    for (position, row) in (groups.len()..).zip(input) {
        let row = row?;
        key.evaluate(spec, &row)?;
        InputWriter::begin(&mut writer.payload, position, &key.values);
        for (number, accumulator) in spec.accumulators.iter().enumerate() {
            let (sort_key, value) = accumulator.input(row.columns())?;
            writer.add(&key.bytes, number, &sort_key, value.as_deref().unwrap_or_default())?;
        }
        writer.sorter.push(&key.bytes, &writer.payload)?;
    }
    let by_position = complete(spec, writer.sorter, groups, &memory)?;
    drop(memory);
    Ok(Box::new(by_position.finish()?.map(|record| Ok(Row::unpack(&record?.into_payload())))))
}

/// Computes each group from its sorted inputs. `started` has the states of the groups that were in the table.
fn complete(spec: &Group, inputs: Sorter, mut started: Vec<Partial>, memory: &Reservation) -> Result<Sorter> {
    let integer = |field: Option<&[u8]>| field.and_then(|field| field.try_into().ok()).map_or(0, usize::from_be_bytes);
    let (mut records, mut by_position) = (inputs.finish()?.peekable(), Sorter::new(memory.sibling(), None));
    while let Some(first) = records.next().transpose()? {
        let mut header = unpack(first.payload());
        let position = integer(header.next());
        let mut group = Partial::new(spec, header.next().unwrap_or_default())?;
        if let Some(started) = started.get_mut(position) {
            group.states = std::mem::take(&mut started.states);
        }
        group.states.iter_mut().for_each(|state| state.allow_spilling(memory));

        let (mut group_memory, mut previous) = (memory.sibling(), first.clone());
        let belongs = |next: &Result<Record>| !next.as_ref().is_ok_and(|next| !next.key().starts_with(first.key()));
        for record in std::iter::once(Ok(first.clone())).chain(std::iter::from_fn(|| records.next_if(belongs))) {
            let record = record?;
            if record.key().len() > first.key().len() && record.key() == previous.key() {
                continue;
            }
            let mut fields = unpack(record.payload()).skip(2);
            while let (number, Some(sort_key), value) = (integer(fields.next()), fields.next(), fields.next()) {
                let value = value.filter(|value| !value.is_empty());
                group_memory.grow(spec.accumulators[number].add_unique(
                    &mut group.states[number],
                    sort_key,
                    value,
                )?)?;
            }
            drop(fields);
            previous = record;
        }
        let mut payload = Vec::new();
        group.finish(spec, memory.consumer().name())?.pack(&mut payload);
        by_position.push(&position.to_be_bytes(), &payload)?;
    }
    Ok(by_position)
}
