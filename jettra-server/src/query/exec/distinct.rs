//! Removes duplicate rows and keeps the order.
//!
//! Rows stream while the set of values fits into memory. The rest is sorted by value to find the duplicates, and then
//! by position.

use std::collections::HashSet;

use super::row::{self, Row, Rows};
use crate::document::{Collation, ValueModel};
use crate::error::Result;
use crate::query::logical::RowKey;
use crate::query::memory::{Record, Reservation, Sorter};

/// The memory of an entry in the set, beyond its key.
const ENTRY_BYTES: usize = 64;

pub(super) fn run(
    mut input: Rows,
    row_key: RowKey,
    model: ValueModel,
    collation: Collation,
    mut memory: Reservation,
) -> Rows {
    let key_of = move |row: &Row| row_key.of(model.value(row.document()), &collation);
    let mut seen = Some(HashSet::new());
    row::from_fn(move || {
        while let Some(row) = input.next().transpose()? {
            let Some(keys) = &mut seen else { return Ok(Some(row)) };
            let key = key_of(&row);
            if keys.contains(&key) {
                continue;
            }
            let fits = memory.try_grow(key.capacity() + ENTRY_BYTES)?;
            keys.insert(key);
            if !fits {
                input = remaining(&mut input, keys, &key_of, &memory)?;
                seen = None;
                memory.clear();
            }
            return Ok(Some(row));
        }
        Ok(None)
    })
}

/// The first row for each value of `input` that is not in `seen`.
fn remaining(
    input: &mut Rows,
    seen: &HashSet<Vec<u8>>,
    key_of: &dyn Fn(&Row) -> Vec<u8>,
    memory: &Reservation,
) -> Result<Rows> {
    let mut by_value = Sorter::new(memory.sibling(), None);
    for (position, row) in input.enumerate() {
        let row = row?;
        let key = key_of(&row);
        if !seen.contains(&key) {
            let mut payload = position.to_be_bytes().to_vec();
            row.pack(&mut payload);
            by_value.push(&key, &payload)?;
        }
    }
    let (mut by_position, mut previous) = (Sorter::new(memory.sibling(), None), None::<Record>);
    for record in by_value.finish()? {
        let record = record?;
        if previous.as_ref().is_none_or(|previous| previous.key() != record.key()) {
            let (position, row) = record.payload().split_at(size_of::<usize>());
            by_position.push(position, row)?;
            previous = Some(record);
        }
    }
    Ok(Box::new(by_position.finish()?.map(|record| Ok(Row::unpack(&record?.into_payload())))))
}
