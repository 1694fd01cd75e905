//! How much of the log is kept.
//!
//! The log is purged down to its retention limits, except for entries that a responsive follower still needs. Those are
//! kept up to [`MAX_RETENTION_FACTOR`] times the limits. Beyond that the follower gets a snapshot instead.

use std::time::Duration;

use openraft::ServerState;

use super::{Consensus, Picture};
use crate::raft::log::CHUNK_BYTES;
use crate::sys::fd_limit;

/// The minimum number of entries in a purge by count.
const PURGE_BATCH: u64 = 1024;

/// For a follower that is behind, the log may grow to this multiple of the retained entries and bytes.
const MAX_RETENTION_FACTOR: u64 = 4;
/// While a snapshot is sent, one more entry is kept per this many bytes of it. The entries written during a long transfer
/// must still be there at its end, or the follower needs the next snapshot at once.
const SNAPSHOT_BYTES_PER_ENTRY: u64 = 256;
/// No entries are kept for a follower that has been silent for this long.
const MAX_SILENCE: Duration = Duration::from_secs(5);

fn thousandths(part: u64, whole: u64) -> u64 {
    u64::try_from(u128::from(part) * 1000 / u128::from(whole.max(1))).unwrap_or(u64::MAX)
}

/// The size above which the log is purged whatever a follower needs. Only whole chunks are freed, hence the minimum.
fn max_bytes(retain_bytes: u64) -> u64 {
    retain_bytes.saturating_mul(MAX_RETENTION_FACTOR).max(2 * CHUNK_BYTES.start())
}

/// The size that a log exceeds only if it cannot be purged. The margin covers a partly purged chunk and the entries
/// since the last checkpoint.
pub fn log_alarm_bytes(retain_bytes: u64) -> u64 {
    max_bytes(retain_bytes).saturating_add(2 * CHUNK_BYTES.end())
}

/// The extent of the log.
struct Extent {
    first: u64,
    entries: u64,
    bytes: u64,
    /// The last entry that a checkpoint covers.
    checkpoint: u64,
}

impl Extent {
    /// The index up to which the log must be purged to fit `max_entries` and `max_bytes`.
    fn purge_point(&self, max_entries: u64, max_bytes: u64) -> u64 {
        let by_entries = self.checkpoint.saturating_sub(max_entries);
        let by_entries = if by_entries >= self.first + PURGE_BATCH { by_entries } else { self.first };
        // Entries are assumed to be of one size; the next call corrects the error.
        let surplus =
            u128::from(self.entries) * u128::from(self.bytes.saturating_sub(max_bytes)) / u128::from(self.bytes.max(1));
        (self.first + u64::try_from(surplus).unwrap_or(0)).max(by_entries).min(self.checkpoint)
    }
}

impl Consensus {
    /// Purges what a checkpoint covers of the log, which takes `disk` bytes, if it has more entries than are retained or
    /// takes more than `retain_bytes`. Called about once a second.
    pub async fn bound_log(&self, disk: u64, retain_bytes: u64) {
        let picture = self.picture();
        self.followers.retain(|id| picture.member(id).is_some());
        self.followers.sample((picture.state == ServerState::Leader).then_some(picture.last));
        let (first, next) = self.log.bounds();
        let log = Extent { first, entries: next - first, bytes: disk, checkpoint: picture.snapshot };
        let upto = self.purge_point(&log, retain_bytes, &picture);
        // Raft stalls while the log waits for a file descriptor, so a purge can wait for the next call.
        if upto <= first || fd_limit::are_short() {
            return;
        }
        if let Err(e) = self.raft.trigger().purge_log(upto).await {
            return tracing::warn!(error = %e, "the log was not purged: Raft has stopped");
        }
        // openraft postpones the whole purge while a follower streams from before this point, and a stream ends only
        // with an error. This fails those streams.
        self.followers.set_purge_point(upto);
    }

    fn purge_point(&self, log: &Extent, retain_bytes: u64, picture: &Picture) -> u64 {
        let (max_entries, max_bytes) =
            (self.retain_entries.saturating_mul(MAX_RETENTION_FACTOR), max_bytes(retain_bytes));
        if self.sending.holds_log() {
            self.sending.set_held(thousandths(log.bytes, max_bytes).max(thousandths(log.entries, max_entries)));
            return log
                .purge_point(max_entries.saturating_add(self.sending.sent() / SNAPSHOT_BYTES_PER_ENTRY), max_bytes);
        }
        let required = log.purge_point(max_entries, max_bytes);
        let is_responsive =
            |id: &u64| picture.silence.get(id).copied().flatten().is_some_and(|silence| silence < MAX_SILENCE);
        let positions = picture.matched.iter().filter(|(id, _)| is_responsive(id)).filter_map(|(_, matched)| *matched);
        // A follower before the required point needs a snapshot in any case.
        let needed = positions.filter(|matched| matched + 1 >= required);
        needed.fold(log.purge_point(self.retain_entries, retain_bytes), u64::min)
    }

    /// Starts a checkpoint, up to which the log may then be purged.
    pub async fn durable_point(&self) {
        if let Err(e) = self.raft.trigger().snapshot().await {
            tracing::warn!(error = %e, "checkpoint skipped: Raft has stopped");
        }
    }
}
