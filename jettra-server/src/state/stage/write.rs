//! Writes documents. Every write takes this path, including those of system documents.

use bytes::Bytes;

use super::Stage;
use crate::document::names::SYSTEM_DATABASE;
use crate::replay;
use crate::state::large_documents::LARGE_DOCUMENT_BYTES;
use crate::state::model::{Change, Content, EffectKind, Envelope, Halt, HistorySummary, Note, Saves, system};
use crate::storage::Order;
use crate::storage::keys::{self, CollectionId};

/// The maximum number of previous versions that one write trims.
const TRIM_STEPS: u32 = 128;

impl Stage<'_> {
    /// The newest version of a document, unless it is deleted or absent.
    pub fn live(&self, collection: CollectionId, id: &str) -> Result<Option<Envelope>, Halt> {
        Ok(self.envelope(collection, id)?.filter(|envelope| envelope.body().is_some()))
    }

    /// Saves a document. For a user document, the caller must update the indexes and record the change.
    pub fn save(&mut self, collection: CollectionId, id: &str, body: Bytes) -> Result<(), Halt> {
        let old = self.envelope(collection, id)?;
        self.replace(collection, id, old.as_ref(), body)
    }

    /// Like [`Stage::save`], for a caller that has already read the newest version, `old`.
    pub fn replace(
        &mut self,
        collection: CollectionId,
        id: &str,
        old: Option<&Envelope>,
        body: Bytes,
    ) -> Result<(), Halt> {
        let mut stats = self.stats(collection);
        if let Some((old, old_body)) = old.and_then(|old| Some((old, old.body()?))) {
            stats = stats.minus(self.digests.of_old(collection, id, old.rev, old_body));
            self.scrub_out(collection, id, old.rev, old_body);
        }
        stats = stats.plus(self.digests.of_new(collection, id, self.rev, &body));
        self.saved_bytes += body.len();
        if body.len() > LARGE_DOCUMENT_BYTES {
            let largest = self.large_documents.entry(collection).or_default();
            *largest = body.len().max(*largest);
        }
        self.redo.record(EffectKind::Save, collection, id, &body);
        self.scrub_in(collection, id, &body);
        self.set_stats(collection, stats);
        let inserted = match old.filter(|old| old.body().is_some()) {
            Some(old) => (old.created, old.ordinal),
            None => (self.rev, self.next_ordinal(collection)),
        };
        let kept = self.supersede(collection, id, old, Some(&body))?;
        self.put_envelope(collection, id, inserted, kept, Content::Live(body));
        self.note_system_change(collection, || Change::Saved { id: id.to_owned() });
        Ok(())
    }

    /// Deletes a document and returns whether it existed. As with [`Stage::save`], the caller records the change.
    pub fn remove(&mut self, collection: CollectionId, id: &str) -> Result<bool, Halt> {
        let Some(old) = self.live(collection, id)? else { return Ok(false) };
        self.redo.record(EffectKind::Remove, collection, id, &[]);
        let mut stats = self.stats(collection);
        let old_body = old.body().map_or(&[][..], |body| body);
        stats.remove(id, old.rev, old_body);
        self.scrub_out(collection, id, old.rev, old_body);
        self.set_stats(collection, stats);
        let kept = self.supersede(collection, id, Some(&old), None)?;
        let tombstone = Note::Tombstone { collection, id: id.to_owned(), rev: self.rev };
        let expires_ms = self.now_ms().saturating_add(self.core.settings.tombstone_ms);
        if self.has_window(collection) {
            self.put_envelope(collection, id, (old.created, 0), kept, Content::Tombstone { expires_ms });
            self.note_garbage(&tombstone);
        } else if !system::is_system(collection) {
            self.put_envelope(collection, id, (old.created, 0), kept, Content::Tombstone { expires_ms });
            let n = self.next_garbage();
            self.create(keys::expiry(expires_ms, self.rev, n), tombstone.encode());
        } else if self.pinned || self.has_system_garbage {
            // The tombstone hides versions that were stored for pins, in case the document is recreated.
            self.put_envelope(collection, id, (old.created, 0), kept, Content::Tombstone { expires_ms: 0 });
            self.note_garbage(&tombstone);
        } else {
            self.delete(keys::current(collection, id));
        }
        self.note_system_change(collection, || Change::Deleted { id: id.to_owned() });
        Ok(true)
    }

    /// Marks records for deletion once no view is older than this entry.
    pub fn note_garbage(&mut self, note: &Note) {
        let n = self.next_garbage();
        self.create(keys::garbage(self.rev, n), note.encode());
    }

    /// Appends to the change log. `db` and `col` are the names before the change.
    pub fn note_change(&mut self, collection: CollectionId, db: &str, col: &str, change: &Change) {
        self.note_with_detail(collection, (db, col), change, None);
    }

    /// Like [`Stage::note_change`], with a detail.
    pub fn note_with_detail(
        &mut self,
        collection: CollectionId,
        (db, col): (&str, &str),
        change: &Change,
        detail: Option<&[u8]>,
    ) {
        self.note_encoded(change.encode(collection, db, col, detail));
    }

    /// Appends the record of one change to the change log.
    pub fn note_encoded(&mut self, record: Bytes) {
        self.end_saves();
        let n = self.next_change();
        self.create(keys::short_change(self.rev, n), record);
    }

    /// Appends a save to the change log, in the same record as the preceding saves if possible.
    pub fn note_save(&mut self, collection: CollectionId, db: &str, col: &str, id: &str) {
        if !self.core.has(replay::BULK) {
            return self.note_change(collection, db, col, &Change::Saved { id: id.to_owned() });
        }
        if !self.saves.as_mut().is_some_and(|saves| saves.add(collection, id)) {
            self.end_saves();
            self.saves = Some(Saves::of(collection, db, col, id));
        }
        self.next_change();
    }

    /// Stages the pending change record of consecutive saves, if there is one.
    pub(super) fn end_saves(&mut self) {
        if let Some(saves) = self.saves.take() {
            self.create(keys::short_change(self.rev, self.numbers.change - 1), saves.finish());
        }
    }

    /// Subtracts a replaced version from the scrub's sum, if the scrub has passed it.
    pub(super) fn scrub_out(&mut self, collection: CollectionId, id: &str, rev: u64, body: &[u8]) {
        for change in self.scrub.changes_for(collection, id.as_bytes(), id) {
            change.remove(id, rev, body);
        }
    }

    /// Adds a new version to the scrub's sum, if the scrub has passed it.
    fn scrub_in(&mut self, collection: CollectionId, id: &str, body: &[u8]) {
        let rev = self.rev;
        for change in self.scrub.changes_for(collection, id.as_bytes(), id) {
            change.add(id, rev, body);
        }
    }

    pub(super) fn put_envelope(
        &mut self,
        collection: CollectionId,
        id: &str,
        (created, ordinal): (u64, u32),
        kept: HistorySummary,
        content: Content,
    ) {
        self.scan_cache.invalidate(collection, id);
        if let Some(top) = self.highest_ids.get_mut(&collection).filter(|top| id > top.as_str()) {
            id.clone_into(top);
        }
        let envelope = Envelope { rev: self.rev, time_ms: self.now_ms(), created, ordinal, kept, content };
        self.put(keys::short_current(collection, id), envelope.encode());
    }

    /// Records a change if the collection is a visible system collection.
    fn note_system_change(&mut self, collection: CollectionId, change: impl FnOnce() -> Change) {
        if let Some((name, _)) = system::VISIBLE.iter().find(|(_, id)| *id == collection) {
            self.note_change(collection, SYSTEM_DATABASE, name, &change());
        }
    }

    /// Moves `old` into the history, and returns the `kept` of its successor.
    fn supersede(
        &mut self,
        collection: CollectionId,
        id: &str,
        old: Option<&Envelope>,
        new: Option<&[u8]>,
    ) -> Result<HistorySummary, Halt> {
        let Some(old) = old else { return Ok(HistorySummary::default()) };
        if self.has_window(collection) {
            return self.archive(collection, id, old, new);
        }
        if old.rev == self.rev {
            // A revision stores only its last write of a document.
            return Ok(old.kept);
        }
        let keeps_none = system::is_system(collection) || self.core.settings.max_versions == 0;
        if keeps_none || old.is_expired(self.now_ms()) {
            // Only a pinned view can need this version. All older ones are garbage too.
            let is_needed = self.is_pinned_in((old.rev, self.rev));
            if is_needed {
                self.has_system_garbage = true;
                self.create(keys::history(collection, id, old.rev), old.encode());
            }
            if is_needed || old.kept.oldest > 0 {
                self.note_garbage(&Note::Versions { collection, id: id.to_owned(), rev: old.rev });
            }
            return Ok(HistorySummary::default());
        }
        self.create(keys::history(collection, id, old.rev), old.encode());
        let mut kept = old.kept;
        if kept.oldest == 0 {
            kept.oldest = old.rev;
        }
        if let Some(body) = old.body() {
            kept.count += 1;
            kept.bytes += body.len() as u64;
        }
        self.trim(collection, id, &mut kept)?;
        Ok(kept)
    }

    /// Removes the oldest versions beyond the limits. Used below [`replay::HISTORY`].
    fn trim(&mut self, collection: CollectionId, id: &str, kept: &mut HistorySummary) -> Result<(), Halt> {
        let mut last_trimmed = None;
        // After a limit was lowered, later writes of the document continue.
        for _ in 0..TRIM_STEPS {
            if kept.count <= self.core.settings.max_versions && kept.bytes <= self.core.settings.max_version_bytes {
                break;
            }
            let oldest = keys::history(collection, id, kept.oldest);
            let missing = || Halt::damage(format!("version {} of document {id:?} is missing", kept.oldest));
            let state = Envelope::decode(&self.get(&oldest)?.ok_or_else(missing)?)?;
            if let Some(body) = state.body() {
                kept.count -= 1;
                kept.bytes -= body.len() as u64;
            }
            let gone = kept.oldest;
            kept.oldest = self.next_newer(collection, id, kept)?;
            if self.pinned {
                last_trimmed = Some(gone);
            } else {
                // No pin can need it.
                self.delete(oldest);
            }
            if kept.oldest == 0 {
                break;
            }
        }
        if let Some(rev) = last_trimmed {
            self.note_garbage(&Note::Versions { collection, id: id.to_owned(), rev });
        }
        Ok(())
    }

    /// The revision of the second oldest retained version; 0 if there is none.
    fn next_newer(&self, collection: CollectionId, id: &str, kept: &HistorySummary) -> Result<u64, Halt> {
        let oldest = keys::history(collection, id, kept.oldest);
        // Try a narrow range first, because an engine may read the whole range.
        let span = self.rev.saturating_sub(kept.oldest) / u64::from(kept.count.max(1)) * 2 + 1;
        for newest in [kept.oldest.saturating_add(span), u64::MAX] {
            // Newer versions sort first.
            let newest = keys::history(collection, id, newest);
            if let Some((key, _)) = self.first(&newest, &oldest, Order::Descending)? {
                return Ok(keys::history_parts(&key).map_or(0, |(_, _, rev)| rev));
            }
        }
        Ok(0)
    }
}
