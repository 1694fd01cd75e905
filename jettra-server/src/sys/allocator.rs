//! Controls how long the allocator keeps freed memory.
//!
//! By default it keeps it for seconds, which saves page faults. Under a load of large documents, that can be a third of a
//! small node's memory.

use std::ffi::c_long;

use mimalloc::sys::mi_option_purge_delay;

/// Makes the allocator return freed memory to the system at once, until this is dropped.
pub struct PromptRelease {
    previous_delay_ms: c_long,
}

impl PromptRelease {
    /// Also returns the memory that is free already.
    pub fn start() -> Self {
        let previous_delay_ms = mimalloc::option_get(mi_option_purge_delay);
        mimalloc::option_set(mi_option_purge_delay, 0);
        mimalloc::collect(true);
        PromptRelease { previous_delay_ms }
    }
}

impl Drop for PromptRelease {
    fn drop(&mut self) {
        mimalloc::option_set(mi_option_purge_delay, self.previous_delay_ms);
    }
}
