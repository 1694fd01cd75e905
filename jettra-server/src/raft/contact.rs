//! What a node has heard of leaders, and of those who would be: it says afterwards why the node was elected itself, and
//! whether nobody else can be.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

use parking_lot::Mutex;

use super::log::{Member, Vote};
use crate::sys::supervise::DropGuard;

/// A leader that was asked to hand over is believed to be the reason of an election for so long.
const HANDED_OVER: Duration = Duration::from_secs(5);

/// A failed snapshot is reported for this long, which is longer than the pause between two attempts.
const SNAPSHOT_ERROR_AGE: Duration = Duration::from_secs(20);

/// Whom this node has heard as a leader, and when.
#[derive(Debug, Default)]
pub struct Contact {
    /// Who sent the last append or heartbeat.
    heard: Mutex<Option<(u64, Instant)>>,
    /// Who asked this node last to take over.
    handed: Mutex<Option<(u64, Instant)>>,
    /// Since no leader was heard: when somebody first and last wanted to be elected whose log ends before ours.
    behind: Mutex<Option<(Instant, Instant)>>,
    /// Leaders that are not heard at the moment, once for each who wants that: see [`Contact::give_up`].
    given_up: Mutex<Vec<u64>>,
    /// Those whose snapshots are being received, the latest last.
    senders: Mutex<Vec<Sender>>,
    /// The number of snapshots that have started to arrive.
    snapshots: AtomicU64,
    /// Why the last snapshot was not installed, and when.
    snapshot_error: Mutex<Option<(String, Instant)>>,
}

/// A leader that sends a snapshot: by which vote it leads, its Raft id, and what the snapshot says of it.
type Sender = (Vote, u64, Member);

/// As long as there is this, a leader is not heard.
#[derive(Debug)]
pub(super) struct GivenUp<'c>(&'c Contact, u64);

impl Drop for GivenUp<'_> {
    fn drop(&mut self) {
        let mut given_up = self.0.given_up.lock();
        if let Some(place) = given_up.iter().position(|leader| *leader == self.1) {
            given_up.swap_remove(place);
        }
    }
}

/// Why this node was elected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Cause {
    /// The leader with this Raft id asked it to take over.
    HandedOver(u64),
    /// The leader with this Raft id was silent for so long.
    Silent(u64, Duration),
    /// It has heard of no other leader since it started.
    NoneHeard,
}

impl Contact {
    /// The leader `raft_id` was heard; false where it must not be: see [`Contact::give_up`].
    pub(super) fn heard(&self, raft_id: u64) -> bool {
        let given_up = self.given_up.lock();
        if given_up.contains(&raft_id) {
            return false;
        }
        *self.heard.lock() = Some((raft_id, Instant::now()));
        *self.behind.lock() = None;
        true
    }

    /// Hears `leader` no more, for as long as the answer is kept, if it has been silent for `long`.
    pub(super) fn give_up(&self, leader: u64, long: Duration) -> Option<GivenUp<'_>> {
        let mut given_up = self.given_up.lock();
        self.silence_of(leader).filter(|silence| *silence >= long)?;
        given_up.push(leader);
        Some(GivenUp(self, leader))
    }

    /// A snapshot is being received, for as long as the answer is kept.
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

    /// Those whose snapshots are being received, the latest last.
    pub(super) fn senders(&self) -> Vec<Sender> {
        self.senders.lock().clone()
    }

    /// The leader that was heard last.
    pub(super) fn last(&self) -> Option<u64> {
        self.heard.lock().map(|(id, _)| id)
    }

    /// The leader `raft_id` asks this node to take over.
    pub(super) fn handed_over(&self, raft_id: u64) {
        *self.handed.lock() = Some((raft_id, Instant::now()));
    }

    /// Somebody wants to be elected whose log ends before ours.
    pub(super) fn refused_one_behind(&self) {
        let now = Instant::now();
        let mut behind = self.behind.lock();
        *behind = Some((behind.map_or(now, |(first, _)| first), now));
    }

    /// Whether those who stand for election have gone on for `long` with logs that end before ours, and nobody with one
    /// as long as ours was elected: then only this node can be.
    pub(super) fn is_only_choice(&self, long: Duration) -> bool {
        self.behind.lock().is_some_and(|(first, last)| first.elapsed() >= long && last.elapsed() < long)
    }

    /// Why this node leads, asked when it has just been elected.
    pub fn cause(&self) -> Cause {
        match (*self.handed.lock(), *self.heard.lock()) {
            (Some((from, at)), _) if at.elapsed() < HANDED_OVER => Cause::HandedOver(from),
            (_, Some((from, at))) => Cause::Silent(from, at.elapsed()),
            _ => Cause::NoneHeard,
        }
    }

    /// The time since any leader was heard.
    pub fn silence(&self) -> Option<Duration> {
        self.heard.lock().map(|(_, at)| at.elapsed())
    }

    /// The time since `leader` was heard as one; none where another was heard since, or nobody was.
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
