//! The requests to remove erased data from the files of every member, and the members' reports: the document of `_cleanups`.
//!
//! Cleanups are cumulative. A member that has cleaned its files through a revision has served every request up to it.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::point::RestorePoint;

/// The id of the only document of `_cleanups`.
pub const CLEANUPS_DOC: &str = "cleanups";
/// The requests that are remembered.
const MAX_REQUESTS: usize = 64;

/// One request.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct CleanupRequest {
    /// The last entry of the erasure, through which the files must be cleaned.
    pub at: RestorePoint,
    /// Whether the erasure has left the stored results of writes as they were.
    pub keeps_results: bool,
}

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
    /// The cluster time at which `progress.cleaned` was recorded.
    pub cleaned_ms: u64,
}

/// All remembered requests and reports.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Cleanups {
    /// Oldest first.
    pub requests: Vec<CleanupRequest>,
    /// Whether a request that is no longer in the list has left the stored results of writes.
    pub forgot_kept_results: bool,
    /// By Raft id, which stands for one data directory. Every member at the time of the last change has an entry.
    pub reports: BTreeMap<u64, CleanupReport>,
}

impl Cleanups {
    /// The newest revision through which the members must clean their files; 0 if there is none.
    pub fn due_rev(&self) -> u64 {
        self.requests.last().map_or(0, |request| request.at.rev)
    }

    /// The revision through which all members are clean, and so is every snapshot or log entry that they send.
    pub fn cleaned_by_all(&self) -> u64 {
        self.reports.values().map(|report| report.progress.cleaned).min().unwrap_or(0)
    }

    /// The progress of a member. One that has joined since the last change is as clean as the data that it has received.
    pub fn progress_of(&self, raft_id: u64) -> CleanupProgress {
        match self.reports.get(&raft_id) {
            Some(report) => report.progress.clone(),
            None => CleanupProgress { cleaned: self.cleaned_by_all(), ..CleanupProgress::default() },
        }
    }

    /// Adds the newest request, and forgets the oldest one beyond the limit.
    pub fn record(&mut self, request: CleanupRequest) {
        debug_assert!(self.due_rev() <= request.at.rev);
        self.requests.push(request);
        if self.requests.len() > MAX_REQUESTS {
            let forgotten = self.requests.remove(0);
            self.forgot_kept_results |= forgotten.keeps_results;
        }
    }

    /// The request at `rev`. For a request that is forgotten, a later one stands in, because its cleanup covers the earlier
    /// one too.
    pub fn request_at(&self, rev: u64) -> Option<CleanupRequest> {
        let request = self.requests.iter().find(|request| request.at.rev >= rev)?;
        Some(CleanupRequest { keeps_results: request.keeps_results || request.at.rev > rev, ..*request })
    }

    /// One request that is complete when all are.
    pub fn combined(&self) -> Option<CleanupRequest> {
        let keeps_results = self.forgot_kept_results || self.requests.iter().any(|request| request.keeps_results);
        Some(CleanupRequest { keeps_results, ..*self.requests.last()? })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(rev: u64, keeps_results: bool) -> CleanupRequest {
        CleanupRequest { at: RestorePoint { rev, time_ms: rev }, keeps_results }
    }

    #[test]
    fn a_later_request_stands_in_for_a_forgotten_one() {
        let mut cleanups = Cleanups::default();
        assert_eq!((cleanups.due_rev(), cleanups.combined()), (0, None));

        (1..=100).for_each(|rev| cleanups.record(request(rev, rev == 1)));
        assert_eq!(cleanups.requests.len(), MAX_REQUESTS);
        assert_eq!(cleanups.due_rev(), 100);
        assert_eq!(cleanups.request_at(1), Some(request(37, true)));
        assert_eq!(cleanups.request_at(37), Some(request(37, false)));
        assert_eq!(cleanups.request_at(101), None);
        assert_eq!(cleanups.combined(), Some(request(100, true)));
    }
}
