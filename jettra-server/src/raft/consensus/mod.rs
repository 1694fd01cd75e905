//! Raft for the rest of the node: propose a command, confirm a read, change the membership.
//!
//! openraft's errors are converted to API errors here.
//!
//! - `propose`: proposals and read indexes
//! - `membership`: membership changes and leadership transfer
//! - `picture`: Raft's status, and whether the known leader is still in contact
//! - `upkeep`: log retention

mod membership;
mod picture;
mod propose;
mod upkeep;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Weak};
use std::time::{Duration, Instant};

use openraft::SnapshotPolicy;
use tokio::sync::{Semaphore, watch};

pub use self::picture::{Picture, Replication};
pub use self::propose::{Committed, NotLeader};
use self::upkeep::LogKeeper;
use super::candidates::Candidates;
use super::contact::Contact;
use super::followers::Followers;
use super::lease::lease;
use super::log::{LogStore, Member};
use super::log_storage::LogStorage;
use super::machine::{Machine, Start};
use super::network::Network;
use super::retention::LogGrowth;
use super::snapshot_sender::SnapshotSender;
use super::store::StateStore;
use super::transfers::Transfers;
use super::types::TypeConfig;
use crate::peers::Peers;
use crate::planted::{self, Bug};
use crate::state::State;
use crate::sys::fatal::{FatalError, Kind};
use crate::sys::latencies::Latencies;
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
    raft: Raft,
    store: Arc<StateStore>,
    log: LogStore,
    id: u64,
    cluster: String,
    applied: watch::Receiver<u64>,
    in_flight: Arc<Semaphore>,
    /// The bytes of `in_flight` that one command takes at most.
    max_charged: usize,
    commits: Arc<Latencies>,
    election_min: Duration,
    election_max: Duration,
    /// See [`lease`].
    lease: Duration,
    contact: Contact,
    pub(super) peers: Arc<Peers>,
    followers: Arc<Followers>,
    candidates: Arc<Candidates>,
    /// Until then a node with earlier state votes for nobody, not even itself, and serves no lease read.
    quiet_until: Instant,
    /// The snapshots that this node is sending.
    pub(super) transfers: Arc<Transfers>,
    keeper: LogKeeper,
    /// A paused node votes but does not campaign.
    paused: Arc<AtomicBool>,
}

const KIB: usize = 1 << 10;

impl Consensus {
    /// Opens Raft as member `id` of `cluster`.
    ///
    /// # Errors
    /// I/O errors and corruption.
    pub async fn open(
        id: u64,
        cluster: &str,
        settings: &Settings,
        log: LogStore,
        store: Arc<StateStore>,
        peers: Arc<Peers>,
        scheduler: Arc<Scheduler>,
    ) -> std::result::Result<Arc<Self>, FatalError> {
        let config = Arc::new(raft_config(cluster, settings).validate().map_err(|e| FatalError::other(e.to_string()))?);
        let had_state = !log.is_pristine();
        let (applied_tx, applied) = watch::channel(0);
        let machine = Machine::new(store.clone(), Some(log.clone()), applied_tx);
        let start = machine.start();
        let transfers = Transfers::new(scheduler);
        let (followers, candidates) =
            (Arc::new(Followers::default()), Arc::new(Candidates::new(settings.election_min)));
        let network = Network {
            log: log.clone(),
            peers: peers.clone(),
            cluster: cluster.to_owned(),
            id,
            followers: followers.clone(),
            candidates: candidates.clone(),
            snapshots: SnapshotSender { store: store.clone(), transfers: transfers.clone() },
        };
        let (failed_log, failed_store) = (log.clone(), store.clone());
        let fault = |cause: String| {
            failed_log.fault().or_else(|| failed_store.fault()).unwrap_or_else(|| FatalError::new(Kind::Damage, cause))
        };
        let raft =
            Raft::new(id, config, network, LogStorage(log.clone()), machine).await.map_err(|e| fault(e.to_string()))?;
        *start.lock() = Start::Over;
        // A single voter has promised nothing to anyone. The metrics cannot tell: they are empty until Raft's task has run.
        let voters = raft.with_raft_state(|state| state.membership_state.effective().voter_ids().count());
        let alone = match tokio::time::timeout(settings.election_max, voters).await {
            Ok(voters) => voters.map_err(|e| fault(e.to_string()))? <= 1,
            // Waiting before the first vote is always safe.
            Err(_) => false,
        };
        let waits = had_state && !alone && !planted::has(Bug::VoteTooEarly);
        let quiet = if waits { settings.election_max } else { Duration::ZERO };
        let is_paused = store.state().members().iter().any(|m| m.raft_id == id && m.paused);
        raft.runtime_config().elect(!is_paused && quiet.is_zero());
        let paused = Arc::new(AtomicBool::new(is_paused));
        if !quiet.is_zero() {
            let (raft, paused) = (raft.clone(), paused.clone());
            task::spawn(async move {
                tokio::time::sleep(quiet).await;
                raft.runtime_config().elect(!paused.load(Ordering::Relaxed));
            });
        }
        let consensus = Arc::new(Consensus {
            transfers,
            keeper: LogKeeper::new(settings, &log),
            paused,
            raft,
            store,
            log,
            id,
            cluster: cluster.to_owned(),
            applied,
            max_charged: crate::limits::largest_share(settings.in_flight_bytes),
            in_flight: Arc::new(Semaphore::new((settings.in_flight_bytes / KIB).min(Semaphore::MAX_PERMITS))),
            commits: Arc::default(),
            peers,
            followers,
            candidates,
            election_min: settings.election_min,
            election_max: settings.election_max,
            lease: lease(settings.heartbeat, settings.election_min),
            contact: Contact::default(),
            quiet_until: Instant::now() + quiet,
        });
        task::spawn(send_heartbeats(Arc::downgrade(&consensus), settings.heartbeat));
        Ok(consensus)
    }

    /// Starts the log of a new cluster with `voters`, by Raft id. Does nothing on a node that has state.
    ///
    /// # Errors
    /// openraft's error.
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

    /// openraft's handle, for the incoming calls of Raft.
    pub(crate) fn raft(&self) -> &Raft {
        &self.raft
    }

    /// Whether this node restarted too recently to vote or to serve a lease read.
    pub fn is_quiet(&self) -> bool {
        Instant::now() < self.quiet_until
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

    pub(super) fn is_paused(&self) -> bool {
        self.paused.load(Ordering::Relaxed)
    }

    /// This node's contact with leaders.
    pub fn contact(&self) -> &Contact {
        &self.contact
    }

    /// Index of the last entry applied.
    pub fn applied_index(&self) -> u64 {
        *self.applied.borrow()
    }

    /// Waits until the entry at `index` is applied here; false when `limit` runs out before.
    pub async fn wait_applied(&self, index: u64, limit: Duration) -> bool {
        let mut applied = self.applied.clone();
        if *applied.borrow() >= index {
            return true;
        }
        matches!(tokio::time::timeout(limit, applied.wait_for(|at| *at >= index)).await, Ok(Ok(_)))
    }

    /// Stops Raft and waits until its tasks have ended.
    pub async fn shutdown(&self) {
        if let Err(e) = self.raft.shutdown().await {
            tracing::warn!(error = %e, "Raft did not stop cleanly");
        }
        if let Err(e) = self.log.drain().await {
            tracing::debug!(error = %e, "the log has failed before the shutdown");
        }
        let log = self.log.clone();
        match task::spawn_blocking(move || log.write_mark()).await {
            Ok(Ok(())) => {}
            Ok(Err(e)) => tracing::warn!(error = %e, "failed to write the durable-log watermark"),
            Err(e) => tracing::warn!(error = %e, "failed to write the durable-log watermark"),
        }
    }
}

/// Triggers a heartbeat every `interval` until Raft stops. openraft ignores the trigger unless this node leads.
async fn send_heartbeats(consensus: Weak<Consensus>, interval: Duration) {
    loop {
        tokio::time::sleep(interval).await;
        let Some(consensus) = consensus.upgrade() else { return };
        if consensus.raft.trigger().heartbeat().await.is_err() {
            return;
        }
    }
}

/// openraft's configuration. The options left at their defaults are channel and batch sizes, which `in_flight_bytes`
/// bounds more tightly, and settings for chunked snapshots, which are not used.
fn raft_config(cluster: &str, settings: &Settings) -> openraft::Config {
    openraft::Config {
        cluster_name: cluster.to_owned(),
        // openraft uses this both as the interval and as the timeout of heartbeats, which leaves a long link no margin for
        // load. It is given the timeout, and `send_heartbeats` keeps the interval.
        heartbeat_interval: millis(2 * settings.heartbeat).min(millis(settings.election_min) - 1),
        election_timeout_min: millis(settings.election_min),
        election_timeout_max: millis(settings.election_max),
        // `Consensus::open` enables elections once it knows that this node may start one.
        enable_elect: false,
        enable_pre_vote: Some(true),
        enable_leader_restore: Some(false),
        // A leader without a majority pauses its heartbeats, or the followers it still reaches would never vote for
        // another. They need two timeouts to campaign; the third is for the election.
        quorum_loss_probe_interval: Some(millis(3 * settings.election_max)),
        // A member that has lost acknowledged entries endangers them until it has them again, so it is brought up to date
        // and the doctor reports it. Otherwise openraft repeats the rejected request forever.
        allow_log_reversion: Some(true),
        // A removed leader must stay until its followers have learned that the removal is committed.
        removed_leader_step_down: openraft::StepDownPolicy::After(millis(settings.election_min)),
        max_payload_entries: 4096,
        // Each commit takes a slot until it is applied, and heartbeats stop while no slot is free.
        state_machine_channel_size: Some(1 << 16),
        replication_lag_threshold: settings.retain_entries.saturating_mul(2),
        snapshot_policy: SnapshotPolicy::Never,
        // `bound_log` decides what is purged.
        max_in_snapshot_log_to_keep: u64::MAX,
        backoff: "50ms 100ms 200ms ...500ms".to_owned(),
        ..openraft::Config::default()
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}
