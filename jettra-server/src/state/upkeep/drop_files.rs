//! Frees the space of a large released collection or index by deleting the engine's files that hold nothing else.
//!
//! The reclaimer then deletes the remaining keys, and the garbage note last. The store writes a checkpoint before it
//! deletes a file, so after a crash the collection is still released and its note leads to the same work again.

use std::ops::Bound;

use crate::state::machine::State;
use crate::state::model::{Halt, Note};
use crate::storage::{ChunkLimit, Order, keys};

/// The notes whose files go together, such as those of a dropped database.
const NOTES: ChunkLimit = ChunkLimit { pairs: 4_096, bytes: 1 << 20 };

fn prefixes_of(note: Note) -> Vec<Vec<u8>> {
    match note {
        Note::Collection { collection } => vec![keys::current_prefix(collection), keys::history_prefix(collection)],
        Note::Index { index } => vec![keys::entry(index, &[], "")],
        Note::Versions { .. } | Note::Tombstone { .. } | Note::Entry { .. } => Vec::new(),
    }
}

impl State {
    /// Deletes whole files if the reclaimer has reached a collection or index that takes more than one step. Only one
    /// thread may call this. Blocks, but writers do not wait for it.
    pub fn drop_released_files(&self) -> Result<(), Halt> {
        let mut cursors = self.reclaim_cursors().lock();
        debug_assert!(!cursors.is_dropping_files);
        if cursors.within.is_empty() || cursors.garbage < cursors.files_dropped || !self.can_write() {
            return Ok(());
        }

        let end = {
            let _between_applies = self.writer();
            self.ledger().lock().file_drops += 1;
            keys::garbage(self.oldest_view().rev() + 1, 0)
        };
        let notes =
            self.store().chunk(Bound::Excluded(&cursors.garbage), Bound::Excluded(&end), Order::Ascending, NOTES)?;
        let Some((last, _)) = notes.last() else { return Ok(()) };
        let prefixes: Vec<_> =
            notes.iter().filter_map(|(_, value)| Note::decode(value)).flat_map(prefixes_of).collect();

        cursors.is_dropping_files = true;
        cursors.files_dropped = last.to_vec();
        // Keys that were already deleted reappear if the file with their tombstones goes.
        cursors.within.clear();
        drop(cursors);

        let dropped = self.store().drop_prefixes(&prefixes);
        self.reclaim_cursors().lock().is_dropping_files = false;
        Ok(dropped?)
    }
}
