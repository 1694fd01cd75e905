//! A node's latest observations of the bucket and the archive, shared by the backup tasks and the status.

use std::collections::BTreeMap;
use std::time::Instant;

use super::archive::Point;

#[derive(Debug, Clone, Default)]
pub struct Observed {
    /// The names and sizes of the cluster's backups in the bucket; `None` until it has been listed.
    pub copies: Option<BTreeMap<String, u64>>,
    /// The end of the archive.
    pub archived: Option<Point>,
    /// Since when this node has failed to use the archive, and the last error.
    pub archive_failure: Option<(Instant, String)>,
    pub backlog_bytes: u64,
}

impl Observed {
    /// The size of a backup's copy in the bucket, if there is one.
    pub fn copy_size(&self, name: &str) -> Option<u64> {
        self.copies.as_ref()?.get(name).copied()
    }
}
