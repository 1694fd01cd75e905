//! Points in the history of the state.

use serde::{Deserialize, Serialize};

/// A revision and the cluster time at it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct RestorePoint {
    pub rev: u64,
    /// Milliseconds since 1970.
    pub time_ms: u64,
}

/// A point in the past, given as a revision or as a time.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum When {
    /// After this revision.
    Rev(u64),
    /// At this cluster time, in milliseconds since 1970.
    Time(u64),
}

impl RestorePoint {
    /// Whether a write at this point is invisible at `when`.
    pub fn is_after(self, when: When) -> bool {
        match when {
            When::Rev(rev) => self.rev > rev,
            When::Time(ms) => self.time_ms > ms,
        }
    }
}
