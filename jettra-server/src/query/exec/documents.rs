//! `$documents`: rows that the pipeline itself contains.

use bytes::Bytes;

use super::row::{Row, Rows};
use crate::document::expression::Expression;
use crate::document::filter::quoted;
use crate::document::value::Kind;
use crate::error::{Error, Result};
use crate::query::memory::Reservation;

pub(super) fn run(expression: &Expression, mut memory: Reservation) -> Result<Rows> {
    let json = Bytes::copy_from_slice(expression.evaluate(b"{}")?.as_deref().unwrap_or(b"null"));
    let array = expression.model().value(&json);
    if array.kind() != Kind::Array || !array.elements().all(|element| element.is_object()) {
        let message = format!("$documents takes an array of objects, not {}", quoted(array));
        return Err(Error::bad_request(message).with_location(memory.consumer().name()));
    }
    memory.grow(json.len() + array.elements().count() * size_of::<Row>())?;
    let rows: Vec<_> = array.elements().map(|element| Row::Document(json.slice_ref(element.bytes()))).collect();
    Ok(Box::new(rows.into_iter().map(move |row| memory.budget().step().map(|()| row))))
}
