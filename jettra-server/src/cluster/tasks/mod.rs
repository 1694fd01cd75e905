//! The periodic tasks of a member, one per file.
//!
//! - `roles`: keeps the roles and statuses in `_clusternodes` current
//! - `promotion`: promotes learners that have caught up, and finishes changes that another leader left incomplete
//! - `autopilot`: takes the autopilot's steps, and records this node's zone
//! - `elections`: records each election in the event log
//! - `digests`: compares the members' data; `quarantine`: acts on a difference; `scrub`: verifies the data on this node's disk
//! - `refetch`: repairs a member in quarantine; `repairs`: reports repaired corruption in the event log
//! - `upgrade`: upgrades an old data directory; `feature_level`: raises the level after a rolling upgrade
//! - `sampler`: collects throughput, latency and lag
//! - `indexes`: advances index builds; `expiry`: deletes expired documents; `vectors`: fills the vector cache
//! - `cleanup`: deletes garbage, expired history and purged data, and frees their space
//! - `file_cleanup`: removes erased data from the log and other files on request, and reports that
//! - `history`: advances the recovery window, and shortens it if a disk is nearly full
//! - `backup`: scheduled backups, their upload, and the continuous backup
//! - `rules`: raises an alarm for rules that lack their index; `retained_passwords`: discards those that have expired
//! - `failure_detector`: probes the members while there is no leader; `round_trips`: probes them at all times
//! - `health_monitor`: detects faults and moves leadership away from them; `disk_probe`: syncs an idle log
//! - `addresses`: stores the members' addresses; `capacity`: reports this node's memory for a large entry
//! - `other_clusters`: finds other clusters among `Peers`, and relays their claims; `copy_alarm`: records copied nodes
//! - `health_check`: runs the doctor for the metrics; `progress`: tracks whether this node keeps up with the leader
//!
//! # Adding a task
//!
//! Add a file with a type that implements `runner::PeriodicTask`, and a line in [`start`]. A task that proposes commands sets
//! `LEADER_ONLY`. Each run derives the pending work from the state and does a bounded part of it, so the next leader can continue.
//! Work that can fail and is retried gets a row in `local::task_table`, and reports each outcome to `LocalNode::failures`.
//!
//! Long work on this node's store implements `store_job::StoreJob` instead, and runs within the scheduler's budget.
//!
//! `local::maintenance` is not a periodic task, because failures of the log and the store wake it.

mod addresses;
mod autopilot;
pub mod backup;
mod capacity;
mod cleanup;
pub mod context;
mod copy_alarm;
pub mod digests;
mod disk_probe;
mod elections;
mod expiry;
mod failure_detector;
mod feature_level;
mod file_cleanup;
mod health_check;
mod health_monitor;
mod history;
mod indexes;
mod other_clusters;
mod progress;
mod promotion;
mod quarantine;
mod refetch;
mod repairs;
mod retained_passwords;
mod roles;
mod round_trips;
mod rules;
mod runner;
pub mod sampler;
mod scrub;
mod store_job;
mod upgrade;
mod vectors;

use std::sync::Arc;

use self::context::TaskContext;
use crate::raft::Consensus;

/// Starts all periodic tasks. They end when the node stops, and those that write end when it is fenced.
pub fn start(cx: &Arc<TaskContext>, consensus: &Arc<Consensus>) {
    runner::spawn(cx, consensus, roles::Roles::default());
    runner::spawn(cx, consensus, failure_detector::FailureDetector);
    runner::spawn(cx, consensus, health_monitor::HealthMonitor::default());
    runner::spawn(cx, consensus, disk_probe::DiskProbe::default());
    runner::spawn(cx, consensus, round_trips::Probes::default());
    runner::spawn(cx, consensus, promotion::Promotion::default());
    runner::spawn(cx, consensus, autopilot::Steps::default());
    if cx.local.options().zone.is_some() {
        runner::spawn(cx, consensus, autopilot::ZoneRecorder::default());
    }
    if cx.local.options().distributed {
        runner::spawn(cx, consensus, capacity::CapacityRecorder::default());
    }
    runner::spawn(cx, consensus, addresses::AddressRecorder);
    runner::spawn(cx, consensus, other_clusters::ForeignPeers);
    runner::spawn(cx, consensus, other_clusters::ClaimRelay);
    runner::spawn(cx, consensus, copy_alarm::CopyAlarm::default());
    runner::spawn(cx, consensus, sampler::Sampler::default());
    runner::spawn(cx, consensus, indexes::IndexBuilds::default());
    runner::spawn(cx, consensus, expiry::Expiry::default());
    runner::spawn(cx, consensus, retained_passwords::PasswordExpiry);
    runner::spawn(cx, consensus, history::WindowKeeper::default());
    runner::spawn(cx, consensus, backup::Backups::default());
    runner::spawn(cx, consensus, rules::UnenforcedRules::default());
    runner::spawn(cx, consensus, backup::Copies::default());
    runner::spawn(cx, consensus, backup::Archiver::default());
    runner::spawn(cx, consensus, backup::ForkMonitor::default());
    runner::spawn(cx, consensus, backup::BackupHealth::default());
    runner::spawn(cx, consensus, elections::Elections::default());
    runner::spawn(cx, consensus, digests::Comparison::default());
    runner::spawn(cx, consensus, refetch::Refetch::default());
    runner::spawn(cx, consensus, upgrade::DirectoryUpgrade::default());
    runner::spawn(cx, consensus, feature_level::AutomaticRaise::default());
    runner::spawn(cx, consensus, repairs::RepairReport::default());
    runner::spawn(cx, consensus, file_cleanup::FileCleanup::default());
    store_job::spawn::<scrub::Passes>(cx, consensus);
    store_job::spawn::<cleanup::Reclaimer>(cx, consensus);
    store_job::spawn::<cleanup::Sweeper>(cx, consensus);
    store_job::spawn::<cleanup::Purger>(cx, consensus);
    store_job::spawn::<cleanup::SpaceRelease>(cx, consensus);
    store_job::spawn::<vectors::Warmer>(cx, consensus);
    runner::spawn(cx, consensus, health_check::HealthCheck);
    runner::spawn(cx, consensus, progress::ProgressCheck);
}
