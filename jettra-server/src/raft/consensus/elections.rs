//! When this node campaigns, and how it gives up leadership.

use std::sync::{Arc, Weak};
use std::time::Duration;

use openraft::ServerState;
use openraft::async_runtime::WatchReceiver as _;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::Consensus;
use super::step_down::Removal;
use crate::sys::task;

/// The longest delay with which a follower announces a new membership.
const FOLLOWER_REST: Duration = Duration::from_millis(20);

impl Consensus {
    /// Turns this node's elections off or on. The setting is not stored.
    pub fn set_paused(&self, paused: bool) {
        let was_paused = std::mem::replace(&mut *self.paused.lock(), paused);
        if was_paused != paused {
            self.configure_elections();
        }
    }

    pub(in crate::raft) fn is_paused(&self) -> bool {
        *self.paused.lock()
    }

    /// Sets openraft's election switches for the current role.
    fn configure_elections(&self) {
        // The lock keeps a concurrent call from overwriting the switches with older values.
        let paused = self.paused.lock();
        let leads = self.raft.server_metrics().borrow_watched().state.is_leader();

        // A leader campaigns only after a transfer has expired, and accepts no write until then. It must do so even if it
        // is paused. It skips the pre-vote, which the voters would deny for as long as they receive its heartbeats.
        self.raft.runtime_config().pre_vote(!leads);
        self.raft.runtime_config().elect(leads || !*paused);
    }

    /// Makes a paused node campaign if no other node can win: it may be the only survivor with some acknowledged writes.
    pub async fn stand_if_only_choice(&self) {
        if !self.is_paused() || self.raft.is_leader() {
            return;
        }

        // Any electable node would have won by now. All survivors may be paused.
        let leaderless = self.contact.silence().unwrap_or_else(|| self.promised_until.elapsed());
        let is_only_choice = leaderless > 10 * self.election_max
            || (leaderless > self.election_max && self.contact.is_only_choice(2 * self.election_max));
        if !is_only_choice {
            return;
        }

        self.takeover_log.log(|times| {
            tracing::warn!(times, "this node is paused but is the only electable node: taking leadership temporarily");
        });
        if let Err(e) = self.raft.trigger().elect(true).await {
            tracing::warn!(error = %e, "failed to start an election");
        }
    }

    /// Transfers leadership to `target`. Returns whether another node leads within `limit`.
    ///
    /// This node accepts no more writes in its term. If `target` does not take over within an election timeout, this node
    /// campaigns for the next term.
    pub async fn transfer(&self, target: u64, limit: Duration) -> bool {
        let term = self.raft_status().term;
        tracing::info!(term, to = target, "transferring leadership");
        if let Err(e) = self.raft.trigger().transfer_leader(target).await {
            tracing::warn!(error = %e, target, "leadership transfer failed");
            return false;
        }

        let deadline = Instant::now() + limit;
        loop {
            let raft_status = self.raft_status();
            if raft_status.leader.is_some_and(|leader| leader != self.id) {
                return true;
            }

            let is_reelected = raft_status.state == ServerState::Leader && raft_status.term > term;
            let left = deadline.saturating_duration_since(Instant::now());
            if is_reelected || left.is_zero() {
                return false;
            }
            self.changed(left.min(Duration::from_millis(50))).await;
        }
    }
}

/// Adapts the election switches to each change of the vote, role, leader or membership, and announces it on `changes`.
/// Ends with Raft's task.
pub(super) async fn follow_role(consensus: Weak<Consensus>, changes: watch::Sender<()>) {
    let Some(raft) = consensus.upgrade().map(|consensus| consensus.raft.clone()) else { return };
    let mut metrics = raft.server_metrics();
    let mut votes = raft.watch_vote_progress();
    // A handle would keep Raft running.
    drop(raft);

    let mut announced = None;
    loop {
        let mut current = metrics.borrow_and_update().clone();
        current.last_leader_contact = None;

        if announced.as_ref() == Some(&current) {
            // A follower's metrics change with every append, which should not wake this task each time.
            timeout(FOLLOWER_REST, votes.changed()).await.ok();
        } else {
            let Some(consensus) = consensus.upgrade() else { return };
            consensus.configure_elections();
            if current.state.is_leader() {
                consensus.cold_start.end();
            } else {
                consensus.confirmations.close();
            }
            if let Some(removal) = Removal::of(&current) {
                task::spawn(removal.step_down(Arc::downgrade(&consensus), consensus.election_min));
            }
            announced = Some(current);
            changes.send_replace(());
        }

        if metrics.changed().await.is_err() {
            return;
        }
    }
}
