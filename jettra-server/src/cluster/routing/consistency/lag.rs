//! `max_lag`: how far behind the cluster a local read may be.
//!
//! A node cannot tell its lag from what it has received: it may be partitioned, alone or together with a deposed leader.
//! The lag is therefore measured against a commit index that a majority has recently confirmed.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::ReadBarrier;
use crate::error::{Error, Result};
use crate::limits;
use crate::raft::Consensus;
use crate::sys::task;

/// A confirmation serves reads for this long after it was requested.
const MAX_AGE: Duration = Duration::from_secs(1);
/// A read that finds an older confirmation renews it in the background, so that steady reads never wait for the leader.
const RENEW_AFTER: Duration = Duration::from_millis(400);

/// The latest confirmed commit index.
#[derive(Default)]
pub struct Confirmation {
    /// The index, and when it was requested.
    latest: Mutex<Option<(u64, Instant)>>,
    is_renewing: AtomicBool,
}

impl Confirmation {
    pub fn record(&self, index: u64, requested: Instant) {
        let mut latest = self.latest.lock();
        *latest = latest.max(Some((index, requested)));
    }
}

impl ReadBarrier {
    /// Fails unless this node is at most `max` entries behind. Waits at most `limit` for the leader.
    pub async fn check_lag(self: &Arc<Self>, consensus: &Consensus, max: u64, limit: Duration) -> Result<()> {
        // What this node has received is a lower bound, and needs no leader.
        let raft_status = consensus.raft_status();
        check(raft_status.last.max(raft_status.committed), consensus, max)?;
        let latest = *self.confirmation.latest.lock();
        let confirmed = match latest.filter(|(_, requested)| requested.elapsed() < MAX_AGE) {
            Some((index, requested)) => {
                if requested.elapsed() >= RENEW_AFTER {
                    self.renew_confirmation();
                }
                Some(index)
            }
            None if raft_status.live_leader.is_none() => None,
            None => {
                let confirmed = tokio::time::timeout(limit.min(limits::LEADER_ROUND), self.read_index(true)).await;
                confirmed.ok().and_then(Result::ok)
            }
        };
        let unknown = "this node cannot reach a leader, so its lag is unknown: use another node, or omit max_lag";
        check(confirmed.ok_or_else(|| Error::unavailable(unknown))?, consensus, max)
    }

    fn renew_confirmation(self: &Arc<Self>) {
        if self.confirmation.is_renewing.swap(true, Ordering::Relaxed) {
            return;
        }
        let node = self.clone();
        task::spawn(async move {
            if let Err(e) = node.read_index(true).await {
                tracing::debug!(error = %e, "the commit index was not confirmed");
            }
            node.confirmation.is_renewing.store(false, Ordering::Relaxed);
        });
    }
}

fn check(index: u64, consensus: &Consensus, max: u64) -> Result<()> {
    let lag = index.saturating_sub(consensus.applied_index());
    if lag <= max {
        return Ok(());
    }
    let message = format!("this node is {lag} entries behind, but the request allows {max}: use another node");
    Err(Error::unavailable(message).with("lag", lag))
}
