//! Writes the redo record of an entry to the backlog of the continuous backup, in the same batch as the entry.

use super::Stage;
use crate::replay;
use crate::storage::keys;

impl Stage<'_> {
    /// Records the effects of the entry that has just begun, if continuous backup is on.
    pub fn start_redo(&mut self) {
        // A revision without a record ends the chain.
        let link = std::mem::take(&mut self.meta.chain.hash);
        if self.core.settings.is_backup_continuous() {
            self.redo.start((self.core.has(replay::ARCHIVE_CHAIN)).then_some(link));
        }
    }

    pub(super) fn finish_redo(&mut self) {
        if !self.redo.is_started() {
            return;
        }
        let (pieces, hash) = std::mem::take(&mut self.redo).finish(&self.meta, |target| self.stats(target));
        for (piece, n) in pieces.into_iter().zip(0..) {
            self.run.create(keys::backlog(self.rev, n), piece);
        }
        self.meta.chain.hash = hash;
    }
}
