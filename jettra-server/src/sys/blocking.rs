//! Blocking work in code that may run on an async worker.

use tokio::runtime::{Handle, RuntimeFlavor};

/// Runs `work` after moving this thread's other tasks to another thread, if the runtime has several.
pub fn off_runtime<T>(work: impl FnOnce() -> T) -> T {
    match Handle::try_current().map(|runtime| runtime.runtime_flavor()) {
        Ok(RuntimeFlavor::MultiThread) => tokio::task::block_in_place(work),
        _ => work(),
    }
}
