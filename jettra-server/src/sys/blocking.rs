//! Blocking work in code that may run on an async worker.

use tokio::runtime::{Handle, RuntimeFlavor};

/// Runs `work` after moving this thread's other tasks to another thread, if the runtime has several.
pub fn off_runtime<T>(work: impl FnOnce() -> T) -> T {
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(work),
        _ => work(),
    }
}

/// Copying, encrypting or parsing more bytes takes over a millisecond, for which other tasks should not wait.
pub const MAX_WORKER_BYTES: usize = 512 << 10;

/// Runs `work` through [`off_runtime`] if it `is_slow`.
pub fn off_runtime_if<T>(is_slow: bool, work: impl FnOnce() -> T) -> T {
    if is_slow { off_runtime(work) } else { work() }
}
