//! The components that periodic tasks work with.

use std::sync::Arc;

use crate::backup::shelf::BackupDirectory;
use crate::cluster::autopilot::Autopilot;
use crate::cluster::doctor::Doctor;
use crate::cluster::local::clock::ClusterClock;
use crate::cluster::local::disk_guard::DiskGuard;
use crate::cluster::local::node::LocalNode;
use crate::cluster::membership::changes::Changes;
use crate::cluster::routing::consistency::ReadBarrier;
use crate::cluster::routing::write::Writer;
use crate::cluster::status::events::EventLog;
use crate::cluster::status::report::Reports;
use crate::cluster::status::samples::Samples;
use crate::sys::environment::Blocking;

/// Passed to every run of a task.
pub struct TaskContext {
    pub local: Arc<LocalNode>,
    pub disk: Arc<DiskGuard>,
    pub clock: Arc<ClusterClock>,
    pub reads: Arc<ReadBarrier>,
    pub writer: Arc<Writer>,
    pub reports: Arc<Reports>,
    pub events: Arc<EventLog>,
    pub changes: Arc<Changes>,
    pub autopilot: Arc<Autopilot>,
    pub doctor: Arc<Doctor>,
    pub samples: Samples,
    pub backups: Arc<BackupDirectory>,
}

impl TaskContext {
    pub fn blocking(&self) -> &Blocking {
        &self.local.environment.blocking
    }
}
