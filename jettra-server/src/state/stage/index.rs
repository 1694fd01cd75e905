//! Adds and removes index entries.

use std::ops::Bound;

use bytes::Bytes;

use super::Stage;
use crate::state::model::{EffectKind, EntrySpans, Halt, Note, Stats};
use crate::storage::keys::{self, CollectionId};
use crate::storage::{Cores, Order};

/// An entry that a build has computed.
#[derive(Clone, Copy)]
pub struct NewEntry<'a> {
    /// The storage key.
    pub place: &'a [u8],
    /// The length of the index key, without a position.
    pub key_length: usize,
    pub id: &'a str,
    pub may_exist: bool,
}

impl NewEntry<'_> {
    /// The start that the storage key shares with all entries of an equal index key.
    fn prefix(&self) -> &[u8] {
        &self.place[..keys::ENTRY_KEY + self.key_length]
    }
}

impl Stage<'_> {
    /// Adds an index entry, unless it is already live.
    pub fn enter(&mut self, index: CollectionId, key: &[u8], id: &str) -> Result<(), Halt> {
        let place = keys::entry(index, key, id);
        let mut spans = match self.get(&place)? {
            Some(bytes) => EntrySpans::decode(&bytes)?,
            None => EntrySpans::default(),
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
        let value = first_value(&mut self.first_entry, id, self.rev);
        self.create(place, value);
    }

    /// The cores that a build may use while they are idle.
    pub fn cores(&self) -> &Cores {
        &self.store.cores
    }

    /// Writes those of the `sorted` entries that cannot exist, and adds their `stats`. All of the entries must then be
    /// [completed](Stage::complete_entry).
    pub fn create_entries(&mut self, index: CollectionId, sorted: &[NewEntry<'_>], stats: Stats) {
        let new = sorted.iter().filter(|entry| !entry.may_exist);
        self.entry
            .create_sorted(new.map(|entry| (entry.place, first_value(&mut self.first_entry, entry.id, self.rev))));
        if stats.count > 0 {
            self.set_stats(index, self.stats(index).plus(stats));
        }
    }

    /// The part of [`Stage::enter`] that [`Stage::create_entries`] has left out.
    pub fn complete_entry(&mut self, index: CollectionId, entry: NewEntry<'_>) -> Result<(), Halt> {
        let NewEntry { place, id, .. } = entry;
        let suffix = &place[keys::ENTRY_KEY..];
        let key = &suffix[..suffix.len() - id.len()];
        debug_assert_eq!(place, keys::entry(index, key, id));
        if entry.may_exist {
            return self.enter(index, key, id);
        }

        for change in self.scrub.changes_for(index, suffix, id) {
            change.add("", 0, suffix);
        }
        self.gaps.fill(place);
        self.redo.record(EffectKind::Enter, index, id, key);
        Ok(())
    }

    /// Removes an index entry if it is live. Pinned views still see it.
    pub fn leave(&mut self, index: CollectionId, key: &[u8], id: &str) -> Result<(), Halt> {
        let place = keys::entry(index, key, id);
        let Some(bytes) = self.get(&place)? else { return Ok(()) };
        let mut lives = EntrySpans::decode(&bytes)?;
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
            let lives = EntrySpans::decode(&value)?;
            let holder = keys::entry_id(&place, lives.id_length)
                .ok_or_else(|| Halt::damage("the id of an index entry is invalid"))?;
            if lives.is_alive() && holder != id {
                return Ok(Some(holder.to_owned()));
            }
            from = place;
        }
        Ok(None)
    }

    /// Whether two documents would share an index key if the `sorted` entries were added.
    pub fn has_duplicate(&self, index: CollectionId, sorted: &[NewEntry<'_>]) -> Result<bool, Halt> {
        if sorted.windows(2).any(|pair| pair[1].place.starts_with(pair[0].prefix())) {
            return Ok(true);
        }

        // One seek serves all entries up to the next record, which are many if the keys ascend with the ids.
        let end = keys::entry(CollectionId(index.0 + 1), &[], "");
        let mut next = Vec::new();
        for entry in sorted {
            let prefix = entry.prefix();
            if next.as_slice() < prefix {
                next = self.next_place(prefix, &end)?;
            }
            if next.starts_with(prefix) && self.other_holder(index, &prefix[keys::ENTRY_KEY..], entry.id)?.is_some() {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// The first key in a range that is stored or staged, even as a delete; otherwise `end`.
    fn next_place(&self, from: &[u8], end: &[u8]) -> Result<Vec<u8>, Halt> {
        let from = Bound::Included(from);
        let stored = self.store.first(from, Bound::Excluded(end), Order::Ascending)?;
        let mut next = stored.as_ref().map_or(end, |(place, _)| &place[..]);
        for batch in [&self.run, &self.entry] {
            next = batch.range(from, Bound::Unbounded).next().map_or(next, |(place, _)| place.min(next));
        }
        Ok(next.to_vec())
    }

    /// Whether a pinned revision is in this half-open span. An end of 0 means that the span is open.
    pub(super) fn is_pinned_in(&self, (since, gone): (u64, u64)) -> bool {
        let first = self.pins.partition_point(|rev| *rev < since);
        self.pins.get(first).is_some_and(|rev| gone == 0 || *rev < gone)
    }
}

/// The value of an entry that `rev` creates. `latest` is [`Stage::first_entry`].
fn first_value(latest: &mut Option<((u16, u64), Bytes)>, id: &str, rev: u64) -> Bytes {
    // The length of an id fits into 16 bits.
    let id_length = id.len() as u16;
    match latest {
        Some((content, value)) if *content == (id_length, rev) => value.clone(),
        _ => latest.insert(((id_length, rev), EntrySpans { id_length, spans: vec![(rev, 0)] }.encode())).1.clone(),
    }
}
