//! Stalls the disks of nodes, so that a backlog of writes forms however fast the machine is.

use std::path::PathBuf;

use crate::common::{Node, SECOND, slow_fsync_library};

/// Far above the wait after which a write can be rejected, and below the election timeout.
const SYNC_DELAY_MS: &str = "500";

/// The files that set the delay of each node's syncs.
pub struct Disks(Vec<PathBuf>);

impl Disks {
    /// Restarts the nodes with disks that can stall.
    pub async fn of(nodes: &mut [Node]) -> Self {
        let mut delay_files = Vec::new();
        for node in nodes {
            let delay_file = node.dir().join("fsync-ms");
            node.set_env("LD_PRELOAD", slow_fsync_library().to_str().unwrap());
            node.set_env("SLOW_FSYNC_FILE", delay_file.to_str().unwrap());
            node.restart().await;
            delay_files.push(delay_file);
        }
        Disks(delay_files)
    }

    /// Runs `clients`, and stalls the disks for the first second only, so that no write reaches its deadline.
    pub async fn stall_at_start_of<T>(&self, clients: impl Future<Output = T>) -> T {
        self.set_delay(SYNC_DELAY_MS);
        let recovery = async {
            tokio::time::sleep(SECOND).await;
            self.set_delay("0");
        };
        tokio::join!(clients, recovery).0
    }

    fn set_delay(&self, milliseconds: &str) {
        for file in &self.0 {
            std::fs::write(file, milliseconds).unwrap();
        }
    }
}
