//! Membership changes and leadership transfer.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::LazyLock;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use openraft::errors::{ClientWriteError, RaftError};
use openraft::{ChangeMembers, ServerState};

use super::Consensus;
use crate::error::{Error, Result};
use crate::raft::log::Member;
use crate::raft::types::TypeConfig;
use crate::sys::log_limiter::LogLimiter;
use crate::sys::task;

/// Limits the log lines of a paused node that campaigns.
static TAKES_OVER: LazyLock<LogLimiter> = LazyLock::new(LogLimiter::default);

impl Consensus {
    /// Adds a node that replicates and does not vote. Idempotent.
    ///
    /// # Errors
    /// As [`Consensus::propose`].
    pub async fn add_learner(&self, id: u64, member: Member, limit: Duration) -> Result<()> {
        let raft = self.raft.clone();
        self.change(limit, async move { raft.add_learner(id, member, false).await }).await
    }

    /// Updates the record of member `id`, such as its URL. The caller must have verified that it is the same incarnation.
    /// Idempotent.
    ///
    /// # Errors
    /// As [`Consensus::propose`].
    pub async fn set_member(&self, id: u64, member: Member, limit: Duration) -> Result<()> {
        let raft = self.raft.clone();
        let change = ChangeMembers::SetNodes(BTreeMap::from([(id, member)]));
        self.change(limit, async move { raft.change_membership(change, true).await }).await
    }

    /// Turns this node's elections off or on. The setting is not stored.
    pub fn set_paused(&self, paused: bool) {
        self.paused.store(paused, Ordering::Relaxed);
        self.raft.runtime_config().elect(!paused && !self.is_quiet());
    }

    /// Makes a paused node campaign if no other node can win: it may be the only survivor with some acknowledged writes.
    pub async fn stand_if_only_choice(&self) {
        let leaderless = self.contact.silence().unwrap_or_else(|| self.quiet_until.elapsed());
        // Any electable node would have won by now. All survivors may be paused.
        let is_nobody_else = leaderless > 10 * self.election_max
            || (leaderless > self.election_max && self.contact.is_only_choice(2 * self.election_max));
        let leads = self.picture().state == ServerState::Leader;
        if leads || !self.paused.load(Ordering::Relaxed) || self.is_quiet() || !is_nobody_else {
            return;
        }
        TAKES_OVER.tell(|times| {
            tracing::warn!(times, "this node is paused but is the only electable node: taking leadership temporarily");
        });
        if let Err(e) = self.raft.trigger().elect(true).await {
            tracing::warn!(error = %e, "failed to start an election");
        }
    }

    /// Makes a learner a voter. Idempotent.
    ///
    /// # Errors
    /// As [`Consensus::propose`].
    pub async fn promote(&self, id: u64, limit: Duration) -> Result<()> {
        let raft = self.raft.clone();
        let change = ChangeMembers::AddVoterIds([id].into());
        self.change(limit, async move { raft.change_membership(change, true).await }).await
    }

    /// Makes a voter a learner. Idempotent.
    ///
    /// # Errors
    /// As [`Consensus::propose`].
    pub async fn demote(&self, id: u64, limit: Duration) -> Result<()> {
        let raft = self.raft.clone();
        let change = ChangeMembers::RemoveVoters([id].into());
        self.change(limit, async move { raft.change_membership(change, true).await }).await
    }

    /// Leaves a joint configuration that an earlier leader began. Outgoing voters stay as learners if `retain` is set.
    ///
    /// # Errors
    /// As [`Consensus::propose`].
    pub async fn finish_change(&self, retain: bool, limit: Duration) -> Result<()> {
        let raft = self.raft.clone();
        let change = ChangeMembers::AddVoterIds(std::collections::BTreeSet::new());
        self.change(limit, async move { raft.change_membership(change, retain).await }).await
    }

    /// Removes a member, voter or not. Idempotent.
    ///
    /// # Errors
    /// As [`Consensus::propose`].
    pub async fn remove(&self, id: u64, limit: Duration) -> Result<()> {
        let picture = self.picture();
        let change = if picture.voters().contains(&id) {
            ChangeMembers::RemoveVoters([id].into())
        } else if picture.member(id).is_some() {
            ChangeMembers::RemoveNodes([id].into())
        } else {
            return Ok(());
        };
        let raft = self.raft.clone();
        self.change(limit, async move { raft.change_membership(change, false).await }).await
    }

    async fn change<T: Send + 'static>(
        &self,
        limit: Duration,
        change: impl Future<Output = std::result::Result<T, RaftError<TypeConfig, ClientWriteError<TypeConfig>>>>
        + Send
        + 'static,
    ) -> Result<()> {
        let changed = tokio::time::timeout(limit, task::spawn(change)).await;
        let changed = changed.map_err(|_| Error::in_doubt("no majority confirmed the membership change in time"))?;
        match changed.map_err(|_| Error::in_doubt("the membership task failed: see the node's log"))? {
            Ok(_) => Ok(()),
            Err(e) => {
                self.not_leader(e)?;
                Err(Error::no_leader("leadership was lost during the membership change: try again"))
            }
        }
    }

    /// Hands leadership to `target` and waits until someone else leads, at most for `limit`.
    /// Returns whether it happened.
    pub async fn transfer(&self, target: u64, limit: Duration) -> bool {
        if let Err(e) = self.raft.trigger().transfer_leader(target).await {
            tracing::warn!(error = %e, target, "leadership transfer failed");
            return false;
        }
        let deadline = Instant::now() + limit;
        loop {
            let picture = self.picture();
            if picture.leader.is_some_and(|leader| leader != self.id) {
                return true;
            }
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return false;
            }
            self.changed(left.min(Duration::from_millis(50))).await;
        }
    }
}
