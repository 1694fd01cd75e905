//! This node's records of moves that are not registered yet, its own included. `membership::incumbents` decides about them.

use std::collections::BTreeMap;
use std::mem::discriminant;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

use crate::peers::{Introduction, Wait};

/// How long an operator's confirmation lasts. The node may have just been started, or be in a [`Wait::Original`].
const APPROVAL_LIFETIME: Duration = Duration::from_secs(30);
/// A waiting node repeats its handshakes more often than this.
const CONTACT_LIFETIME: Duration = Duration::from_secs(5);
const MAX_ENTRIES: usize = 64;

/// A node that waits to be accepted as a member at another URL than the registered one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WaitingMove {
    /// The member's `NodeID`.
    pub name: String,
    /// The node's `AdvertiseUrl`.
    pub url: String,
    pub wait: Wait,
    /// How long it has waited, as far as this node has seen.
    pub waited: Duration,
}

impl WaitingMove {
    /// The operator's next step. `via` is the URL of a member that makes the node wait.
    pub fn advice(&self, via: &str) -> String {
        let WaitingMove { name, url, wait, .. } = self;
        let register = format!("jettra-shell {via} -c \"cluster register {url}\"");
        let stop = format!("stop the node at {url}");
        match wait {
            Wait::Outdated | Wait::Stale => format!(
                "{stop}, and start {name} on its current data directory; if that is lost, deregister {name} and add it \
                 with an empty one; to accept the old directory although it lacks log entries, run {register}"
            ),
            Wait::Operator => format!(
                "{stop} if it is a copy; if {name} has moved there with its current data directory, start the other \
                 voters, or run {register} with each running member"
            ),
            Wait::Voters => format!(
                "start every voter, with the current URLs of all members as Peers; if a voter is lost, and {name} has \
                 its current data directory, run {register} with each running member"
            ),
            Wait::Original { .. } => format!("{stop} if it is a copy; if {name} has moved there, wait"),
            Wait::Majority { .. } | Wait::Verdict => {
                format!("{stop} if it is a copy; if {name} has moved there, wait, or end the wait: {register}")
            }
        }
    }
}

impl std::fmt::Display for WaitingMove {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} has started at {}, which is not its registered URL, and {}", self.name, self.url, self.wait)
    }
}

/// Entries that expire unless they are renewed.
struct Recent<K, V> {
    lifetime: Duration,
    entries: BTreeMap<K, (V, Instant)>,
}

impl<K: Ord, V> Recent<K, V> {
    fn new(lifetime: Duration) -> Mutex<Self> {
        Mutex::new(Recent { lifetime, entries: BTreeMap::new() })
    }

    fn current(&mut self) -> &mut BTreeMap<K, (V, Instant)> {
        self.entries.retain(|_, (_, at)| at.elapsed() < self.lifetime);
        &mut self.entries
    }

    /// Returns whether there was room for the entry.
    fn insert(&mut self, key: K, value: V) -> bool {
        let entries = self.current();
        let has_room = entries.len() < MAX_ENTRIES || entries.contains_key(&key);
        if has_room {
            entries.insert(key, (value, Instant::now()));
        }
        has_room
    }
}

/// A process at another URL than the registered one of its Raft id.
struct Claimant {
    raft_id: u64,
    name: String,
    instance: String,
    first_contact: Instant,
    /// The reason for its wait, and when that was determined; `None` once it is accepted.
    wait: Option<(Wait, Instant)>,
}

impl Claimant {
    fn remaining_wait(&self) -> Option<Wait> {
        self.wait.map(|(wait, since)| wait.after(since.elapsed()))
    }

    fn waiting_at(&self, url: &str) -> Option<WaitingMove> {
        let wait = self.remaining_wait()?;
        Some(WaitingMove { name: self.name.clone(), url: url.to_owned(), wait, waited: self.first_contact.elapsed() })
    }
}

pub struct Moves {
    /// The URLs that an operator has just registered.
    approved: Mutex<Recent<String, ()>>,
    /// The claimants by their URL.
    claimants: Mutex<Recent<String, Claimant>>,
    /// Why each member, by Raft id, makes this node wait, and since when.
    own_waits: Mutex<Recent<u64, (Wait, Instant)>>,
    /// Whether this process has caught up, and found itself registered at its own URL.
    is_registered: AtomicBool,
}

impl Default for Moves {
    fn default() -> Self {
        Moves {
            approved: Recent::new(APPROVAL_LIFETIME),
            claimants: Recent::new(CONTACT_LIFETIME),
            own_waits: Recent::new(CONTACT_LIFETIME),
            is_registered: AtomicBool::new(false),
        }
    }
}

impl Moves {
    pub fn approve(&self, url: &str) {
        self.approved.lock().insert(url.to_owned(), ());
    }

    /// The time since an operator has confirmed a move to `url`.
    pub fn approval_age(&self, url: &str) -> Option<Duration> {
        self.approved.lock().current().get(url).map(|(_, at)| at.elapsed())
    }

    /// Records that `peer` is not at its registered URL. Without a `wait`, it is accepted there. The logged remedy names `own_url`.
    pub fn note_claimant(&self, peer: &Introduction, wait: Option<Wait>, own_url: &str) {
        let mut claimants = self.claimants.lock();
        let earlier = claimants.current().get(&peer.url).filter(|(one, _)| one.instance == peer.instance);
        let earlier_reason = earlier.and_then(|(one, _)| one.wait).map(|(wait, _)| discriminant(&wait));
        let claimant = Claimant {
            first_contact: earlier.map_or_else(Instant::now, |(one, _)| one.first_contact),
            raft_id: peer.raft_id,
            name: peer.name.clone(),
            instance: peer.instance.clone(),
            wait: wait.map(|wait| (wait, Instant::now())),
        };

        let waiting = claimant.waiting_at(&peer.url).filter(|now| Some(discriminant(&now.wait)) != earlier_reason);
        if claimants.insert(peer.url.clone(), claimant)
            && let Some(waiting) = waiting
        {
            tracing::warn!(next = waiting.advice(own_url), "{waiting}");
        }
    }

    /// Records another contact with `peer`, and returns its wait if it has one.
    pub fn renew(&self, peer: &Introduction) -> Option<Wait> {
        let mut claimants = self.claimants.lock();
        let (claimant, at) = claimants.current().get_mut(&peer.url).filter(|(one, _)| one.instance == peer.instance)?;
        *at = Instant::now();
        claimant.remaining_wait()
    }

    /// Forgets the claimant at `url`, which has turned out to be a copy.
    pub fn forget(&self, url: &str) {
        self.claimants.lock().entries.remove(url);
    }

    /// Ends the waits for `raft_id`, because the process `instance` is the member.
    pub fn note_accepted(&self, raft_id: u64, instance: &str) {
        let is_current = |one: &Claimant| one.raft_id != raft_id || (one.instance == instance && one.wait.is_none());
        self.claimants.lock().entries.retain(|_, (claimant, _)| is_current(claimant));
    }

    /// The URLs to which member `raft_id` may be moving. It is not moving to one where an old directory runs.
    pub fn urls_of(&self, raft_id: u64) -> Vec<String> {
        let is_moving =
            |one: &Claimant| one.raft_id == raft_id && !one.remaining_wait().is_some_and(Wait::is_old_directory);
        let mut claimants = self.claimants.lock();
        claimants.current().iter().filter(|(_, (one, _))| is_moving(one)).map(|(url, _)| url.clone()).collect()
    }

    /// The other nodes that this one makes wait.
    pub fn waiting(&self) -> Vec<WaitingMove> {
        self.claimants.lock().current().iter().filter_map(|(url, (claimant, _))| claimant.waiting_at(url)).collect()
    }

    /// The URL at which member `raft_id` waits for nothing but its registration by the majority.
    pub fn due_url(&self, raft_id: u64) -> Option<String> {
        let is_due =
            |one: &Claimant| one.raft_id == raft_id && matches!(one.wait, Some((Wait::Majority { seconds: 0 }, _)));
        self.claimants.lock().current().iter().find(|(_, (one, _))| is_due(one)).map(|(url, _)| url.clone())
    }

    /// Records whether and why `member` makes this node wait.
    pub fn note_own_wait(&self, member: u64, wait: Option<Wait>) {
        let mut waits = self.own_waits.lock();
        let since = waits.current().remove(&member).map_or_else(Instant::now, |((_, since), _)| since);
        if let Some(wait) = wait {
            waits.insert(member, (wait, since));
        }
    }

    /// Why the members make this node wait, and how long it has waited.
    pub fn own_wait(&self) -> Option<(Wait, Duration)> {
        let mut waits = self.own_waits.lock();
        let wait = waits.current().values().map(|((wait, _), at)| wait.after(at.elapsed())).min()?;
        let waited = waits.entries.values().map(|((_, since), _)| since.elapsed()).max()?;
        Some((wait, waited))
    }

    pub fn set_registered(&self, is_registered: bool) {
        self.is_registered.store(is_registered, Ordering::Relaxed);
    }

    /// Whether this process has caught up, and found itself registered at its own URL.
    pub fn is_registered(&self) -> bool {
        self.is_registered.load(Ordering::Relaxed)
    }
}
