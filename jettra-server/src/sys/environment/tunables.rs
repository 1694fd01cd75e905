//! The limits that the simulator shrinks, so that small workloads reach the code for large ones. FoundationDB does the
//! same with its knobs. A real node always has the defaults.

use std::time::Duration;

use crate::limits;

/// The sizes of one node's batches, steps and buffers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Tunables {
    pub shared: SharedTunables,
    /// The bytes of commands in an append request, until the speed of the link is known.
    pub append_bytes: usize,
    /// The approximate size of the cache of the newest log entries.
    pub log_cache_bytes: usize,
    /// The bytes of commands that one committed range holds while it waits for `apply`.
    pub committed_range_bytes: u64,
    /// The entries that are applied in one batch.
    pub apply_batch_entries: usize,
    /// The memory that only `apply` uses, as a reservation counts it.
    pub apply_reserve: usize,
    /// The usual size of a chunk of a snapshot, if it differs from that of a backup.
    pub snapshot_chunk_bytes: Option<usize>,
    /// The documents in a step of an index build, even if no client waits for that step.
    pub index_step_documents: Option<usize>,
    /// The time after which an idle transaction is rolled back, if it is not the usual one.
    pub transaction_idle: Option<Duration>,
    /// The time that a member in quarantine has to hand over leadership before it fetches the state.
    pub quarantine_wait: Duration,
}

/// The limits that decide results, and so must be equal on all members of a cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SharedTunables {
    /// The memory that a log entry may stage without a reservation.
    pub entry_memory: u64,
    /// The leaderships that the state retains. Older ones are compared only by their terms.
    pub leaderships: usize,
    /// A ceiling for the setting `maxRequests`.
    pub max_requests: u64,
    /// The inserts of a bulk write that share a command. A retry on another node must take the same steps.
    pub bulk_step_documents: usize,
}

impl Default for Tunables {
    fn default() -> Self {
        Tunables {
            shared: SharedTunables::default(),
            append_bytes: 1 << 20,
            log_cache_bytes: 8 << 20,
            committed_range_bytes: 8 << 20,
            apply_batch_entries: 1024,
            apply_reserve: limits::APPLY_RESERVE,
            snapshot_chunk_bytes: None,
            index_step_documents: None,
            transaction_idle: None,
            quarantine_wait: Duration::from_secs(2),
        }
    }
}

impl Default for SharedTunables {
    /// A change of these values needs a new feature level.
    fn default() -> Self {
        SharedTunables {
            entry_memory: limits::ENTRY_MEMORY,
            leaderships: 128,
            max_requests: u64::MAX,
            bulk_step_documents: limits::BULK_DOCUMENTS,
        }
    }
}
