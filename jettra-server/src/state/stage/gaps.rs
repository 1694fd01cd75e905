//! Finds the first live entry in a range of an index, and remembers the dead stretches that it passed.
//!
//! A queue takes its entries from one end of a range. Each claim leaves a deleted key there, which the engine must skip until
//! a compaction removes it, so without this memory the cost of a claim would grow with the number of earlier ones.

use std::collections::{BTreeMap, VecDeque};
use std::ops::Bound;

use super::Stage;
use crate::state::model::{EntrySpans, Halt};
use crate::storage::keys;
use crate::storage::{ChunkLimit, Order, Store};

const MAX_GAPS: usize = 32;
const CHUNK: ChunkLimit = ChunkLimit { pairs: 256, bytes: 256 << 10 };

/// Ranges of storage keys, each from its first key and before its second, that contain no live index entry. They differ
/// between replicas and affect only speed. The most recently used one is first.
#[derive(Debug, Default)]
pub struct Gaps(VecDeque<(Vec<u8>, Vec<u8>)>);

impl Gaps {
    /// Checks each gap against the store.
    pub fn check(&self, store: &Store) -> Result<(), Halt> {
        self.0.iter().try_for_each(|(from, to)| check_gap(store, from, to))
    }

    /// Splits the gaps that contain a new entry.
    pub(super) fn fill(&mut self, place: &[u8]) {
        for n in 0..self.0.len() {
            let (from, to) = &mut self.0[n];
            if **from <= *place && *place < **to {
                let upper = ([place, &[0]].concat(), std::mem::replace(to, place.to_vec()));
                self.0.push_back(upper);
            }
        }
        self.0.truncate(MAX_GAPS);
    }

    /// Adds a gap, merged with those that it touches.
    fn add(&mut self, mut from: Vec<u8>, mut to: Vec<u8>) {
        self.0.retain_mut(|(other_from, other_to)| {
            let is_apart = *other_to < from || to < *other_from;
            if !is_apart {
                from = std::mem::take(&mut from).min(std::mem::take(other_from));
                to = std::mem::take(&mut to).max(std::mem::take(other_to));
            }
            is_apart
        });
        self.0.push_front((from, to));
        self.0.truncate(MAX_GAPS);
    }

    /// The range without the gaps at its ends.
    fn narrow<'a>(&'a self, (mut from, mut to): (&'a [u8], &'a [u8])) -> (Vec<u8>, Vec<u8>) {
        for (gap_from, gap_to) in self.0.iter().map(|(from, to)| (&from[..], &to[..])) {
            from = if (gap_from..gap_to).contains(&from) { gap_to } else { from };
            to = if gap_from < to && to <= gap_to { gap_from } else { to };
        }
        (from.to_vec(), to.to_vec())
    }
}

impl Stage<'_> {
    /// The storage key and the document id of the first live entry in `order`, from one key on and before another.
    ///
    /// Call it only before the command has removed an entry: a gap must stay empty if the command is discarded.
    pub fn first_live_entry(
        &mut self,
        bounds: (&[u8], &[u8]),
        order: Order,
    ) -> Result<Option<(Vec<u8>, String)>, Halt> {
        let (mut from, mut to) = self.gaps.narrow(bounds);
        let mut found = None;
        while let Some((place, value)) = self.first_within(Bound::Included(from.clone()), &to, order)? {
            if let Some(id) = live_id(&place, &value)? {
                found = Some((id, place));
                break;
            }
            if order == Order::Ascending { from = [&place[..], &[0]].concat() } else { to = place }
        }
        let (gap_from, gap_to) = match (&found, order) {
            (None, _) => (bounds.0.to_vec(), bounds.1.to_vec()),
            (Some((_, place)), Order::Ascending) => (bounds.0.to_vec(), place.clone()),
            (Some((_, place)), Order::Descending) => ([&place[..], &[0]].concat(), bounds.1.to_vec()),
        };
        if gap_from < gap_to {
            self.gaps.add(gap_from, gap_to);
        }
        Ok(found.map(|(id, place)| (place, id)))
    }

    /// The result of [`Self::first_live_entry`], and some of the following ones. Their number differs between replicas.
    pub fn live_entries(&mut self, bounds: (&[u8], &[u8]), order: Order) -> Result<Vec<(Vec<u8>, String)>, Halt> {
        let Some((first, _)) = self.first_live_entry(bounds, order)? else { return Ok(Vec::new()) };
        let (mut from, mut to) = match order {
            Order::Ascending => (Bound::Included(&first[..]), Bound::Excluded(bounds.1)),
            Order::Descending => (Bound::Included(bounds.0), Bound::Included(&first[..])),
        };

        // Staged writes beyond the chunk belong to the next one.
        let stored = self.store.chunk(from, to, order, CHUNK)?;
        match (stored.last(), order) {
            (Some((last, _)), Order::Ascending) => to = Bound::Included(&last[..]),
            (Some((last, _)), Order::Descending) => from = Bound::Included(&last[..]),
            (None, _) => {}
        }
        let mut pairs: BTreeMap<_, _> = stored.iter().map(|(key, value)| (key.to_vec(), Some(value))).collect();
        for batch in [&self.run, &self.entry] {
            pairs.extend(batch.range(from, to).map(|(key, write)| (key.to_vec(), write.value())));
        }

        let mut entries = Vec::new();
        for (place, value) in pairs {
            let Some(value) = value else { continue };
            entries.extend(live_id(&place, value)?.map(|id| (place, id)));
        }
        if order == Order::Descending {
            entries.reverse();
        }
        debug_assert!(entries.first().is_some_and(|(place, _)| *place == first));
        Ok(entries)
    }
}

/// Checks that an index has no live entry from one key on and before another.
pub(super) fn check_gap(store: &Store, from: &[u8], to: &[u8]) -> Result<(), Halt> {
    if from >= to {
        return Ok(());
    }
    for pair in store.scan(Bound::Included(from.to_vec()), Bound::Excluded(to.to_vec())) {
        let (place, value) = pair?;
        if EntrySpans::decode(&value)?.is_alive() {
            return Err(Halt::damage(format!("a search would skip the index entry at {place:?}")));
        }
    }
    Ok(())
}

/// The document id of an index entry, unless the entry is dead.
fn live_id(place: &[u8], value: &[u8]) -> Result<Option<String>, Halt> {
    let lives = EntrySpans::decode(value)?;
    if !lives.is_alive() {
        return Ok(None);
    }

    let id =
        keys::entry_id(place, lives.id_length).ok_or_else(|| Halt::damage("the id of an index entry is invalid"))?;
    Ok(Some(id.to_owned()))
}
