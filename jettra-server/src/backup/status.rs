//! A node's latest observations of the bucket and the archive, shared by the backup tasks and the status.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use super::archive::Point;

/// A shorter outage of the archive is not a problem.
const TOLERATED_OUTAGE: Duration = Duration::from_secs(6);
/// The time in which uploads must catch up with the writes.
const TOLERATED_LAG: Duration = Duration::from_secs(30);
/// The leader of an idle cluster keeps the end of the archive younger than this.
const MAX_END_AGE_MS: u64 = 10_000;

#[derive(Debug, Clone, Default)]
pub struct Observed {
    /// The names and sizes of the cluster's backups in the bucket; `None` until it has been listed.
    pub copies: Option<BTreeMap<String, u64>>,
    /// The end of the archive.
    pub archived: Option<Point>,
    /// Since when this node has failed to use the archive, and the last error.
    pub archive_failure: Option<(Instant, String)>,
    /// Since when this node has been working on the archive without catching up.
    pub archiving_since: Option<Instant>,
    pub backlog_bytes: u64,
    /// The segments of an archive in a bucket as of the last audit, or 0 unless this node is the leader.
    pub bucket_segments: u64,
    /// Whether a client has requested the end of the archive since the head was last read.
    pub is_head_wanted: bool,
    /// Whether this node has skipped its last read of the head, because the cluster is idle.
    pub is_paused: bool,
    /// The `AWS_*` variables without an effect, once a bucket has been opened.
    pub bucket_warnings: Vec<String>,
}

impl Observed {
    /// Why the archive deserves an alarm, if it does.
    pub fn archive_problem(&self, now: Instant) -> Option<&str> {
        let failure = self.archive_failure.as_ref().filter(|(since, _)| *since + TOLERATED_OUTAGE <= now);
        let lags = self.archiving_since.is_some_and(|since| since + TOLERATED_LAG <= now);
        failure.map(|(_, why)| why.as_str()).or(lags.then_some("it hangs, or is too slow for the rate of writes"))
    }

    /// Whether [`Self::archived`] is too old only because this node has paused.
    pub fn awaits_head(&self, now_ms: u64) -> bool {
        self.is_paused && self.archived.is_some_and(|end| end.time + MAX_END_AGE_MS <= now_ms)
    }

    /// The size of a backup's copy in the bucket, if there is one.
    pub fn copy_size(&self, name: &str) -> Option<u64> {
        self.copies.as_ref()?.get(name).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_archive_that_never_catches_up_is_a_problem_even_without_an_error() {
        let start = Instant::now();
        let mut observed = Observed { archiving_since: Some(start), ..Observed::default() };
        assert_eq!(observed.archive_problem(start + TOLERATED_OUTAGE), None);
        assert!(observed.archive_problem(start + TOLERATED_LAG).is_some());
        observed.archive_failure = Some((start, "denied".to_owned()));
        assert_eq!(observed.archive_problem(start), None);
        assert_eq!(observed.archive_problem(start + TOLERATED_LAG), Some("denied"));
    }
}
