//! The process that this node accepts for each Raft id: the incumbent, or a claimant that has moved.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use crate::peers::Tip;

/// A claimant that looks like a copy waits until the holder has been silent for this long, because the holder may be restarting.
const RESTART_GRACE: Duration = Duration::from_secs(20);
/// A majority registers the URL of any other claimant after this time, because a copy of a stopped node looks like a move.
const MOVE_GRACE: Duration = Duration::from_secs(10);
/// A call may arrive this long after its sender has exited.
const MAX_CALL_DELAY: Duration = Duration::from_secs(1);
/// Voters call each other several times within this period.
const RECENT: Duration = Duration::from_secs(3);

#[derive(Default)]
struct Holder {
    instance: String,
    /// The number of earlier holders of the id.
    tenure: u64,
    /// Whether it has responded at the registered URL.
    is_incumbent: bool,
    /// Whether an unchecked process has a session under the same id, so that calls cannot be attributed.
    is_shared: bool,
    last_call: Option<Instant>,
    /// An index that its log is known to have reached.
    log_index: u64,
    /// The end of its committed history at its last handshake, while that is ahead of this node's.
    unconfirmed: Option<Tip>,
}

/// The holders by Raft id.
#[derive(Default)]
pub struct Holders(BTreeMap<u64, Holder>);

impl Holders {
    pub fn instance(&self, id: u64) -> Option<&str> {
        self.0.get(&id).map(|holder| holder.instance.as_str())
    }

    /// A number that changes whenever one holder of `id` replaces another.
    pub fn tenure(&self, id: u64) -> u64 {
        self.0.get(&id).map_or(0, |holder| holder.tenure)
    }

    /// Whether all calls from `id` come from its incumbent.
    pub fn is_incumbent(&self, id: u64) -> bool {
        self.0.get(&id).is_some_and(|holder| holder.is_incumbent && !holder.is_shared)
    }

    /// Makes `instance` the holder of `id`, and returns whether it replaces another.
    pub fn accept(&mut self, id: u64, instance: &str, is_incumbent: bool) -> bool {
        let new = |tenure: u64| Holder { instance: instance.to_owned(), tenure, ..Holder::default() };
        let holder = self.0.entry(id).or_insert_with(|| new(0));
        let replaces = holder.instance != instance;
        if replaces {
            *holder = new(holder.tenure + 1);
        }
        holder.is_incumbent |= is_incumbent;
        replaces
    }

    /// Records a session of an older version or of a node that is starting. Only the latter names its `instance`.
    pub fn note_unchecked(&mut self, id: u64, instance: Option<&str>) {
        if let Some(holder) = self.0.get_mut(&id) {
            holder.is_shared |= instance != Some(holder.instance.as_str());
        }
    }

    pub fn note_call(&mut self, id: u64) {
        if let Some(holder) = self.0.get_mut(&id).filter(|holder| !holder.is_shared) {
            holder.last_call = Some(Instant::now());
        }
    }

    pub fn unconfirmed(&self, id: u64) -> Option<Tip> {
        self.0.get(&id)?.unconfirmed
    }

    pub fn set_unconfirmed(&mut self, id: u64, tip: Option<Tip>) {
        if let Some(holder) = self.0.get_mut(&id) {
            holder.unconfirmed = tip;
        }
    }

    /// An index that the log of member `id` is known to have reached.
    pub fn log_index(&self, id: u64) -> u64 {
        self.0.get(&id).map_or(0, |holder| holder.log_index)
    }

    pub fn note_log_index(&mut self, id: u64, index: u64) {
        if let Some(holder) = self.0.get_mut(&id) {
            holder.log_index = index;
        }
    }

    pub fn retain(&mut self, is_member: impl Fn(u64) -> bool) {
        self.0.retain(|id, _| is_member(*id));
    }

    pub fn has_called_recently(&self, id: u64) -> bool {
        self.silence(id).is_some_and(|silence| silence < RECENT)
    }

    /// The time until this node has itself observed that the holder of `id` is gone. It has listened for `observed`. A holder that
    /// has not called in that time may be starting together with this node.
    pub fn time_until_gone(&self, id: u64, observed: Duration) -> Duration {
        self.silence(id).map_or(RESTART_GRACE.saturating_sub(observed), |silence| MOVE_GRACE.saturating_sub(silence))
    }

    /// How much longer a claimant that looks like a copy waits for the holder of `id`.
    pub fn time_to_return(&self, id: u64) -> Duration {
        self.silence(id).map_or(Duration::ZERO, |silence| RESTART_GRACE.saturating_sub(silence))
    }

    /// Whether a claimant with this `uptime` has run at the same time as a holder that may still return.
    pub fn overlaps(&self, id: u64, uptime: Duration) -> bool {
        self.silence(id).is_some_and(|silence| silence < RESTART_GRACE && silence + MAX_CALL_DELAY < uptime)
    }

    /// Whether a claimant whose log ends at `last_index` lacks entries of a holder that may still return.
    pub fn has_longer_log(&self, id: u64, last_index: u64) -> bool {
        self.silence(id).is_some_and(|silence| silence < RESTART_GRACE) && self.log_index(id) > last_index
    }

    fn silence(&self, id: u64) -> Option<Duration> {
        self.0.get(&id)?.last_call.map(|at| at.elapsed())
    }
}
