//! Erases versions ahead of their retention.
//!
//! They cease to exist for commands and new readers with the entry. The reclaimer deletes their records, because a pinned
//! view may still need them and their number is unlimited. Garbage differs between replicas, so the effects in the redo
//! record must not depend on the records that are found.

use super::Stage;
use crate::state::model::{Content, EffectKind, Halt, HistorySummary, Note, StoredVersion};
use crate::storage::keys::{self, CollectionId};

impl Stage<'_> {
    /// Makes a document count as never having existed. It must have no index entries.
    pub fn erase(&mut self, collection: CollectionId, id: &str) -> Result<(), Halt> {
        debug_assert!(self.has_window(collection));
        self.redo.record(EffectKind::Erase, collection, id, &[]);
        let Some(old) = self.envelope(collection, id)? else { return Ok(()) };
        debug_assert!(old.rev < self.rev);

        if let Some(body) = old.body() {
            let mut stats = self.stats(collection);
            stats.remove(id, old.rev, body);
            self.scrub_out(collection, id, old.rev, body);
            self.set_stats(collection, stats);
        }
        if self.is_needed_by_pin(&old) {
            self.put(keys::history(collection, id, old.rev), StoredVersion::encode(&old, None));
        }

        // The note of the tombstone has no effect if the document is saved again, so the versions have their own.
        self.note_garbage(&Note::Versions { collection, id: id.to_owned(), rev: old.rev });
        self.note_garbage(&Note::Tombstone { collection, id: id.to_owned(), rev: self.rev });
        self.put_envelope(collection, id, (self.rev, 0), HistorySummary::default(), Content::ERASED);
        Ok(())
    }

    /// Gives up the versions of a document before the one that the revision `oldest` wrote.
    pub fn truncate_history(&mut self, collection: CollectionId, id: &str, oldest: u64) -> Result<(), Halt> {
        debug_assert!(self.has_window(collection));
        self.redo.record(EffectKind::Truncate, collection, id, &oldest.to_be_bytes());
        self.note_garbage(&Note::Versions { collection, id: id.to_owned(), rev: oldest.saturating_sub(1) });

        let newest = self.envelope(collection, id)?;
        let Some(mut newest) = newest.filter(|newest| (1..oldest).contains(&newest.kept.oldest)) else { return Ok(()) };
        newest.kept =
            if oldest < newest.rev { HistorySummary { oldest, ..newest.kept } } else { HistorySummary::default() };
        self.put(keys::current(collection, id), newest.encode());
        if newest.body().is_none() {
            self.note_garbage(&Note::Tombstone { collection, id: id.to_owned(), rev: newest.rev });
        }
        Ok(())
    }
}
