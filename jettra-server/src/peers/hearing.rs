//! The failure detector's input: the last call or response from each member.

use std::collections::HashMap;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::time::Instant;

/// The last contact with each known member, by Raft id. Other ids are ignored.
#[derive(Debug, Default)]
pub struct ContactTracker(Mutex<HashMap<u64, MemberContact>>);

#[derive(Debug, Clone, Copy)]
struct MemberContact {
    /// When this node learned of the member.
    known: Instant,
    heard: Option<Instant>,
    /// The node that last responded at its URL instead, and when.
    other: Option<(Other, Instant)>,
    /// When it last responded with another RPC version.
    incompatible: Option<Instant>,
}

/// The kind of node that responds at a member's URL instead of that member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Other {
    /// A node that belongs to no cluster.
    Empty,
    /// A node that belongs to another cluster or has a different secret.
    Foreign,
    /// Another member of this cluster.
    Else,
}

/// Longer than the interval between calls to a member.
const OBSERVATION_LIFETIME: Duration = Duration::from_secs(10);

impl Other {
    /// A clause that describes this node, to be appended to a sentence about the unreachable member.
    pub fn said(self) -> &'static str {
        match self {
            Other::Empty => ", and the node at its address has no data and belongs to no cluster",
            Other::Foreign => ", and the node at its address belongs to another cluster or has another secret",
            Other::Else => ", and another node responds at its address",
        }
    }
}

impl ContactTracker {
    /// Sets the known members, and forgets all others.
    pub fn know(&self, members: &[u64]) {
        let mut contacts = self.0.lock();
        contacts.retain(|id, _| members.contains(id));
        for id in members {
            contacts.entry(*id).or_insert(MemberContact {
                known: Instant::now(),
                heard: None,
                other: None,
                incompatible: None,
            });
        }
    }

    /// Records a contact with member `raft_id`.
    pub fn note(&self, raft_id: u64) {
        if let Some(contact) = self.0.lock().get_mut(&raft_id) {
            (contact.heard, contact.other, contact.incompatible) = (Some(Instant::now()), None, None);
        }
    }

    /// Records that another node responded at the URL of member `raft_id`.
    pub fn note_other(&self, raft_id: u64, other: Other) {
        if let Some(contact) = self.0.lock().get_mut(&raft_id) {
            contact.other = Some((other, Instant::now()));
        }
    }

    /// The node that recently responded instead of member `raft_id`.
    pub fn other(&self, raft_id: u64) -> Option<Other> {
        let (other, at) = self.0.lock().get(&raft_id)?.other?;
        (at.elapsed() < OBSERVATION_LIFETIME).then_some(other)
    }

    /// Records that the member `raft_id` responded with another RPC version.
    pub fn note_incompatible(&self, raft_id: u64) {
        if let Some(contact) = self.0.lock().get_mut(&raft_id) {
            contact.incompatible = Some(Instant::now());
        }
    }

    /// Whether the member `raft_id` recently responded with another RPC version.
    pub fn is_incompatible(&self, raft_id: u64) -> bool {
        self.0
            .lock()
            .get(&raft_id)
            .and_then(|contact| contact.incompatible)
            .is_some_and(|at| at.elapsed() < OBSERVATION_LIFETIME)
    }

    /// The time since the last contact with a member.
    pub fn silence(&self, raft_id: u64) -> Option<Duration> {
        self.0.lock().get(&raft_id)?.heard.map(|at| at.elapsed())
    }

    /// Like [`ContactTracker::silence`]; without any contact, the time since the member became known.
    pub fn silence_or_known(&self, raft_id: u64) -> Duration {
        let contacts = self.0.lock();
        contacts.get(&raft_id).map_or(Duration::ZERO, |contact| contact.heard.unwrap_or(contact.known).elapsed())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_members_are_heard() {
        let hearing = ContactTracker::default();
        hearing.note(7);
        hearing.know(&[1, 2]);
        hearing.note(1);
        hearing.note(7);
        assert!(hearing.silence(1).is_some());
        assert_eq!((hearing.silence(2), hearing.silence(7)), (None, None));
        std::thread::sleep(Duration::from_millis(2));
        assert!(hearing.silence_or_known(2) >= Duration::from_millis(2), "it has been silent since it is known");
        hearing.know(&[2]);
        assert_eq!(hearing.silence(1), None);
    }
}
