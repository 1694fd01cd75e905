//! The result of the evaluation.

use std::collections::BTreeSet;
use std::fmt;

use jettra_client::wire::NodeFault;

/// The kinds of fault, most severe first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultKind {
    /// The log is not synced.
    Disk,
    /// Committed entries are not applied.
    Apply,
    /// Calls to a running member get no response.
    Link,
    FullDisk,
}

impl FaultKind {
    /// The name in the API and in metrics.
    pub fn as_str(self) -> &'static str {
        match self {
            FaultKind::Disk => "disk",
            FaultKind::Apply => "apply",
            FaultKind::Link => "link",
            FaultKind::FullDisk => "full_disk",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Fault {
    pub kind: FaultKind,
    /// The Raft id of the affected member.
    pub id: u64,
    pub name: String,
    /// The Raft id and the name of the member that it cannot call.
    pub peer: Option<(u64, String)>,
    pub for_ms: u64,
}

impl Fault {
    pub fn peer_id(&self) -> Option<u64> {
        self.peer.as_ref().map(|(id, _)| *id)
    }

    /// Empty unless this is the fault of a link.
    pub fn peer_name(&self) -> &str {
        self.peer.as_ref().map_or("", |(_, name)| name.as_str())
    }

    pub fn to_wire(&self) -> NodeFault {
        let mut fault = NodeFault::default();
        fault.kind = self.kind.as_str().to_owned();
        fault.node = self.name.clone();
        fault.peer = self.peer.clone().map(|(_, name)| name);
        fault.for_ms = self.for_ms;
        fault.message = self.to_string();
        fault
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let name = &self.name;
        let seconds = self.for_ms / 1000;
        match self.kind {
            FaultKind::Disk => write!(formatter, "the disk of {name} has not completed an fsync for {seconds} s"),
            FaultKind::Apply => {
                write!(formatter, "{name} has been unable to apply the log to its store for {seconds} s")
            }
            FaultKind::Link => write!(formatter, "{name} has been unable to call {} for {seconds} s", self.peer_name()),
            FaultKind::FullDisk => write!(formatter, "the disk of {name} is full"),
        }
    }
}

/// The verdict on one member.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Condition {
    Healthy,
    /// No probe has passed in either direction.
    Unreachable,
    /// It cannot sync or apply its log.
    Stalled,
    /// Its link with the leader fails in at least one direction.
    Disconnected,
    /// Its disk is full.
    Full,
}

/// A transfer of leadership that would end the effect of a fault.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Handover {
    pub to: u64,
    pub fault: Fault,
}

/// Members are named by Raft id.
#[derive(Debug, Clone, Default)]
pub struct Verdicts {
    pub own_id: u64,
    /// The faults of all reachable members, most severe first.
    pub faults: Vec<Fault>,
    /// The action that this node should take.
    pub handover: Option<Handover>,
    /// Whether another node has taken over while this one is stalled. Requests that wait for its Raft task or its `apply`
    /// would only time out.
    pub is_left_behind: bool,
    pub(super) leader: Option<u64>,
    pub(super) reachable: BTreeSet<u64>,
    pub(super) successors: BTreeSet<u64>,
    /// The members that have just responded to this node or to another member.
    pub(super) responding: BTreeSet<u64>,
    /// The members without a failing link that reach every member whose link with the leader is broken.
    pub(super) hubs: BTreeSet<u64>,
}

impl Verdicts {
    pub fn condition(&self, id: u64) -> Condition {
        if !self.reachable.contains(&id) {
            Condition::Unreachable
        } else if self.fault(id, FaultKind::Disk).or(self.fault(id, FaultKind::Apply)).is_some() {
            Condition::Stalled
        } else if self.broken_leader_link(id).is_some() {
            Condition::Disconnected
        } else if self.fault(id, FaultKind::FullDisk).is_some() {
            Condition::Full
        } else {
            Condition::Healthy
        }
    }

    /// Whether a fault keeps the member `id` from serving requests.
    pub fn is_impaired(&self, id: u64) -> bool {
        matches!(self.condition(id), Condition::Stalled | Condition::Disconnected)
    }

    /// Whether this node leads, and the member `id` would be a sound leader once it has caught up.
    pub fn may_lead(&self, id: u64) -> bool {
        self.successors.contains(&id)
    }

    /// Whether any member reaches the member `id`.
    pub fn is_responding(&self, id: u64) -> bool {
        self.responding.contains(&id)
    }

    /// Whether a member reaches the member `id`, whose link with the leader is broken.
    pub fn is_cut_off(&self, id: u64) -> bool {
        self.is_responding(id) && self.broken_leader_link(id).is_some()
    }

    /// Whether the member `id` would be connected to every running member as the leader.
    pub fn reaches_everyone(&self, id: u64) -> bool {
        self.hubs.contains(&id)
    }

    /// The fault that keeps this node from syncing or applying its log.
    pub fn own_stall(&self) -> Option<&Fault> {
        self.fault(self.own_id, FaultKind::Disk).or(self.fault(self.own_id, FaultKind::Apply))
    }

    pub fn fault(&self, id: u64, kind: FaultKind) -> Option<&Fault> {
        self.faults.iter().find(|fault| fault.id == id && fault.kind == kind)
    }

    pub fn broken_link(&self, from: u64, to: u64) -> Option<&Fault> {
        self.faults.iter().find(|fault| fault.id == from && fault.peer_id() == Some(to))
    }

    /// A broken link between the member `id` and the leader, in either direction.
    pub fn broken_leader_link(&self, id: u64) -> Option<&Fault> {
        let leader = self.leader?;
        self.broken_link(id, leader).or(self.broken_link(leader, id))
    }
}
