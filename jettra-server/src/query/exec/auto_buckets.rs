//! `$bucketAuto`: sorts its input, and divides it into ranges with about equally many documents.

use std::sync::Arc;

use super::group::Partial;
use super::row::{self, Rows};
use crate::document::value::compose::ObjectWriter;
use crate::document::{Collation, Value, ValueModel};
use crate::error::Result;
use crate::query::logical::Group;
use crate::query::logical::granularity::Division;
use crate::query::memory::{Record, Reservation, Sorter, pack, unpack};

pub(super) fn run(
    spec: Arc<Group>,
    division: Division,
    input: Rows,
    model: ValueModel,
    memory: Reservation,
) -> Result<Rows> {
    let Division { count: mut buckets, granularity } = division;
    let (sorter, count) = sort(&spec, input, memory.sibling())?;
    let size = (count + buckets / 2) / buckets;
    let mut records = sorter.finish()?;
    let mut next = records.next().transpose()?;
    let mut previous_max = None;

    Ok(row::from_fn(move || {
        let Some(mut last) = next.clone() else { return Ok(None) };
        let min = match (previous_max.take(), &granularity) {
            (Some(max), _) => max,
            (None, Some(series)) => series.round(value(&last, model), false)?,
            (None, None) => value(&last, model).to_vec(),
        };

        let mut group = Partial::new(&spec, &[])?;
        let mut memory = memory.sibling();
        group.states.iter_mut().for_each(|state| state.allow_spilling(&memory));

        // Equal values share a bucket, and the last bucket takes the rest.
        let mut taken = 0;
        buckets = buckets.saturating_sub(1);
        while let Some(record) = next.take_if(|record| taken < size || buckets == 0 || record.key() == last.key()) {
            add(&spec, &mut group, &record, &mut memory)?;
            last = record;
            taken += 1;
            next = records.next().transpose()?;
        }

        let max = match (&granularity, &next) {
            (None, next) => value(next.as_ref().unwrap_or(&last), model).to_vec(),
            // No number of a series follows zero.
            (Some(series), Some(next)) if value(&last, model).integer() == Some(0) => {
                series.round(value(next, model), false)?
            }
            (Some(series), _) => series.round(value(&last, model), true)?,
        };

        // A rounded bound may lie beyond further values.
        let is_below = |record: &mut Record| Collation::SIMPLE.compare(value(record, model), model.value(&max)).is_lt();
        while granularity.is_some()
            && let Some(record) = next.take_if(is_below)
        {
            add(&spec, &mut group, &record, &mut memory)?;
            next = records.next().transpose()?;
        }

        group.values = packed_range(&min, &max);
        previous_max = Some(max);
        group.finish(&spec, memory.consumer().name()).map(Some)
    }))
}

/// The value of `groupBy`.
fn value(record: &Record, model: ValueModel) -> Value<'_> {
    model.value(unpack(record.payload()).next().unwrap_or_default())
}

fn add(spec: &Group, group: &mut Partial, record: &Record, memory: &mut Reservation) -> Result<()> {
    let mut fields = unpack(record.payload()).skip(1);
    for (accumulator, state) in spec.accumulators.iter().zip(&mut group.states) {
        let sort_key = fields.next().unwrap_or_default();
        let input = fields.next().filter(|input| !input.is_empty());
        memory.grow(accumulator.add(state, sort_key, input)?)?;
    }
    Ok(())
}

/// Also counts the rows. A payload has the value of `groupBy`, then a sort key and a value for each accumulator.
fn sort(spec: &Group, input: Rows, memory: Reservation) -> Result<(Sorter, usize)> {
    let (mut sorter, mut count) = (Sorter::new(memory, None), 0);
    for row in input {
        let (row, mut key, mut payload) = (row?, Vec::new(), Vec::new());
        for expression in &spec.keys {
            let value = expression.evaluate_row(row.columns())?;
            let value = value.as_deref().unwrap_or(b"null");
            expression.collation().push_key(&mut key, Some(value), false, expression.model());
            pack(&mut payload, value);
        }
        for accumulator in &spec.accumulators {
            let (sort_key, value) = accumulator.input(row.columns())?;
            pack(&mut payload, &sort_key);
            pack(&mut payload, value.as_deref().unwrap_or_default());
        }
        sorter.push(&key, &payload)?;
        count += 1;
    }
    Ok((sorter, count))
}

/// The `_id` of a bucket.
fn packed_range(min: &[u8], max: &[u8]) -> Box<[u8]> {
    let (mut range, mut packed) = (Vec::new(), Vec::new());
    let mut object = ObjectWriter::new(&mut range);
    object.key("min").extend_from_slice(min);
    object.key("max").extend_from_slice(max);
    object.end();
    pack(&mut packed, &range);
    packed.into()
}
