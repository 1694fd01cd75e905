//! Operators that return one row for each element of an array.

use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;

use super::row::{self, Row, Rows};
use crate::document::json::skip_value;
use crate::document::number::numeric::Numeric;
use crate::document::path::Path;
use crate::document::value::Kind;
use crate::document::{Value, ValueModel};
use crate::error::Result;
use crate::query::logical::Unwind;
use crate::query::memory::Reservation;

/// A stage holds one document at a time, and reserves no memory for one of up to this size.
const MAX_UNCOUNTED_BYTES: usize = 2 << 10;

/// `$unwind`.
pub(super) fn run(unwind: Arc<Unwind>, input: Rows, memory: Reservation) -> Rows {
    Box::new(
        input.flat_map(move |row| row::or_error(row.and_then(|row| unwound(unwind.clone(), row, 0, memory.sibling())))),
    )
}

/// The rows for one document, whose first element counts as number `first_index`.
pub(super) fn unwound(unwind: Arc<Unwind>, row: Row, first_index: i64, mut memory: Reservation) -> Result<Rows> {
    let document = row.narrowed(&unwind.needed).into_document();
    let value = unwind.value(&document);
    let is_empty = value.is_some_and(|value| value == b"[]");
    let Some(array) = value.filter(|value| value.kind() == Kind::Array && !is_empty) else {
        // A value that is not an array counts as its only element.
        if !unwind.keeps_empty && (is_empty || value.is_none_or(Value::is_null)) {
            return Ok(Box::new(std::iter::empty()));
        }
        let at = memory.consumer().name();
        let document = if is_empty { unwind.without.apply(&document, None, at)? } else { document };
        return Ok(Box::new(std::iter::once(with_index(&unwind, document, None, at))));
    };
    if document.len() > MAX_UNCOUNTED_BYTES {
        memory.grow(document.len().min(memory.budget().max_required_bytes() / 8))?;
    }

    let array = range(&document, array);
    let mut start = array.start + "[".len();
    let mut indexes = first_index..;
    Ok(row::from_fn(move || {
        let Some(end) = skip_value(&document[..array.end], start) else { return Ok(None) };
        memory.budget().step()?;
        let unwound = [&document[..array.start], &document[start..end], &document[array.end..]].concat();
        start = end + ",".len();
        with_index(&unwind, unwound.into(), indexes.next(), memory.consumer().name()).map(Some)
    }))
}

fn with_index(unwind: &Unwind, document: Bytes, index: Option<i64>, at: &str) -> Result<Row> {
    let Some(shape) = &unwind.place else { return Ok(Row::Document(document)) };
    let index = index.map(|index| Numeric::long(index, unwind.model).to_json());
    shape.apply(&document, Some(index.as_deref().unwrap_or(b"null")), at).map(Row::Document)
}

/// The values at a path. The elements of an array count as values, and a missing field does not.
pub(super) fn values(path: Path, input: Rows, model: ValueModel, memory: Reservation) -> Rows {
    let of_row = move |row: Result<Row>| {
        let (document, mut memory) = (row?.into_document(), memory.sibling());
        let values = path.values(model.value(&document)).into_iter();
        let values = values.flat_map(|value| value.elements().chain((value.kind() != Kind::Array).then_some(value)));
        let ranges = ranges(&document, values, &mut memory)?;
        let rows =
            ranges.into_iter().map(move |range| memory.budget().step().map(|()| Row::Document(document.slice(range))));
        Ok(Box::new(rows) as Rows)
    };
    Box::new(input.map(of_row).flat_map(row::or_error))
}

/// The position of a value in the document that contains it.
fn range(document: &[u8], part: Value<'_>) -> Range<usize> {
    let start = part.as_ptr().addr() - document.as_ptr().addr();
    start..start + part.len()
}

/// The positions of values. The memory for them, and for the document that they keep alive, is reserved.
fn ranges<'a>(
    document: &[u8],
    parts: impl Iterator<Item = Value<'a>>,
    memory: &mut Reservation,
) -> Result<Vec<Range<usize>>> {
    /// Positions are reserved this many at a time.
    const BATCH: usize = 16;
    let batch_bytes = BATCH * size_of::<Range<usize>>();
    memory.grow(document.len().min(memory.budget().max_required_bytes() / 8) + batch_bytes)?;
    let mut ranges = Vec::with_capacity(BATCH);
    for part in parts {
        ranges.push(range(document, part));
        if ranges.len().is_multiple_of(BATCH) {
            memory.grow(batch_bytes)?;
        }
    }
    Ok(ranges)
}
