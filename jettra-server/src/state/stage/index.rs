//! Adds and removes index entries.

use std::ops::Bound;

use super::Stage;
use crate::state::model::{EffectKind, Halt, InsertPosition, Lives, Note, Stats};
use crate::storage::keys::{self, CollectionId};
use crate::storage::{Batch, Order};

impl Stage<'_> {
    /// Adds an index entry, unless it is already live.
    pub fn enter(&mut self, index: CollectionId, key: &[u8], id: &str) -> Result<(), Halt> {
        let place = keys::entry(index, key, id);
        let mut spans = match self.get(&place)? {
            Some(bytes) => Lives::decode(&bytes)?,
            None => Lives::default(),
        };
        if spans.is_alive() {
            return Ok(());
        }
        spans.spans.retain(|span| self.is_pinned_in(*span));
        spans.spans.insert(0, (self.rev, 0));
        // The length of an id fits into 16 bits.
        spans.id_length = id.len() as u16;
        self.count_entry(index, &place, id, Stats::add);
        self.expiry_cursors.record_entry(index, &place);
        self.gaps.fill(&place);
        self.redo.record(EffectKind::Enter, index, id, key);
        self.put(place, spans.encode());
        Ok(())
    }

    /// Applies `update` to the statistics of an index, and to the scrub's sum if the scrub has passed the entry.
    fn count_entry(&mut self, index: CollectionId, place: &[u8], id: &str, update: fn(&mut Stats, &str, u64, &[u8])) {
        let entry = &place[keys::ENTRY_KEY..];
        let mut stats = self.stats(index);
        update(&mut stats, "", 0, entry);
        self.set_stats(index, stats);

        for change in self.scrub.changes_for(index, entry, id) {
            update(change, "", 0, entry);
        }
    }

    /// Adds an index entry without a lookup. The entry must never have existed.
    pub fn enter_first(&mut self, index: CollectionId, key: &[u8], id: &str) {
        let place = keys::entry(index, key, id);
        self.count_entry(index, &place, id, Stats::add);
        self.expiry_cursors.record_entry(index, &place);
        self.gaps.fill(&place);
        self.redo.record(EffectKind::Enter, index, id, key);
        // The length of an id fits into 16 bits.
        let content = (id.len() as u16, self.rev);
        if self.first_entry.as_ref().is_none_or(|(known, _)| *known != content) {
            self.first_entry = Some((content, Lives { id_length: content.0, spans: vec![(self.rev, 0)] }.encode()));
        }
        let value = self.first_entry.as_ref().map(|(_, value)| value.clone()).unwrap_or_default();
        self.create(place, value);
    }

    /// Removes an index entry if it is live. Pinned views still see it.
    pub fn leave(&mut self, index: CollectionId, key: &[u8], id: &str) -> Result<(), Halt> {
        let place = keys::entry(index, key, id);
        let Some(bytes) = self.get(&place)? else { return Ok(()) };
        let mut lives = Lives::decode(&bytes)?;
        let Some((_, gone)) = lives.spans.first_mut().filter(|(_, gone)| *gone == 0) else { return Ok(()) };
        *gone = self.rev;
        self.redo.record(EffectKind::Leave, index, id, key);
        self.count_entry(index, &place, id, Stats::remove);
        lives.spans.retain(|span| self.is_pinned_in(*span));
        if lives.spans.is_empty() {
            self.delete(place);
        } else {
            self.note_garbage(&Note::Entry { index, key: place[keys::ENTRY_KEY..].to_vec() });
            self.put(place, lives.encode());
        }
        Ok(())
    }

    /// The id of a document other than `id` that has this index key.
    pub fn other_holder(&self, index: CollectionId, key: &[u8], id: &str) -> Result<Option<String>, Halt> {
        let mut from = keys::entry(index, key, "");
        let Some(end) = keys::after_prefix(&from) else { return Ok(None) };
        while let Some((place, value)) = self.first(&from, &end, Order::Ascending)? {
            let lives = Lives::decode(&value)?;
            let holder = keys::entry_id(&place, lives.id_length)
                .ok_or_else(|| Halt::damage("the id of an index entry is invalid"))?;
            if lives.is_alive() && holder != id {
                return Ok(Some(holder.to_owned()));
            }
            from = place;
        }
        Ok(None)
    }

    /// [`Stage::other_holder`] for an index that is being built. One seek serves all keys up to the next stored entry,
    /// which are many if the keys ascend with the ids.
    pub fn other_holder_in_build(
        &mut self,
        index: CollectionId,
        key: &[u8],
        position: Option<InsertPosition>,
        id: &str,
    ) -> Result<Option<String>, Halt> {
        let from = keys::entry(index, key, "");
        let Some(end) = keys::after_prefix(&from) else { return Ok(None) };
        if !self.unstored.contains(&from) {
            let index_end = keys::entry(CollectionId(index.0 + 1), &[], "");
            let next = self.store.first(Bound::Included(&from), Bound::Excluded(&index_end), Order::Ascending)?;
            self.unstored = from.clone()..next.map_or(index_end, |(place, _)| place.to_vec());
        }
        let id_start = from.len() + position.map_or(0, |_| InsertPosition::BYTES);
        let is_own = |place: &[u8]| place[id_start..] == *id.as_bytes();
        let is_alone =
            |batch: &Batch| batch.range(Bound::Included(&from), Bound::Excluded(&end)).all(|(place, _)| is_own(place));
        if end <= self.unstored.end && is_alone(&self.entry) && is_alone(&self.run) {
            return Ok(None);
        }
        self.other_holder(index, key, id)
    }

    /// Whether a pinned revision is in this half-open span. An end of 0 means that the span is open.
    pub(super) fn is_pinned_in(&self, (since, gone): (u64, u64)) -> bool {
        let first = self.pins.partition_point(|rev| *rev < since);
        self.pins.get(first).is_some_and(|rev| gone == 0 || *rev < gone)
    }
}
