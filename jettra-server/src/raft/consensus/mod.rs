//! The node's interface to Raft: proposing commands, confirming reads and changing the membership.
//!
//! openraft's errors are converted to API errors here.
//!
//! - `propose`: proposals; `batcher`: proposals that share an append
//! - `reads`: read indexes
//! - `membership`: membership changes
//! - `elections`: pausing and leadership transfer; `step_down`: a leader that was removed
//! - `raft_status`: Raft's status, and whether the known leader is still in contact
//! - `upkeep`: log retention

mod batcher;
mod cleanup;
mod elections;
mod membership;
mod propose;
mod raft_status;
mod reads;
mod step_down;
mod upkeep;

use std::collections::BTreeMap;
use std::sync::{Arc, Once};
use std::time::Duration;

use openraft::SnapshotPolicy;
use parking_lot::Mutex;
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;

use self::batcher::Batcher;
pub use self::propose::{Committed, NotLeader};
pub use self::raft_status::{RaftStatus, Replication};
pub use self::reads::LeaderView;
use self::upkeep::LogKeeper;
use super::candidates::Candidates;
use super::cold_start::ColdStart;
use super::contact::Contact;
use super::followers::Followers;
use super::leaderships::Leaderships;
use super::lease::lease;
use super::log::{LogStore, Member};
use super::log_storage::LogStorage;
use super::machine::{Machine, Start};
use super::network::{Confirmations, Network, QuorumLoss};
use super::retention::LogGrowth;
use super::snapshot_sender::SnapshotSender;
use super::store::StateStore;
use super::transfers::Transfers;
use super::types::{Runtime, TypeConfig};
use super::unapplied::Unapplied;
use crate::peers::Peers;
use crate::planted::inject;
use crate::state::State;
use crate::sys::environment::Environment;
use crate::sys::fatal::{FatalError, Kind};
use crate::sys::latencies::Latencies;
use crate::sys::log_limiter::LogLimiter;
use crate::sys::opaque::Opaque;
use crate::sys::scheduler::Scheduler;
use crate::sys::task;

/// Raft's timings and bounds.
#[derive(Debug, Clone)]
pub struct Settings {
    /// The heartbeat interval.
    pub heartbeat: Duration,
    /// The minimum election timeout.
    pub election_min: Duration,
    /// The maximum election timeout.
    pub election_max: Duration,
    /// Entries retained before the last checkpoint, for lagging followers.
    pub retain_entries: u64,
    /// How the log may grow for members that are behind.
    pub log_growth: LogGrowth,
    /// The maximum size of all proposals in flight.
    pub in_flight_bytes: usize,
}

type Raft = openraft::Raft<TypeConfig, Machine>;

/// A running Raft.
pub struct Consensus {
    raft: Opaque<Raft>,
    store: Opaque<Arc<StateStore>>,
    log: Opaque<LogStore>,
    id: u64,
    cluster: String,
    applied: watch::Receiver<u64>,
    unapplied: Arc<Unapplied>,
    batcher: Opaque<Arc<Batcher>>,
    in_flight: Arc<Semaphore>,
    /// The bytes of `in_flight` that one command takes at most.
    max_charged: usize,
    commits: Arc<Latencies>,
    heartbeat: Duration,
    election_min: Duration,
    election_max: Duration,
    /// See [`lease`].
    lease: Duration,
    confirmations: Opaque<Confirmations>,
    contact: Contact,
    pub(super) peers: Opaque<Arc<Peers>>,
    followers: Arc<Followers>,
    candidates: Arc<Candidates>,
    pub(super) cold_start: Arc<ColdStart>,
    pub(super) leaderships: Arc<Leaderships>,
    /// Held while this node's log is compared with a leader's, and truncated.
    pub(super) comparison: tokio::sync::Mutex<()>,
    /// The end of any promise to a leader that this node made before it started.
    promised_until: Instant,
    /// The outgoing snapshot transfers.
    pub(super) transfers: Arc<Transfers>,
    keeper: LogKeeper,
    /// A paused node votes but does not campaign.
    paused: Mutex<bool>,
    /// Signals each change of the vote, role, leader or membership. Closes when Raft's task ends.
    role_changes: watch::Receiver<()>,
    /// Limits the log lines of a paused node that campaigns.
    takeover_log: LogLimiter,
    stop_logged: Once,
}

const KIB: usize = 1 << 10;

impl Consensus {
    /// Starts Raft as member `id` of `cluster`.
    pub async fn open(
        id: u64,
        cluster: &str,
        settings: &Settings,
        log: LogStore,
        store: Arc<StateStore>,
        peers: Arc<Peers>,
        scheduler: Arc<Scheduler>,
    ) -> std::result::Result<Arc<Self>, FatalError> {
        // Before a restart, this node may have acknowledged a leader whose lease still runs. It has forgotten that
        // contact, so it assumes the promise for a whole election timeout. A node with an empty log cannot have
        // made one.
        let promised = if log.is_pristine() { Duration::ZERO } else { settings.election_max };
        inject!(VoteTooEarly, promised = Duration::ZERO);

        let transfers = Transfers::new(scheduler);
        let followers = Arc::new(Followers::default());
        let candidates = Arc::new(Candidates::new(settings.election_min));
        let quorum_loss = Arc::new(QuorumLoss::new(settings.election_max));
        let cold_start = Arc::new(ColdStart::new(settings.election_max));
        let leaderships = Leaderships::load(id, &log, &store).await;
        let leaderships =
            leaderships.map_err(|e| log.unread().unwrap_or_else(|| FatalError::new(Kind::Damage, e.to_string())))?;
        let network = Network {
            cold_start: cold_start.clone(),
            leaderships: leaderships.clone(),
            quorum_loss: quorum_loss.clone(),
            log: log.clone(),
            peers: peers.clone(),
            cluster: cluster.to_owned(),
            id,
            followers: followers.clone(),
            candidates: candidates.clone(),
            snapshots: SnapshotSender { store: store.clone(), transfers: transfers.clone() },
        };
        let confirmations = Opaque::new(Confirmations::new(network.clone()));
        let (applied_sender, applied) = watch::channel(0);
        let (committed_sender, committed) = watch::channel(0);
        let unapplied = Unapplied::new(log.clone(), peers.environment().blocking.clone(), committed, applied.clone());
        let raft = start_raft(settings, network, &store, committed_sender, applied_sender).await?;
        quorum_loss.observe(raft.metrics());

        // The start has replayed the committed entries, which may have paused this node.
        let is_paused = store.state().members().iter().any(|member| member.raft_id == id && member.paused);
        let (role_sender, role_changes) = watch::channel(());
        let consensus = Arc::new(Consensus {
            transfers,
            keeper: LogKeeper::new(settings, &log, peers.environment()),
            paused: Mutex::new(is_paused),
            role_changes,
            takeover_log: LogLimiter::default(),
            stop_logged: Once::new(),
            raft: Opaque::new(raft),
            store: Opaque::new(store),
            log: Opaque::new(log),
            id,
            cluster: cluster.to_owned(),
            applied,
            unapplied,
            max_charged: crate::limits::largest_share(settings.in_flight_bytes),
            in_flight: Arc::new(Semaphore::new((settings.in_flight_bytes / KIB).min(Semaphore::MAX_PERMITS))),
            batcher: Opaque::new(Arc::default()),
            commits: Arc::default(),
            peers: Opaque::new(peers),
            followers,
            candidates,
            cold_start,
            leaderships,
            comparison: tokio::sync::Mutex::default(),
            heartbeat: settings.heartbeat,
            election_min: settings.election_min,
            election_max: settings.election_max,
            lease: lease(settings.heartbeat, settings.election_min),
            confirmations,
            contact: Contact::default(),
            promised_until: Instant::now() + promised,
        });
        task::spawn(elections::follow_role(Arc::downgrade(&consensus), role_sender));

        inject!(VoteTooEarly => consensus.end_promise(consensus.raft_status().leader.unwrap_or(0)).await);
        Ok(consensus)
    }

    /// Starts the log of a new cluster with `voters`, by Raft id. Does nothing on a node that has state.
    pub async fn initialize(&self, voters: BTreeMap<u64, Member>) -> std::result::Result<(), String> {
        if self.raft.is_initialized().await.map_err(|e| e.to_string())? {
            return Ok(());
        }
        self.raft.initialize(voters).await.map_err(|e| e.to_string())
    }

    /// This node's Raft id.
    pub fn id(&self) -> u64 {
        self.id
    }

    /// The cluster's id.
    pub fn cluster(&self) -> &str {
        &self.cluster
    }

    /// The state in use.
    pub fn state(&self) -> State {
        self.store.state()
    }

    /// Statistics of the commands that this node committed as the leader.
    pub fn commits(&self) -> &Latencies {
        &self.commits
    }

    /// The log.
    pub fn log(&self) -> &LogStore {
        &self.log
    }

    /// The store of the state.
    pub fn store(&self) -> &Arc<StateStore> {
        &self.store
    }

    /// The openraft handle, for serving incoming Raft calls.
    pub(crate) fn raft(&self) -> &Raft {
        &self.raft
    }

    /// The machine on which this node runs.
    pub fn environment(&self) -> &Environment {
        self.peers.environment()
    }

    /// Whether this node restarted less than an election timeout ago.
    pub(super) fn has_recently_restarted(&self) -> bool {
        Instant::now() < self.promised_until
    }

    /// The duration of the read lease: see [`lease`].
    pub(super) fn lease(&self) -> Duration {
        self.lease
    }

    /// The shortest election timeout.
    pub(super) fn election_min(&self) -> Duration {
        self.election_min
    }

    /// The campaigns that this node has recently started or supported.
    pub(super) fn candidates(&self) -> &Candidates {
        &self.candidates
    }

    /// This node's contact with leaders.
    pub fn contact(&self) -> &Contact {
        &self.contact
    }

    /// The index of the last applied entry.
    pub fn applied_index(&self) -> u64 {
        *self.applied.borrow()
    }

    /// The entries that are committed here but not applied yet.
    pub fn unapplied(&self) -> &Arc<Unapplied> {
        &self.unapplied
    }

    /// Waits until this node has applied the entry at `index`. Returns false if `limit` passes first.
    pub async fn wait_applied(&self, index: u64, limit: Duration) -> bool {
        let mut applied = self.applied.clone();
        if *applied.borrow() >= index {
            return true;
        }
        matches!(tokio::time::timeout(limit, applied.wait_for(|at| *at >= index)).await, Ok(Ok(_)))
    }

    /// Stops Raft, waits for its tasks and the queued log writes, and updates the durable-log watermark.
    pub async fn shutdown(&self) {
        if let Err(e) = self.raft.try_shutdown().await {
            tracing::warn!(error = %e, "Raft did not stop cleanly");
        }
        self.confirmations.close();
        if let Err(e) = self.log.drain().await {
            tracing::debug!(error = %e, "the log has failed before the shutdown");
        }
        let log = self.log.clone();
        match self.environment().blocking.spawn_write(move || log.write_mark()).await {
            Ok(Ok(())) => {}
            Ok(Err(e)) => tracing::warn!(error = %e, "failed to write the durable-log watermark"),
            Err(e) => tracing::warn!(error = %e, "failed to write the durable-log watermark"),
        }
        self.mark_clean_stop().await;
    }

    /// Spares the next start the tracing of `apply`, unless `apply` has failed.
    async fn mark_clean_stop(&self) {
        let Some(trace) = self.log.trace().filter(|_| self.store.fault().is_none()).cloned() else { return };
        let applied = self.state().applied().index;
        if let Ok(Err(error)) = self.environment().blocking.spawn_write(move || trace.close(applied)).await {
            tracing::debug!(%error, "failed to mark the clean stop");
        }
    }
}

/// Replays the committed entries and starts openraft's tasks, with elections turned off.
async fn start_raft(
    settings: &Settings,
    network: Network,
    store: &Arc<StateStore>,
    committed: watch::Sender<u64>,
    applied: watch::Sender<u64>,
) -> std::result::Result<Raft, FatalError> {
    let config = raft_config(&network.cluster, settings).validate().map_err(|e| FatalError::other(e.to_string()))?;
    let seed = network.peers.environment().random.u64();
    let log = network.log.clone();
    let fault =
        |cause: String| log.fault().or_else(|| store.fault()).unwrap_or_else(|| FatalError::new(Kind::Damage, cause));

    let machine = Machine::new(store.clone(), Some(log.clone()), applied);
    let phase = machine.start();
    let storage = LogStorage { log: log.clone(), committed, leaderships: Some(network.leaderships.clone()) };
    let starting = Raft::new(network.id, Arc::new(config), network, storage, machine);
    let raft = Runtime::scope(seed, starting).await.map_err(|e| fault(e.to_string()))?;
    *phase.lock() = Start::Over;

    // The metrics are empty until Raft's task has run.
    match tokio::time::timeout(settings.election_max, raft.with_raft_state(|_| ())).await {
        Ok(Err(e)) => Err(fault(e.to_string())),
        Ok(Ok(())) | Err(_) => Ok(raft),
    }
}

/// openraft's configuration. The options left at their defaults are channel and batch sizes, which `in_flight_bytes`
/// bounds more tightly, and settings for chunked snapshots, which are not used.
fn raft_config(cluster: &str, settings: &Settings) -> openraft::Config {
    openraft::Config {
        cluster_name: cluster.to_owned(),
        heartbeat_interval: millis(settings.heartbeat).min(millis(settings.election_min) - 1),
        election_timeout_min: millis(settings.election_min),
        election_timeout_max: millis(settings.election_max),
        // `elections` sets these two switches for each role.
        enable_elect: false,
        enable_pre_vote: Some(true),
        enable_leader_restore: Some(false),
        // `QuorumLoss` pauses only the heartbeats instead.
        quorum_loss_probe_interval: None,
        // A member that has lost acknowledged entries endangers them until it has them again, so it is brought up to date
        // and the doctor reports it. Otherwise openraft repeats the rejected request forever.
        allow_log_reversion: Some(true),
        // See `step_down`.
        removed_leader_step_down: openraft::StepDownPolicy::Never,
        max_payload_entries: 4096,
        // Each commit takes a slot until it is applied, and heartbeats stop while no slot is free.
        state_machine_channel_size: Some(1 << 16),
        replication_lag_threshold: settings.retain_entries.saturating_mul(2),
        snapshot_policy: SnapshotPolicy::Never,
        // openraft must not purge on its own, because `bound_log` enforces the retention limits.
        max_in_snapshot_log_to_keep: u64::MAX,
        backoff: Some("50ms 100ms 200ms ...500ms".to_owned()),
        ..openraft::Config::default()
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
