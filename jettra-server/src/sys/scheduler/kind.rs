//! The kinds of background job.

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum JobKind {
    Reclaim,
    HistorySweep,
    Purge,
    SpaceRelease,
    Scrub,
    Backup,
    Snapshot,
    IndexBuild,
    Expiry,
    /// An update or delete that takes many commands.
    LargeWrite,
    VectorCache,
}

impl JobKind {
    pub const ALL: [JobKind; 11] = [
        JobKind::Reclaim,
        JobKind::HistorySweep,
        JobKind::Purge,
        JobKind::SpaceRelease,
        JobKind::Scrub,
        JobKind::Backup,
        JobKind::Snapshot,
        JobKind::IndexBuild,
        JobKind::Expiry,
        JobKind::LargeWrite,
        JobKind::VectorCache,
    ];

    /// The name in the API and in metrics.
    pub fn name(self) -> &'static str {
        match self {
            JobKind::Reclaim => "reclaim",
            JobKind::HistorySweep => "history_sweep",
            JobKind::Purge => "purge",
            JobKind::SpaceRelease => "space_release",
            JobKind::Scrub => "scrub",
            JobKind::Backup => "backup",
            JobKind::Snapshot => "snapshot",
            JobKind::IndexBuild => "index_build",
            JobKind::Expiry => "expiry",
            JobKind::LargeWrite => "large_write",
            JobKind::VectorCache => "vector_cache",
        }
    }

    /// The unit of its progress.
    pub fn unit(self) -> &'static str {
        match self {
            JobKind::Reclaim | JobKind::Scrub => "keys",
            JobKind::HistorySweep | JobKind::Backup => "records",
            JobKind::Purge | JobKind::SpaceRelease | JobKind::Expiry | JobKind::VectorCache => "steps",
            JobKind::Snapshot => "bytes",
            JobKind::IndexBuild | JobKind::LargeWrite => "documents",
        }
    }

    /// Whether its steps are commands in the log, behind which the requests of clients wait.
    pub(super) fn is_replicated(self) -> bool {
        matches!(self, JobKind::IndexBuild | JobKind::Expiry | JobKind::LargeWrite)
    }
}
