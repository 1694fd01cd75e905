//! A machine with one core and enough memory and file descriptors.

use std::io;
use std::path::Path;
use std::sync::Weak;

use jettra_client::wire::MachineMetrics;
use jettra_server::environment::{Host, Inspect};

use super::device::{Handle, TOTAL_BYTES};

const MEMORY_BYTES: usize = 4 << 30;

impl Host for Handle {
    fn cores(&self) -> usize {
        1
    }

    fn memory_limit(&self) -> Option<usize> {
        Some(MEMORY_BYTES)
    }

    fn resident_bytes(&self) -> Option<u64> {
        None
    }

    fn file_limit(&self) -> usize {
        1 << 20
    }

    fn lacks_files(&self) -> bool {
        false
    }

    fn wait_for_files(&self, _count: usize) -> io::Result<()> {
        Ok(())
    }

    fn observe(&self, node: Weak<dyn Inspect>) {
        self.set_node(node);
    }

    fn metrics(&self, _data_dir: &Path) -> MachineMetrics {
        let disk_free = self.free_bytes();
        let disk_used = TOTAL_BYTES - disk_free;
        MachineMetrics {
            available_processors: 1,
            ram_total: MEMORY_BYTES as u64,
            ram_free: MEMORY_BYTES as u64,
            disk_total: TOTAL_BYTES,
            disk_free,
            disk_used,
            disk_usage: (disk_used * 100 / TOTAL_BYTES) as f64,
            ..MachineMetrics::default()
        }
    }
}
