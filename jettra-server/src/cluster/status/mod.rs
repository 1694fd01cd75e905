//! What a node knows and reports about the cluster.
//!
//! - `view`: the membership view, on which all decisions and all output are based
//! - `zones`: the votes in each zone
//! - `render`: the responses of `/api/cluster` and `/api/federated`; `machines`: the members' host metrics
//! - `report`: each node's health report, for the doctor
//! - `samples`: the last 15 minutes of throughput, latency and lag; `traffic`: each member's reads and connections
//! - `events`: the cluster event log; `alarms`: the alarms in it
//! - `schedule_changes`, `extra_backups`: reductions of the backup schedule and interruptions of the archive in it
//! - `remaining_roles`: the users who keep access to the name of a dropped database
//! - `audit`: the audit log
//! - `limit_usage`: the cluster-wide limits that fill slowly
//! - `type_losses`: the `json` databases to which drivers have written typed values

pub mod alarms;
pub mod audit;
pub mod events;
pub mod extra_backups;
pub mod limit_usage;
pub mod machines;
pub mod remaining_roles;
pub mod render;
pub mod report;
pub mod samples;
pub mod schedule_changes;
pub mod traffic;
pub mod type_losses;
pub mod view;
pub mod zones;

use std::sync::Arc;

use self::audit::{AccessLog, AuditLog};
use self::events::EventLog;
use self::machines::MachineCache;
use self::render::Renderer;
use self::report::Reports;
use self::samples::Samples;
use self::type_losses::TypeLosses;
use super::local::disk_guard::DiskGuard;
use super::local::node::LocalNode;
use super::routing::write::Writer;
use crate::backup::shelf::BackupDirectory;
use crate::sys::window_counter::WindowCounter;

/// The components that collect and record status.
pub struct Monitoring {
    pub machines: Arc<MachineCache>,
    pub renderer: Arc<Renderer>,
    pub reports: Arc<Reports>,
    pub events: Arc<EventLog>,
    pub audit: Arc<AuditLog>,
    pub access_log: Arc<AccessLog>,
    pub type_losses: Arc<TypeLosses>,
}

impl Monitoring {
    pub fn new(
        local: &Arc<LocalNode>,
        disk: &Arc<DiskGuard>,
        writer: &Arc<Writer>,
        samples: &Samples,
        wrong_passwords: &Arc<WindowCounter>,
        backups: &Arc<BackupDirectory>,
    ) -> Self {
        let machines = MachineCache::new(local);
        let renderer = Renderer::new(local, &machines, samples.clone());
        let reports = Reports::new(local, disk, &machines, wrong_passwords.clone(), backups);
        let (events, audit) = (EventLog::new(local, writer), AuditLog::new(local, writer));
        let type_losses = TypeLosses::new(local, &events);
        let access_log = AccessLog::new(local, disk, writer);
        Monitoring { machines, renderer, reports, events, audit, access_log, type_losses }
    }
}
