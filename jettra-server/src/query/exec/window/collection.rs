//! The aggregates that return an array of the values in a frame, which they keep sorted in memory.

use std::collections::BTreeMap;
use std::ops::Range;

use super::frame::Aggregate;
use super::partition::Inputs;
use crate::document::Collation;
use crate::document::value::compose::{self, ArrayWriter};
use crate::error::Result;
use crate::query::memory::Reservation;

/// The memory of an entry beyond its key and value.
const ENTRY_BYTES: usize = 96;

/// The values that are returned.
#[derive(Clone, Copy)]
pub(super) enum Selection {
    All,
    Distinct,
    Least(usize),
    Greatest(usize),
    Top(usize),
    Bottom(usize),
}

/// A sort key and a row.
type Key = (Vec<u8>, usize);

pub(super) struct Collection {
    selection: Selection,
    collation: Collation,
    /// Unless rows leave the frame, only the selected values are retained.
    slides: bool,
    entries: BTreeMap<Key, Box<[u8]>>,
    bytes: usize,
    /// Covers the maximum of `bytes`.
    memory: Reservation,
}

impl Collection {
    pub fn new(selection: Selection, collation: Collation, slides: bool, memory: Reservation) -> Collection {
        Collection { selection, collation, slides, entries: BTreeMap::new(), bytes: 0, memory }
    }

    /// `None` for a row that contributes nothing.
    fn key(&self, row: usize, inputs: &mut Inputs<'_>) -> Result<Option<Key>> {
        let key = match self.selection {
            Selection::All => inputs.value(row)?.map(|_| Vec::new()),
            Selection::Distinct => inputs.value(row)?.map(|value| self.collation.key(value)),
            Selection::Least(_) | Selection::Greatest(_) => {
                inputs.non_null(row)?.map(|value| self.collation.key(value))
            }
            Selection::Top(_) | Selection::Bottom(_) => Some(inputs.key(row)?.to_vec()),
        };
        Ok(key.map(|key| (key, row)))
    }

    /// Whether a new entry of a growing frame is selected. If so, it drops the entry that the new one displaces.
    fn admit(&mut self, key: &Key) -> bool {
        let displaced = match self.selection {
            Selection::Distinct => {
                return self.entries.range::<Key, _>(..key).next_back().is_none_or(|(known, _)| known.0 != key.0);
            }
            Selection::Least(count) | Selection::Top(count) if self.entries.len() >= count => {
                self.entries.last_entry().filter(|last| key.0 < last.key().0)
            }
            Selection::Greatest(count) | Selection::Bottom(count) if self.entries.len() >= count => {
                self.entries.first_entry().filter(|first| key.0 > first.key().0)
            }
            _ => return true,
        };

        let Some((key, value)) = displaced.map(|entry| entry.remove_entry()) else { return false };
        self.bytes -= entry_bytes(&key, &value);
        true
    }
}

fn entry_bytes(key: &Key, value: &[u8]) -> usize {
    key.0.len() + value.len() + ENTRY_BYTES
}

impl Aggregate for Collection {
    fn clear(&mut self) {
        self.entries.clear();
        self.bytes = 0;
    }

    fn add(&mut self, row: usize, inputs: &mut Inputs<'_>) -> Result<()> {
        let Some(key) = self.key(row, inputs)? else { return Ok(()) };
        if !self.slides && !self.admit(&key) {
            return Ok(());
        }

        let value = inputs.value_or_null(row)?;
        self.bytes += entry_bytes(&key, value);
        self.memory.grow_to(self.bytes)?;
        self.entries.insert(key, value.into());
        Ok(())
    }

    fn remove(&mut self, row: usize, inputs: &mut Inputs<'_>) -> Result<()> {
        if let Some(key) = self.key(row, inputs)?
            && let Some(value) = self.entries.remove(&key)
        {
            self.bytes -= entry_bytes(&key, &value);
        }
        Ok(())
    }

    fn rereads(&self) -> bool {
        false
    }

    fn write(&mut self, _rows: Range<usize>, _inputs: &mut Inputs<'_>, out: &mut Vec<u8>) -> Result<()> {
        let values = self.entries.values().map(|value| &**value);
        match self.selection {
            Selection::Distinct if self.slides => {
                let firsts = std::iter::successors(self.entries.first_key_value(), |(key, _)| {
                    self.entries.range((key.0.clone(), usize::MAX)..).next()
                });
                write_array(firsts.map(|(_, value)| &**value), out)
            }
            Selection::All | Selection::Distinct => write_array(values, out),
            Selection::Least(count) | Selection::Top(count) => write_array(values.take(count), out),
            Selection::Greatest(count) => write_array(values.rev().take(count), out),
            Selection::Bottom(count) => {
                let last: Vec<_> = values.rev().take(count).collect();
                write_array(last.into_iter().rev(), out)
            }
        }
    }
}

fn write_array<'a>(values: impl Iterator<Item = &'a [u8]>, out: &mut Vec<u8>) -> Result<()> {
    let mut array = ArrayWriter::new(out);
    for value in values {
        array.push(value);
        compose::check_length(array.bytes())?;
    }
    array.end();
    Ok(())
}
