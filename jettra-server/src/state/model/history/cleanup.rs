//! The requests to remove erased data from the files of every member, and the members' reports: the document of `_cleanups`.
//!
//! Cleanups are cumulative. A member that has cleaned its files through a revision has served every request up to it.
//!
//! A member that is clean may still get a snapshot from one that is not. Completion therefore takes two reports. A member
//! *confirms* its report if its files are still clean after it has seen that all members are. Any later snapshot is clean too.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::point::RestorePoint;

/// The id of the only document of `_cleanups`.
pub const CLEANUPS_DOC: &str = "cleanups";
/// The requests that are remembered.
const MAX_REQUESTS: usize = 64;

/// What a member's cleanup is waiting for. The steps come in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum CleanupStep {
    /// Queries, cursors, transactions or backups that may still read the data.
    Readers,
    /// The rewrite of the store's files.
    Store,
    /// The upload of earlier changes by the continuous backup.
    Archive,
    /// The removal of the log's chunks.
    Log,
    /// The removal of replaced stores and temporary files.
    Files,
}

impl CleanupStep {
    /// The name in the API.
    pub fn name(self) -> &'static str {
        match self {
            CleanupStep::Readers => "readers",
            CleanupStep::Store => "store",
            CleanupStep::Archive => "archive",
            CleanupStep::Log => "log",
            CleanupStep::Files => "files",
        }
    }
}

/// A place on a member that may still contain erased data.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Remnant {
    pub kind: String,
    pub location: String,
    /// How the data there can be removed.
    pub removal: String,
}

/// How far a member is.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CleanupProgress {
    /// The revision through which its files are clean, except for `remains`.
    pub cleaned: u64,
    /// The revision through which it was clean when it saw that all members were. At most `cleaned`.
    pub confirmed: u64,
    /// Present while it works on a later revision.
    pub waiting_for: Option<CleanupStep>,
    pub remains: Vec<Remnant>,
}

/// What a member has last reported.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CleanupReport {
    /// The `NodeID`, which remains known after the member is removed.
    pub node: String,
    pub progress: CleanupProgress,
    /// The cluster time at which `progress.cleaned` was recorded or confirmed.
    pub cleaned_ms: u64,
}

/// All remembered requests and reports.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Cleanups {
    /// The last entry of each erasure, through which the files must be cleaned. Oldest first.
    pub requests: Vec<RestorePoint>,
    /// The revision that all members have confirmed. It never decreases.
    pub completed: u64,
    /// The revision of the last report that has lowered a member's `cleaned`.
    pub withdrawn_at: u64,
    /// By Raft id, which stands for one data directory. Every member at the time of the last change has an entry.
    pub reports: BTreeMap<u64, CleanupReport>,
}

impl Cleanups {
    /// The newest revision through which the members must clean their files; 0 if there is none.
    pub fn due_rev(&self) -> u64 {
        self.requests.last().map_or(0, |request| request.rev)
    }

    /// The progress of a member. One that has joined since the last change is as clean as the data that it has received.
    pub fn progress_of(&self, raft_id: u64) -> CleanupProgress {
        match self.reports.get(&raft_id) {
            Some(report) => report.progress.clone(),
            None => CleanupProgress { cleaned: self.completed, confirmed: self.completed, ..Default::default() },
        }
    }

    /// Adds the newest request, and forgets the oldest one beyond the limit.
    pub fn record(&mut self, request: RestorePoint) {
        debug_assert!(self.due_rev() <= request.rev);
        self.requests.push(request);
        if self.requests.len() > MAX_REQUESTS {
            self.requests.remove(0);
        }
    }

    /// Records the progress that a member has found in its state of the revision `seen`.
    pub fn report(&mut self, raft_id: u64, progress: &CleanupProgress, seen: u64, now: RestorePoint) {
        // An older report may confirm what was withdrawn since. The member reports again.
        let Some(report) = self.reports.get_mut(&raft_id).filter(|_| seen >= self.withdrawn_at) else { return };
        let cleaned = progress.cleaned.max(self.completed);
        let confirmed = progress.confirmed.clamp(self.completed, cleaned);
        let before =
            std::mem::replace(&mut report.progress, CleanupProgress { cleaned, confirmed, ..progress.clone() });
        if cleaned != before.cleaned || confirmed != before.confirmed {
            report.cleaned_ms = now.time_ms;
        }

        // The member may have passed the data on before it noticed.
        if cleaned < before.cleaned {
            self.withdrawn_at = now.rev;
            for other in self.reports.values_mut() {
                other.progress.confirmed = other.progress.confirmed.min(cleaned);
            }
        }
    }

    /// The request at `rev`. For one that may be forgotten, the oldest stands in, because its cleanup covers earlier ones.
    pub fn request_at(&self, rev: u64) -> Option<RestorePoint> {
        let oldest = self.requests.first().filter(|oldest| self.requests.len() == MAX_REQUESTS && rev < oldest.rev);
        oldest.or_else(|| self.requests.iter().find(|request| request.rev == rev)).copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(rev: u64) -> RestorePoint {
        RestorePoint { rev, time_ms: rev }
    }

    fn progress(cleaned: u64, confirmed: u64) -> CleanupProgress {
        CleanupProgress { cleaned, confirmed, ..CleanupProgress::default() }
    }

    #[test]
    fn a_later_request_stands_in_only_for_a_forgotten_one() {
        let mut cleanups = Cleanups::default();
        cleanups.record(at(2));
        assert_eq!((cleanups.request_at(1), cleanups.request_at(2)), (None, Some(at(2))));

        (2..=100).for_each(|n| cleanups.record(at(2 * n)));
        assert_eq!((cleanups.requests.len(), cleanups.due_rev()), (MAX_REQUESTS, 200));
        let found = [2, 74, 75, 76, 201].map(|rev| cleanups.request_at(rev));
        assert_eq!(found, [Some(at(74)), Some(at(74)), None, Some(at(76)), None]);
    }

    #[test]
    fn a_withdrawal_voids_all_confirmations_even_if_they_arrive_later() {
        let mut cleanups = Cleanups { completed: 3, ..Cleanups::default() };
        for (raft_id, progress) in [(1, progress(7, 3)), (2, progress(7, 7))] {
            cleanups.reports.insert(raft_id, CleanupReport { node: String::new(), progress, cleaned_ms: 0 });
        }

        cleanups.report(1, &progress(0, 0), 9, at(10));
        cleanups.report(2, &progress(7, 7), 9, at(11));
        assert_eq!([1, 2].map(|raft_id| cleanups.progress_of(raft_id)), [progress(3, 3), progress(7, 3)]);

        cleanups.report(1, &progress(7, 7), 11, at(12));
        assert_eq!(cleanups.progress_of(1), progress(7, 7));
    }
}
