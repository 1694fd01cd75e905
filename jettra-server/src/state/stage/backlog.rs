//! Writes the redo record of an entry to the backlog of the continuous backup, in the same batch as the entry.

use super::Stage;
use crate::storage::keys;

/// A longer record is stored in several parts.
const PART_BYTES: usize = 1 << 20;

impl Stage<'_> {
    /// Records the effects of the entry that has just begun, if continuous backup is on.
    pub fn start_redo(&mut self) {
        if self.core.settings.is_backup_continuous() {
            self.redo.start();
        }
    }

    pub(super) fn finish_redo(&mut self) {
        if !self.redo.is_started() {
            return;
        }
        let record = std::mem::take(&mut self.redo).finish(&self.meta, |target| self.stats(target));
        for (part, n) in record.chunks(PART_BYTES).zip(0..) {
            self.run.create(keys::backlog(self.rev, n), record.slice_ref(part));
        }
    }
}
