//! Follows the memory that grows without a charge: connections, the vector cache, and what the allocator keeps.

use std::sync::Arc;
use std::time::Duration;

use crate::service::Service;
use crate::sys::allocator::PromptRelease;
use crate::sys::memory::Class;

/// The memory of an idle connection and its task.
const CONNECTION_BYTES: usize = 24 << 10;
const MIN_INTERVAL_MS: usize = 20;
const MAX_INTERVAL_MS: usize = 1_000;
/// The fastest growth that the monitor expects between two measurements.
const GROWTH_BYTES_PER_MS: usize = 1 << 20;

pub async fn run(service: Arc<Service>, connections: impl Fn() -> usize) {
    let mut meter = service.memory().meter(Class::Measured);
    let threshold = service.memory().limits().total / 2;
    let mut prompt_release = None;

    loop {
        let vectors = service.cluster.state().map_or(0, |state| state.vector_cache_bytes());
        meter.set(vectors + connections() * CONNECTION_BYTES);

        let used = service.environment().host.anonymous_bytes().map(|bytes| bytes as usize);
        match used {
            Some(used) if used > threshold => _ = prompt_release.get_or_insert_with(PromptRelease::start),
            Some(used) if used < threshold / 2 => prompt_release = None,
            _ => {}
        }

        let interval_ms = match used {
            Some(used) if prompt_release.is_none() => (threshold - used) / GROWTH_BYTES_PER_MS,
            _ => MAX_INTERVAL_MS,
        };
        tokio::time::sleep(Duration::from_millis(interval_ms.clamp(MIN_INTERVAL_MS, MAX_INTERVAL_MS) as u64)).await;
    }
}
