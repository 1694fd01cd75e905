//! This node's contact with leaders and candidates. It protects read leases, explains elections, and shows whether only this
//! node can win.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use super::log::{Member, Vote};
use crate::sys::supervise::DropGuard;

/// An election this soon after a transfer request is attributed to that request.
const TRANSFER_WINDOW: Duration = Duration::from_secs(5);

/// A failed snapshot is reported for this long, which is longer than the pause between two attempts.
const SNAPSHOT_ERROR_AGE: Duration = Duration::from_secs(20);

/// The last contact with a leader, and the snapshots being received.
#[derive(Debug, Default)]
pub struct Contact {
    /// The sender of the last append or heartbeat.
    heard: Mutex<Option<(u64, Instant)>>,
    /// The leader that last asked this node to take over.
    handed: Mutex<Option<(u64, Instant)>>,
    /// The first and the last pre-vote from a candidate with an older log, since the last contact with a leader.
    behind: Mutex<Option<(Instant, Instant)>>,
    /// Leaders whose appends are rejected, once per [`IgnoreGuard`].
    ignored: Mutex<Vec<u64>>,
    /// The leaders from which snapshots are arriving, the most recent last.
    senders: Mutex<Vec<Sender>>,
    /// The number of snapshots that have started to arrive.
    snapshots: AtomicU64,
    /// Why the last snapshot was not installed, and when.
    snapshot_error: Mutex<Option<(String, Instant)>>,
}

/// The vote, Raft id and member record of a leader that sends a snapshot.
type Sender = (Vote, u64, Member);

/// Rejects a leader's appends until it is dropped.
#[derive(Debug)]
pub(super) struct IgnoreGuard<'c>(&'c Contact, u64);

impl Drop for IgnoreGuard<'_> {
    fn drop(&mut self) {
        let mut ignored = self.0.ignored.lock();
        if let Some(place) = ignored.iter().position(|leader| *leader == self.1) {
            ignored.swap_remove(place);
        }
    }
}

/// The cause of the election that this node has won.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The leader with this Raft id transferred leadership.
    HandedOver(u64),
    /// The leader with this Raft id was unreachable for this duration.
    Silent(u64, Duration),
    /// This node has had no contact with a leader since it started.
    NoneHeard,
}

impl Contact {
    /// Records an append from leader `raft_id`. Returns false if it must be rejected: see [`Contact::give_up`].
    pub(super) fn heard(&self, raft_id: u64) -> bool {
        // The lock is held until the contact is recorded, so `give_up` either sees this append or causes its rejection.
        let ignored = self.ignored.lock();
        if ignored.contains(&raft_id) {
            return false;
        }
        *self.heard.lock() = Some((raft_id, Instant::now()));
        *self.behind.lock() = None;
        true
    }

    /// If `leader` has been silent for `long`, rejects its appends until the guard is dropped, so that it cannot renew its
    /// lease.
    pub(super) fn give_up(&self, leader: u64, long: Duration) -> Option<IgnoreGuard<'_>> {
        let mut ignored = self.ignored.lock();
        self.silence_of(leader).filter(|silence| *silence >= long)?;
        ignored.push(leader);
        Some(IgnoreGuard(self, leader))
    }

    /// Registers the sender of a snapshot until the guard is dropped.
    pub(super) fn receives_from(&self, sender: Sender) -> impl Drop {
        self.senders.lock().push(sender.clone());
        DropGuard::new(move || {
            let mut senders = self.senders.lock();
            if let Some(place) = senders.iter().position(|one| *one == sender) {
                senders.remove(place);
            }
        })
    }

    /// Counts a snapshot that starts to arrive, and returns a test for whether a later one has started since.
    pub(super) fn start_snapshot(&self) -> impl Fn() -> bool {
        let number = self.snapshots.fetch_add(1, Ordering::Relaxed) + 1;
        move || self.snapshots.load(Ordering::Relaxed) != number
    }

    /// Records why a snapshot could not be stored, or `None` after one was.
    pub(super) fn set_snapshot_error(&self, error: Option<String>) {
        *self.snapshot_error.lock() = error.map(|error| (error, Instant::now()));
    }

    /// Why this node currently cannot store a snapshot.
    pub fn snapshot_error(&self) -> Option<String> {
        self.snapshot_error.lock().clone().filter(|(_, at)| at.elapsed() < SNAPSHOT_ERROR_AGE).map(|(error, _)| error)
    }

    /// The leaders from which snapshots are arriving, the most recent last.
    pub(super) fn senders(&self) -> Vec<Sender> {
        self.senders.lock().clone()
    }

    /// The Raft id of the leader with the most recent contact.
    pub(super) fn last(&self) -> Option<u64> {
        self.heard.lock().map(|(id, _)| id)
    }

    /// Records that leader `raft_id` is transferring leadership to this node.
    pub(super) fn handed_over(&self, raft_id: u64) {
        *self.handed.lock() = Some((raft_id, Instant::now()));
    }

    /// Records a pre-vote that was denied because the candidate's log is older.
    pub(super) fn refused_one_behind(&self) {
        let now = Instant::now();
        let mut behind = self.behind.lock();
        *behind = Some((behind.map_or(now, |(first, _)| first), now));
    }

    /// Whether candidates with older logs have campaigned for `long` without any leader emerging.
    pub(super) fn is_only_choice(&self, long: Duration) -> bool {
        self.behind.lock().is_some_and(|(first, last)| first.elapsed() >= long && last.elapsed() < long)
    }

    /// The cause of this node's election. The result is meaningful only right after the election.
    pub fn cause(&self) -> Cause {
        match (*self.handed.lock(), *self.heard.lock()) {
            (Some((from, at)), _) if at.elapsed() < TRANSFER_WINDOW => Cause::HandedOver(from),
            (_, Some((from, at))) => Cause::Silent(from, at.elapsed()),
            _ => Cause::NoneHeard,
        }
    }

    /// The time since the last contact with any leader.
    pub fn silence(&self) -> Option<Duration> {
        self.heard.lock().map(|(_, at)| at.elapsed())
    }

    /// The time since the last append, if `leader` sent it.
    pub fn silence_of(&self, leader: u64) -> Option<Duration> {
        self.heard.lock().filter(|(id, _)| *id == leader).map(|(_, at)| at.elapsed())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_leader_is_the_cause() {
        let contact = Contact::default();
        assert_eq!(contact.cause(), Cause::NoneHeard);
        contact.heard(1);
        contact.heard(2);
        assert!(matches!(contact.cause(), Cause::Silent(2, _)));
        contact.handed_over(2);
        assert_eq!(contact.cause(), Cause::HandedOver(2));
    }

    #[test]
    fn who_is_given_up_is_not_heard() {
        let contact = Contact::default();
        assert!(contact.heard(1));
        assert!(contact.give_up(1, Duration::from_secs(60)).is_none(), "it was heard just now");
        assert!(contact.give_up(2, Duration::ZERO).is_none(), "it was never heard");
        let (one, another) = (contact.give_up(1, Duration::ZERO).unwrap(), contact.give_up(1, Duration::ZERO));
        assert!(!contact.heard(1));
        drop(one);
        assert!(!contact.heard(1), "somebody else has given it up too");
        assert!(contact.heard(2), "another leader is heard");
        drop(another);
        assert!(contact.heard(1));
    }

    #[test]
    fn a_node_is_the_only_choice_until_a_leader_is_heard() {
        let (contact, long) = (Contact::default(), Duration::ZERO);
        assert!(!contact.is_only_choice(long));
        contact.refused_one_behind();
        assert!(!contact.is_only_choice(Duration::from_secs(60)), "others may yet be elected");
        *contact.behind.lock() = Some((Instant::now() - Duration::from_secs(3), Instant::now()));
        assert!(contact.is_only_choice(Duration::from_secs(2)));
        contact.heard(1);
        assert!(!contact.is_only_choice(long));
    }
}
