//! Runs the [`KeyWalk`] of a `modify` on the staged state, and charges for the live entries that it reads.

use super::search::{Search, Visitor};
use super::{Result, declined};
use crate::document::index::key::KEY_PREFIX_BYTES;
use crate::document::index::key_conditions::{END, KeyCondition, KeyConditions, bound_past};
use crate::document::index::key_walk::{KeyReader, KeyWalk};
use crate::state::command::{Access, Range, Walk};
use crate::state::model::ApplyError;
use crate::state::stage::Stage;
use crate::storage::Order;
use crate::storage::keys::{self, CollectionId};

/// Steps to read one entry, in addition to one for each byte of its key and each condition.
const ENTRY_STEPS: u64 = 1_000;

impl Search<'_> {
    /// Passes the visitor every match that may be the first in the order of the sort.
    pub fn walk(&self, stage: &mut Stage<'_>, walk: &Walk, visitor: Visitor<'_>) -> Result<()> {
        let Access::Index { ranges, is_descending, .. } = &walk.stream else { return Err(declined().into()) };
        let ranges = ranges.iter().map(decode_range).collect::<Option<_>>().ok_or_else(declined)?;
        let alternatives =
            walk.conditions.iter().map(|all| all.iter().map(decode_condition).collect::<Option<Vec<_>>>());
        let conditions = KeyConditions(alternatives.collect::<Option<_>>().ok_or_else(declined)?);
        let order = if *is_descending { Order::Descending } else { Order::Ascending };

        let planned = self.planned_index(stage, &walk.stream)?;
        let definition = planned.definition.clone();
        let index = planned.id;

        let mut reader = StagedKeys {
            search: self,
            stage,
            visitor,
            walk,
            index,
            order,
            from: Vec::new(),
            to: Vec::new(),
            read_ahead: Vec::new().into_iter(),
        };
        KeyWalk { index: &definition, conditions: &conditions, order, run_paths: walk.run_paths }
            .run(ranges, &mut reader)?;
        Ok(())
    }
}

fn decode_range((from, to): &Range<String>) -> Option<(Vec<u8>, Vec<u8>)> {
    Some((hex::decode(from).ok()?, to.as_deref().map_or(Ok(END.to_vec()), hex::decode).ok()?))
}

fn decode_condition((position, ranges): &KeyCondition<String>) -> Option<KeyCondition> {
    let ranges = ranges.iter().map(|(from, to)| hex::decode(from).ok().zip(hex::decode(to).ok()));
    Some((*position, ranges.collect::<Option<_>>()?))
}

struct StagedKeys<'a, 'p, 's, 'v> {
    search: &'a Search<'p>,
    stage: &'a mut Stage<'s>,
    visitor: Visitor<'v>,
    walk: &'a Walk,
    index: CollectionId,
    order: Order,
    /// The storage keys of the open range that have not been returned.
    from: Vec<u8>,
    to: Vec<u8>,
    /// Its length differs between replicas, so an entry is charged only when it is returned.
    read_ahead: std::vec::IntoIter<(Vec<u8>, String)>,
}

impl StagedKeys<'_, '_, '_, '_> {
    /// Moves past an entry, and returns its index key.
    fn consume(&mut self, entry: Option<(Vec<u8>, String)>) -> Result<Option<Vec<u8>>> {
        let Some((mut place, id)) = entry else { return Ok(None) };
        let key = place[keys::ENTRY_KEY..self.search.key_end(self.stage, &place, &id)].to_vec();
        if key.len() >= KEY_PREFIX_BYTES {
            return Err(declined().into());
        }

        let conditions: usize = self.walk.conditions.iter().map(Vec::len).sum();
        self.search.program.budget.charge(ENTRY_STEPS + (conditions * key.len()) as u64)?;

        if self.order == Order::Ascending {
            place.push(0);
            self.from = place;
        } else {
            self.to = place;
        }
        Ok(Some(key))
    }
}

impl KeyReader for StagedKeys<'_, '_, '_, '_> {
    type Error = ApplyError;

    fn seek(&mut self, from: &[u8], to: &[u8]) -> Result<Option<Vec<u8>>> {
        self.from = keys::entry(self.index, from, "");
        self.to = keys::entry(self.index, to, "");
        self.read_ahead = Vec::new().into_iter();

        let first = self.search.seek(self.stage, &self.from, &self.to, self.order)?;
        self.consume(first)
    }

    fn next_key(&mut self) -> Result<Option<Vec<u8>>> {
        if self.read_ahead.as_slice().is_empty() {
            self.read_ahead = self.stage.live_entries((&self.from, &self.to), self.order)?.into_iter();
        }

        let next = self.read_ahead.next();
        self.consume(next)
    }

    fn visit(&mut self, key: &[u8]) -> Result<bool> {
        let from = keys::entry(self.index, key, "");
        let to = bound_past(&from, Order::Ascending);
        let mut has_match = false;

        self.search.forward(self.stage, from, &to, &mut |found, position| {
            has_match = true;
            (self.visitor)(found, position)?;
            Ok(self.walk.has_ordered_ties)
        })?;
        Ok(has_match)
    }
}
