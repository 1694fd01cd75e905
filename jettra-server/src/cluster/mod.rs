//! Cluster management above Raft: membership, routing to the leader, health checks and periodic tasks.
//!
//! [`Cluster`] is the only entry point for the layers above. It assembles the components and exposes them as fields. Each
//! component owns its state and holds the components that it uses; none refers back to `Cluster`.
//!
//! From the lowest layer to the highest; a module imports only those listed before it:
//!
//! - `health`: stalled disks and broken links
//! - `local`: this node's identity, lifecycle, disk and clock
//! - `routing`: how reads and writes reach the leader
//! - `status`: the membership view, reports, the event log and the audit log
//! - `membership`: joins, removals, roles, leadership transfer and upgrades
//! - `autopilot`: leader priorities and the replacement of dead voters
//! - `doctor`: health checks
//! - `tasks`: periodic tasks

mod autopilot;
mod doctor;
mod facade;
mod health;
mod local;
mod membership;
mod routing;
mod status;
mod tasks;
#[cfg(test)]
mod tests;

pub use self::health::{FaultKind, Probe};
pub use self::local::incident::Incident;
pub use self::local::lifecycle::Stop;
pub use self::local::options::Options;
pub use self::local::split_brain::{ClaimNotice, FIRST_RAFT_ID};
pub use self::local::task_table::Task;
pub use self::local::{addresses, cluster_id, identity};
pub use self::membership::formation::survey::FormationRequest;
pub use self::membership::join::JoinRequest;
pub use self::routing::admission::{count_rejection, missed_deadline};
pub use self::routing::assumed_models::AssumedModels;
pub use self::routing::call::Call;
pub use self::routing::cluster_call::{ClusterCall, ClusterRequest};
pub use self::routing::consistency::{Consistency, Reach, may_depend_on_data};
pub use self::routing::entry_memory::MemoryRequest;
pub use self::routing::forward::Transport;
pub use self::routing::forward_batch::MAX_COMMANDS as MAX_FORWARDED_COMMANDS;
pub use self::routing::leases::{Claims, Lease, MAX_TERM as MAX_LEASE_TERM};
pub use self::routing::messages::{AutopilotPreview, Forward};
pub use self::routing::redaction;
pub use self::status::alarms::BEFORE_DOCUMENT_IDS;
pub use self::status::audit::{Actor, Protocol};
pub use self::status::events::EventQuery;
pub use self::status::limit_usage;
pub use self::status::remaining_roles;
pub use self::status::samples::Samples;
pub use self::status::schedule_changes;
pub use self::status::traffic::NodeTraffic;
pub use self::tasks::digests::DigestRequest;

use std::sync::Arc;
use std::time::Duration;

use serde_json::Value;
use tracing::Instrument as _;

use self::autopilot::Autopilot;
use self::doctor::Doctor;
use self::local::clock::ClusterClock;
use self::local::disk_guard::DiskGuard;
use self::local::identity::Identity;
use self::local::identity_store::IdentityStore;
use self::local::maintenance::Maintenance;
use self::local::node::LocalNode;
use self::local::repair::record_fault;
use self::local::startup::{open_log, open_state};
use self::membership::Members;
use self::membership::formation::{first_entries, founders};
use self::membership::incumbents::Incumbents;
use self::membership::join::accept_membership;
use self::membership::leadership::transfer_leadership;
use self::membership::replacement;
use self::routing::Routing;
use self::routing::call::Requester;
use self::routing::forward::not_leader;
use self::routing::messages::{Forwarded, Work};
use self::status::Monitoring;
use self::tasks::context::TaskContext;
use crate::backup::shelf::BackupDirectory;
use crate::error::{Error, Result};
use crate::peers::{Peers, Secrets, Sessions};
use crate::raft::{Consensus, Envelope, LogStore};
use crate::sys::opaque::Opaque;
use crate::sys::task;
use crate::sys::window_counter::WindowCounter;
use crate::tls::Tls;

/// A node's handle on its cluster.
pub struct Cluster {
    /// This node's identity and lifecycle.
    pub local: Arc<LocalNode>,
    /// Guards the free disk space.
    pub disk: Arc<DiskGuard>,
    clock: Arc<ClusterClock>,
    /// Takes reads and writes to the leader.
    pub routing: Opaque<Routing>,
    /// The membership view, reports and the event log.
    pub status: Opaque<Monitoring>,
    /// Admits, changes and removes members.
    pub membership: Opaque<Members>,
    /// Places leadership and replaces dead voters.
    pub autopilot: Opaque<Arc<Autopilot>>,
    /// Runs the health checks.
    pub doctor: Opaque<Arc<Doctor>>,
    tasks: Opaque<Arc<TaskContext>>,
    /// Clients for the other nodes.
    pub peers: Arc<Peers>,
    /// Sessions that other nodes have opened with this one.
    pub sessions: Arc<Sessions>,
    /// Decides which process speaks for each member.
    pub incumbents: Opaque<Arc<Incumbents>>,
    /// Counts the wrong passwords sent to this node.
    pub wrong_passwords: Arc<WindowCounter>,
    /// The cluster's statistics for the last 15 minutes.
    pub samples: Samples,
    /// This node's backup directory.
    pub backups: Opaque<Arc<BackupDirectory>>,
    /// This node's certificate and trusted authorities.
    pub tls: Arc<Tls>,
}

impl Cluster {
    /// Creates the node's components. Its stores and Raft stay closed until [`Cluster::open`].
    ///
    /// # Errors
    /// The stored promise or fence cannot be read.
    pub fn new(
        options: Options,
        identity: Identity,
        secrets: Option<Secrets>,
        secret_is_ours: bool,
        tls: Arc<Tls>,
    ) -> std::result::Result<Arc<Self>, String> {
        let peers = Arc::new(Peers::new_in(tls.client(), &options.environment));
        let (cluster, id) = identity.membership.as_ref().map_or(("", 0), |m| (m.cluster_id.as_str(), m.raft_id));
        peers.set_caller(secrets.clone(), cluster, id);

        let identity = IdentityStore::new(options.directory(), identity, secrets, secret_is_ours);
        let local = LocalNode::new(options, identity, peers.clone(), tls.clone())?;
        let disk = DiskGuard::new(&local);
        let clock = ClusterClock::new(&local);
        let backups =
            BackupDirectory::new(disk.backup_space(), &local.name(), local.scheduler.clone(), &*local.environment.disk);

        let samples = Samples::default();
        let wrong_passwords = Arc::default();
        let routing = Routing::new(&local, &disk, &clock);
        let status = Monitoring::new(&local, &disk, &routing.writer, &samples, &wrong_passwords, &backups);
        let membership = Members::new(&local, &routing, &status);
        let autopilot = Autopilot::new(&local, &routing.forwarder, &status, &membership.changes);
        let doctor = Doctor::new(&local, &clock, &status.reports);
        let tasks = Arc::new(TaskContext {
            local: local.clone(),
            disk: disk.clone(),
            clock: clock.clone(),
            reads: routing.reads.clone(),
            writer: routing.writer.clone(),
            reports: status.reports.clone(),
            events: status.events.clone(),
            changes: membership.changes.clone(),
            autopilot: autopilot.clone(),
            doctor: doctor.clone(),
            samples: samples.clone(),
            backups: backups.clone(),
        });

        let sessions = Arc::new(Sessions::new(&local.environment.random));
        let incumbents = Incumbents::new(&local, &sessions);
        peers.set_gatekeeper(incumbents.clone());

        Ok(Arc::new(Cluster {
            local,
            disk,
            clock,
            routing: Opaque::new(routing),
            status: Opaque::new(status),
            membership: Opaque::new(membership),
            autopilot: Opaque::new(autopilot),
            doctor: Opaque::new(doctor),
            tasks: Opaque::new(tasks),
            peers,
            sessions,
            incumbents: Opaque::new(incumbents),
            wrong_passwords,
            samples,
            backups: Opaque::new(backups),
            tls,
        }))
    }

    /// Like [`Cluster::open`], at the start of the process. If the log is corrupt and the other members can form a majority,
    /// returns `None` and asks them to replace this member; `voter` applies if they no longer know its role.
    pub async fn open_or_rejoin(self: &Arc<Self>, voter: bool) -> std::result::Result<Option<Arc<Consensus>>, String> {
        let local = &self.local;
        // A leader may repeat its `join` meanwhile, which must not open the stores a second time.
        let _opening = self.membership.changes.lock_for_join().await;
        if let Some(consensus) = local.lifecycle.running() {
            return Ok(Some(consensus));
        }
        let fault = match open_log(local).await {
            Ok(log) => return self.open_with(log).await.map(Some),
            Err(fault) => fault,
        };
        let urls = replacement::begin_rejoin(&self.membership.survey, &fault).await;
        let urls = urls.ok_or_else(|| local.lifecycle.describe(&fault))?;
        self.keep("the registration with the other members", self.clone().request_registration(urls, voter));
        Ok(None)
    }

    /// Opens the stores and starts Raft, with the membership in the node's identity.
    async fn open(self: &Arc<Self>) -> std::result::Result<Arc<Consensus>, String> {
        self.open_with(open_log(&self.local).await.map_err(|fault| self.local.lifecycle.describe(&fault))?).await
    }

    async fn open_with(self: &Arc<Self>, log: LogStore) -> std::result::Result<Arc<Consensus>, String> {
        let local = &self.local;
        let membership = local.identity.get().membership.ok_or("the node is no member yet")?;
        let (id, cluster) = (membership.raft_id, &membership.cluster_id);
        local.peers.set_caller(local.identity.secrets(), cluster, id);
        let store = open_state(local, &membership, &log).await.map_err(|fault| local.lifecycle.describe(&fault))?;
        self.incumbents.hold_calls();
        let opened = Consensus::open(
            id,
            cluster,
            &local.options().raft,
            log.clone(),
            store.clone(),
            self.peers.clone(),
            local.scheduler.clone(),
        );
        let consensus = match opened.await {
            Ok(consensus) => consensus,
            Err(fault) => {
                // Replaying the log reads documents that opening the state does not.
                record_fault(local, &log, &store, &fault).await;
                return Err(local.lifecycle.describe(&fault));
            }
        };
        let is_founder = first_entries::initialize(&self.local, &consensus).await?;
        self.incumbents.start(&consensus);
        if is_founder {
            self.keep(
                "the assignment of the cluster id",
                first_entries::assign_identity(self.membership.changes.clone()),
            );
        }
        Maintenance::new(&self.local, &self.disk).start(&consensus);
        tasks::start(&self.tasks, &consensus);
        Ok(consensus)
    }

    /// Founds a cluster in agreement with the `Peers`, or joins the one that they already have.
    pub async fn found(self: Arc<Self>) {
        let lifecycle = &self.local.lifecycle;
        match lifecycle.unless_stopped(founders::agree(&self.membership.survey)).await {
            Some(Ok(Some(membership))) => {
                // A concurrent registration may have come first.
                if let Err(error) = self.join(membership).await
                    && !self.local.identity.is_member()
                {
                    lifecycle.fail(error.message().to_owned());
                }
            }
            Some(Err(why)) => lifecycle.fail(why),
            Some(Ok(None)) | None => {}
        }
    }

    /// Accepts the membership that a leader assigns. The caller must have authenticated the sender: by its session or, while
    /// this node has no secret, as a process of the same user.
    ///
    /// # Errors
    /// `conflict` if this node already has a different membership, in this cluster or another.
    pub async fn join(self: &Arc<Self>, call: Envelope<JoinRequest>) -> Result<Value> {
        self.local.wait_for_membership(Duration::from_secs(5)).await;
        if self.local.identity.get().membership.is_none() && !self.local.lifecycle.has_started() {
            return Err(Error::unavailable("this node is starting: try again in a moment"));
        }
        // The join runs in its own task, so that a disconnecting caller cannot leave the node half open.
        let node = self.clone();
        let joining = task::spawn(async move {
            accept_membership(&node.membership.changes, call, async { node.open().await.map(drop) }).await
        });
        joining.await.map_err(|e| Error::internal(e.to_string()))?
    }

    /// Sends clients to other nodes and transfers leadership, and keeps serving for `DrainMs`. A node that is not a
    /// member, or is the only member of a cluster, does not wait.
    pub async fn drain(&self) {
        self.local.lifecycle.request_drain();
        let Options { drain, distributed, .. } = *self.local.options();
        if drain.is_zero() || !self.local.members().is_ok_and(|members| members.len() > 1 || !distributed) {
            return;
        }
        tracing::info!(period = ?drain, "draining");
        let transfer = async {
            self.hand_over_before_stop().await;
            std::future::pending::<()>().await;
        };
        tokio::select! {
            () = transfer => {}
            () = tokio::time::sleep(drain) => {}
        }
    }

    /// Transfers leadership if this node is the leader and another voter can take over.
    pub async fn hand_over_before_stop(&self) {
        if let Some(consensus) = self.local.lifecycle.running() {
            transfer_leadership(&self.local, &consensus, Duration::from_secs(2)).await;
        }
    }

    /// Executes work that another node has forwarded. It is never forwarded again.
    ///
    /// # Errors
    /// `not_leader`, with the leader's id if known, and the errors of the work itself.
    pub async fn do_forwarded(self: &Arc<Self>, forward: Forward, transport: Transport) -> Result<Forwarded> {
        let span = match &forward.work {
            Work::ReadIndex(_) => tracing::debug_span!("forwarded", id = forward.id, user = forward.principal),
            _ => tracing::info_span!("forwarded", id = forward.id, user = forward.principal),
        };
        self.work(forward, transport).instrument(span).await.map_err(|error| self.local.retryable_if_corrupt(error))
    }

    async fn work(self: &Arc<Self>, forward: Forward, transport: Transport) -> Result<Forwarded> {
        let consensus = self.local.consensus()?;
        let limit = Duration::from_millis(forward.limit_ms.min(600_000));
        let who = Requester { principal: forward.principal, by: forward.by };
        let gate = &self.routing.leases.gate;

        let done = match forward.work {
            Work::Command(command) => {
                self.routing
                    .writer
                    .propose_forwarded(&consensus, command.0, &who, forward.lease, transport, limit)
                    .await?
            }
            Work::Cluster(request) => {
                let done = self.membership.dispatcher.run_on_leader(consensus, request, &who, limit).await?;
                done.map(Forwarded::Answer)
            }
            Work::Autopilot(preview) => {
                let status = self.autopilot.preview_on_leader(&consensus, &preview).await?;
                status.map(|status| Forwarded::Answer(serde_json::json!(status)))
            }
            Work::Lease(request) => {
                self.check_forwarded_permission(&consensus, who.by.as_ref(), limit).await?;
                gate.grant(&consensus, request, limit).await?.map(Forwarded::ReadIndex)
            }
            Work::Release(id) => {
                gate.release(id);
                Ok(Forwarded::Released)
            }
            Work::ReadIndex(lease) => {
                self.local.scheduler.note_read();
                consensus.read_index(lease).await?.map(Forwarded::ReadIndex)
            }
        };
        done.map_err(|not| not_leader(&not))
    }
}
