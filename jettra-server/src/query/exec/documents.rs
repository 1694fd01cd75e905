//! Rows that are not stored: those of `$documents`, `$collStats` and `$indexStats`.

use bytes::Bytes;

use super::context::Executor;
use super::row::{self, Row, Rows};
use crate::document::expression::Expression;
use crate::document::filter::quoted;
use crate::document::value::Kind;
use crate::error::{Error, Result};
use crate::query::logical::{Report, Scan};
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

/// The statistics on the collection of `scan`. Its filter, such as the condition of a `$lookup`, applies to them.
pub(super) fn report(report: &Report, scan: &Scan, executor: &Executor, mut memory: Reservation) -> Result<Rows> {
    let rows = executor.collections.report(&scan.collection, report)?;
    memory.grow(rows.iter().map(Bytes::len).sum())?;

    let filter = scan.collated(executor.collation()).filter.clone();
    let rows = rows.into_iter().map(move |row| memory.budget().step().map(|()| Row::Document(row)));
    Ok(row::filter(Box::new(rows), move |row| filter.matches(row.document())))
}
