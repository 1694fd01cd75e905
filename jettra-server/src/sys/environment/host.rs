//! The cores, memory and file descriptors of a node.

#![allow(clippy::disallowed_methods, reason = "this is the system's implementation of the host")]

use std::io;
use std::path::Path;
use std::sync::{OnceLock, Weak};
use std::time::Duration;

use jettra_client::wire::MachineMetrics;

use super::inspection::Inspect;
use crate::sys::fd_limit;
use crate::sys::host_metrics::{self, HostMetrics};
use crate::sys::{platform, stdio};

/// A reader of the log that has stalled must not keep the node from starting.
const LOG_FLUSH_TIMEOUT: Duration = Duration::from_secs(2);

/// The resources of a machine, and their usage.
pub trait Host: Send + Sync {
    /// The number of cores that the node may use; at least 1.
    fn cores(&self) -> usize;

    /// The bytes of memory that the node may use, if that is known.
    fn memory_limit(&self) -> Option<usize>;

    /// The bytes of memory that the node uses, if that is known.
    fn resident_bytes(&self) -> Option<u64>;

    /// The part of [`Host::resident_bytes`] that the system cannot drop and read again, if that is known.
    fn anonymous_bytes(&self) -> Option<u64> {
        None
    }

    /// The number of files that the node may have open.
    fn file_limit(&self) -> usize;

    /// Whether file descriptors are currently exhausted.
    fn lacks_files(&self) -> bool;

    /// Blocks until `count` more files can be opened, and fails if that takes too long.
    fn wait_for_files(&self, count: usize) -> io::Result<()>;

    /// The usage of the machine and of the disk that holds `data_dir`, which must be the same in every call. Blocks.
    fn metrics(&self, data_dir: &Path) -> MachineMetrics;

    /// Blocks briefly until the queued log lines are written, before work that may kill the process.
    fn flush_log(&self) {}

    /// Receives the node as it starts. Only a simulated host keeps it.
    fn observe(&self, _node: Weak<dyn Inspect>) {}
}

/// The machine on which this process runs.
#[derive(Default)]
pub struct SystemHost {
    sampler: OnceLock<HostMetrics>,
    is_process_shared: bool,
}

impl SystemHost {
    /// The host of a node that shares its process with other code. It reports no memory usage, because the usage of the
    /// process says nothing about the node's.
    pub(crate) fn in_shared_process() -> Self {
        SystemHost { sampler: OnceLock::new(), is_process_shared: true }
    }
}

impl Host for SystemHost {
    fn cores(&self) -> usize {
        std::thread::available_parallelism().map_or(1, usize::from)
    }

    fn memory_limit(&self) -> Option<usize> {
        host_metrics::memory_limit()
    }

    fn resident_bytes(&self) -> Option<u64> {
        if self.is_process_shared { None } else { platform::resident_bytes() }
    }

    fn anonymous_bytes(&self) -> Option<u64> {
        if self.is_process_shared { None } else { platform::anonymous_bytes() }
    }

    fn file_limit(&self) -> usize {
        fd_limit::limit()
    }

    fn lacks_files(&self) -> bool {
        fd_limit::are_short()
    }

    fn wait_for_files(&self, count: usize) -> io::Result<()> {
        fd_limit::wait_for(count)
    }

    fn metrics(&self, data_dir: &Path) -> MachineMetrics {
        self.sampler.get_or_init(|| HostMetrics::new(data_dir)).sample()
    }

    fn flush_log(&self) {
        if !self.is_process_shared {
            stdio::flush(LOG_FLUSH_TIMEOUT);
        }
    }
}
