//! The rows of `UNNEST`.

use bytes::Bytes;

use crate::document::expression::Expression;
use crate::document::filter::quoted;
use crate::document::value::Kind;
use crate::document::value::compose::ObjectWriter;
use crate::error::{Error, Result};
use crate::query::logical::{ELEMENT, ORDINALITY};
use crate::query::memory::{Budget, RowMemory};
use crate::query::source::Items;

/// A document for each element of an array. NULL has no elements.
pub(super) fn of(array: &Expression, row: &[Bytes], budget: &Budget) -> Result<Items<Bytes>> {
    let Some(json) = array.evaluate_row(row)? else { return Ok(Box::new(std::iter::empty())) };
    let value = array.model().value(&json);
    if value.kind() != Kind::Array {
        return Err(Error::bad_request(format!("UNNEST takes an array, not {}", quoted(value))));
    }

    let held = RowMemory::new(budget);
    held.hold(json.len())?;
    let lengths: Vec<u32> = value.elements().map(|element| element.len() as u32).collect();
    let json = json.into_owned();

    let mut end = 0;
    Ok(Box::new(lengths.into_iter().zip(1_u32..).map(move |(length, position)| {
        held.prepare()?;
        // The JSON is compact, so exactly one bracket or comma precedes each element.
        debug_assert!(matches!(json[end], b'[' | b','));
        let start = end + 1;
        end = start + length as usize;

        let mut out = Vec::with_capacity(end - start + 40);
        let mut object = ObjectWriter::new(&mut out);
        object.key(ELEMENT).extend_from_slice(&json[start..end]);
        object.key(ORDINALITY).extend_from_slice(position.to_string().as_bytes());
        object.end();
        Ok(out.into())
    })))
}
