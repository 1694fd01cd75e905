//! Divides a node's memory total.
//!
//! The process, the storage and `apply` have fixed parts. Clients share the rest, and the older settings limit what one
//! kind of work takes of it.

use super::effective::Config;
use super::error::ConfigError;
use super::keys::{self, MIN_TOTAL_BYTES};
use super::values::Values;
use crate::limits;
use crate::sys::memory::Limits;

const MIB: usize = 1 << 20;
/// The idle process, its threads, and the reserves for small requests.
const PROCESS_BYTES: usize = 32 * MIB;
/// Recent and unapplied entries, the newest segment of the log, and the messages to other members.
const LOG_BYTES: usize = 32 * MIB;
const MIN_SHARED_BYTES: usize = 128 * MIB;

/// The total of a node that does not set one.
pub(super) fn default_total() -> usize {
    crate::sys::host_metrics::memory_limit().unwrap_or(0).max(MIN_TOTAL_BYTES)
}

impl Config {
    /// The sizes of the node's shared memory.
    pub(crate) fn memory_limits(&self) -> Limits {
        Limits {
            total: self.memory_bytes,
            shared: self.memory_bytes.saturating_sub(self.fixed_bytes()).max(MIN_SHARED_BYTES),
            requests: self.max_in_flight_bytes,
            read_requests: self.max_body_bytes.max(self.max_in_flight_bytes / 4),
            parsed: self.query_memory_bytes / 4,
            responses: self.max_answer_bytes,
        }
    }

    fn fixed_bytes(&self) -> usize {
        let storage = LOG_BYTES + limits::COMPACTION_RESERVE + self.cache_bytes + self.write_buffer_bytes;
        PROCESS_BYTES + limits::APPLY_RESERVE + storage
    }
}

/// Raises a default total to what the explicit settings need, and returns the notice about that.
///
/// # Errors
/// If an explicit total is too small for the caches and buffers.
pub(super) fn fit(config: &mut Config, values: &Values) -> Result<Option<String>, ConfigError> {
    let sources = values.sources();
    let is_set = |key: &keys::Key| sources.contains_key(key.name);

    let shares = [
        (keys::MAX_IN_FLIGHT_BYTES, config.max_in_flight_bytes),
        (keys::MAX_ANSWER_BYTES, config.max_answer_bytes),
        (keys::QUERY_MEMORY_BYTES, config.query_memory_bytes),
    ];
    let largest_share = shares.into_iter().filter(|(key, _)| is_set(key)).map(|(_, bytes)| bytes).max();

    if is_set(keys::MEMORY_BYTES) {
        let needed = config.fixed_bytes() + MIN_SHARED_BYTES;
        if config.memory_bytes < needed {
            return Err(values
                .wrong(keys::MEMORY_BYTES, format!("at least {needed} with this CacheBytes and WriteBufferBytes")));
        }
        return Ok(None);
    }

    // A cache stays full, so it cannot lend its share to others.
    let vector_bytes = if is_set(keys::VECTOR_CACHE_BYTES) { config.vector_cache_bytes } else { 0 };
    let needed = config.fixed_bytes() + vector_bytes + largest_share.unwrap_or(0).max(MIN_SHARED_BYTES);
    if needed <= config.memory_bytes {
        return Ok(None);
    }
    let notice = format!(
        "the memory settings raise this node's total from {} to {} MiB, which is more than it has: remove them, or set \
         MemoryBytes",
        config.memory_bytes / MIB,
        needed.div_ceil(MIB)
    );
    config.memory_bytes = needed;
    Ok(Some(notice))
}
