//! The stored form of the eviction queues that each user has for their stored results and sessions.
//!
//! The entries of a queue are numbered consecutively, so its front is one lookup and never a search past tombstones.

use serde::{Deserialize, Serialize};

/// The records that a queue lists.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum QueueKind {
    /// The records of `_requests`.
    Requests,
    /// Those of them that have a large result.
    LargeResults,
    /// The records of `_sessions`.
    Sessions,
}

impl QueueKind {
    pub const COUNT: usize = 3;

    /// The common prefix of the ids of its queues and their entries.
    pub fn prefix(self) -> &'static str {
        match self {
            Self::Requests => "requests:",
            Self::LargeResults => "large:",
            Self::Sessions => "sessions:",
        }
    }

    /// The id of a user's [`UserQueue`].
    pub fn queue_id(self, user: &str) -> String {
        format!("{}{user}", self.prefix())
    }

    /// The id of a user's [`QueueEntry`].
    pub fn entry_id(self, user: &str, number: u64) -> String {
        format!("{}{user}:{number:016x}", self.prefix())
    }
}

/// A document of `_userqueues`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct UserQueue {
    /// The number of the first entry.
    pub first: u64,
    /// The number that the next entry gets.
    pub next: u64,
    /// The sum of the entries' bytes.
    pub bytes: u64,
    /// The time of the first entry. An empty queue has `evicted_ms` here, so that it stays as long as that matters.
    pub since_ms: u64,
    /// The time of the newest record that was evicted before it had expired; 0 if there is none.
    pub evicted_ms: u64,
}

impl UserQueue {
    pub fn count(&self) -> u64 {
        self.next - self.first
    }
}

/// A document of `_userqueueentries`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct QueueEntry {
    /// The id of the record.
    pub of: String,
    /// The revision at which the record was queued. A record with a later one has been used since.
    pub rev: u64,
    /// The cluster time at which the record was queued.
    pub since_ms: u64,
    /// The bytes that the record counts for in this queue.
    pub bytes: u64,
}
