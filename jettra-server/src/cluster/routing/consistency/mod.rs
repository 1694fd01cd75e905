//! Read consistency.
//!
//! For a linearizable read, a node asks the leader for the commit index, waits until it has applied that index, and responds from
//! its own state. Concurrent reads share one request: see `rounds`. A read of known documents waits only for the entries that
//! can change them: see `skipping`. On long links, the commit of an update confirms its read: see `deferred`.

mod deferred;
mod lag;
mod progress;
mod rounds;
mod skipping;

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use jettra_client::wire::ErrorCode;
use tokio::time::Instant;

pub use self::deferred::may_depend_on_data;
pub(super) use self::deferred::term_ended;
use self::rounds::{ReadRounds, Round};
pub use self::skipping::Reach;
use self::skipping::wait_until_reflected;
use super::call::Call;
use super::forward::{Forwarder, Reached};
use super::messages::{Forwarded, Work, wrong_answer};
use super::permission::check_permission;
use crate::cluster::local::node::LocalNode;
use crate::error::{Cause, Error, Result};
use crate::limits;
use crate::planted::inject;
use crate::raft::{Consensus, ServerState};

const UNCONFIRMED: &str = "the leader could not be confirmed in time: try again";

/// The freshness that a read requires.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Consistency {
    /// The read reflects every write that was acknowledged before it began. A majority confirms the leader.
    Linearizable,
    /// Like `Linearizable`, but the leader's lease replaces the confirmation by a majority.
    Lease,
    /// The read uses this node's current state, which may be stale.
    Local {
        /// The maximum lag in log entries; `None` allows any lag.
        max_lag: Option<u64>,
    },
}

/// Delays a read until this node's state is fresh enough.
pub struct ReadBarrier {
    local: Arc<LocalNode>,
    forwarder: Arc<Forwarder>,
    /// Rounds that a majority confirms.
    confirmed: ReadRounds,
    /// Rounds that rely on the leader's lease.
    leased: ReadRounds,
    confirmation: lag::Confirmation,
    /// Whether this node has caught up with the leader since it started.
    caught_up: AtomicBool,
    /// See [`Self::is_current`].
    is_current: AtomicBool,
}

impl ReadBarrier {
    pub fn new(local: &Arc<LocalNode>, forwarder: &Arc<Forwarder>) -> Arc<Self> {
        Arc::new(ReadBarrier {
            local: local.clone(),
            forwarder: forwarder.clone(),
            confirmed: ReadRounds::default(),
            leased: ReadRounds::default(),
            confirmation: lag::Confirmation::default(),
            caught_up: AtomicBool::new(false),
            is_current: AtomicBool::new(false),
        })
    }

    /// Waits until this node satisfies `consistency` and has applied the log index `min_index`. Returns an index that the
    /// read is guaranteed to reflect.
    ///
    /// # Errors
    /// `no_leader` if the leader is unreachable or this follower falls behind it; `unavailable` if this node lags too far;
    /// `timeout` if it does not catch up or reach `min_index` in time; `unauthorized` if the caller's permission has been revoked.
    pub async fn ready_to_read(
        self: &Arc<Self>,
        call: &Call,
        consistency: Consistency,
        min_index: Option<u64>,
    ) -> Result<u64> {
        self.ready_to_read_within(call, consistency, min_index, None).await
    }

    /// Like [`Self::ready_to_read`]. With a `reach`, the returned index holds only for those documents, and need not be
    /// applied yet.
    pub async fn ready_to_read_within(
        self: &Arc<Self>,
        call: &Call,
        consistency: Consistency,
        min_index: Option<u64>,
        reach: Option<Reach<'_>>,
    ) -> Result<u64> {
        let consensus = self.local.consensus()?;
        inject!(MinIndexEarly, min_index = None);
        if let Some(min) = min_index
            && !consensus.wait_applied(min, call.left()).await
        {
            return Err(Error::timeout(format!(
                "this node has applied index {} and has not reached {min} yet: try again, or use another node",
                consensus.applied_index()
            ))
            .with("appliedIndex", consensus.applied_index()));
        }

        inject!(ReadWithoutIndex, consistency = Consistency::Local { max_lag: None });
        let read_index = match consistency {
            Consistency::Linearizable => Some(self.catch_up_within(call, &consensus, false, reach).await?),
            Consistency::Lease => Some(self.catch_up_within(call, &consensus, true, reach).await?),
            Consistency::Local { max_lag } => {
                check_populated(&consensus)?;
                if let Some(max) = max_lag {
                    self.check_lag(&consensus, max, call.left()).await?;
                }
                None
            }
        };
        if min_index.is_some() || !matches!(consistency, Consistency::Local { max_lag: None }) {
            // The entries just applied may have revoked the permission. No read skips such an entry.
            check_permission(&self.local, call.by.as_ref())?;
        }

        // The state can be ahead of the applied index, which is published after each batch.
        let state = consensus.state();
        let applied = consensus.applied_index().max(state.index_of(state.applied().rev));
        inject!(ApplyTwice, min_index = None);
        debug_assert!(min_index.is_none_or(|min| applied >= min));

        inject!(ReportAppliedIndex, read_index = None);
        Ok(applied.max(read_index.unwrap_or(0)))
    }

    /// Ensures that this node has caught up with the leader at least once since it started. Until then, its users
    /// and cluster settings may be missing or stale.
    ///
    /// # Errors
    /// As [`Self::ready_to_read`]; `unavailable` while the cluster has no identity.
    pub async fn catch_up_once(self: &Arc<Self>, limit: Duration) -> Result<()> {
        if !self.caught_up.load(Ordering::Relaxed) {
            let call = Call::internal(limit);
            Box::pin(self.ready_to_read(&call, Consistency::Linearizable, None)).await?;
            if !self.wait_for_identity(call.left()).await {
                return Err(Error::unavailable("this cluster is still initializing: try again in a moment"));
            }
            self.caught_up.store(true, Ordering::Relaxed);
        }
        Ok(())
    }

    /// Waits until the cluster has its id, settings, feature level and token key, which it gets shortly after its first
    /// start. Returns false after `limit`.
    pub async fn wait_for_identity(&self, limit: Duration) -> bool {
        let deadline = Instant::now() + limit;
        let has_none =
            || self.local.lifecycle.running().is_some_and(|consensus| consensus.state().cluster_id().is_none());
        while has_none() {
            if Instant::now() >= deadline {
                return false;
            }
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
        true
    }

    /// A best-effort [`Self::catch_up_once`] for requests that are served from local state. Without a leader it
    /// does not wait, except that a node that has just started allows a moment for the leader's first contact.
    pub async fn catch_up_if_led(self: &Arc<Self>) {
        const CATCH_UP_WAIT: Duration = Duration::from_secs(1);
        const MAX_CONTACT_AGE: Duration = Duration::from_secs(2);
        let Some(consensus) = self.local.lifecycle.running().filter(|_| !self.caught_up.load(Ordering::Relaxed)) else {
            return;
        };
        let silence = consensus.contact().silence();
        let led = consensus.raft_status().state == ServerState::Leader
            || silence.is_some_and(|silence| silence < MAX_CONTACT_AGE);
        let since_start = self.local.lifecycle.open_for().unwrap_or(MAX_CONTACT_AGE);
        let limit = if led { CATCH_UP_WAIT } else { MAX_CONTACT_AGE.saturating_sub(since_start) };
        if limit.is_zero() {
            return;
        }
        if let Err(e) = self.catch_up_once(limit).await {
            tracing::debug!(error = %e, "could not catch up with a leader; using the local state");
        }
    }

    /// Waits until this node has applied everything that the leader had committed when this call began.
    async fn catch_up(self: &Arc<Self>, call: &Call, consensus: &Consensus, lease: bool) -> Result<()> {
        self.catch_up_within(call, consensus, lease, None).await.map(drop)
    }

    /// Like [`Self::catch_up`], but skips the entries outside a given `reach`. Returns the read index.
    async fn catch_up_within(
        self: &Arc<Self>,
        call: &Call,
        consensus: &Consensus,
        lease: bool,
        reach: Option<Reach<'_>>,
    ) -> Result<u64> {
        // The only member cannot have been deposed, and has applied every acknowledged write, so it needs no confirmation.
        let index = if consensus.leads_alone() {
            let state = consensus.state();
            state.index_of(state.applied().rev)
        } else {
            let limit = call.left();
            let Ok(index) = tokio::time::timeout(limit, self.read_index(lease)).await else {
                // Such a short wait does not show that the leader has failed.
                let is_short = limit < self.local.options().raft.election_min / 2;
                return Err(if is_short { timed_out(consensus, UNCONFIRMED) } else { unconfirmed() });
            };
            index?
        };
        let confirmed = Instant::now();
        if wait_until_reflected(consensus, call, index, reach).await {
            // A read that has skipped entries does not show that this node keeps up.
            if consensus.applied_index() >= index {
                self.note_applied_after(confirmed.elapsed());
            }
            return Ok(index);
        }

        let applied = consensus.applied_index();
        let message = not_applied(applied, index);
        // Clients avoid a node that reports no leader, which is right for a follower that lags for this long.
        let is_lagging = consensus.standing().0 != ServerState::Leader
            && confirmed.elapsed() >= self.local.options().raft.election_min;
        let error = if is_lagging { Error::no_leader(message) } else { timed_out(consensus, &message) };
        Err(error.with("appliedIndex", applied))
    }

    /// The commit index, confirmed by a majority or by the leader's lease after this call began.
    async fn read_index(self: &Arc<Self>, lease: bool) -> Result<u64> {
        let node = self.clone();
        // All waiting reads share the round, so it ignores this reader's deadline. It also ignores a ban on
        // forwarding, which applies to requests and not to the confirmation of the leader.
        let round = move || {
            let node = node.clone();
            let latency = node.local.lifecycle.running().and_then(|consensus| consensus.long_read_latency());
            let index = async move {
                let requested = Instant::now();
                let index = node.ask_read_index(&Call::internal(limits::READ_INDEX_TIMEOUT), lease).await?;
                node.confirmation.record(index, requested);
                Ok(index)
            };
            Round { index, latency }
        };
        let rounds = if lease { &self.leased } else { &self.confirmed };
        rounds.join(round).await
    }

    async fn ask_read_index(&self, call: &Call, lease: bool) -> Result<u64> {
        let here = move |consensus: Arc<Consensus>, _| async move { consensus.read_index(lease).await };
        let asked = self.forwarder.at_leader(call, true, here, || Ok(Work::ReadIndex(lease))).await;
        // A read index writes nothing, so a timeout must not be reported as an unknown outcome.
        let asked = asked.map_err(|e| if e.code() == ErrorCode::Timeout { unconfirmed() } else { e });
        match asked? {
            Reached::Here(index) => Ok(index),
            Reached::There(Forwarded::ReadIndex(index)) => Ok(index),
            Reached::There(_) => Err(wrong_answer()),
        }
    }
}

/// Fails on a node that has joined but has not received the data yet. Its own registration is the proof that it has.
fn check_populated(consensus: &Consensus) -> Result<()> {
    if consensus.state().has_member(consensus.id()) {
        return Ok(());
    }
    Err(Error::unavailable("this node has not received the cluster's data yet: try again, or use another node"))
}

fn not_applied(applied: u64, index: u64) -> String {
    format!(
        "this node has applied index {applied} of {index} and did not catch up in time: try again, or use another node"
    )
}

fn unconfirmed() -> Error {
    Error::no_leader(UNCONFIRMED)
}

/// The error at a read's deadline, which reports a missing leader only if there is none.
fn timed_out(consensus: &Consensus, message: &str) -> Error {
    if consensus.standing().1.is_none() {
        return Error::no_leader(message);
    }
    // A write that waits for this read has not been proposed.
    Error::timeout(message).because(Cause::NotStarted, true)
}
