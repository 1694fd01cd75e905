//! Stalls the disks of nodes, so that a backlog of writes forms however fast the machine is.

use crate::common::{Node, SECOND, SlowDisk};

/// Far above the wait after which a write can be rejected, and below the election timeout.
const SYNC_DELAY_MS: u64 = 500;

/// The disks of all nodes.
pub struct Disks(Vec<SlowDisk>);

impl Disks {
    /// Restarts the nodes with disks that can stall.
    pub async fn of(nodes: &mut [Node]) -> Self {
        let mut disks = Vec::new();
        for node in nodes {
            disks.push(SlowDisk::install(node));
            node.restart().await;
        }
        Disks(disks)
    }

    /// Runs `clients`, and stalls the disks for the first second only, so that no write reaches its deadline.
    pub async fn stall_at_start_of<T>(&self, clients: impl Future<Output = T>) -> T {
        self.set_delay(SYNC_DELAY_MS);
        let recovery = async {
            tokio::time::sleep(SECOND).await;
            self.set_delay(0);
        };
        tokio::join!(clients, recovery).0
    }

    fn set_delay(&self, milliseconds: u64) {
        for disk in &self.0 {
            disk.set_delay_ms(milliseconds);
        }
    }
}
