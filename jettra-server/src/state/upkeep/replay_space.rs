//! Frees disk space during the replay of an archive, as the background tasks of a running node would.

use std::time::{Duration, Instant};

use super::history::HistorySweep;
use crate::state::machine::State;
use crate::state::model::{Account, Halt};
use crate::storage::Urgency;

/// Space is freed after writes of this fraction of the state, so the work is proportional to the writes.
const GROWTH_DIVISOR: u64 = 4;
const MIN_GROWTH_BYTES: u64 = 16 << 20;
/// The engine postpones its steps during a compaction. These are the pause between steps and their total time.
const RELEASE_PAUSE: Duration = Duration::from_millis(2);
const RELEASE_TIMEOUT: Duration = Duration::from_secs(600);

impl State {
    /// Calls [`Self::free_replay_space`] if enough has been written since the last call.
    pub(super) fn limit_replay_space(&self) -> Result<(), Halt> {
        let due_bytes = self.ledger().lock().replay_cleanup_bytes;
        if self.store().applied_bytes() < due_bytes { Ok(()) } else { self.free_replay_space() }
    }

    /// Removes expired history, released collections and overwritten documents from the disk. No node may use the
    /// state. Blocks.
    #[allow(clippy::disallowed_methods, reason = "offline restores are not simulated")]
    pub(super) fn free_replay_space(&self) -> Result<(), Halt> {
        while self.reclaim_owed()? > 0 {}
        let mut sweep = HistorySweep::without_routine_work();
        while sweep.step(self)? {}

        let store = self.store();
        store.compress_writes(true)?;
        let began = Instant::now();
        while store.release_space(Urgency::Quiet)? && began.elapsed() < RELEASE_TIMEOUT {
            std::thread::sleep(RELEASE_PAUSE);
        }

        let data_bytes = self.data_bytes();
        let mut ledger = self.ledger().lock();
        let bytes = data_bytes + ledger.accounts.values().map(Account::bytes).sum::<u64>();
        ledger.replay_cleanup_bytes = store.applied_bytes() + MIN_GROWTH_BYTES.max(bytes / GROWTH_DIVISOR);
        Ok(())
    }
}
