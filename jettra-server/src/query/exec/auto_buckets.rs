//! `$bucketAuto`: sorts its input, and divides it into ranges with about equally many documents.

use std::sync::Arc;

use super::group::Partial;
use super::row::{self, Rows};
use crate::document::compose::ObjectWriter;
use crate::error::Result;
use crate::query::logical::Group;
use crate::query::memory::{Record, Reservation, Sorter, pack, unpack};

pub(super) fn run(spec: Arc<Group>, mut buckets: usize, input: Rows, memory: Reservation) -> Result<Rows> {
    let (sorter, count) = sort(&spec, input, memory.sibling())?;
    let size = (count + buckets / 2) / buckets;
    let mut records = sorter.finish()?;
    let mut next = records.next().transpose()?;
    Ok(row::from_fn(move || {
        let Some(first) = next.clone() else { return Ok(None) };
        let (mut group, mut memory) = (Partial::new(&spec, &[]), memory.sibling());
        let (mut last, mut taken) = (first.clone(), 0);
        buckets = buckets.saturating_sub(1);
        // Equal values share a bucket, and the last bucket takes the rest.
        while let Some(record) = next.take_if(|record| taken < size || buckets == 0 || record.key() == last.key()) {
            let mut fields = unpack(record.payload()).skip(1);
            for (accumulator, state) in spec.accumulators.iter().zip(&mut group.states) {
                let (sort_key, value) = (fields.next().unwrap_or_default(), fields.next());
                memory.grow(accumulator.add(state, sort_key, value.filter(|value| !value.is_empty()))?)?;
            }
            drop(fields);
            (last, taken, next) = (record, taken + 1, records.next().transpose()?);
        }
        group.values = packed_range(&first, next.as_ref().unwrap_or(&last));
        group.finish(&spec, memory.consumer().name()).map(Some)
    }))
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
fn packed_range(min: &Record, max: &Record) -> Box<[u8]> {
    let (mut range, mut packed) = (Vec::new(), Vec::new());
    let mut object = ObjectWriter::new(&mut range);
    for (name, record) in [("min", min), ("max", max)] {
        object.key(name).extend_from_slice(unpack(record.payload()).next().unwrap_or_default());
    }
    object.end();
    pack(&mut packed, &range);
    packed.into()
}
