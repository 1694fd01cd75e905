//! Purges the log as [`crate::raft::retention`] decides, and starts checkpoints.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use openraft::ServerState;
use tokio::sync::Semaphore;

use super::{Consensus, RaftStatus, Settings};
use crate::peers::Target;
use crate::raft::log::LogStore;
use crate::raft::retention::{Extent, Limit, LogGrowth, MemberPosition, Resources, Retention};
use crate::raft::wire::Envelope;
use crate::sys::environment::Environment;
use crate::sys::task;

/// A follower that has been silent for this long is not responsive.
pub(super) const MAX_SILENCE: Duration = Duration::from_secs(5);
const FLOOR_TIMEOUT: Duration = Duration::from_secs(5);

/// The state of log retention between two decisions.
pub(super) struct LogKeeper {
    retain_entries: u64,
    growth: LogGrowth,
    memory_bytes: u64,
    chunk_bytes: u64,
    /// The floor that this node has computed as the leader, or last received. An outdated one only retains more.
    floor: Arc<AtomicU64>,
    /// The floor before this node became the leader. It stands for the members that have not responded since.
    inherited_floor: AtomicU64,
    /// Allows one request for the floor at a time.
    request: Arc<Semaphore>,
    alarm_bytes: AtomicU64,
}

impl LogKeeper {
    pub(super) fn new(settings: &Settings, log: &LogStore, environment: &Environment) -> Self {
        let floor = log.bounds().0.saturating_sub(1);
        LogKeeper {
            retain_entries: settings.retain_entries,
            growth: settings.log_growth,
            memory_bytes: environment.host.memory_limit().unwrap_or(0) as u64,
            chunk_bytes: log.chunk_bytes(),
            floor: Arc::new(AtomicU64::new(floor)),
            inherited_floor: AtomicU64::new(floor),
            request: Arc::new(Semaphore::new(1)),
            alarm_bytes: AtomicU64::new(u64::MAX),
        }
    }
}

impl Consensus {
    /// Purges the checkpointed entries that are no longer retained. `retain_bytes` is the base limit, and the disk has
    /// `spare_bytes` above its reserve. Called about once a second.
    pub async fn bound_log(&self, retain_bytes: u64, spare_bytes: u64) {
        let raft_status = self.raft_status();
        let is_leader = raft_status.state == ServerState::Leader;
        self.followers.retain(|id| raft_status.member(id).is_some());
        self.followers.sample(is_leader.then_some(raft_status.last));

        let retention = self.retention(&raft_status, retain_bytes, spare_bytes);
        self.keeper.alarm_bytes.store(retention.alarm_bytes(), Relaxed);
        self.transfers.set_urgency(retention.fill());

        let floor = if is_leader {
            self.leader_floor(&retention, &raft_status)
        } else {
            self.follower_floor(&retention, &raft_status)
        };
        let upto = retention.purge_point(floor);
        if upto > retention.log.first {
            self.purge_log(upto).await;
        }
    }

    /// Asks Raft to purge the log up to and including `upto`, which a checkpoint must cover.
    pub(super) async fn purge_log(&self, upto: u64) {
        // Raft stalls while the log waits for a file descriptor, so a purge can wait for the next call.
        if self.environment().host.lacks_files() {
            return;
        }
        if let Err(e) = self.raft.trigger().purge_log(upto).await {
            return tracing::warn!(error = %e, "the log was not purged: Raft has stopped");
        }
        // openraft postpones the whole purge while a follower streams from before this point, and a stream ends only
        // with an error. This fails those streams.
        self.followers.set_purge_point(upto);
    }

    /// The size of the log without one chunk, which a purge may leave because it frees only whole ones.
    pub fn purgeable_log_bytes(&self) -> u64 {
        self.log.disk_bytes().saturating_sub(self.keeper.chunk_bytes)
    }

    fn retention(&self, raft_status: &RaftStatus, retain_bytes: u64, spare_bytes: u64) -> Retention {
        let state = self.state();
        let (first, next) = self.log.bounds();
        let log =
            Extent { first, entries: next - first, bytes: self.log.disk_bytes(), checkpoint: raft_status.snapshot };
        let base = Limit { entries: self.keeper.retain_entries, bytes: retain_bytes };

        // The store's size takes time per collection, and is irrelevant for a short log.
        let resources = Resources {
            data_bytes: if log.bytes > 2 * retain_bytes { state.data_bytes() } else { 0 },
            disk_bytes: spare_bytes.saturating_add(log.bytes),
            memory_bytes: self.keeper.memory_bytes,
            file_limit: self.environment().host.file_limit() as u64,
            chunk_bytes: self.keeper.chunk_bytes,
        };
        let extended = base.extended(self.keeper.growth, resources);
        Retention {
            log,
            base,
            extended,
            erased: state.last_purge_index(),
            snapshot_bytes: self.transfers.retained_for(),
        }
    }

    fn leader_floor(&self, retention: &Retention, raft_status: &RaftStatus) -> u64 {
        let inherited = self.keeper.inherited_floor.load(Relaxed).max(retention.erased);
        let members = raft_status.matched.iter().map(|(id, matched)| {
            let silence = matched.and(raft_status.silence.get(id).copied().flatten());
            let is_responsive = silence.is_some_and(|silence| silence < MAX_SILENCE);
            MemberPosition { matched: matched.unwrap_or(inherited), is_responsive }
        });

        let floor = retention.floor(members);
        self.keeper.floor.store(floor, Relaxed);
        floor
    }

    fn follower_floor(&self, retention: &Retention, raft_status: &RaftStatus) -> u64 {
        let unneeded = retention.log.purge_point(retention.base);
        let floor = retention.follow(self.log_floor());
        if floor < unneeded {
            self.request_floor(raft_status);
        }

        self.keeper.inherited_floor.store(floor.min(unneeded), Relaxed);
        floor
    }

    /// Asks the leader for its floor in the background. After a failure, the next decision asks again.
    fn request_floor(&self, raft_status: &RaftStatus) {
        let Some(leader) = raft_status.live_leader.filter(|leader| *leader != self.id) else { return };
        let Some(member) = raft_status.member(leader) else { return };
        let Ok(permit) = self.keeper.request.clone().try_acquire_owned() else { return };

        let peer = self.peers.get(&Target { url: member.url.clone(), raft_id: leader });
        let call = Envelope { cluster: self.cluster.clone(), from: self.id, to: leader, body: () };
        let floor = Arc::clone(&self.keeper.floor);
        task::spawn(async move {
            match peer.call_json("/raft/rpc/log-floor", &call, FLOOR_TIMEOUT).await {
                Ok(index) => floor.store(index, Relaxed),
                Err(e) => tracing::debug!(error = %e, "the leader did not report which entries its members need"),
            }
            drop(permit);
        });
    }

    /// The index after which some member may still need the log.
    pub(in crate::raft) fn log_floor(&self) -> u64 {
        self.keeper.floor.load(Relaxed)
    }

    /// The size that the log exceeds only if it cannot be purged.
    pub fn log_alarm_bytes(&self) -> u64 {
        self.keeper.alarm_bytes.load(Relaxed)
    }

    /// Starts a checkpoint, up to which the log may then be purged.
    pub async fn durable_point(&self) {
        if let Err(e) = self.raft.trigger().snapshot().await {
            tracing::warn!(error = %e, "checkpoint skipped: Raft has stopped");
        }
    }
}
