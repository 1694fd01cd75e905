//! Puts the input of a window in order.

use std::sync::Arc;

use bytes::{Buf, Bytes};

use super::coordinate;
use crate::document::ValueModel;
use crate::document::parsing::context::quoted;
use crate::document::projection::metadata::Meta;
use crate::document::value::Kind;
use crate::document::value::order_key;
use crate::error::{Error, Result};
use crate::query::exec::row::{Row, Rows};
use crate::query::logical::{Window, WindowOrder, placed};
use crate::query::memory::{Record, Reservation, Sorter};
use crate::query::source::Items;

const HEADER_BYTES: usize = 2 * size_of::<u32>();

/// A row with its sort key. The payload begins with the ends of the partition and of the order within that key.
pub(super) struct KeyedRow(Record);

impl KeyedRow {
    pub fn partition_key(&self) -> &[u8] {
        &self.0.key()[..self.0.payload().get_u32() as usize]
    }

    /// Equal for peers.
    pub fn order_key(&self) -> &[u8] {
        let mut header = self.0.payload();
        let start = header.get_u32() as usize;
        &self.0.key()[start..header.get_u32() as usize]
    }

    /// The document, or the packed columns of an SQL row.
    pub fn into_stored(self) -> Bytes {
        let mut payload = self.0.into_payload();
        payload.advance(HEADER_BYTES);
        payload
    }
}

pub(super) fn sorted(
    spec: Arc<Window>,
    input: Rows,
    model: ValueModel,
    is_stable: bool,
    memory: Reservation,
) -> Result<Items<KeyedRow>> {
    let sorts = spec.sorts();
    let sort_parts = match &spec.order {
        WindowOrder::Paths(sort) => &sort.parts[..],
        WindowOrder::Keys(_) => &[],
    };
    let mut encoder = Encoder {
        metadata: sort_parts.iter().find_map(Meta::of_sort),
        orders_ties_by_id: sorts && !is_stable && !sort_parts.is_empty(),
        spec: spec.clone(),
        model,
        key: Vec::new(),
        payload: Vec::new(),
    };

    let label = memory.consumer().clone();
    if !sorts {
        return Ok(Box::new(input.map(move |row| {
            encoder.encode(row?).map_err(|error| placed(error, label.name()))?;
            Ok(KeyedRow(Record::new(&encoder.key, &encoder.payload)))
        })));
    }

    memory.budget().sorted_window();
    let mut sorter = Sorter::new(memory, None);
    for row in input {
        encoder.encode(row?).map_err(|error| placed(error, label.name()))?;
        sorter.push(&encoder.key, &encoder.payload)?;
    }
    Ok(Box::new(sorter.finish()?.map(|record| record.map(KeyedRow))))
}

/// Writes the record of a [`KeyedRow`].
struct Encoder {
    spec: Arc<Window>,
    model: ValueModel,
    /// The metadata that the order needs.
    metadata: Option<Meta>,
    orders_ties_by_id: bool,
    key: Vec<u8>,
    payload: Vec<u8>,
}

impl Encoder {
    fn encode(&mut self, row: Row) -> Result<()> {
        let row = row.narrowed(&self.spec.needed);
        self.key.clear();
        self.payload.clear();

        self.push_partition(&row)?;
        self.payload.extend_from_slice(&(self.key.len() as u32).to_be_bytes());
        self.push_order(&row)?;
        self.payload.extend_from_slice(&(self.key.len() as u32).to_be_bytes());
        if self.orders_ties_by_id {
            let id = self.model.value(row.document()).member("_id");
            order_key::push(&mut self.key, id.as_deref(), false, self.model);
        }

        match self.spec.into {
            Some(_) => self.payload.extend_from_slice(row.document()),
            None => row.pack(&mut self.payload),
        }
        Ok(())
    }

    fn push_partition(&mut self, row: &Row) -> Result<()> {
        for expression in &self.spec.partition {
            let value = expression.evaluate_row(row.columns())?;
            let value = value.as_deref().unwrap_or(b"null");
            if self.spec.into.is_some() && self.model.value(value).kind() == Kind::Array {
                return Err(Error::bad_request(format!("partitionBy yields the array {}: use $unwind", quoted(value))));
            }
            expression.collation().push_key(&mut self.key, Some(value), false, self.model);
        }
        Ok(())
    }

    fn push_order(&mut self, row: &Row) -> Result<()> {
        if let Some(metadata) = self.metadata {
            metadata.of(self.model.value(row.document()))?;
        }

        match &self.spec.order {
            WindowOrder::Paths(_) if self.spec.sorts_by_instant() => {
                let number = coordinate::of_row(&self.spec, row, self.model)?.map(|found| found.number.to_json());
                order_key::push(&mut self.key, number.as_deref(), self.spec.is_descending(), self.model);
            }
            WindowOrder::Paths(sort) => sort.push_values(&mut self.key, row.document()),
            WindowOrder::Keys(keys) => {
                for key in keys {
                    key.push(&mut self.key, row.columns(), self.model)?;
                }
            }
        }
        Ok(())
    }
}
