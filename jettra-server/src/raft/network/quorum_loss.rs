//! Pauses the heartbeats of a leader without a majority. Otherwise the followers that it still reaches would never vote for
//! another node.
//!
//! openraft's `quorum_loss_probe_interval` also pauses entries and aborts snapshots. A short overload would then cost an
//! election, and restart every snapshot transfer.

use std::collections::BTreeSet;
use std::sync::OnceLock;
use std::time::Duration;

use openraft::alias::WatchReceiverOf;
use openraft::async_runtime::WatchReceiver as _;
use openraft::{Instant as _, RaftMetrics};

use crate::peers::Peers;
use crate::raft::types::TypeConfig;

type Metrics = WatchReceiverOf<TypeConfig, RaftMetrics<TypeConfig>>;

/// The length of a pause in election timeouts. Followers need two to campaign, and the third is for the election.
const PAUSE_TIMEOUTS: u32 = 3;

pub struct QuorumLoss {
    election_max: Duration,
    /// Empty until Raft has started.
    metrics: OnceLock<Metrics>,
}

impl QuorumLoss {
    pub fn new(election_max: Duration) -> Self {
        QuorumLoss { election_max, metrics: OnceLock::new() }
    }

    pub fn observe(&self, metrics: Metrics) {
        self.metrics.get_or_init(|| metrics);
    }

    /// Whether to withhold a heartbeat now. `waited` counts as the silence if no majority has responded in this term.
    pub fn pauses_heartbeats(&self, waited: Duration, peers: &Peers) -> bool {
        let Some(receiver) = self.metrics.get() else { return false };
        let metrics = receiver.borrow_watched();
        let is_only_voter =
            metrics.membership_config.get_joint_config().iter().flatten().all(|voter| *voter == metrics.id);
        if is_only_voter {
            return false;
        }

        // After a stall, the last acknowledgement is old although the majority is back. Its answers to probes show that, and
        // earn the heartbeats another timeout. They earn no more, because a voter whose disk hangs answers probes too.
        let is_responsive =
            |voter: &&u64| **voter == metrics.id || peers.round_trips.has_answered_within(**voter, self.election_max);
        let has_majority = |voters: &BTreeSet<u64>| 2 * voters.iter().filter(is_responsive).count() > voters.len();
        let is_majority_back = metrics.membership_config.get_joint_config().iter().all(has_majority);
        let tolerance = if is_majority_back { 2 * self.election_max } else { self.election_max };

        // Pauses alternate with equally long periods in which the leader tries to regain its majority.
        let silence = metrics.last_quorum_acked.map_or(waited, |at| at.elapsed());
        let Some(lost_for) = silence.checked_sub(tolerance) else { return false };
        let period = lost_for.as_nanos() / (PAUSE_TIMEOUTS * self.election_max).as_nanos();
        period.is_multiple_of(2)
    }
}
