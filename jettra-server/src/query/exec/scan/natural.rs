//! Scans of a capped collection in insertion order.

use std::sync::Arc;

use super::reader::{Hit, Pending, Reader};
use crate::document::names::shown_in;
use crate::error::{Error, Result};
use crate::query::cursor::Cursor;
use crate::query::memory::Sorter;
use crate::query::source::{Found, Items};
use crate::state::{Halt, InsertionOrder};
use crate::storage::Order;

fn failed(halt: Halt) -> Error {
    Error::internal(halt.to_string())
}

/// The matching documents after a previous page, read in order.
pub fn hits(reader: Arc<Reader>, order: &InsertionOrder, after: Option<&Cursor>) -> Result<Items<Hit>> {
    let (mut range, direction) = (order.retained().map_err(failed)?, reader.id_order().unwrap_or(Order::Ascending));
    if let Some(after) = after {
        let position = after.position().map_or_else(|| order.position(&after.id), |known| Ok(Some(known)));
        let position = position.map_err(failed)?.ok_or_else(|| {
            let id = shown_in(&after.id, reader.source.model());
            Error::bad_request(format!("after: the capped collection has no document {id}: use X-Jettra-Next"))
        })?;
        match direction {
            Order::Ascending => range.start = range.start.max(position.saturating_add(1)),
            Order::Descending => range.end = position,
        }
    }
    Ok(Box::new(order.ids(range, direction).filter_map(move |entry| {
        let pending = if reader.scan.filter.is_all() { Pending::Nothing } else { Pending::Filter };
        let verify =
            |(_, id)| reader.charge(1).and_then(|()| reader.verify(Hit { id, pending, ..Hit::default() }, None));
        entry.map_err(failed).and_then(verify).transpose()
    })))
}

/// The documents that an index has found, sorted by position.
pub fn sorted(reader: &Reader, order: &InsertionOrder, found: Items<Found>) -> Result<Items<Hit>> {
    let mut sorter = Sorter::new(reader.memory(), reader.scan.end());
    for found in found {
        let id = found?.id;
        let position = order.position(&id).map_err(failed)?.unwrap_or_default();
        let key = if reader.id_order() == Some(Order::Descending) { !position } else { position };
        sorter.push(&key.to_be_bytes(), id.as_bytes())?;
    }
    let ids = sorter.finish()?.map(|record| Ok(String::from_utf8_lossy(&record?.into_payload()).into_owned()));
    Ok(Box::new(ids.map(|id: Result<String>| Ok(Hit { id: id?, ..Hit::default() }))))
}
